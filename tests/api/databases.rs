//! Databases and storage. The tests take the part of their operators.

use serde_json::{Value as Json, json};

use crate::cluster::{App, Breakpoint, Cluster, Hold, Kind};
use crate::precheck::precheck;

const POSTGRES: Kind = Kind("postgresql.cnpg.io/v1", "Cluster");
const VOLUME: Kind = Kind("longhorn.io/v1beta2", "Volume");
const CEPH: Kind = Kind("ceph.rook.io/v1", "CephCluster");
const MACHINE: Kind = Kind("kubevirt.io/v1", "VirtualMachineInstance");

/// Options of a maintenance that must not endanger data.
const RECKLESS: &str =
    "-v -e worker_serial=100% -e drain_budget_policy=force -e drain_budget_timeout=1";

#[test]
fn precheck_accepts_closed_budgets_of_operators() {
    let cluster = Cluster::start();
    start_postgres(&cluster, "w2");
    start_longhorn(&cluster);
    let manager = json!({"longhorn.io/component": "instance-manager", "longhorn.io/node": "w1"});
    create_budget(&cluster, "manager", manager);
    cluster.deploy(App::new("rook-ceph-osd").replicas(2).pinned_to("w1").max_unavailable(1));
    cluster.deploy(openbao("bao"));

    let output = precheck(&cluster).run();

    for operator in ["CloudNativePG", "Longhorn", "Rook-Ceph"] {
        output.assert_message(&format!("operator-budget: {operator}"));
    }
    output.assert_message("no automatic unsealing");
}

#[test]
fn precheck_finds_objects_that_no_drain_can_move() {
    let cluster = Cluster::start();
    create(&cluster, POSTGRES, "pg", json!({"instances": 1}), json!({"readyInstances": 1}));
    create(&cluster, VOLUME, "data", json!({"numberOfReplicas": 1}), volume_status("healthy"));
    let status =
        json!({"phase": "Running", "conditions": [{"type": "LiveMigratable", "status": "False"}]});
    create(&cluster, MACHINE, "vm", json!({"evictionStrategy": "LiveMigrate"}), status);
    let precheck = precheck(&cluster).code(2);

    let output = precheck.run();
    for message in ["enablePDB", "volumes.longhorn.io/data", "it cannot migrate", "3 errors"] {
        output.assert_message(message);
    }

    let output = precheck.args("--ignore operator-blocks-drain:default/clusters.*").run();
    output.assert_message("2 errors");
    output.assert_message("IGNORED operator-blocks-drain: default/clusters.postgresql.cnpg.io/pg");
}

#[test]
fn precheck_finds_database_whose_instances_cannot_leave_one_node() {
    let cluster = Cluster::start();
    start_postgres(&cluster, "w1");

    let output = precheck(&cluster).code(2).run();

    output
        .assert_message("operator-blocks-drain: default/pg CloudNativePG: all instances are on w1");
    output.assert_no_message("makes way after the cordon");
}

#[test]
fn next_node_waits_until_volume_is_rebuilt() {
    let cluster = Cluster::start();
    start_longhorn(&cluster);
    let report =
        |robustness| cluster.patch(VOLUME, "data", json!({"status": volume_status(robustness)}));

    assert_second_node_waits(
        &cluster,
        || report("degraded"),
        "(Longhorn): it is degraded",
        || report("healthy"),
    );
}

#[test]
fn next_node_waits_until_server_is_unsealed() {
    let cluster = Cluster::start();
    cluster.deploy(openbao("bao-1").pinned_to("w1"));
    cluster.deploy(openbao("bao-2").pinned_to("w2"));
    // The replacement starts after the uncordon.
    let seal = || cluster.hold("bao-1", Hold::Unready);

    assert_second_node_waits(&cluster, seal, "if it is sealed, enter the keys", || {
        cluster.release("bao-1");
    });
}

#[test]
fn next_node_waits_for_a_new_status_of_ceph() {
    let cluster = Cluster::start();
    let status = |time| json!({"ceph": {"health": "HEALTH_OK", "lastChecked": time}});
    let spec = json!({"disruptionManagement": {"managePodBudgets": true}});
    create(&cluster, CEPH, "ceph", spec, status("2020-01-01T00:00:00Z"));
    for (name, node) in [("rook-ceph-osd", "w1"), ("rook-ceph-mon", "w2")] {
        let labels = json!({"topology-location-host": node});
        cluster.deploy(App::new(name).pinned_to(node).with_labels(labels));
    }
    // This time is also after the return of the second node.
    let check = || cluster.patch(CEPH, "ceph", json!({"status": status("2999-01-01T00:00:00Z")}));

    assert_second_node_waits(&cluster, || (), "its status is from before", check);
}

#[test]
fn primary_is_not_forced_before_its_switchover() {
    let cluster = Cluster::start();
    start_postgres(&cluster, "w2");
    // The deletion of these pods shows that the time for budgets has passed.
    cluster.deploy(App::new("web").replicas(2).min_available(2));
    let nodes = cluster.history(Kind::NODE);

    // Real instances have no Deployment, which could start a replacement first.
    let maintenance = cluster.user().maintenance("- ping:").args("-e drain_replace_first=false");
    let mut run = maintenance.args(RECKLESS).start();
    for (node, primary, replica) in [("w1", "pg-1", "pg-2"), ("w2", "pg-2", "pg-1")] {
        let name = cluster.pod(primary).name;
        run.wait_for_message(&format!(
            "1 pod remaining on node {node}: default/{name} PodDisruptionBudget"
        ));
        assert!(cluster.pod(primary).is_available(), "the primary was deleted");
        promote(&cluster, replica);
    }

    run.exits_with(0);
    assert_eq!(nodes.cordons(), ["w1", "w2"]);
}

#[test]
fn drain_waits_while_virtual_machine_migrates() {
    let cluster = Cluster::start();
    let status =
        json!({"phase": "Running", "conditions": [{"type": "LiveMigratable", "status": "True"}]});
    create(&cluster, MACHINE, "vm", json!({"evictionStrategy": "LiveMigrate"}), status);
    cluster.deploy(App::new("launcher").with_labels(json!({"kubevirt.io": "virt-launcher"})));
    let launcher = cluster.pod("launcher");
    let webhook = cluster.refuse_evictions("launcher", "it is migrating");

    precheck(&cluster).run();
    assert_eq!(webhook.cordons(), [false; 0], "the precheck has begun a migration");

    let mut run = cluster.user().maintenance("- ping:").args(RECKLESS).args("-l w1").start();
    run.wait_for_message("it is migrating");
    run.wait_until("a second eviction", || webhook.cordons().len() >= 2);
    assert!(cluster.pod("launcher").is_available(), "the machine was stopped");

    cluster.delete(Kind::POD, &launcher.name);
    run.exits_with(0);
    assert!(
        !webhook.cordons().contains(&false),
        "the machine was asked to leave before the cordon"
    );
}

/// Runs a maintenance of both workers, in which the drain of w1 causes a fault. Checks that w2 is cordoned only after the repair.
fn assert_second_node_waits(cluster: &Cluster, fault: impl Fn(), message: &str, repair: impl Fn()) {
    let user = cluster.user();
    let drained = Breakpoint::new(&user);
    let task = drained.task() + "  when: inventory_hostname == 'w1'\n";
    let nodes = cluster.history(Kind::NODE);

    let mut run = user.maintenance(&task).args(RECKLESS).start();
    drained.wait(&mut run);
    fault();
    drained.release();
    run.wait_for_message(message);
    assert_eq!(nodes.cordons(), ["w1"]);

    let nodes = cluster.history(Kind::NODE);
    repair();
    run.exits_with(0);
    assert_eq!(nodes.cordons(), ["w2"]);
    cluster.assert_restored();
}

/// Starts a cluster of CloudNativePG with the primary pg-1 on w1, and the replica pg-2 on this node.
fn start_postgres(cluster: &Cluster, replica: &'static str) {
    create(cluster, POSTGRES, "pg", json!({"instances": 2}), json!({"readyInstances": 2}));
    let labels = json!({"cnpg.io/cluster": "pg", "cnpg.io/podRole": "instance"});
    for (name, node) in [("pg-1", "w1"), ("pg-2", replica)] {
        cluster.deploy(App::new(name).pinned_to(node).with_labels(labels.clone()));
    }

    promote(cluster, "pg-1");
    let primary = json!({"cnpg.io/cluster": "pg", "cnpg.io/instanceRole": "primary"});
    create_budget(cluster, "pg-primary", primary);
}

/// Makes an instance a primary, which opens the budget for the previous one.
fn promote(cluster: &Cluster, app: &str) {
    let labels = json!({"cnpg.io/instanceRole": "primary"});
    cluster.patch(Kind::POD, &cluster.pod(app).name, json!({"metadata": {"labels": labels}}));
}

/// Starts an instance manager of Longhorn on each worker, and creates the healthy volume `data`.
fn start_longhorn(cluster: &Cluster) {
    create(cluster, VOLUME, "data", json!({"numberOfReplicas": 2}), volume_status("healthy"));
    for (name, node) in [("manager-1", "w1"), ("manager-2", "w2")] {
        let labels = json!({"longhorn.io/component": "instance-manager", "longhorn.io/node": node});
        cluster.deploy(App::new(name).pinned_to(node).with_labels(labels));
    }
}

fn volume_status(robustness: &str) -> Json {
    json!({"state": "attached", "robustness": robustness})
}

fn openbao(name: &'static str) -> App {
    App::new(name).with_labels(json!({
        "app.kubernetes.io/name": "openbao", "app.kubernetes.io/instance": "bao", "component": "server",
    }))
}

/// Creates a budget that requires the only pod with these labels.
fn create_budget(cluster: &Cluster, name: &str, labels: Json) {
    cluster.apply(&json!({
        "apiVersion": "policy/v1", "kind": "PodDisruptionBudget", "metadata": {"name": name},
        "spec": {"minAvailable": 1, "selector": {"matchLabels": labels}},
    }));
    cluster.wait_for(Kind::BUDGET, name, |budget| budget["status"]["currentHealthy"] == 1);
}

/// Defines a custom kind, and creates an object of it.
fn create(cluster: &Cluster, kind: Kind, name: &str, spec: Json, status: Json) {
    cluster.define(kind);
    cluster.apply(&json!({
        "apiVersion": kind.0, "kind": kind.1, "metadata": {"name": name}, "spec": spec, "status": status,
    }));
}
