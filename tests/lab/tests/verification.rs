//! Faults that one look at the API does not show. A run has to report them, or leave a cluster in which the witness finds nothing.

use std::fs;
use std::path::PathBuf;

use serde_json::json;

use crate::harness::{Lab, SERVE, assert_has, deployment};
use crate::support::run::Output;
use crate::support::test::Test;
use crate::support::versions::old;

/// The value of the replacement's label, and the key of its taint.
const MARKS: &str = "ssd fast";
/// Prints the checks of kubeadm that the lab ignores.
const IGNORED_CHECKS: &str =
    r"sed -n 's/.*ignorePreflightErrors: \[\(.*\)\].*/\1/p' /root/kubeadm.yaml";

/// Runs a command, and returns its output if it exits with status 2. Otherwise it has to succeed, and to satisfy the witness.
#[track_caller]
fn failure(lab: &Lab, command: &Test) -> Option<Output> {
    let output = command.start().end();
    println!("{output}");
    if output.is_success() {
        lab.wait_for_witness();
        return None;
    }
    assert_eq!(output.code, Some(2));
    Some(output)
}

#[test]
fn unsigned_serving_certificate_is_reported() {
    let lab = Lab::new(1, 0);
    // The kubelet gets this setting with its upgrade, and nothing approves its request.
    lab.edit_system(
        "configmap/kubelet-config",
        "s/^    rotateCertificates: true/&\\n    serverTLSBootstrap: true/",
    );

    let Some(output) = failure(&lab, &lab.upgrade(&Lab::user())) else { return };

    let serving = "--field-selector=spec.signerName=kubernetes.io/kubelet-serving";
    let requests =
        lab.kubectl(&["get", "csr", serving, "-o", "jsonpath={.items[*].metadata.name}"]);
    assert!(
        requests.split_whitespace().any(|name| output.contains(name)),
        "none of '{requests}' is reported"
    );
    assert_has(&output, &["kubectl certificate approve"]);
}

#[test]
fn replaced_worker_stays_through_a_rollback_with_the_snapshot() {
    let lab = with_replaced_worker();
    let inventory = inventory(&lab, |hosts| hosts.replace(" w1:", " w2:"));

    let output = Lab::user()
        .args("rollback --yes -e rollback_case=C -e rollback_may_restore=true -i")
        .arg(inventory)
        .run();

    println!("{output}");
    assert_has(&output, &["left since the snapshot: w1", "joined since the snapshot: w2"]);
    assert_has(&output, &["unknown after the restore of etcd"]);
    assert!(!output.contains("fullest node is w1"));
    assert_only_replacement(&lab, MARKS);
    lab.assert_version(old());
}

#[test]
fn replaced_worker_outside_of_the_inventory_needs_a_restart_after_a_restore() {
    let lab = with_replaced_worker();
    // As with an autoscaler, the inventory has no workers.
    let inventory = inventory(&lab, |hosts| {
        hosts.split_once("    kube_node:").expect("a group of workers").0.to_owned()
    });
    let backup = lab.list_backups()[0].join("after-upgrade");
    let user = Lab::user();

    let output = user.args("etcd restore --yes").arg(backup).arg("-i").arg(inventory).code(2).run();

    println!("{output}");
    let restart = "systemctl restart kubelet";
    let error = format!("nodes/w2: it is newer than the snapshot; run '{restart}' on its host");
    assert_has(&output.unwrapped(), &["left since the snapshot: w1", &error, "kup-play resume"]);

    lab.ssh("w1", restart);
    println!("{}", user.arg("resume").run());
    assert_only_replacement(&lab, MARKS);
}

#[test]
fn replaced_worker_is_downgraded_and_registers_again_in_a_recovery() {
    let lab = with_replaced_worker();
    let inventory = inventory(&lab, |hosts| hosts.replace(" w1:", " w2:"));
    let backup = lab.list_backups().remove(0);
    let recover = Lab::user().args("recover -i").arg(inventory);
    recover.arg(backup.join("after-upgrade")).arg("--trial").run();
    lab.wipe("cp1");

    // Without the API, only the user knows that w1 is gone.
    let mut run = recover.arg(&backup).arg("--yes").start();
    run.wait_for("the restored data have Nodes");
    assert_has(&run.output().unwrapped(), &["add --gone w1", "run kubectl delete node w1"]);
    lab.kubectl(&["delete", "node", "w1"]);
    let output = run.end();

    println!("{output}");
    assert!(output.is_success());
    assert_has(
        &output.unwrapped(),
        &["downgrade", "it has joined since", "Pods that are newer than these data"],
    );
    assert_only_replacement(&lab, "");
    lab.assert_version(old());
    // The next upgrade needs it.
    assert_has(&lab.kubectl(&["get", "node", "w2", "-o", "yaml"]), &["cri-socket"]);
}

/// Returns an upgraded cluster whose node w1 was removed after both backups. Its host has joined as w2, with a label and a taint.
fn with_replaced_worker() -> Lab {
    let lab = Lab::from_saved(1, 1, "replaced", |lab| {
        let mut app = deployment("app", 2, SERVE);
        app["spec"]["template"]["spec"]["terminationGracePeriodSeconds"] = json!(5);
        lab.start_service(app);
        lab.upgrade(&Lab::user()).run();

        lab.kubectl(&["drain", "w1", "--ignore-daemonsets"]);
        lab.ssh("w1", "kubeadm reset --force; rm -rf /var/lib/kup-play");
        lab.kubectl(&["delete", "node", "w1"]);

        let join = lab.ssh("cp1", "kubeadm token create --print-join-command");
        let ignored = lab.ssh("cp1", IGNORED_CHECKS);
        let options = format!("--node-name w2 --ignore-preflight-errors={}", ignored.trim());
        lab.ssh("w1", &format!("{} {options}", join.trim()));
        lab.wait_ready("w2");
        lab.kubectl(&["label", "node", "w2", "disk=ssd"]);
        lab.kubectl(&["taint", "node", "w2", "fast=yes:PreferNoSchedule"]);
    });
    lab.wait_for_rollout("default", "deployment/app");
    lab
}

/// Writes a changed copy of the inventory next to the backups, and returns its path.
fn inventory(lab: &Lab, change: impl Fn(&str) -> String) -> PathBuf {
    let path = lab.path("changed.yml");
    fs::write(&path, change(&lab.read_inventory())).expect("cannot write the inventory");
    path
}

/// Checks that w2 is the only worker, and has this label and taint.
#[track_caller]
fn assert_only_replacement(lab: &Lab, marks: &str) {
    assert_eq!(lab.kubectl(&["get", "nodes", "-o", "name"]).trim(), "node/cp1\nnode/w2");
    let path = "jsonpath={.metadata.labels.disk} {.spec.taints[*].key}";
    assert_eq!(lab.kubectl(&["get", "node", "w2", "-o", path]).trim(), marks);
}
