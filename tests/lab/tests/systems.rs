//! One node on a kernel of its own with cgroup v2: like Ubuntu 26.04 with AppArmor, and like RHEL with dnf and SELinux.

use crate::harness::{Findings, Lab, assert_has};
use crate::support::versions::{minor, new, old};

/// Lists the files whose SELinux label differs from the policy's, among those that kup-play writes.
const WRONG_LABELS: &str = "restorecon -nvR /etc/kubernetes /etc/yum.repos.d /usr/bin/kube* /var/lib/etcd \
    /var/lib/kubelet/*.* /var/lib/kup-play";

#[track_caller]
fn assert_version(lab: &Lab, version: &str) {
    assert_eq!(lab.versions(), [version]);
    assert_eq!(lab.ssh("cp1", "kubeadm version -o short").trim(), version);
    assert_has(&lab.system("pod/kube-apiserver-cp1"), &[&format!("kube-apiserver:{version}")]);
    lab.kubectl(&["get", "configmap", "orders"]);
    lab.wait_for_rollout("kube-system", "deployment/coredns");
    lab.assert_released();
}

/// Runs the trial, the upgrade and the rollback. The kernel lacks the controller cpuset, which kubeadm demands.
fn upgrade_and_roll_back(lab: &Lab) {
    lab.kubectl(&["create", "configmap", "orders"]);
    let user = Lab::user();

    let trial = Findings::from_run(&lab.kup(&format!("trial --to {}", minor(new()))).code(2));
    assert_has(&trial.text("kubeadm-refuses", "cp1"), &["SystemVerification"]);
    assert_eq!(
        [trial.with_id("trial-skipped"), trial.with_id("kubeadm-unchecked")],
        [[]; 2],
        "{trial:#?}"
    );

    let refused = lab.upgrade(&user).code(2).run();
    assert_has(
        &refused,
        &["key of the package repository is renewed", "SystemVerification", "Nothing was upgraded"],
    );
    println!("{}", refused.suggested(&user, "ignores the failed checks").run());
    assert_version(lab, new());

    println!("{}", lab.play(&user.args("rollback --yes")).run());
    assert_version(lab, old());
}

#[test]
fn host_like_rhel_is_upgraded_and_keeps_its_labels() {
    let lab = Lab::with_options(1, 0, "--system rhel");
    lab.ssh("cp1", "restorecon -R /etc/kubernetes /var/lib/etcd /var/lib/kubelet/*.*");

    upgrade_and_roll_back(&lab);
    assert_eq!(lab.ssh("cp1", WRONG_LABELS), "");

    lab.restore_etcd(&Lab::user()).args("-e restore_confirm=true").run();
    assert_eq!(lab.ssh("cp1", WRONG_LABELS), "");
}

#[test]
fn file_modules_set_the_labels_of_the_policy() {
    let lab = Lab::with_options(1, 0, "--system rhel");
    lab.play(&Lab::user().playbook(include_str!("systems/labels.yml"))).run();
}

#[test]
fn host_like_ubuntu_is_upgraded() {
    upgrade_and_roll_back(&Lab::with_options(1, 0, "--system ubuntu --furnish expired-key"));
}
