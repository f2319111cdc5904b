//! Rollbacks, restores and recoveries of three control plane nodes without the API, whatever people have tried on them.

use crate::harness::incidents::Attempt::{MoveManifests, Reboot, RestartKubelet, StopKubelet};
use crate::harness::rollbacks::{IGNORE_LEARNERS, INSTALL_STAND_IN, keeps_data, upgraded_after};
use crate::harness::{Lab, assert_has};
use crate::support::objects::Objects;
use crate::support::versions::old;

const STOPPED: &str = "/etc/kubernetes/manifests.stopped";

#[test]
fn half_done_upgrade_is_rolled_back_without_a_quorum() {
    let lab = Lab::new(3, 1);
    lab.create_shop();
    let before = lab.objects();

    let user = Lab::user();
    let mut run = lab.upgrade(&user).start();
    lab.wait_for_kubeadm(&mut run, &user, "cp2");
    // kubeadm continues on the host, and the plan waits for it.
    run.kill();
    assert_has(&lab.kup("rollback --check").run_aloud(), &["and keep the data"]);

    // The reboot empties /tmp. cp3 has not been upgraded, and the quorum needs it or cp1.
    lab.attempt("cp1", &[MoveManifests("*", "/tmp"), Reboot]);
    lab.attempt("cp3", &[StopKubelet]);
    lab.ssh("cp3", "pkill -KILL -x 'etcd(-3.5)?|kube-apiserver'");
    lab.attempt("cp2", &[RestartKubelet]);

    let output = lab.play(&user.args("rollback --yes")).run_aloud();

    assert_has(
        &output,
        &["and keep the data", "cp1 has lost the manifests", "cp3: start the kubelet"],
    );
    // This run has the API and the journal, so it also takes over the Lease of the killed upgrade.
    assert_has(&lab.play(&user.arg("rollback.yml")).run(), &["nothing to roll back"]);
    lab.assert_version(old());
    lab.assert_objects(&before);
}

#[test]
fn snapshot_is_restored_whatever_was_tried_on_the_members() {
    let (lab, before) = if keeps_data() { backed_up() } else { rolled_back() };

    restore(&lab, &before);
    recover(&lab);
}

fn backed_up() -> (Lab, Objects) {
    let lab = Lab::new(3, 1);
    lab.create_shop();
    let before = lab.objects();
    lab.kup("backup").run();
    (lab, before)
}

/// Rolls back the step to 1.34. That upgrade takes 20 minutes, so only `make test-versions` with those versions runs it.
fn rolled_back() -> (Lab, Objects) {
    let (lab, before) = upgraded_after(3, INSTALL_STAND_IN, IGNORE_LEARNERS);
    lab.kubectl(&["-n", "shop", "create", "configmap", "later"]);
    lab.kubectl(&["-n", "shop", "delete", "configmap", "settings"]);
    // A member that answers would tell that the lab's etcd 3.6 is a stand-in.
    lab.destroy_etcd_data(&["cp1", "cp2", "cp3"]);
    lab.attempt("cp1", &[RestartKubelet, MoveManifests("*", "/etc/kubernetes")]);
    lab.attempt("cp2", &[StopKubelet]);
    lab.attempt("cp3", &[MoveManifests("kube-apiserver.yaml", STOPPED), Reboot]);
    let rollback = lab.kup("rollback --yes");

    rollback.code(2).run_aloud().follow_hints();
    assert_has(&rollback.code(2).run_aloud(), &["add -e rollback_may_restore=true"]);
    let output = rollback.args("-e rollback_may_restore=true").run_aloud();

    assert_has(&output, &["the data format of etcd is 3.6", "writes since the snapshot are lost"]);
    lab.assert_version(old());
    lab.assert_objects(&before);
    (lab, before)
}

fn restore(lab: &Lab, before: &Objects) {
    lab.kubectl(&["-n", "shop", "delete", "deployment", "web"]);
    lab.destroy_etcd_data(&["cp1", "cp2"]);
    lab.attempt("cp1", &[StopKubelet]);
    lab.attempt("cp2", &[MoveManifests("kube-*", STOPPED), Reboot]);
    lab.attempt("cp3", &[RestartKubelet, MoveManifests("*", "/tmp/manifests")]);
    let restore = lab.restore_etcd(&Lab::user()).args("-e restore_confirm=true");

    restore.code(2).run_aloud().follow_hints();
    assert_has(
        &restore.run_aloud(),
        &["writes since the snapshot are lost", "TASK [Wait until the restored CoreDNS runs]"],
    );

    lab.wait_for_rollout("shop", "deployment/web");
    lab.assert_objects(before);
    for host in ["cp1", "cp2", "cp3"] {
        lab.ssh(host, "ls -d /var/lib/etcd.failed-* && test ! -e /var/lib/etcd.restoring");
        assert_eq!(lab.ssh(host, "stat -c %a /var/lib/etcd"), "700\n");
    }
    assert_kube_proxy_sees_new_objects(lab);
    assert!(lab.list_backups()[0].join("etcd-snapshot.db").exists());
}

fn recover(lab: &Lab) {
    lab.kubectl(&["-n", "shop", "create", "configmap", "later"]);
    lab.destroy_etcd_data(&["cp1", "cp2"]);
    lab.attempt("cp1", &[MoveManifests("etcd.yaml", "/tmp"), Reboot]);
    lab.attempt("cp2", &[RestartKubelet, MoveManifests("*", "/root")]);
    lab.attempt("cp3", &[StopKubelet]);
    let recover = lab.recover(&Lab::user(), &lab.list_backups()[0], "--yes");

    recover.code(2).run_aloud().follow_hints();
    assert_has(&recover.run_aloud(), &["etcd gets the data on cp3"]);

    lab.kubectl(&["-n", "shop", "get", "configmap", "later"]);
    lab.assert_version(old());
}

/// Checks a client that the restore does not restart.
fn assert_kube_proxy_sees_new_objects(lab: &Lab) {
    let path = "jsonpath={.spec.clusterIP}";
    let expose =
        ["-n", "shop", "expose", "deployment/web", "--name=after", "--port=80", "-o", path];
    let rule = format!("iptables-save -t nat | grep -q {}/32", lab.kubectl(&expose));
    lab.wait_until("kube-proxy knows the Service", |lab| lab.succeeds("w1", &rule));
}
