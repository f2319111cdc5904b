//! The operator takes a fleet through three versions, with random windows, failures and restarts. The test stands in for the
//! pods of the Jobs: it chooses versions as they would, from repositories that keep getting newer patches.

use jiff::{SignedDuration, Timestamp};
use rand::rngs::StdRng;
use rand::seq::SliceRandom;
use rand::{RngExt, SeedableRng};
use serde_json::{Value as Json, json};

use crate::cluster::{Cluster, Kind, wait};
use crate::operator::{UPGRADE, install, run_operator, upgrade};
use crate::support::run::Run;
use crate::support::versions::{minor_number, old};
use kup_host::version::Version;

/// By the alphabet, production would be first.
const NAMES: [&str; 3] = ["test", "staging", "production"];

struct Fleet {
    /// The operator runs in the last one.
    clusters: [Cluster; 3],
    waves: [u32; 3],
    operator: Option<Run>,
    random: StdRng,
    /// The newest patch version in the repositories.
    patch: u32,
}

#[test]
fn no_cluster_gets_a_version_before_earlier_waves() {
    let seeds = std::env::var("KUP_WAVE_SEEDS").unwrap_or("1".to_owned());
    for seed in seeds.split(',').map(|seed| seed.parse().expect("KUP_WAVE_SEEDS has numbers")) {
        println!("seed {seed}");
        let mut fleet = Fleet::start(seed);
        let mut forms = ["exact", "minor", "channel"];
        forms.shuffle(&mut fleet.random);

        for (form, minor) in forms.into_iter().zip(minor_number(old()) + 1..) {
            fleet.request(match form {
                "exact" => {
                    json!({"version": format!("1.{minor}.{}", fleet.patch), "channel": null})
                }
                "minor" => json!({"version": format!("1.{minor}"), "channel": null}),
                _ => json!({"version": null, "channel": "minor"}),
            });
            wait::for_ok("the upgrade of the fleet", || fleet.step(minor));
        }

        let has_failed = |job: &Json| job["status"]["failed"].as_u64() > Some(0);
        wait::until("failed Jobs are deleted", || {
            !fleet.home().list(Kind::JOB).iter().any(has_failed)
        });
    }
}

impl Fleet {
    fn start(seed: u64) -> Self {
        let mut random = StdRng::seed_from_u64(seed);
        let clusters = NAMES.map(|_| Cluster::with_workers(&[]));
        let waves = [1, random.random_range(1..=2), 3];
        let home = &clusters[2];
        install(home);

        for ((name, cluster), wave) in NAMES.into_iter().zip(&clusters).zip(waves) {
            let metadata = json!({"name": name, "namespace": "kup-play"});
            let data = json!({"kubeconfig": cluster.user().read("kubeconfig")});
            home.apply(&json!({"apiVersion": "v1", "kind": "Secret", "metadata": metadata, "stringData": data}));

            let mut object = upgrade("wave", json!(wave));
            (object["metadata"], object["spec"]["paused"]) = (metadata, json!(true));
            if wave < 3 {
                object["spec"]["kubeconfig"] = json!(name);
            }
            home.apply(&object);
        }
        Self { operator: Some(run_operator(home)), clusters, waves, random, patch: 1 }
    }

    fn home(&self) -> &Cluster {
        &self.clusters[2]
    }

    fn version(&self, index: usize) -> Version {
        let node = self.clusters[index].get(Kind::NODE, "cp1");
        node["status"]["nodeInfo"]["kubeletVersion"]
            .as_str()
            .and_then(Version::parse)
            .expect("a version")
    }

    fn change(&self, name: &str, spec: &Json) {
        self.home().patch(UPGRADE, &format!("kup-play/{name}"), json!({"spec": spec}));
    }

    /// Gives all clusters a target, the last wave first. The window of at least one earlier cluster is closed.
    fn request(&mut self, mut spec: Json) {
        let day = (Timestamp::now() + SignedDuration::from_hours(72)).strftime("%a").to_string();
        let closed = self.random.random_range(0..2);
        for (index, name) in NAMES.into_iter().enumerate().rev() {
            let is_closed = index == closed || self.random.random_bool(0.3);
            spec["window"] =
                json!(is_closed.then(|| json!({"days": [day], "start": "01:00", "end": "02:00"})));
            spec["paused"] = json!(false);
            self.change(name, &spec);
        }
    }

    /// Lets things happen. Returns the state until all clusters have this minor version.
    fn step(&mut self, minor: u32) -> Result<(), String> {
        for pod in self.home().list(Kind::POD) {
            // The pod of an early precheck installs nothing.
            if pod["metadata"]["labels"]["app.kubernetes.io/component"] == "upgrade"
                && pod["status"]["phase"] == "Pending"
            {
                self.run_pod(&pod);
            }
        }

        let upgrades = NAMES.map(|name| self.home().get(UPGRADE, &format!("kup-play/{name}")));
        let message =
            |upgrade: &Json| upgrade["status"]["message"].as_str().unwrap_or_default().to_owned();
        let mut is_quiet = true;
        for (name, upgrade) in NAMES.into_iter().zip(&upgrades) {
            // The rule must hold however far apart the objects are changed.
            if message(upgrade).contains("waits for changes") {
                self.home().patch_status(
                    UPGRADE,
                    &format!("kup-play/{name}"),
                    json!({"changed": "2020-01-01T00:00:00Z"}),
                );
            }
            is_quiet &= upgrade["status"]["observedGeneration"]
                == upgrade["metadata"]["generation"]
                && upgrade["status"]["phase"] != "Running"
                && !message(upgrade).contains("waits for changes");
        }

        // Later waves have had their chance to overtake a cluster before its window opens, or its failure is dealt with.
        let is_held = |index: &usize| {
            upgrades[*index]["status"]["phase"] == "Failed"
                || message(&upgrades[*index]).contains("is closed")
        };
        if let Some(index) = (0..NAMES.len()).rfind(is_held).filter(|_| is_quiet) {
            let batch = upgrades[index]["metadata"]["generation"].clone();
            self.change(NAMES[index], &json!({"window": null, "batches": [batch]}));
        }

        let is_done = (0..NAMES.len()).all(|index| {
            self.version(index).minor == minor && upgrades[index]["status"]["phase"] == "Succeeded"
        });
        if is_done {
            Ok(())
        } else {
            Err(upgrades.iter().map(message).collect::<Vec<_>>().join("\n"))
        }
    }

    /// Checks the version that a pod would install, and lets it succeed, fail or be evicted.
    fn run_pod(&mut self, pod: &Json) {
        let index = NAMES
            .iter()
            .position(|name| pod["metadata"]["labels"]["kup-play.dev/upgrade"] == *name)
            .expect("a cluster");
        let mut words = pod["spec"]["containers"][0]["args"]
            .as_array()
            .expect("arguments")
            .iter()
            .filter_map(Json::as_str);
        let variables: Json =
            words.find_map(|word| serde_json::from_str(word).ok()).expect("variables");
        let target = variables["kube_version"].as_str().expect("a version");

        let own = self.version(index);
        let minor = if target == "minor" { own.minor + 1 } else { minor_number(target) };
        let version =
            Version::parse(target).unwrap_or(Version { major: 1, minor, patch: self.patch });
        for earlier in (0..NAMES.len()).filter(|earlier| self.waves[*earlier] < self.waves[index]) {
            assert!(
                self.version(earlier) >= version,
                "{} gets {version} before {}",
                NAMES[index],
                NAMES[earlier]
            );
        }
        self.patch += 1;

        let code = [0, 0, 0, 2, 99][self.random.random_range(0..5)];
        let restarts = self.random.random_bool(0.4);
        println!(
            "{} to {version}: exit status {code}, restart of the operator: {restarts}",
            NAMES[index]
        );
        if let Some(operator) = self.operator.take_if(|_| restarts) {
            operator.signal("TERM");
            operator.end();
        }
        if code == 0 {
            self.clusters[index].patch_status(
                Kind::NODE,
                "cp1",
                json!({"nodeInfo": {"kubeletVersion": format!("v{version}")}}),
            );
        }

        let container = json!({"name": "kup-play", "image": "", "imageID": "", "ready": false, "restartCount": 0,
            "state": {"terminated": {"exitCode": code}}});
        let status = json!({"phase": if code == 0 { "Succeeded" } else { "Failed" }, "containerStatuses": [container]});
        self.home().patch_status(
            Kind::POD,
            &format!("kup-play/{}", pod["metadata"]["name"].as_str().expect("a name")),
            status,
        );
        if restarts {
            self.operator = Some(run_operator(self.home()));
        }
    }
}
