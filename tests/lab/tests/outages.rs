//! Short losses of the network, a killed etcd, a stopped kubelet and a power failure during an upgrade.

use std::thread::sleep;
use std::time::Duration;

use crate::harness::kills::{KUBEADM, PHASES};
use crate::harness::{Lab, assert_has};
use crate::support::versions::new;

#[test]
fn resume_completes_upgrade_after_stopped_kubelet_and_power_failure() {
    let lab = Lab::new(1, 1);
    lab.start_app();
    let user = Lab::user();

    // Without the kubelet no pod starts, and kubeadm waits for five minutes.
    let mut run = lab.upgrade(&user).start();
    run.wait_until(KUBEADM, || user.begun(KUBEADM, "cp1") > 0);
    lab.ssh("cp1", "systemctl stop kubelet");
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

    user.args("resume").run();
    lab.assert_version(new());
}

#[test]
fn upgrade_continues_after_short_network_losses_and_killed_etcd() {
    let lab = Lab::new(1, 2);
    lab.start_app();
    let user = Lab::user();
    let mut run = lab.upgrade(&user).args("-e worker_order=inventory").start();

    for (task, host) in PHASES {
        run.wait_until(task, || user.begun(task, host) > 0);
        lab.cut(host);
        sleep(Duration::from_secs(5));
        lab.heal(host);

        if task == "Drain the node" {
            // The kubelet restarts etcd; until then there is no API.
            run.wait_until("the next drain", || user.begun(task, "w2") > 0);
            lab.ssh("cp1", "pkill -KILL -x etcd");
        }
    }

    let output = run.end();
    assert!(output.is_success(), "{output}");
    lab.assert_version(new());
    lab.wait_until("the verification's pod is deleted", |lab| {
        lab.kubectl(&["get", "pod", "kup-play-verify", "--ignore-not-found"]).is_empty()
    });
}
