//! Drains that a PodDisruptionBudget blocks.

use crate::cluster::{App, Cluster, Hold, Kind};
use crate::drains::DRAIN;

/// Starts a cluster in which a budget blocks the drain of w1, until the test allows the evictions of `web`.
pub(crate) fn blocked_cluster() -> Cluster {
    let cluster = Cluster::start();
    cluster.deploy(App::new("web").replicas(2).min_available(2));
    cluster
}

#[test]
fn drain_waits_until_budget_allows_next_eviction() {
    let cluster = Cluster::start();
    cluster.deploy(App::new("web").replicas(2).min_available(1));
    cluster.hold_on("w2", "web", Hold::Unready);
    let history = cluster.history(Kind::POD);

    let mut run = cluster.play("w1", DRAIN).start();
    run.wait_for_message("1 pod remaining on node w1: default/web-");
    run.wait_for_message("PodDisruptionBudget default/web");

    cluster.release("web");
    run.exits_with(0);
    assert_eq!(history.fewest_available(["web"]), [1]);
    cluster.assert_restored();
}

#[test]
fn drain_times_out_when_budget_stays_closed() {
    let cluster = blocked_cluster();

    let tasks = "- kubectl_drain: {state: drained, timeout: 10}";
    let output = cluster.play("w1", tasks).code(2).run();

    output.assert_message("cannot drain node w1 within 10 seconds: default/web-");
    output.assert_message("PodDisruptionBudget");
    cluster.assert_restored();
}

#[test]
fn policy_skip_restores_the_node() {
    let cluster = blocked_cluster();

    let tasks = "
        - kubectl_drain: {state: drained, budget_policy: skip, budget_timeout: 1}
          register: drained
        - {k8s_info: {kind: Node, name: w1}, register: node}
        - assert:
            that:
              - drained.node_skipped
              - node.resources[0].spec.unschedulable | default(false) == was_cordoned
        - kubectl_drain: {state: restored}";
    let skip = cluster.play("w1", tasks);
    skip.args("-e '{was_cordoned: false}'").run();
    cluster.assert_restored();

    cluster.cordon("w1");
    skip.args("-e '{was_cordoned: true}'").run();
    cluster.assert_restored_with_cordons(&["w1"]);
}

#[test]
fn policy_force_of_a_namespace_deletes_its_pods() {
    let cluster = blocked_cluster();

    let tasks = "
        - kubectl_drain:
            state: drained
            budget_policy: wait
            budget_policies: {default: {policy: force}}
            budget_timeout: 1
          register: drained
        - assert:
            that:
              - not drained.node_skipped
              - drained.forced[0] is match('default/web-')
        - kubectl_drain: {state: uncordoned}";
    cluster.play("w1", tasks).run();

    assert!(cluster.pods("web").iter().all(|pod| pod.node != "w1"));
    cluster.assert_restored();
}
