//! The operator, up to the point at which it would start a Job.

use jiff::{SignedDuration, Timestamp};
use serde_json::{Value as Json, json};

use crate::cluster::{Cluster, Kind, wait};
use crate::support::guides;
use crate::support::run::Run;
use crate::support::versions::new;

pub(crate) const UPGRADE: Kind = Kind("kup-play.dev/v1alpha1", "ClusterUpgrade");

/// Objects that an upgrade refers to.
const REFERENCES: &str = "
apiVersion: v1
kind: Secret
metadata: {name: ssh, namespace: kup-play}
---
apiVersion: v1
kind: PersistentVolumeClaim
metadata: {name: kup-play, namespace: kup-play}
spec: {accessModes: [ReadWriteMany], resources: {requests: {storage: 1Gi}}}
";

#[test]
fn api_server_refuses_upgrade_with_number_as_version() {
    let cluster = Cluster::start();
    install(&cluster);

    let refused = cluster.try_apply(&upgrade("version", json!(1.21)));

    let message = refused.expect_err("the object was accepted").message;
    assert!(message.contains("spec.version"), "{message}");
}

#[test]
fn upgrade_waits_for_its_schedule_once_that_is_valid() {
    let cluster = Cluster::start();
    let _operator = start_operator(&cluster);

    cluster.apply(&upgrade("schedule", json!({"cron": "0 25 * * *"})));
    let status = wait_for_phase(&cluster, "Invalid");
    assert!(status["message"].to_string().contains("0 25 * * *"), "{status:#}");

    let start = Timestamp::now() + SignedDuration::from_hours(12);
    cluster.apply(&upgrade("schedule", json!({"cron": start.strftime("%M %H * * *").to_string()})));
    let status = wait_for_phase(&cluster, "Waiting");
    assert_eq!(status["nextStart"], start.strftime("%FT%H:%M:00Z").to_string(), "{status:#}");
    let jobs = cluster.list(Kind("batch/v1", "Job"));
    let [job] = &jobs[..] else { panic!("{jobs:#?}") };
    assert_eq!(job["metadata"]["labels"]["app.kubernetes.io/component"], "precheck");
}

#[test]
fn precheck_of_a_job_finds_what_would_stop_its_run() {
    let (cluster, hosts) = Cluster::with_hosts(&["cp1"]);
    let check = hosts.user(&cluster).args("operator start -- precheck --to");

    check.arg(new()).run();
    check.arg("1.30").code(2).run().assert_message("1.30");
    check
        .arg(new())
        .args("-e backup_encrypt=true")
        .code(2)
        .run()
        .assert_message("without a vault password");
}

#[test]
fn upgrade_waits_when_its_claim_is_missing() {
    let cluster = Cluster::start();
    let _operator = start_operator(&cluster);

    cluster.apply(&upgrade("storage", json!("other")));

    let status = wait_for_phase(&cluster, "Waiting");
    assert_eq!(status["message"], "cannot find PersistentVolumeClaim other");
}

#[test]
fn pods_have_the_values_of_the_chart_and_are_restricted() {
    let cluster = Cluster::start();
    let user = cluster.user().file("values.yml", guides::file(guides::OPERATOR, "values.yml"));
    let _operator = start_operator(&cluster);
    cluster.apply_yaml(&user.args("operator manifests --values values.yml").run().stdout);
    cluster.patch(
        Kind::NAMESPACE,
        "kup-play",
        json!({"metadata": {"labels": {"pod-security.kubernetes.io/enforce": "restricted"}}}),
    );

    cluster.apply(&upgrade("paused", json!(false)));

    for component in ["operator", "upgrade"] {
        let pod = wait::for_ok("a pod with the values", || {
            let is_wanted = |pod: &Json| {
                pod["metadata"]["labels"]["app.kubernetes.io/component"] == component
                    && pod["spec"]["imagePullSecrets"][0]["name"] == "registry"
            };
            cluster.list(Kind::POD).into_iter().find(is_wanted).ok_or_else(String::new)
        });
        let spec = pod["spec"].to_string();
        for part in [
            r#""pool":"tools""#,
            r#""key":"tools""#,
            "node-role.kubernetes.io/control-plane",
            "HTTPS_PROXY",
            r#""limits":{"memory""#,
        ] {
            assert!(spec.contains(part), "{component} lacks {part}: {spec}");
        }
    }

    user.file("values.yml", "jobs:\n  nodeselector: {}\n");
    user.args("operator manifests --values values.yml")
        .code(1)
        .stderr_contains("unknown field `nodeselector`")
        .run();
}

pub(crate) fn install(cluster: &Cluster) {
    cluster.apply_yaml(&cluster.user().args("operator manifests").run().stdout);
    cluster.apply_yaml(REFERENCES);
    cluster.wait_for_discovery(UPGRADE, true);
}

/// Installs the operator, and runs it as a process, which is killed at the end of the test.
fn start_operator(cluster: &Cluster) -> Run {
    install(cluster);
    run_operator(cluster)
}

pub(crate) fn run_operator(cluster: &Cluster) -> Run {
    let user = cluster.user();
    user.env("KUBECONFIG", user.path("kubeconfig")).args("operator --listen 127.0.0.1:0").start()
}

/// Returns a valid ClusterUpgrade, in which one field of `spec` is then set.
pub(crate) fn upgrade(field: &str, value: Json) -> Json {
    let mut spec = json!({"version": new(), "ssh": {"secret": "ssh"}, "storage": "kup-play"});
    spec[field] = value;
    let metadata = json!({"name": "own", "namespace": "kup-play"});
    json!({"apiVersion": UPGRADE.0, "kind": UPGRADE.1, "metadata": metadata, "spec": spec})
}

/// Waits until the upgrade has this phase, and returns its status.
fn wait_for_phase(cluster: &Cluster, phase: &str) -> Json {
    let has_phase = |upgrade: &Json| upgrade["status"]["phase"] == phase;
    cluster.wait_for(UPGRADE, "kup-play/own", has_phase)["status"].take()
}

/// The operator resumes an interrupted run at once, and waits after a stopped one.
#[test]
fn run_that_leaves_its_own_node_is_interrupted_and_not_stopped() {
    let cluster = Cluster::start();
    let user = cluster.user();

    let maintenance = user.maintenance("- ping:").args("-l w1");
    maintenance.env("KUP_PLAY_NODE", "w1").code(99).run().assert_message("on another node");

    assert_eq!(user.args("report --format json").run().json()["outcome"]["end"], "interrupted");
    assert_eq!(cluster.cordoned(), [""; 0]);
}
