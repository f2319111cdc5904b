//! kube-proxy is replaced in the batches of the workers, after one tested node.

use serde_json::json;

use crate::cluster::{Cluster, Hold, Hosts, Kind};
use crate::support::versions::new;

const NODES: [&str; 12] =
    ["cp1", "w1", "w2", "w3", "w4", "w5", "w6", "w7", "w8", "w9", "w10", "w11"];
const PROXY: &str = "kube-system/kube-proxy";

/// Starts a cluster whose kube-proxy has a new template, and no new pod yet.
fn start() -> (Cluster, Hosts) {
    let (cluster, hosts) = Cluster::with_hosts(&NODES);
    cluster.deploy_kube_proxy(NODES.len() - 1);
    hosts.hold_kube_proxy(new());
    (cluster, hosts)
}

/// Returns the nodes whose pod is new.
fn replaced(cluster: &Cluster) -> Vec<String> {
    let mut pods = cluster.pods("kube-proxy");
    pods.retain(|pod| {
        pod.object["spec"]["containers"][0]["image"] == format!("kube-proxy:{}", new())
    });
    let mut nodes: Vec<_> = pods.into_iter().map(|pod| pod.node).collect();
    nodes.sort();
    nodes
}

fn waves(arguments: &str) -> String {
    format!(
        "- {{proxy_waves: {{hosts: [w1, w2, w3, w4, w5, w6, w7, w8], serial: [1, 7], timeout: 120, {arguments}}}, become: true}}"
    )
}

#[test]
fn waves_follow_one_node_and_stop_at_a_pod_that_crashes() {
    let (cluster, hosts) = start();
    let user = hosts.user(&cluster);
    cluster.hold_on("w2", "kube-proxy", Hold::NeedsToStart("missing"));

    user.tasks("cp1", &waves("")).code(2).run().assert_message("its new pod on w2 crashes");
    assert_eq!(replaced(&cluster), ["w2"]);

    cluster.release("kube-proxy");
    cluster.wait_for_daemons(PROXY, NODES.len() - 1);
    cluster.hold_on("w6", "kube-proxy", Hold::NeedsToStart("missing"));
    // A second run stops for the same pod, and a rollback warns about it.
    for (arguments, code) in [("", 2), ("", 2), ("rollback: true", 0)] {
        user.tasks("cp1", &waves(arguments))
            .code(code)
            .run()
            .assert_message("its new pod on w6 crashes");
        assert_eq!(replaced(&cluster), ["w2", "w3", "w4", "w5", "w6", "w7"]);
    }
}

#[test]
fn rollout_is_left_to_a_daemon_set_with_its_own_pace() {
    let (cluster, hosts) = start();
    let user = hosts.user(&cluster);
    user.tasks("cp1", &waves("enabled: false")).run();

    let strategy = json!({"type": "RollingUpdate", "rollingUpdate": {"maxUnavailable": 2}});
    let held = json!({"kup-play.dev/update-strategy": strategy.to_string()});
    cluster.patch(Kind::DAEMON_SET, PROXY, json!({"metadata": {"annotations": held}}));
    user.tasks("cp1", &waves("")).run();

    assert_eq!(replaced(&cluster), [""; 0]);
}
