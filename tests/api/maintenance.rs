//! Maintenance: the choice of nodes, the hooks, and the checks after each node.

use serde_json::json;

use crate::budgets::blocked_cluster;
use crate::cluster::{App, Breakpoint, Cluster, Hold, Kind};
use crate::support::hooks::of_nodes;
use crate::support::versions::{new, number, old};

#[test]
fn maintenance_drains_only_the_node_with_work() {
    let cluster = Cluster::start();
    cluster.deploy(App::new("web").replicas(3).with_service().min_available(2));
    let [nodes, pods] = [Kind::NODE, Kind::POD].map(|kind| cluster.history(kind));
    let user = cluster.user();
    let tasks =
        format!("- shell: echo {{{{ inventory_hostname }}}} >> '{}'", user.path("log").display());
    let user = user.file("node.yml", tasks).file("host_vars/w1.yml", "node_tasks: node.yml");

    let output = user.arg("maintenance.yml").run();

    assert_eq!(user.read("log"), "w1\n");
    assert_eq!(nodes.cordons(), ["w1"]);
    assert_eq!(pods.fewest_available(["web"]), [2]);
    let recap = output.stdout.lines().filter(|line| line.contains(" changed="));
    let changed: Vec<_> = recap.map(|line| !line.contains(" changed=0 ")).collect();
    assert_eq!(changed, [false, true, false], "{output}");
    cluster.assert_restored();
}

#[test]
fn maintenance_asks_on_a_terminal_and_for_the_cluster_in_kubeconfig() {
    let cluster = Cluster::start();
    let nodes = cluster.history(Kind::NODE);
    let user = cluster.user().file("node.yml", "- ping:");
    let settings = json!({"node_tasks": user.path("node.yml"), "ansible_connection": "local", "ansible_become": false,
        "maintenance_packages": false, "maintenance_reboot": "never", "verify_settle": 0});
    let maintenance = user.args("maintenance -l w1 -e").arg(settings.to_string());
    let unnamed =
        maintenance.env("ANSIBLE_INVENTORY", "").env("KUBECONFIG", user.path("kubeconfig"));

    let declined = maintenance.run_on_terminal(&[("Type yes", "no\n")]);
    assert_eq!(declined.code, Some(2), "{declined}");
    declined.assert_message("These nodes are drained");
    unnamed.code(2).run().assert_message("not confirmed; --yes starts without a prompt");
    assert_eq!(nodes.cordons(), [""; 0]);

    let nodes = cluster.history(Kind::NODE);
    unnamed.arg("--yes").run();
    assert_eq!(nodes.cordons(), ["w1"]);
}

#[test]
fn playbooks_do_not_start_unasked_on_the_cluster_in_kubeconfig() {
    let (cluster, hosts) = Cluster::with_hosts(&["cp1"]);
    let user = hosts.user(&cluster);
    let etcd = "upgrade-etcd.yml -e etcd_image=etcd:3.5.26-0";
    let upgrade = format!("upgrade.yml -e kube_version={}", number(new()));
    let unnamed = hosts.without_inventory(&user);

    let declined = user.args(etcd).run_on_terminal(&[("Type yes", "no\n")]);
    assert_eq!(declined.code, Some(2), "{declined}");
    unnamed.args(etcd).code(2).run().assert_message("-e etcd_upgrade_confirm=true");
    assert_eq!(hosts.host("cp1").member.image, None);
    for tags in ["", "--tags upgrade-cp"] {
        unnamed.args(&upgrade).args(tags).code(2).run().assert_message("-e upgrade_confirm=true");
    }
    assert_eq!(hosts.kubelets(), [old()]);

    unnamed.args(&upgrade).args("-e upgrade_confirm=true").run();
    assert_eq!(hosts.kubelets(), [new()]);
    unnamed.args(etcd).args("-e etcd_upgrade_confirm=true").run();
    assert!(hosts.host("cp1").member.image.is_some());
}

#[test]
fn maintenance_stops_at_node_that_breaks_an_app_check() {
    let cluster = Cluster::start();
    let user = cluster.user().with_hooks().file("works", "");
    let works = user.path("works").display().to_string();
    let checks = json!({"app_checks": [{"command": format!("test -e '{works}'")}]});

    let maintenance = user.maintenance(&format!("- file: {{path: '{works}', state: absent}}"));
    let output = maintenance.using_hooks().arg("-e").arg(checks.to_string()).code(2).run();

    output.assert_message("These nodes are drained");
    output.assert_message("w2: run ");
    assert_eq!(user.take_hooks(), of_nodes(&["w1"]) + ", on_failure w1", "{output}");
    cluster.assert_restored();
}

#[test]
fn maintenance_stops_at_node_that_breaks_a_workload() {
    let cluster = Cluster::start();
    cluster.deploy(App::new("web"));
    cluster.hold_on("w2", "web", Hold::Unready);
    // Only the check after the node gets a short time limit.
    let user = cluster.user().with_hooks().hook("after_node", "- set_fact: {ready_timeout: 1}\n");
    let drained = Breakpoint::new(&user);

    let mut run = user.maintenance(&drained.task()).using_hooks().start();
    drained.wait(&mut run);
    wait_until_unavailable(&cluster, "web");
    drained.release();

    let output = run.exits_with(2);
    output.assert_message("was healthy before and is not any more: default/deployments.apps/web");
    assert_eq!(user.take_hooks(), of_nodes(&["w1"]) + ", on_failure w1", "{output}");
    cluster.assert_restored();
}

#[test]
fn skipped_node_gets_the_hook_after_it() {
    let cluster = blocked_cluster();
    let user = cluster.user().with_hooks();

    let options = "-l w1 -e drain_budget_policy=skip -e drain_budget_timeout=1";
    let output = user.maintenance("- fail:").using_hooks().args(options).run();

    output.assert_message("skipped node w1");
    assert_eq!(user.take_hooks(), "before_node w1, after_node w1");
    cluster.assert_restored();
}

#[test]
fn verify_ends_with_the_unhealthy_objects() {
    let cluster = Cluster::start();
    cluster.deploy(App::new("web"));
    cluster.hold("web", Hold::Unready);
    wait_until_unavailable(&cluster, "web");

    let output = cluster.user().arg("verify").run();

    let last = output.stderr.lines().rev().take_while(|line| line.starts_with("  unhealthy "));
    assert!(last.collect::<String>().contains("default/deployments.apps/web: "), "{output}");
    output.assert_no_message("{");
}

#[test]
fn watch_once_shows_state_and_role_of_nodes() {
    let cluster = Cluster::start();

    cluster.user().args("watch --once").run().assert_message("Ready, control plane");
}

fn wait_until_unavailable(cluster: &Cluster, app: &str) {
    cluster.wait_for(Kind::DEPLOYMENT, app, |app| app["status"]["availableReplicas"].is_null());
}

#[test]
fn maintenance_begins_with_the_canary_and_waits_after_it() {
    let cluster = Cluster::start();
    let nodes = cluster.history(Kind::NODE);

    let output = cluster
        .user()
        .maintenance("- ping:")
        .args("-v -e worker_canary=w2 -e soak_seconds=1")
        .run();

    assert_eq!(nodes.cordons(), ["w2", "w1"]);
    assert_eq!(output.unwrapped().matches("Paused for").count(), 1, "{output}");
}
