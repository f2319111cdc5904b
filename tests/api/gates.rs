//! Conditions that have to hold before a node is taken down.

use serde_json::json;

use crate::cluster::{CORDONED_BEFORE, Cluster, Fault, Kind};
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

#[test]
fn gate_and_repair_refuse_while_other_members_are_down() {
    let (cluster, hosts) = Cluster::with_hosts(&["cp1", "cp2", "cp3"]);
    let user = hosts.user(&cluster);
    let gate =
        |timeout: u8| user.args(&format!("run cp1 -b -m upgrade_guard -a timeout={timeout}"));
    let wipe = |name| hosts.change(name, |host| host.fault = Some(Fault::Wiped));

    wipe("cp3");
    gate(0).code(2).run().assert_message("cp3 is unhealthy");
    wipe("cp2");
    let refused = user.args("etcd replace-member cp2 --yes").code(2).run();
    refused.assert_message("no quorum");
    refused.assert_message("kup-play recover DIR");

    hosts.reset();
    gate(180).run();
    cluster.delete(Kind::POD, "kube-system/kube-apiserver-cp3");
    cluster.wait_for(Kind::POD, "kube-system/kube-apiserver-cp3", serde_json::Value::is_null);
    gate(0).code(2).run().assert_message("no API server is running on cp3");
}
