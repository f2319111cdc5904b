//! Drains while the API server is busy or unreachable.

use crate::budgets::blocked_cluster;
use crate::cluster::{App, Cluster, Mode};
use crate::drains::DRAIN;

const EVICTION: &str = "POST /api/v1/namespaces/default/pods/web-";

#[test]
fn drain_retries_when_api_server_rejects_requests() {
    let cluster = Cluster::start();
    cluster.deploy(App::new("web").min_available(0));
    let proxy = cluster.proxy(Mode::RejectTwice);

    let tasks = "
        - k8s: {definition: {apiVersion: v1, kind: ConfigMap, metadata: {name: a, namespace: default}}}
        - kubectl_drain: {state: drained}
        - kubectl_drain: {state: uncordoned}";
    let output = cluster.play("w1", tasks).through(&proxy).run();

    let lock = "POST /apis/coordination.k8s.io/";
    let object = "POST /api/v1/namespaces/default/configmaps";
    for request in [lock, object, "PATCH /api/v1/nodes/w1", EVICTION] {
        assert!(proxy.failures(request) >= 2, "{request} was not rejected:\n{output}");
    }
    output.assert_no_message("WARNING");
    cluster.assert_restored();
}

#[test]
fn drain_continues_after_api_server_was_busy() {
    assert_drain_continues_after(Mode::RejectAll);
}

#[test]
fn drain_continues_after_network_loss() {
    assert_drain_continues_after(Mode::Disconnect);
}

/// Lets all requests of a running drain fail until the eviction of each of its two pods has failed twice.
fn assert_drain_continues_after(outage: Mode) {
    let cluster = blocked_cluster();
    let proxy = cluster.proxy(Mode::Forward);
    let mut run = cluster.play("w1", DRAIN).through(&proxy).start();
    run.wait_for_message("PodDisruptionBudget default/web");

    proxy.set(outage);
    run.wait_until("failed evictions", || proxy.failures(EVICTION) >= 4);
    cluster.allow_evictions("web");
    proxy.set(Mode::Forward);

    run.exits_with(0);
    assert!(cluster.pods("web").iter().all(|pod| pod.node != "w1"));
    cluster.assert_restored();
}
