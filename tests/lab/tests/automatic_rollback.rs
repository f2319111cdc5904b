//! Upgrades that roll themselves back: at a closed gate, a broken app, a failed worker, a time limit or a failed verification.

use serde_json::json;

use crate::harness::{BREAK_APP, Lab, assert_has};
use crate::support::hooks::of_nodes;
use crate::support::run::Output;
use crate::support::test::Test;
use crate::support::versions::{new, number, old};

fn upgrade_or_roll_back(lab: &Lab, user: &Test) -> Test {
    lab.play(&user.args("upgrade-or-rollback.yml -e").arg(format!("kube_version={}", new())))
        .code(2)
}

#[track_caller]
fn assert_rolled_back(lab: &Lab, output: &Output, reason: &str) {
    assert_has(output, &[&format!("the cluster was rolled back to {}: {reason}", number(old()))]);
    lab.assert_version(old());
}

#[test]
fn broken_app_rolls_back_before_the_next_node() {
    let lab = Lab::new(1, 1);
    lab.start_app();
    // The first kubelet breaks the app, and the hook after the failure removes it.
    let user = Lab::user().with_hooks();
    user.hook("after_node", &format!("{BREAK_APP}  when: node_procedure == 'upgrade'\n"));
    user.hook(
        "on_failure",
        "- k8s: {kind: Deployment, api_version: apps/v1, namespace: default, name: app, state: absent}\n\
         - k8s: {kind: Service, namespace: default, name: app, state: absent}\n",
    );

    let upgrade = lab.upgrade(&user).using_hooks();
    let output = upgrade.args("-e rollback_automatically=true -e ready_timeout=90").code(2).run();

    assert_has(&output, &["deployments.apps/app was healthy before"]);
    let first = of_nodes(&["cp1"]);
    assert_eq!(user.take_hooks(), format!("before_upgrade cp1, {first}, on_failure w1, {first}"));
    lab.assert_version(old());
}

#[test]
fn closed_gate_rolls_back_the_repositories() {
    let lab = Lab::new(1, 1);
    let user = Lab::user().with_hooks();
    let repositories = || lab.on_all_hosts("cat /etc/apt/sources.list.d/kubernetes.list");
    let before = repositories();

    // Nothing listens there, so it is unknown whether alerts are firing.
    let options = "-e prometheus_url=http://127.0.0.1:9 -e guard_timeout=0";
    let output = upgrade_or_roll_back(&lab, &user).args(options).using_hooks().run();

    assert_rolled_back(&lab, &output, "Wait until this control plane");
    assert_has(&output, &["TASK [Start the new version on a copy of the cluster]"]);
    assert_eq!(user.take_hooks(), "before_upgrade cp1, on_failure cp1");
    assert_eq!(repositories(), before);
    lab.release();
}

#[test]
fn failed_verification_rolls_back() {
    let lab = Lab::new(1, 1);
    lab.create_shop();
    let before = lab.objects();

    // The image of the verification's pod does not exist.
    let variables =
        json!({"verify_image": "docker.io/library/none:1", "rollback_on": {"verify_failed": true}});
    let output =
        upgrade_or_roll_back(&lab, &Lab::user()).arg("-e").arg(variables.to_string()).run();

    assert_rolled_back(&lab, &output, "Start a test pod");
    lab.assert_objects(&before);
}

#[test]
fn failed_worker_rolls_back_when_the_rule_counts_it() {
    let lab = Lab::new(1, 1);
    lab.create_shop();
    lab.kubectl(&["-n", "shop", "patch", "pdb", "web", "-p", r#"{"spec":{"maxUnavailable":0}}"#]);
    let before = lab.objects();
    let upgrade = |nodes: u8| {
        let variables = json!({
            "rollback_on": {"nodes_failed": nodes, "verify_failed": false},
            "precheck_ignore": ["budget-blocks-drain"], "drain_timeout": 20, "drain_budget_timeout": 5,
        });
        upgrade_or_roll_back(&lab, &Lab::user()).arg("-e").arg(variables.to_string()).run()
    };

    assert_has(&upgrade(2), &["the cluster was not rolled back", "Drain the node: "]);
    assert_eq!(lab.versions(), [new(), old()]);
    lab.assert_released();

    assert_rolled_back(&lab, &upgrade(1), "Drain the node: ");
    lab.assert_objects(&before);
}

#[test]
fn time_limit_rolls_back() {
    let lab = Lab::new(1, 1);
    lab.create_shop();
    let before = lab.objects();
    // The time is up after the first node, at the latest.
    let user = Lab::user().with_hooks().hook("after_node", "- pause: {minutes: 1}\n");

    let rule = json!({"rollback_on": {"minutes": 1}});
    let output =
        upgrade_or_roll_back(&lab, &user).using_hooks().arg("-e").arg(rule.to_string()).run();

    assert_rolled_back(&lab, &output, "1 minutes have passed");
    lab.assert_objects(&before);
}
