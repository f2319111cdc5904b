//! After an outage of the API, no pod moves until the Service proxies of the nodes follow a new endpoint.

use std::sync::OnceLock;
use std::time::{Duration, Instant};

use serde_json::json;

use crate::cluster::{Cluster, Hosts, Kind, Restart};
use crate::support::versions::{new, old};

const NODES: [&str; 3] = ["cp1", "w1", "w2"];

/// Starts a cluster whose API server is listed in its Service. Only scripted hosts connect to that.
pub(crate) fn start(nodes: &[&str]) -> (Cluster, Hosts) {
    let (cluster, hosts) = Cluster::with_hosts(nodes);
    cluster.apply(
        &json!({"apiVersion": "discovery.k8s.io/v1", "kind": "EndpointSlice", "addressType": "IPv4",
        "metadata": {"name": "kubernetes", "labels": {"kubernetes.io/service-name": "kubernetes"}},
        "ports": [{"port": 6443}], "endpoints": [{"addresses": ["192.0.2.1"]}]}),
    );
    (cluster, hosts)
}

#[track_caller]
fn assert_no_probe_is_left(cluster: &Cluster) {
    for kind in [Kind("v1", "Service"), Kind::ENDPOINT_SLICE] {
        let names = json!(cluster.list(kind)).to_string();
        assert!(!names.contains("kup-play-probe"), "{names}");
    }
}

#[test]
fn coredns_drains_and_the_node_test_wait_for_late_nodes() {
    /// Start of the time in which the pods of cp1 have no network. It is longer than the node test usually waits.
    static BLIND_SINCE: OnceLock<Instant> = OnceLock::new();
    let (cluster, hosts) = start(&NODES);
    hosts.restart_api_in_steps(Restart { age: 0, lag: ("w2", 3) });
    hosts.cut_pods(|name, all| {
        let is_new = name == "cp1" && new().ends_with(&all[name].kubelet);
        is_new && BLIND_SINCE.get_or_init(Instant::now).elapsed() < Duration::from_secs(63)
    });
    let user = hosts.user(&cluster);

    user.upgrade().arg("--check").run();
    assert_eq!(hosts.take_probed(), [""; 0]);
    let output = user.upgrade().run();

    // One measurement, and one wait after each of the two outages.
    assert_eq!(hosts.take_probed().iter().filter(|host| *host == "w2").count(), 1 + 2 * 4);
    assert!(!hosts.holds_coredns());
    output.assert_no_message("check of the Service proxies");
    hosts.assert_version(new());
    assert_no_probe_is_left(&cluster);
}

#[test]
fn stale_proxy_stops_each_upgrade_and_not_the_rollback() {
    let (cluster, hosts) = start(&NODES);
    let restart = Restart { age: 165, lag: ("w2", Hosts::FOR_GOOD) };
    hosts.restart_api_in_steps(restart);
    let nodes = cluster.history(Kind::NODE);
    let problem = "the Service proxy on w2 has not followed a new endpoint";

    // The second user has only the baseline to tell that w2 used to follow.
    for user in [hosts.user(&cluster), hosts.user(&cluster)] {
        user.upgrade().code(2).run().assert_message(problem);
        assert!(hosts.holds_coredns());
        assert_no_probe_is_left(&cluster);
    }
    assert_eq!(nodes.cordons(), [""; 0]);

    hosts.restart_api(restart);
    hosts.user(&cluster).args("rollback --yes").run().assert_message(problem);
    hosts.assert_version(old());
}

#[test]
fn node_that_never_followed_or_is_left_out_holds_nothing_up() {
    let (cluster, hosts) = start(&NODES);
    let restart = Restart { age: 120, lag: ("w2", Hosts::FOR_GOOD) };
    let maintenance = || hosts.user(&cluster).maintenance("- ping:");

    hosts.restart_api(restart);
    maintenance().args("--limit w1").run().assert_no_message("Service prox");
    assert_eq!(hosts.take_probed(), ["w1"]);

    hosts.restart_api(restart);
    maintenance().run().assert_message("not waiting for w2, where no new endpoint was ever seen");

    hosts.take_probed();
    hosts.restart_api(Restart { age: 3600, ..restart });
    maintenance().args("--limit w1,w2").run();
    assert_eq!(hosts.take_probed(), [""; 0], "the outage was long ago");
}

#[test]
fn back_off_is_waited_out_when_the_probe_is_refused() {
    let (cluster, hosts) = start(&NODES);
    cluster.apply(&json!({"apiVersion": "v1", "kind": "ResourceQuota",
        "metadata": {"name": "none", "namespace": "kube-system"}, "spec": {"hard": {"services": "0"}}}));
    cluster.wait_for(Kind("v1", "ResourceQuota"), "kube-system/none", |quota| {
        quota["status"]["used"].is_object()
    });
    let started = hosts.restart_api(Restart { age: 108, lag: ("w2", 0) });

    let output = hosts.user(&cluster).maintenance("- ping:").args("--limit w1").run();

    assert!(started.elapsed() >= Duration::from_secs(120));
    output.assert_message("cannot create a probe");
    output.assert_message("no pod moves for 120 seconds after an outage of the API instead");
}

#[test]
fn single_node_is_not_probed() {
    let (cluster, hosts) = start(&["cp1"]);
    hosts.restart_api_in_steps(Restart { age: 0, lag: ("cp1", Hosts::FOR_GOOD) });

    hosts.user(&cluster).upgrade().run().assert_no_message("Service prox");

    assert_eq!(hosts.take_probed(), [""; 0]);
}
