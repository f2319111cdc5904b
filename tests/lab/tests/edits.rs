//! Upgrades of clusters that people have lived in. Needs root and the programs of `tests/lab/lab download`.

use serde_json::Value as Json;

use crate::support::hooks::of_nodes;
use crate::support::lab::{Lab, recap};
use crate::support::test::Test;
use crate::support::versions::{self, is_debian, minor, new, old};
use crate::support::writer::Writer;
use crate::{later_changes, random_edits};

pub(crate) const TRAITS: &str = "edits,expired-key,hardened,keepalived,moved-etcd,patches,registry";

/// Prints the flags with which the control plane runs.
const COMMANDS: &str = "pgrep -a -f '^(etcd|kube-apiserver|kube-scheduler) '";
/// Prints everything that an upgrade can change on a host.
const STATE: &str = "find /etc/kubernetes /etc/apt /etc/systemd/system /var/lib/kubelet/*.* /var/lib/kup-play \
    -type f 2>/dev/null | sort | xargs sha256sum";

fn system(lab: &Lab, object: &str) -> String {
    lab.kubectl(&["-n", "kube-system", "get", object, "-o", "yaml"])
}

#[track_caller]
pub(crate) fn assert_has(text: &str, parts: &[&str]) {
    for part in parts {
        assert!(text.contains(part), "'{part}' is missing in:\n{text}");
    }
}

/// Checks that the edits of the traits are in effect, and that the cluster has its data.
pub(crate) fn assert_furnished(lab: &Lab) {
    let hosts = lab.hosts();
    for host in hosts.iter().filter(|host| host.starts_with("cp")) {
        let commands = lab.ssh(host, COMMANDS);
        let flags = [
            "--encryption-provider-config=",
            "--quota-backend-bytes=8589934592",
            "--bind-address=0.0.0.0",
        ];
        assert_has(&commands, &flags);
        assert_eq!(commands.contains("--kube-api-burst=123"), host == "cp1", "{host}: {commands}");
        let address = lab.ssh(host, &format!("getent hosts {host} | cut -d' ' -f1"));
        assert_has(&commands, &[&format!("http://{}:2381", address.trim())]);
        assert_has(&system(lab, &format!("pod/etcd-{host}")), &["path: /var/lib/etcd-from-backup"]);
        assert_has(
            &system(lab, &format!("pod/kube-controller-manager-{host}")),
            &["memory: 123Mi"],
        );
    }
    assert_has(&system(lab, "pod/kube-scheduler-cp1"), &["cpu: 110m"]);
    for host in &hosts {
        let running =
            lab.kubectl(&["get", "--raw", &format!("/api/v1/nodes/{host}/proxy/configz")]);
        assert_has(&running, &["\"containerLogMaxFiles\":7", "\"podPidsLimit\":4096"]);
        assert_eq!(running.contains("\"maxPods\":250"), host == "w1", "{host}: {running}");
    }
    assert_has(&lab.ssh("w1", "cat /proc/$(pgrep -x kubelet)/environ"), &["EDITED=yes"]);
    assert_has(&system(lab, "deployment/coredns"), &["memory: 222Mi"]);
    assert_has(&system(lab, "daemonset/kube-proxy"), &["name: EDITED"]);
    assert_has(&system(lab, "service/kube-dns"), &["example.com/edited"]);
    assert_has(&lab.kubectl(&["get", "secret", "orders", "-o", "yaml"]), &["word: ZXhhbXBsZQ=="]);
}

pub(crate) fn furnished(name: &str, control_planes: usize, traits: &str) -> (Lab, Test) {
    let lab = Lab::furnished(name, control_planes, 1, traits);
    lab.kubectl(&["create", "secret", "generic", "orders", "--from-literal=word=example"]);
    (lab, Lab::user().with_hooks())
}

/// Upgrades to each version of the lab with default settings, and rolls the last upgrade back.
fn upgrade_and_roll_back(lab: &Lab, user: &Test) {
    assert_furnished(lab);
    let command = |words: &str| lab.play(&user.args(words));
    let state = || (lab.on_all_hosts(STATE), system(lab, "configmap/kubeadm-config"));
    let before = state();
    let first = minor(&versions::all()[1]);
    let plan = command(&format!("plan --to {first}")).run();
    assert_has(
        &plan.stdout,
        &["key of the package repository is renewed", "maxPods: 250", "etcd-from-backup"],
    );
    command(&format!("upgrade --yes --check --to {first}")).run();
    assert_eq!(state(), before, "the plan or --check has changed something");

    // It waits to be applied, and is not an edit.
    lab.configure("s/^    controllerManager: .*/    controllerManager: {extraArgs: [{name: kube-api-burst, value: \"77\"}]}/");
    let writer = Writer::start(lab);
    for version in &versions::all()[1..] {
        let upgraded = command(&format!("upgrade --yes --to {}", minor(version))).run();
        assert!(
            upgraded.contains("Try the new version") && !upgraded.contains("trial-skipped"),
            "{upgraded}"
        );
        assert_eq!(lab.versions(), vec![version.as_str(); lab.hosts().len()]);
        assert_furnished(lab);
        assert_has(&system(lab, "daemonset/kube-proxy"), &[&format!("kube-proxy:{version}")]);
    }
    assert_has(&system(lab, "pod/kube-controller-manager-cp1"), &["--kube-api-burst=77"]);
    let configuration = system(lab, "configmap/kubeadm-config");
    assert_has(
        &configuration,
        &["dataDir: /var/lib/etcd-from-backup", "encryption-provider-config"],
    );
    assert_has(&system(lab, "configmap/kubelet-config"), &["containerLogMaxFiles: 7"]);
    assert!(!lab.kubectl(&["-n", "kube-system", "get", "secrets"]).contains("kup-play-mark"));
    let lookup = "run lookup --rm -i --restart=Never --image=docker.io/library/app:1 -- \
        busybox nslookup kubernetes.default.svc.cluster.local";
    lab.kubectl(&lookup.split_whitespace().collect::<Vec<_>>());

    let again = command(&format!("upgrade --yes -v --to {}", new())).run();
    for (host, counts) in recap(&again) {
        assert_eq!(counts["changed"], 0, "{host} changed in a second run:\n{again}");
    }

    later_changes::make(lab);
    let plan = command("rollback --yes --check").run();
    assert_has(
        &plan.unwrapped(),
        &["case B", "kube-scheduler.yaml: --kube-api-qps", "coredns: data.Corefile"],
    );
    assert_eq!(lab.versions(), vec![new(); lab.hosts().len()]);
    command("rollback --yes").using_hooks().run();
    let mut hosts = lab.hosts();
    hosts.reverse();
    assert_eq!(user.take_hooks(), of_nodes(&hosts.iter().map(String::as_str).collect::<Vec<_>>()));
    let previous = &versions::all()[versions::all().len() - 2];
    assert_eq!(lab.versions(), vec![previous.as_str(); lab.hosts().len()]);
    assert_furnished(lab);
    later_changes::assert_kept(lab);
    writer.assert_nothing_is_lost(lab);
    let installed = lab.on_all_hosts("kubeadm version -o short; apt-mark showhold | wc -l");
    assert!(
        installed.iter().all(|found| found.split_whitespace().eq([previous, "3"])),
        "{installed:?}"
    );
}

#[test]
fn furnished_cluster_keeps_its_edits() {
    if is_debian() {
        return eprintln!("skipped: Debian's Kubernetes cannot be furnished");
    }
    let (lab, user) = furnished("furnished", 1, TRAITS);
    upgrade_and_roll_back(&lab, &user);
}

#[test]
#[ignore = "takes long: make chaos"]
fn three_furnished_control_planes_keep_their_edits() {
    let (lab, user) = furnished("furnished-ha", 3, &format!("{TRAITS},containerd-2"));
    upgrade_and_roll_back(&lab, &user);
    random_edits::check(&lab, 20, rand::random());
}

#[test]
#[ignore = "takes long: make chaos"]
fn furnished_cluster_is_upgraded_in_two_steps() {
    let (lab, user) = furnished("furnished", 1, TRAITS);
    let command = |words: &str| lab.play(&user.args(words));
    let emulates = || lab.ssh("cp1", COMMANDS).matches("--emulated-version").count();
    let next = &versions::all()[1];
    let soak = command(&format!("upgrade --yes --soak --to {next}"));

    let mut first = soak.start();
    first.wait_until("the lock", || !lab.lease().is_empty());
    for words in ["rollback --yes", "upgrade --yes --finish"] {
        assert_has(
            &lab.play(&Lab::user().args(words)).code(4).run().unwrapped(),
            &["has held the lock"],
        );
    }
    let first = first.end();
    assert!(first.is_success(), "{first}");
    assert_eq!(emulates(), 2);
    assert_furnished(&lab);
    command("rollback --trial").run();
    command("rollback --yes").run();
    assert_eq!(emulates(), 0);
    assert_furnished(&lab);

    soak.run();
    command("upgrade --yes --finish").run();
    assert_eq!((emulates(), lab.versions()), (0, vec![next.clone(); 2]));
    assert!(!lab.ssh("cp1", "cat /etc/kubernetes/patches/*").contains("emulat"));
    assert_furnished(&lab);

    let writer = Writer::start(&lab);
    later_changes::make(&lab);
    command("rollback --trial").run();
    command("rollback --yes -e rollback_keep_changes=false").run();
    assert!(!lab.ssh("cp1", COMMANDS).contains("--kube-api-qps"));
    writer.assert_nothing_is_lost(&lab);
    assert_furnished(&lab);
}

#[test]
#[ignore = "takes long: make chaos"]
fn random_edits_are_kept_or_refused() {
    random_edits::check(&Lab::new("single", 1, 1), 60, rand::random());
}

#[test]
#[ignore = "takes long: make chaos"]
fn node_is_restored_when_data_or_encryption_are_lost() {
    let (lab, user) = furnished("unchecked", 1, "edits,hardened,moved-etcd");
    lab.create_shop();
    let (mut objects, manifests) =
        (lab.objects(), lab.ssh("cp1", "cat /etc/kubernetes/manifests/*"));
    let upgrade = lab.play(&user.args(&format!("upgrade --yes --to {}", new())));
    let refused = upgrade.args("-e keep_edits=false").code(2).run();
    assert_has(
        &refused.unwrapped(),
        &["edit-lost", "--encryption-provider-config", "etcd-from-backup"],
    );

    for (options, problem) in [
        ("-e keep_edits=false --ignore edit-lost", "etcd has started with other data"),
        (
            r#"-e '{"drop_edits": ["kube-apiserver:--encryption-provider-config"]}'"#,
            "cannot decrypt Secrets",
        ),
    ] {
        // The trial would find the second one.
        let stopped = upgrade.args(options).args("-e trial=false").code(2).run();
        println!("{stopped}");
        assert_has(
            &stopped.unwrapped(),
            &[problem, "the previous manifests are restored", "seconds"],
        );
        assert_eq!(lab.ssh("cp1", "cat /etc/kubernetes/manifests/*"), manifests);
        lab.ssh("cp1", "ls /var/lib/etcd/member /var/lib/etcd-from-backup/member");
        if !options.contains("keep_edits=false") {
            // The other edits have moved to the configuration.
            let maps = ["kubeadm-config", "kubelet-config"]
                .map(|name| format!("ConfigMap kube-system/{name}"));
            objects.extend(lab.objects().into_iter().filter(|(name, _)| maps.contains(name)));
        }
        lab.assert_objects(&objects);
    }
    upgrade.run();
    assert_eq!(lab.versions(), [new(), new()]);

    // The snapshot is restored to the directory that etcd uses.
    lab.kubectl(&["create", "configmap", "later"]);
    lab.play(&user.args("rollback --yes -e rollback_case=C")).run();
    assert!(!lab.kubectl(&["get", "configmaps"]).contains("later"));
    lab.assert_objects(&objects);
}

#[test]
#[ignore = "takes long: make chaos"]
fn addons_of_others_are_left_alone() {
    let (lab, user) = furnished("addons", 1, "helm-coredns,no-crictl,no-kube-proxy");
    let addons = || {
        let columns = "custom-columns=:.metadata.name,:.metadata.uid,:.metadata.generation";
        lab.kubectl(&["-n", "kube-system", "get", "daemonsets,deployments", "-o", columns])
    };
    let before = addons();
    lab.play(&user.args(&format!("upgrade --yes --to {}", versions::all()[1]))).run();
    assert_eq!(addons(), before);
    lab.play(&user.args("rollback --yes")).run();
    assert_eq!((addons(), lab.versions()), (before, vec![old().to_owned(); 2]));
}

#[test]
#[ignore = "takes long: make chaos"]
fn trial_stays_within_its_memory_with_large_objects() {
    let lab = Lab::new("single", 1, 1);
    lab.apply(include_str!("../../data/trial/definition.yaml"));
    // Each has 140 KB of small entries, as a report about vulnerabilities has.
    let entry = |n| {
        format!(
            r#"{{"id": "CVE-2026-{n:05}", "score": 7.5, "links": ["https://example.com/{n:05}"], "fixed": true}}"#
        )
    };
    let report = (0..1700).map(entry).collect::<Vec<_>>().join(",");
    for batch in 0..24 {
        let thing = |n| {
            format!(
                r#"{{"apiVersion": "lab.example/v1", "kind": "Thing", "metadata": {{"name": "report-{batch}-{n}"}}, "report": [{report}]}}"#
            )
        };
        lab.create(&(0..50).map(thing).collect::<Vec<_>>().join("\n"));
    }
    let database: u64 =
        lab.ssh("cp1", "stat -c %s /var/lib/etcd/member/snap/db").trim().parse().expect("a size");
    assert!(database > 160_000_000, "{database}");
    let output = lab.kup(&format!("trial --to {} --format json", versions::all()[1]));
    let report: Json = serde_json::from_str(&output.stdout).expect("a report");
    println!("database of {} MB: {}", database / 1_000_000, report["memory"]);
    assert_eq!(
        (output.code, &report["memory"]["is_exceeded"]),
        (Some(0), &Json::from(false)),
        "{output}"
    );
    assert!(report["objects"].as_u64() > Some(1200), "{output}");
}
