//! Drains of a cluster with a real database, and with stand-ins for operators: `tests/lab/stand_ins`.

use std::io::{BufRead, BufReader, Read};
use std::process::{Command, Stdio};

use crate::support::lab::Lab;
use crate::support::run::Output;
use crate::support::versions::new;

#[track_caller]
fn assert_has(run: &Output, parts: &[&str]) {
    for part in parts {
        assert!(run.unwrapped().contains(part), "'{part}' is missing in:\n{run}");
    }
}

#[test]
#[ignore = "takes long: make chaos"]
fn no_node_is_cordoned_while_data_lack_a_copy() {
    let lab = Lab::new("workers", 1, 2);
    let mut command = Command::new("tests/lab/stand_ins/run");
    command.arg(lab.kubeconfig()).env("PYTHONDONTWRITEBYTECODE", "1");
    let mut stand_ins =
        command.stdin(Stdio::piped()).stdout(Stdio::piped()).spawn().expect("cannot run them");
    let mut events = BufReader::new(stand_ins.stdout.take().expect("a pipe"));
    let mut log = String::new();
    events.read_line(&mut log).expect("cannot read");
    let user = Lab::user().file("node.yml", "- ping:\n");
    let precheck = lab.play(&user.args(&format!("precheck --to {}", new())));
    lab.wait_until("Ceph is healthy", |lab| {
        lab.kubectl(&["get", "cephclusters", "-A", "-o", "yaml"]).contains("HEALTH_OK")
    });
    assert_has(
        &precheck.run(),
        &[
            "operator-budget: CloudNativePG",
            "operator-budget: Longhorn",
            "operator-budget: Rook-Ceph",
            "no automatic unsealing",
        ],
    );

    let patch = |namespace: &str, object: &str, patch: &str| {
        lab.kubectl(&["-n", namespace, "patch", object, "--type=merge", "-p", patch]);
    };
    let set_faults = |instances: u8, replicas: u8, migrates: &str| {
        patch("primary", "cluster/pg", &format!(r#"{{"spec":{{"instances":{instances}}}}}"#));
        patch(
            "instancemanager",
            "volume/data",
            &format!(r#"{{"spec":{{"numberOfReplicas":{replicas}}}}}"#),
        );
        let conditions = format!(
            r#"{{"status":{{"conditions":[{{"type":"LiveMigratable","status":"{migrates}"}}]}}}}"#
        );
        patch("webhook", "virtualmachineinstance/vm", &conditions);
    };
    set_faults(1, 1, "False");
    assert_has(
        &precheck.code(2).run(),
        &["enablePDB", "volumes.longhorn.io/data", "it cannot migrate", "3 errors"],
    );
    assert_has(
        &precheck.args("--ignore operator-blocks-drain:primary/*").code(2).run(),
        &["2 errors", "1 ignored"],
    );
    set_faults(2, 3, "True");

    // Neither a batch of all workers nor the policy force may endanger the data.
    let tasks =
        format!("-e maintenance_packages=false -e node_tasks={}", user.path("node.yml").display());
    let options = "-v -e worker_serial=100% -e drain_budget_policy=force -e drain_budget_timeout=1";
    let run = lab.play(&user.args("maintenance --yes").args(&tasks).args(options)).run();
    assert_has(
        &run,
        &[
            "(Longhorn): it is degraded",
            "if it is sealed, enter the keys",
            "its status is from before",
            "it is migrating",
        ],
    );
    println!("{}", lab.play(&user.args(&format!("upgrade --yes --to {}", new()))).run());

    drop(stand_ins.stdin.take());
    events.read_to_string(&mut log).expect("cannot read");
    println!("{log}");
    assert!(stand_ins.wait().expect("a status").success(), "data were endangered");
    assert_eq!((log.matches("cordoned ").count(), log.matches('+').count()), (6, 0));
}
