//! The frame of all procedures that change nodes or etcd: one table of procedures and obstacles, on scripted hosts.
//! `applications.rs` has the obstacles of drains, and `first_host.rs` those of hosts.

use serde_json::json;

use crate::cluster::{App, BREAK_APP, Breakpoint, Cluster, Hosts, Kind};
use crate::support::test::Test;
use crate::support::versions::{minor, new};

struct Procedure {
    command: &'static str,
    asks: bool,
    takes_snapshot: bool,
    /// The host on which it works last.
    last: &'static str,
}

const PROCEDURES: [Procedure; 6] = [
    Procedure { command: "upgrade --to NEW", asks: true, takes_snapshot: true, last: "w1" },
    Procedure { command: "rollback", asks: true, takes_snapshot: true, last: "cp1" },
    Procedure {
        command: "maintenance -e node_tasks=node.yml -l w1",
        asks: false,
        takes_snapshot: false,
        last: "w1",
    },
    Procedure {
        command: "renew-certificates -e renew_kubelets=false",
        asks: true,
        takes_snapshot: true,
        last: "cp1",
    },
    Procedure { command: "etcd defragment", asks: true, takes_snapshot: true, last: "cp1" },
    Procedure {
        command: "reconfigure settings.yml -e trial=false",
        asks: true,
        takes_snapshot: true,
        last: "w1",
    },
];

#[test]
fn each_procedure_meets_a_lock_a_missing_answer_and_an_app_that_breaks() {
    let (cluster, hosts) = Cluster::with_hosts(&["cp1", "w1"]);
    cluster.deploy(App::new("app"));

    for procedure in PROCEDURES {
        println!("{}", procedure.command);
        let command = prepare(&cluster, &hosts, &procedure);
        let snapshots = hosts.callers("etcd_snapshot").len();

        while_locked(&cluster, || {
            command.arg("--yes").code(4).run().assert_message("cannot lock the cluster");
        });
        if procedure.asks {
            command.code(2).run().assert_message("not confirmed");
        }
        assert_eq!(hosts.callers("etcd_snapshot").len(), snapshots);

        command.arg("--yes").code(2).run().assert_message("healthy before");
        assert_eq!(
            hosts.callers("etcd_snapshot").len(),
            snapshots + usize::from(procedure.takes_snapshot)
        );
        cluster.assert_restored();

        cluster.patch(
            Kind::DEPLOYMENT,
            "app",
            json!({"spec": {"template": {"spec": {"nodeSelector": null}}}}),
        );
        cluster.wait_for(Kind::DEPLOYMENT, "app", |app| app["status"]["availableReplicas"] == 1);
    }
}

/// Returns the command of a user whose hook breaks the app after the last host.
fn prepare(cluster: &Cluster, hosts: &Hosts, procedure: &Procedure) -> Test {
    let hook = format!("{BREAK_APP}  when: inventory_hostname == '{}'\n", procedure.last);
    let user = hosts.user(cluster).file("node.yml", "- ping:").hook("after_node", &hook);
    if procedure.command.starts_with("reconfigure") {
        hosts.change("w1", |host| host.reconfigured = Some("kubelet"));
        user.args("reconfigure --export settings.yml").run();
    }
    user.args(&procedure.command.replace("NEW", minor(new())))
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
