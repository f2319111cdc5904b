//! Short losses of the network, a killed etcd, a stopped kubelet and a power failure during an upgrade.

use std::thread::sleep;
use std::time::Duration;

use crate::harness::kills::KUBEADM;
use crate::harness::{Lab, assert_has};
use crate::support::versions::new;

const SAVE: &str = "Save configuration, certificates, package sources and versions";
const DRAIN: &str = "Drain the node";
const VERIFY: &str =
    "Check that nodes and control plane components are Ready with the expected version";

fn cut_briefly(lab: &Lab, host: &str) {
    lab.cut(host);
    sleep(Duration::from_secs(5));
    lab.heal(host);
}

#[test]
fn upgrade_survives_short_outages_and_is_resumed_after_long_ones() {
    let lab = Lab::new(1, 2);
    lab.start_app();
    let user = Lab::user();
    let mut run = lab.upgrade(&user).args("-e worker_order=inventory").start();
    run.wait_until(SAVE, || user.begun(SAVE, "w1") > 0);
    cut_briefly(&lab, "w1");

    // Without the kubelet no pod starts, and kubeadm waits for five minutes.
    run.wait_until(KUBEADM, || user.begun(KUBEADM, "cp1") > 0);
    lab.ssh("cp1", "systemctl stop kubelet");
    cut_briefly(&lab, "cp1");
    let output = run.end();
    assert_eq!(output.code, Some(2), "{output}");
    assert_has(&output, &["the static pod ", " did not come up"]);
    lab.ssh("cp1", "systemctl start kubelet");
    lab.wait_ready("cp1");

    let mut run = user.args("resume").start();
    let replaced = format!("grep -q {} /etc/kubernetes/manifests/kube-apiserver.yaml", new());
    run.wait_until("the API server's new manifest", || lab.succeeds("cp1", &replaced));
    lab.power_cycle("cp1");
    let output = run.end();
    assert!(matches!(output.code, Some(2 | 4)), "{output}");
    lab.wait_ready("cp1");

    let mut run = user.args("resume").start();
    run.wait_until(DRAIN, || user.begun(DRAIN, "w1") > 0);
    cut_briefly(&lab, "w1");
    // The kubelet restarts etcd; until then there is no API.
    run.wait_until("the next drain", || user.begun(DRAIN, "w2") > 0);
    lab.ssh("cp1", "pkill -KILL -x etcd");
    run.wait_until(VERIFY, || user.begun(VERIFY, "cp1") > 0);
    cut_briefly(&lab, "cp1");

    let output = run.end();
    assert!(output.is_success(), "{output}");
    lab.assert_version(new());
    lab.wait_until("the verification's pod is deleted", |lab| {
        lab.kubectl(&["get", "pod", "kup-play-verify", "--ignore-not-found"]).is_empty()
    });
}
