//! Faults that one look at the API does not show. A run has to report them, or leave a cluster in which the witness finds nothing.

use std::fs;

use serde_json::json;

use crate::harness::{Lab, assert_has, deployment};
use crate::support::run::Output;
use crate::support::test::Test;
use crate::support::versions::{minor, new, number};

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
fn app_that_crash_loops_with_the_new_kubelet_is_reported() {
    let lab = Lab::new(1, 0);
    // With the new kubelet, it is ready for 20 s after each start.
    let is_upgraded = format!(
        "busybox sed -n '/^Package: kubelet/,/^$/p' /packages/status | busybox grep -q '^Version: {}'",
        number(minor(new()))
    );
    let script = format!("httpd -p 8080 -h /www; while sleep 20; do {is_upgraded} && exit 1; done");
    let mut app = deployment("billing", 1, &script);
    let pod = &mut app["spec"]["template"]["spec"];
    pod["volumes"] = json!([{"name": "packages", "hostPath": {"path": "/var/lib/dpkg"}}]);
    pod["containers"][0]["volumeMounts"] =
        json!([{"name": "packages", "mountPath": "/packages", "readOnly": true}]);
    lab.start_service(app);

    let Some(output) = failure(&lab, &lab.upgrade(&Lab::user())) else { return };

    assert_has(&output, &["billing"]);
    // The plan has that name too, so a refusal must not pass.
    assert_has(
        &lab.kubectl(&["get", "pods", "-l", "app=billing", "-o", "yaml"]),
        &["exitCode: 1\n"],
    );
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
fn worker_that_was_replaced_before_a_restore_is_reported() {
    let lab = Lab::new(1, 1);
    lab.start_app();
    // As with an autoscaler, the inventory has no workers.
    let inventory = lab.path("control-plane.yml");
    let hosts = lab.read_inventory();
    let (control_plane, _) = hosts.split_once("    kube_node:").expect("a group of workers");
    fs::write(&inventory, control_plane).expect("cannot write the inventory");
    let user = Lab::user();
    user.args("backup -i").arg(&inventory).run();
    replace_worker(&lab);

    let restore =
        user.args("etcd restore --yes").arg(&lab.list_backups()[0]).arg("-i").arg(&inventory);
    let Some(output) = failure(&lab, &restore) else { return };

    assert_has(&output, &["kubectl delete node w1", "w2: it is newer than the snapshot"]);
}

/// Removes the node w1, and lets its host join as w2.
fn replace_worker(lab: &Lab) {
    lab.ssh("w1", "kubeadm reset --force");
    lab.kubectl(&["delete", "node", "w1"]);

    let join = lab.ssh("cp1", "kubeadm token create --print-join-command");
    lab.ssh("w1", &format!("{} --node-name w2 --ignore-preflight-errors=all", join.trim()));
    lab.wait_ready("w2");
}
