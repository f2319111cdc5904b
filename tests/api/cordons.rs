//! Nodes of runs that are interrupted or killed during a drain.

use crate::budgets::blocked_cluster;
use crate::cluster::{CORDONED_BEFORE, Cluster, Kind};
use crate::drains::DRAIN;
use crate::support::run::Run;
use crate::support::test::Test;

/// Starts a command, and waits until it has cordoned w1.
pub(crate) fn start_until_cordon(cluster: &Cluster, command: &Test) -> Run {
    let mut run = command.start();
    run.wait_until("the cordon", || cluster.is_cordoned_by_run("w1"));
    run
}

#[test]
fn resume_completes_killed_drain_without_repeating_tasks() {
    let cluster = blocked_cluster();
    let user = cluster.user();
    let tasks = "
        - shell: echo before >> log
        - kubectl_drain: {state: drained}
        - shell: echo drained >> log
        - kubectl_drain: {state: uncordoned}";
    start_until_cordon(&cluster, &user.tasks("w1", tasks)).kill();
    assert_eq!(cluster.cordoned(), ["w1"]);

    cluster.allow_evictions("web");
    user.arg("resume").run();

    assert_eq!(user.read("log"), "before\ndrained\n");
    cluster.assert_restored();
}

#[test]
fn next_run_restores_node_of_killed_drain() {
    let cluster = blocked_cluster();
    let drain = cluster.play("w1", DRAIN);
    start_until_cordon(&cluster, &drain).kill();

    cluster.allow_evictions("web");
    drain.run().assert_message("had left node w1 cordoned");

    cluster.assert_restored();
}

#[test]
fn resume_keeps_cordon_of_the_user() {
    let cluster = blocked_cluster();
    let user = cluster.user();
    cluster.cordon("w1");
    start_until_cordon(&cluster, &user.tasks("w1", DRAIN)).kill();

    cluster.allow_evictions("web");
    user.arg("resume").run();

    cluster.assert_restored_with_cordons(&["w1"]);
}

#[test]
fn next_run_keeps_cordon_of_the_user() {
    let cluster = blocked_cluster();
    let drain = cluster.play("w1", DRAIN);
    cluster.cordon("w1");
    start_until_cordon(&cluster, &drain).kill();

    cluster.allow_evictions("web");
    drain.run();

    cluster.assert_restored_with_cordons(&["w1"]);
}

#[test]
fn interrupted_drain_restores_previous_state_of_the_node() {
    let cluster = blocked_cluster();
    let drain = cluster.play("w1", "- kubectl_drain: {state: drained}");

    for (before, cordoned) in [("false", &[][..]), ("true", &["w1"])] {
        for signal in ["INT", "TERM", "HUP"] {
            let run = start_until_cordon(&cluster, &drain);
            let node = cluster.get(Kind::NODE, "w1");
            assert_eq!(node["metadata"]["annotations"][CORDONED_BEFORE], before);

            run.signal(signal);
            run.exits_with(99);
            cluster.assert_restored_with_cordons(cordoned);
        }
        cluster.cordon("w1");
    }
}
