//! Conditions that have to hold before a node is taken down.

use serde_json::json;

use crate::cluster::{CORDONED_BEFORE, Cluster, Kind};
use crate::support::versions::{new, number, old};

#[test]
fn gate_waits_while_another_worker_is_unavailable() {
    let cluster = Cluster::start();
    let annotate = |value: Option<&str>| {
        cluster.patch(
            Kind::NODE,
            "w2",
            json!({"metadata": {"annotations": {CORDONED_BEFORE: value}}}),
        );
    };
    // A node that a run has cordoned counts as unavailable.
    annotate(Some("false"));

    let mut run = cluster.play("w1", "- upgrade_guard:").arg("-v").start();
    run.wait_for_message("waiting to take down w1: w2 already unavailable");

    annotate(None);
    run.exits_with(0);
}

#[test]
fn gate_waits_while_api_server_is_older_than_kubelet() {
    let cluster = Cluster::start();
    let run_api_server = |version: &str| {
        cluster.apply(&json!({
            "apiVersion": "v1", "kind": "Pod",
            "metadata": {
                "namespace": "kube-system", "name": "kube-apiserver-cp1",
                "labels": {"component": "kube-apiserver", "tier": "control-plane"},
            },
            "spec": {"nodeName": "cp1", "containers": [{"name": "main", "image": format!("kube-apiserver:{version}")}]},
        }));
    };
    run_api_server(old());

    let tasks = format!("- upgrade_guard: {{kubelet_version: {}}}", number(new()));
    let mut run = cluster.play("w1", &tasks).arg("-v").start();
    run.wait_for_message(&format!("cp1 runs {}, and a kubelet must not be newer", number(old())));

    run_api_server(new());
    run.exits_with(0);
}

#[test]
fn gate_opens_for_batch_within_the_limit() {
    let cluster = Cluster::start();

    cluster.play("w1,w2", "- upgrade_guard:").run();
    cluster.play("cp1", "- upgrade_guard: {max_unavailable: '1'}").run();
    cluster.play("w1", "- upgrade_guard: {max_unavailable: '1'}").run();
}

#[test]
fn gate_fails_when_batch_exceeds_the_limit() {
    let cluster = Cluster::start();

    let tasks = "- upgrade_guard: {max_unavailable: '1', timeout: 5}";
    let output = cluster.play("w1,w2", tasks).arg("-v").code(2).run();

    output.assert_message("at most 1 workers may be unavailable, but the batch has 2");
}
