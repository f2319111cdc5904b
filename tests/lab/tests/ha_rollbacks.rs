//! Rollbacks and restores of three control plane nodes, also after kills.

use crate::harness::rollbacks::expected_case;
use crate::harness::{Lab, assert_has};
use crate::support::versions::old;

#[test]
fn half_done_upgrade_is_rolled_back() {
    let lab = Lab::new(3, 1);
    lab.create_shop();
    let before = lab.objects();

    let user = Lab::user();
    let mut run = lab.upgrade(&user).start();
    lab.wait_for_kubeadm(&mut run, &user, "cp2");
    // kubeadm continues on the host.
    run.kill();

    assert_has(&lab.play(&user.args("rollback --yes -v")).run(), &[&expected_case()]);
    lab.assert_version(old());
    lab.assert_objects(&before);
}

#[test]
fn snapshot_is_restored_on_all_members() {
    let lab = Lab::new(3, 1);
    let before = lab.back_up_and_change_shop();
    let restore = lab.restore_etcd(&Lab::user()).args("-e restore_confirm=true");

    assert_has(
        &restore.run(),
        &["writes since the snapshot are lost", "TASK [Wait until the restored CoreDNS runs]"],
    );
    lab.wait_for_rollout("shop", "deployment/web");
    lab.assert_objects(&before);
    for host in ["cp1", "cp2", "cp3"] {
        lab.ssh(host, "ls -d /var/lib/etcd.failed-* && test ! -e /var/lib/etcd.restoring");
        assert_eq!(lab.ssh(host, "stat -c %a /var/lib/etcd"), "700\n");
    }
    assert_kube_proxy_sees_new_objects(&lab);
    assert!(lab.list_backups()[0].join("etcd-snapshot.db").exists());
}

/// Checks a client that the restore does not restart.
fn assert_kube_proxy_sees_new_objects(lab: &Lab) {
    let path = "jsonpath={.spec.clusterIP}";
    let expose =
        ["-n", "shop", "expose", "deployment/web", "--name=after", "--port=80", "-o", path];
    let rule = format!("iptables-save -t nat | grep -q {}/32", lab.kubectl(&expose));
    lab.wait_until("kube-proxy knows the Service", |lab| lab.succeeds("w1", &rule));
}
