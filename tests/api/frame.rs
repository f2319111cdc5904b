//! The frame of all procedures that change nodes or etcd: one table of procedures and obstacles, on scripted hosts.
//! `applications.rs` has the obstacles of drains, and `first_host.rs` those of hosts.

use serde_json::json;

use crate::cluster::{App, BREAK_APP, Breakpoint, Cluster, Fault, Hosts, Kind};
use crate::support::test::Test;
use crate::support::versions::{minor, new};
use Damage::{AfterNode, AtModule};

struct Procedure {
    command: &'static str,
    asks: bool,
    /// Number of calls of `etcd_snapshot`.
    snapshots: usize,
    damage: Damage,
}

/// The last moment at which an app can break.
#[derive(Clone, Copy)]
enum Damage {
    AfterNode(&'static str),
    AtModule(&'static str),
}

const fn asking(command: &'static str, damage: Damage) -> Procedure {
    Procedure { command, asks: true, snapshots: 1, damage }
}

const OF_NODES: [Procedure; 6] = [
    asking("upgrade --to NEW", AfterNode("w1")),
    asking("rollback", AfterNode("cp1")),
    Procedure {
        command: "maintenance -e node_tasks=node.yml -l w1",
        asks: false,
        snapshots: 0,
        damage: AfterNode("w1"),
    },
    asking("renew-certificates -e renew_kubelets=false", AfterNode("cp1")),
    asking("etcd defragment", AfterNode("cp1")),
    asking("reconfigure settings.yml -e trial=false", AfterNode("w1")),
];

const OF_MEMBERS: [Procedure; 3] = [
    // Each member checks the snapshot and restores it. Its previous data are kept aside.
    Procedure {
        snapshots: 6,
        ..asking("etcd restore saved -e ready_timeout=20", AtModule("systemd"))
    },
    asking("etcd replace-member cp3", AfterNode("cp3")),
    asking("etcd remove-member cp3 -e ready_timeout=20", AtModule("etcd_member")),
];

#[test]
fn procedures_on_nodes_meet_a_lock_a_missing_answer_and_an_app_that_breaks() {
    meet_obstacles(&["cp1", "w1"], &OF_NODES);
}

#[test]
fn procedures_on_members_meet_the_same_obstacles() {
    meet_obstacles(&["cp1", "cp2", "cp3", "w1"], &OF_MEMBERS);
}

fn meet_obstacles(nodes: &[&str], procedures: &[Procedure]) {
    let (cluster, hosts) = Cluster::with_hosts(nodes);
    cluster.deploy(App::new("app"));

    for procedure in procedures {
        println!("{}", procedure.command);
        let command = prepare(&cluster, &hosts, procedure);
        let snapshots = hosts.callers("etcd_snapshot").len();

        while_locked(&cluster, || {
            command.arg("--yes").code(4).run().assert_message("cannot lock the cluster");
        });
        if procedure.asks {
            command.code(2).run().assert_message("not confirmed");
        }
        assert_eq!(hosts.callers("etcd_snapshot").len(), snapshots);

        command.arg("--yes").code(2).run().assert_message("healthy before");
        assert_eq!(hosts.callers("etcd_snapshot").len(), snapshots + procedure.snapshots);
        cluster.assert_restored();

        cluster.patch(
            Kind::DEPLOYMENT,
            "app",
            json!({"spec": {"template": {"spec": {"nodeSelector": null}}}}),
        );
        cluster.wait_for(Kind::DEPLOYMENT, "app", |app| app["status"]["availableReplicas"] == 1);
    }
}

/// Returns the command, and arranges that the app breaks during it.
fn prepare(cluster: &Cluster, hosts: &Hosts, procedure: &Procedure) -> Test {
    let command = procedure.command;
    if command.contains("remove-member") {
        hosts.change("cp3", |host| host.fault = Some(Fault::Off));
    }
    let mut user = hosts.user(cluster).file("node.yml", "- ping:");
    if command.contains("reconfigure") {
        hosts.change("w1", |host| host.reconfigured = Some("kubelet"));
        user.args("reconfigure --export settings.yml").run();
    }
    if command.contains("restore") {
        user.args("backup -e backup_dir=saved").run();
    }

    match procedure.damage {
        AfterNode(host) => {
            user = user.hook(
                "after_node",
                &format!("{BREAK_APP}  when: inventory_hostname == '{host}'\n"),
            );
        }
        AtModule(module) => hosts.break_app_at(module),
    }
    user.args(&command.replace("NEW", minor(new())))
}

fn while_locked(cluster: &Cluster, attempt: impl Fn()) {
    let other = cluster.user();
    let locked = Breakpoint::new(&other);
    let mut run = other
        .tasks("w1", &format!("- kubectl_drain: {{state: restored}}\n{}", locked.task()))
        .start();
    locked.wait(&mut run);

    attempt();

    locked.release();
    run.exits_with(0);
}
