//! Upgrades on scripted hosts that roll themselves back: at a closed gate, a broken app, a failed worker or a time limit.

use serde_json::{Value as Json, json};

use crate::cluster::{App, BREAK_APP, Call, Cluster, Hosts};
use crate::support::hooks::of_nodes;
use crate::support::released::WITH_INLINE_ROLLBACK;
use crate::support::run::Output;
use crate::support::test::Test;
use crate::support::versions::{new, number, old};

fn upgrade_or_roll_back(user: &Test, mut variables: Json) -> Output {
    variables["kube_version"] = json!(new());
    user.args("upgrade-or-rollback.yml -e").arg(variables.to_string()).code(2).run()
}

#[track_caller]
fn assert_rolled_back(cluster: &Cluster, hosts: &Hosts, output: &Output, reason: &str) {
    output.assert_message(&format!("the cluster was rolled back to {}: {reason}", number(old())));
    hosts.assert_version(old());
    cluster.assert_restored();
}

#[test]
fn broken_app_rolls_back_before_the_next_node() {
    let (cluster, hosts) = Cluster::with_hosts(&["cp1", "w1"]);
    cluster.deploy(App::new("app"));
    // The first kubelet breaks the app, and the hook after the failure removes it.
    let user = hosts.user(&cluster).with_hooks();
    user.hook("after_node", &format!("{BREAK_APP}  when: node_procedure == 'upgrade'\n"));
    user.hook(
        "on_failure",
        "- k8s: {kind: Deployment, api_version: apps/v1, namespace: default, name: app, state: absent}\n\
         - {set_fact: {ready_timeout: 200}, delegate_to: '{{ item }}', delegate_facts: true, loop: '{{ groups.all }}'}\n",
    );

    let output = user.upgrade().args("-e rollback_automatically=true").code(2).run();

    output.assert_message("deployments.apps/app was healthy before");
    let first = of_nodes(&["cp1"]);
    assert_eq!(user.take_hooks(), format!("before_upgrade cp1, {first}, on_failure w1, {first}"));
    hosts.assert_version(old());
    cluster.assert_restored();
}

#[test]
fn closed_gate_rolls_back_the_repositories() {
    let (cluster, hosts) = Cluster::with_hosts(&["cp1", "w1"]);
    let user = hosts.user(&cluster).with_hooks();

    // Nothing listens there, so it is unknown whether alerts are firing.
    let output = upgrade_or_roll_back(
        &user,
        json!({"prometheus_url": "http://127.0.0.1:9", "guard_timeout": 0}),
    );

    assert_rolled_back(&cluster, &hosts, &output, "Wait until this control plane");
    output.assert_message("TASK [Start the new version on a copy of the cluster]");
    output.assert_message("roll back the packages");
    assert_eq!(user.take_hooks(), "before_upgrade cp1, on_failure cp1");
}

#[test]
fn failed_worker_rolls_back_when_the_rule_counts_it() {
    let (cluster, hosts) = Cluster::with_hosts(&["cp1", "w1"]);
    let upgrade = |turn, nodes: u8| {
        hosts.fail(Call { turn, ..Call::first("w1", "kubeadm") });
        upgrade_or_roll_back(
            &hosts.user(&cluster),
            json!({"rollback_on": {"nodes_failed": nodes, "verify_failed": false}}),
        )
    };

    upgrade(0, 2).assert_message("the cluster was not rolled back");
    assert_eq!(hosts.kubelets(), [new(), old()]);
    assert_eq!(cluster.cordoned(), [""; 0]);

    assert_rolled_back(&cluster, &hosts, &upgrade(1, 1), "Upgrade the kubelet's configuration: ");
}

#[test]
fn released_copies_roll_back_whole_and_as_single_files() {
    let (cluster, hosts) = Cluster::with_hosts(&["cp1", "w1"]);
    let user = || hosts.user(&cluster);
    let phases = ["upgrade-cp.yml", "upgrade-worker.yml", "verify.yml", "tasks/failure.yml"];

    for (user, notice) in [
        (user().with_released_playbooks(WITH_INLINE_ROLLBACK), "Using the playbook upgrade.yml"),
        (
            user().with_released_files(WITH_INLINE_ROLLBACK, &["upgrade.yml"]),
            "Using your upgrade.yml",
        ),
        (user().with_released_files(WITH_INLINE_ROLLBACK, &phases), "Using your upgrade-cp.yml"),
    ] {
        hosts.reset();
        hosts.fail(Call::first("cp1", "systemd"));

        let run = user.upgrade().args("-v -e rollback_automatically=true");
        let output = run.stderr_contains(notice).code(2).run();

        assert_rolled_back(&cluster, &hosts, &output, "Restart the kubelet: ");
        assert!(!hosts.callers("kubeadm").iter().any(|host| host == "w1"), "{output}");
    }
}

#[test]
fn time_limit_rolls_back() {
    let (cluster, hosts) = Cluster::with_hosts(&["cp1", "w1"]);
    // The time is up after the first node, at the latest.
    let user = hosts
        .user(&cluster)
        .hook("after_node", "- pause: {minutes: 1}\n  when: node_procedure == 'upgrade'\n");

    let output = upgrade_or_roll_back(&user, json!({"rollback_on": {"minutes": 1}}));

    assert_rolled_back(&cluster, &hosts, &output, "1 minutes have passed");
}
