//! The one procedure that takes a node out of service, in upgrades, rollbacks and maintenance.

use std::fs;

use jiff::{SignedDuration, Timestamp};
use serde_json::{Value as Json, json};

use crate::support::hooks::of_nodes;
use crate::support::lab::{Lab, recap};
use crate::support::test::Test;
use crate::support::versions::{minor_number, new, number, old};

/// Task that replaces the app's pods by ones whose image does not exist.
const BREAK_APP: &str = "- k8s:
    definition:
      apiVersion: apps/v1
      kind: Deployment
      metadata: {name: app, namespace: default}
      spec: {strategy: {type: Recreate, rollingUpdate: null}, template: {spec: {containers: [{name: httpd, image: 'docker.io/library/none:1', imagePullPolicy: Never}]}}}
    state: patched
";

/// Returns the option for a maintenance window that opens in six hours.
fn closed_window() -> String {
    let time = |hours| {
        (Timestamp::now() + SignedDuration::from_hours(hours)).strftime("%H:%M").to_string()
    };
    format!(
        "-e '{}'",
        json!({"maintenance_window": {"start": time(6), "end": time(7), "timezone": "UTC"}})
    )
}

/// Returns the command for a maintenance that runs these tasks on each worker.
pub(crate) fn maintenance(user: &Test, tasks: &str) -> Test {
    let file = user.file("node.yml", tasks).path("node.yml");
    let variables = json!({"maintenance_packages": false,
        "node_tasks": format!("{{{{ '{}' if inventory_hostname in groups.kube_node else '' }}}}", file.display())});
    user.args("maintenance --yes -e").arg(variables.to_string()).using_hooks()
}

#[test]
fn maintenance_stops_at_the_node_that_breaks_something() {
    let lab = Lab::new("workers", 1, 2);
    let user = Lab::user().with_hooks();
    let works = user.file("works", "").path("works");
    let breaking = format!(
        "- file: {{path: {}, state: absent}}\n  delegate_to: localhost\n  become: false\n",
        works.display()
    );
    let check = json!({"app_checks": [{"command": format!("test -e {}", works.display())}]});
    let run =
        lab.play(&maintenance(&user, &breaking)).arg("-e").arg(check.to_string()).code(2).run();
    assert!(run.contains("These nodes are drained") && run.contains("w2: run "), "{run}");
    assert_eq!(user.take_hooks(), of_nodes(&["w1"]) + ", on_failure w1", "{run}");

    lab.start_app();
    let run = lab.play(&maintenance(&user, BREAK_APP)).args("-e ready_timeout=30").code(2).run();
    assert!(
        run.unwrapped().contains("was healthy before")
            || run.unwrapped().contains("were healthy before"),
        "{run}"
    );
    assert_eq!(user.take_hooks(), of_nodes(&["w1"]) + ", on_failure w1", "{run}");

    let verified = lab.play(&user.args("verify")).run();
    let last = verified.stderr.lines().rev().take_while(|line| line.starts_with("  unhealthy "));
    assert!(last.collect::<String>().contains("default/deployments.apps/app: "), "{verified}");
    assert!(!verified.contains("{"), "{verified}");
    lab.kubectl(&["delete", "service", "app"]);
    lab.release();
}

#[test]
fn skipped_node_gets_the_hook_after_it() {
    let lab = Lab::new("single", 1, 1);
    lab.start_app();
    lab.kubectl(&["patch", "pdb", "app", "--type=merge", "-p", r#"{"spec":{"minAvailable":3}}"#]);
    let user = Lab::user().with_hooks();
    let run = lab
        .play(&maintenance(&user, "- fail:\n"))
        .args("-e drain_budget_policy=skip -e drain_budget_timeout=1")
        .run();
    assert!(run.contains("skipped node w1"), "{run}");
    assert_eq!(user.take_hooks(), "before_node w1, after_node w1");
    lab.kubectl(&["delete", "service", "app"]);
    lab.release();
}

#[test]
#[ignore = "takes long: make chaos"]
fn node_that_is_lost_while_drained_is_uncordoned() {
    let lab = Lab::new("single", 1, 1);
    let user = Lab::user().with_hooks();
    // Holds the node the first time, until it is disconnected.
    let tasks = "- command: touch /run/drained creates=/run/drained\n  register: touched\n\
                 - wait_for: timeout=600\n  when: touched is changed\n";
    let command = maintenance(&user, tasks).arg("-v");
    let lost = lab.run_with_lost_host("w1", &command, |lab| {
        !lab.ssh("w1", "ls /run/drained 2>/dev/null; true").is_empty()
    });
    assert_eq!((lost.code, recap(&lost)["w1"]["unreachable"]), (Some(4), 1), "{lost}");
    assert_eq!(lab.cordoned(), Vec::<String>::new());
    lab.play(&command).run();
    assert_eq!(user.take_hooks(), format!("before_node w1, {}", of_nodes(&["w1"])));
    lab.ssh("w1", "rm /run/drained");
    lab.release();
}

#[test]
fn last_version_is_checked_before_the_first_step() {
    let lab = Lab::new("workers", 1, 2);
    // No repository has it.
    let last = format!("1.{}.0", minor_number(new()) + 1);
    let upgrade = lab.play(&Lab::user().args(&format!("upgrade -e precheck_settle=0 --to {last}")));
    let refused = upgrade.arg("--yes").code(2).run();
    assert!(
        refused.contains("target-repository-missing") && refused.contains("Nothing was changed"),
        "{refused}"
    );
    let plan = upgrade.args("--ignore target-repository-missing").code(2).run();
    assert!(plan.contains("Step  Node  Role") && plan.contains("not confirmed"), "{plan}");
    lab.release();
}

#[test]
fn cluster_as_inventory_uses_the_current_directory() {
    let lab = Lab::new("workers", 1, 2);
    let inventory: Json =
        serde_yaml::from_str(&fs::read_to_string(lab.inventory()).expect("a file")).expect("YAML");
    let user = Lab::user()
        .with_hooks()
        .file("ssh.json", inventory["all"]["vars"].to_string())
        .file("node.yml", "- ping:\n");
    let user = user.current_dir(user.directory());
    let command = |words: &str| {
        user.args(words).args(&format!("-i cluster:{} -e @ssh.json", lab.kubeconfig()))
    };
    command("maintenance -l w2 -e maintenance_packages=false -e node_tasks=node.yml").run();
    assert_eq!(user.take_hooks(), of_nodes(&["w2"]));
    command("backup").run();
    let plan = command("rollback --check -e rollback_case=C");
    let is_found = |directory: &std::path::Path| {
        plan.run().unwrapped().contains(&directory.display().to_string())
    };
    assert!(is_found(&user.path("backups")));

    // Version 0.1.0 has stored them next to its playbooks.
    let earlier = user.runs().with_file_name("playbooks").join("0.1.0-12ab34cd");
    fs::create_dir(&earlier).expect("cannot create a directory");
    fs::rename(user.path("backups"), earlier.join("backups")).expect("cannot move the backups");
    user.args("clean").run();
    assert!(is_found(&earlier.join("backups")));
    lab.on_all_hosts("rm -rf /var/lib/kup-play/backup /var/backups/kup-play");
    lab.release();
}

#[test]
fn upgrade_rolls_back_when_a_gate_stays_closed() {
    let lab = Lab::new("single", 1, 1);
    let user = Lab::user().with_hooks();
    let repositories = || lab.on_all_hosts("cat /etc/apt/sources.list.d/kubernetes.list");
    let before = repositories();
    // Nothing listens there, so it is unknown whether alerts are firing.
    let options = "-e prometheus_url=http://127.0.0.1:9 -e guard_timeout=0";
    let upgrade =
        user.args(&format!("upgrade-or-rollback.yml -e kube_version={} {options}", new()));
    let run = lab.play(&upgrade.using_hooks()).code(2).run();
    let message =
        format!("the cluster was rolled back to {}: Wait until this control plane", number(old()));
    assert!(run.contains(&message), "{run}");
    assert!(run.contains("TASK [Start the new version on a copy of the cluster]"), "{run}");
    assert_eq!(user.take_hooks(), "before_upgrade cp1, on_failure cp1");
    assert_eq!(repositories(), before);
    lab.on_all_hosts("rm -rf /var/lib/kup-play/backup /var/backups/kup-play");
    lab.release();
}

#[test]
#[ignore = "takes long: make chaos"]
fn all_procedures_have_their_hooks_and_gates() {
    let lab = Lab::new("back", 1, 1);
    lab.start_app();
    let user = Lab::user().with_hooks();
    let upgrade = lab.play(&user.args(&format!("upgrade --yes --to {}", new())).using_hooks());
    let down = of_nodes(&["w1", "cp1"]);

    let closed = upgrade.args(&closed_window()).code(2).run();
    assert!(closed.contains("the maintenance window is closed"), "{closed}");
    let mut waiting =
        lab.play(&maintenance(&user, "- ping:\n")).args(&closed_window()).arg("-v").start();
    waiting.wait_for("the maintenance window is closed");
    waiting.signal("INT");
    assert_eq!((waiting.end().code, &*user.take_hooks()), (Some(99), ""));

    // The first kubelet breaks the app, which the gate before the worker finds.
    user.hook("after_node", &format!("{BREAK_APP}  when: node_procedure == 'upgrade'\n"));
    let automatic = upgrade.args("-e rollback_automatically=true -e ready_timeout=150 -e drain_budget_policy=force -e drain_budget_timeout=1");
    user.hook("on_failure", "- k8s: {kind: Deployment, api_version: apps/v1, namespace: default, name: app, state: absent}\n\
        - k8s: {kind: Service, namespace: default, name: app, state: absent}\n");
    let run = automatic.code(2).run();
    assert!(run.unwrapped().contains("deployments.apps/app was healthy before"), "{run}");
    let first = of_nodes(&["cp1"]);
    assert_eq!(
        user.take_hooks(),
        format!("before_upgrade cp1, {first}, on_failure w1, {first}"),
        "{run}"
    );
    assert_eq!(lab.versions(), [old(), old()]);

    // A node that fails with its new kubelet is completed by the resumed run.
    let fixed = user.path("fixed");
    let fails = format!(
        "- fail:\n  when: inventory_hostname == 'w1' and '{}' is not file\n",
        fixed.display()
    );
    user.with_hooks().hook("before_uncordon", &fails);
    upgrade.code(2).run();
    let failed = "before_node w1, before_uncordon w1, on_failure w1";
    assert_eq!(user.take_hooks(), format!("before_upgrade cp1, {first}, {failed}"));
    assert_eq!(lab.cordoned(), Vec::<String>::new());
    user.file("fixed", "").args("resume --yes").run();
    // The commands of the earlier hooks have completed, and are not repeated.
    assert_eq!(user.take_hooks(), "after_node w1, after_upgrade cp1");
    lab.play(&maintenance(&user, "- ping:\n")).run();
    assert_eq!(user.take_hooks(), of_nodes(&["w1"]));

    // Neither the window, nor alerts, nor a hook that fails stop a rollback.
    user.hook("before_node", "- fail: {msg: no balancer}\n");
    let rollback =
        user.args("rollback --yes -e prometheus_url=http://127.0.0.1:9").args(&closed_window());
    let run = lab.play(&rollback.using_hooks()).run();
    assert!(run.unwrapped().contains("the hook before_node failed: no balancer"), "{run}");
    assert_eq!((user.take_hooks(), lab.versions()), (down, vec![old().to_owned(); 2]));
}

#[test]
#[ignore = "takes long: make chaos"]
fn health_is_compared_without_a_backup() {
    let lab = Lab::new("back", 1, 1);
    lab.start_app();
    let user = Lab::user().with_hooks().hook("before_upgrade", BREAK_APP);
    let upgrade = user.args(&format!(
        "upgrade.yml --skip-tags backup -e ready_timeout=30 -e kube_version={}",
        new()
    ));
    let run = lab.play(&upgrade.using_hooks()).code(2).run();
    assert!(run.contains("healthy before"), "{run}");
    assert_eq!(user.take_hooks(), "before_upgrade cp1, on_failure cp1");
    assert_eq!(lab.versions(), [old(), old()]);
}
