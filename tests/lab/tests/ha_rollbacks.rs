//! Rollbacks and restores of three control plane nodes, also after kills.

use crate::harness::rollbacks::{self, expected_case, upgraded};
use crate::harness::{Lab, assert_has};
use crate::support::versions::{new, number, old};

#[test]
fn half_done_upgrade_is_rolled_back() {
    let lab = Lab::new(3, 1);
    lab.create_shop();
    let before = lab.objects();
    lab.kup("backup").run();
    lab.install_kubeadm(new());
    assert_has(&lab.kup("rollback --yes -v").run(), &["case A, roll back to "]);
    lab.assert_version(old());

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
fn killed_restore_is_detected_and_completed() {
    let (lab, before) = upgraded(3);
    lab.kubectl(&["-n", "shop", "create", "configmap", "later"]);
    let user = Lab::user();
    let rollback = lab.play(&user.args("rollback --yes -v"));
    let mut run = rollback.args("-e rollback_case=C").start();
    run.wait_until("the second member", || user.begun("Restore the snapshot", "cp2") > 0);
    run.kill();

    // The case is not requested again.
    let output = rollback.run();

    let case =
        format!("case C, roll back to {}: a previous restore was interrupted", number(old()));
    assert_has(&output, &[&case]);
    lab.assert_version(old());
    lab.assert_objects(&before);
}

#[test]
fn later_writes_are_kept() {
    let (lab, before) = upgraded(3);
    rollbacks::assert_later_write_is_kept(&lab, &before);
}

#[test]
fn snapshot_is_restored_on_all_members_or_none() {
    let lab = Lab::new(3, 1);
    let before = lab.back_up_and_change_shop();
    let user = Lab::user();

    // It has to be confirmed.
    lab.restore_etcd(&user).code(2).run();
    let restore = lab.restore_etcd(&user).args("-e restore_confirm=true");
    // One restored member alone would be a cluster of its own.
    assert_has(&restore.args("-l cp1").code(2).run(), &["run this without --limit"]);
    let inventory = lab.read_inventory();
    let without: Vec<_> = inventory.lines().filter(|line| !line.contains("cp3")).collect();
    std::fs::write(lab.inventory(), without.join("\n")).expect("cannot write the inventory");
    assert_has(&restore.code(2).run(), &["not in the inventory: cp3"]);
    std::fs::write(lab.inventory(), inventory).expect("cannot write the inventory");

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
