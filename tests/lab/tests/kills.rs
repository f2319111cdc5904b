//! Upgrades and a restore that are killed, and resumed or rolled back.

use crate::harness::kills::KUBEADM;
use crate::harness::{Lab, assert_has, assert_unchanged};
use crate::support::objects;
use crate::support::versions::new;

/// Lookups and requests that may fail in an upgrade with kills, of over ten thousand.
const FAILED_REQUESTS: usize = 50;

/// Returns whether `kubeadm upgrade` itself creates or changes an object.
fn is_from_kubeadm(key: &str) -> bool {
    ["kubeadm", "kubelet-config", "kube-proxy", "coredns"].iter().any(|part| key.contains(part))
}

/// Checks that there is one backup, with all files that a rollback needs.
fn assert_complete_backup(lab: &Lab) {
    let backups = lab.list_backups();
    assert_eq!(backups.len(), 1, "{backups:?}");
    let states = lab.hosts().into_iter().map(|host| format!("{host}/state.tar.gz"));
    let cluster = ["etcd-snapshot.db", "etcd-snapshot.db.sha256", "resources/cluster.json"];
    for file in states.chain(cluster.map(str::to_owned)) {
        assert!(backups[0].join(&file).is_file(), "the backup has no {file}");
    }
}

#[test]
fn resume_completes_upgrade() {
    let lab = Lab::new(1, 2);
    lab.start_app();
    lab.create_shop();
    let services = lab.start_services();
    let before = lab.objects();
    let runtime = || lab.on_all_hosts("systemctl show -p MainPID containerd");
    let runtime_before = runtime();
    let users = lab.start_users(&services);
    let user = Lab::user();

    let kills = lab.run_with_kills(&user, &lab.upgrade(&user), 5);

    users.assert_failures_at_most(FAILED_REQUESTS);
    let in_kubeadm = kills.iter().filter(|position| position.task == KUBEADM).count();
    assert!(kills.len() >= 8 && in_kubeadm == 1, "{kills:#?}");
    lab.assert_version(new());
    assert_complete_backup(&lab);
    lab.wait_for_rollout("default", "deployment/app");
    lab.wait_for_rollout("shop", "deployment/web");

    assert_eq!(runtime(), runtime_before, "containerd was restarted");
    lab.on_all_hosts("! pgrep -f '[k]ubeadm upgrade'");
    let manifests = lab.on_all_hosts("ls -A /etc/kubernetes/manifests 2>/dev/null; true").concat();
    assert_eq!(manifests.lines().count(), 4, "{manifests}");
    let mut differences = objects::difference(&before, &lab.objects());
    differences.retain(|line| !is_from_kubeadm(line));
    assert_eq!(differences, [""; 0]);
    assert_unchanged(&lab.upgrade(&user).arg("-v").run(), &lab.hosts());
}

#[test]
fn resume_completes_restore_of_etcd() {
    let lab = Lab::new(1, 2);
    let before = lab.back_up_and_change_shop();
    let user = Lab::user();
    let restore = lab.restore_etcd(&user).args("-e restore_confirm=true");

    // Until the control plane is stopped, each resume needs its own consent.
    let kills = lab.resume_after_kills(&user, &restore, "-e restore_confirm=true", 2);

    assert!(kills.len() >= 3, "{kills:#?}");
    lab.wait_for_rollout("shop", "deployment/web");
    lab.assert_objects(&before);
    lab.assert_released();
    let directories = "/var/lib/etcd.restoring /etc/kubernetes/manifests.stopped";
    assert_eq!(lab.ssh("cp1", &format!("find {directories} -type f 2>/dev/null || true")), "");
}

#[test]
fn resume_takes_over_the_lock_that_a_snapshot_has_brought_back() {
    let lab = Lab::new(1, 1);
    // The Lease of this user's run is in the snapshot, and the next user does not have its journal.
    lab.kup("backup").run();
    let user = Lab::user();
    let mut run = lab.restore_etcd(&user).args("-e restore_confirm=true").start();
    run.wait_for("TASK [Wait until the API answers]");
    run.kill();
    lab.wait_ready("cp1");
    assert!(lab.is_locked());

    assert_has(&user.args("resume").run(), &["took over the cluster lock from "]);

    lab.assert_released();
}

#[test]
fn secret_of_a_killed_kubeadm_task_is_deleted() {
    const STATE: &str = "/var/lib/kup-play/edits/previous.json";
    let lab = Lab::new(1, 1);
    let user = Lab::user();
    let kill_in_kubeadm = |user| {
        let mut run = lab.upgrade(user).start();
        lab.wait_for_kubeadm(&mut run, user, "cp1");
        run.kill();
        lab.ssh("cp1", "timeout 600 sh -c 'while pgrep -x kubeadm; do sleep 2; done'");
        assert!(lab.has_mark() && lab.succeeds("cp1", &format!("test -e {STATE}")));
    };

    let first = Lab::user();
    kill_in_kubeadm(&first);
    lab.play(&first.args("rollback --yes")).run();
    assert!(!lab.has_mark() && lab.succeeds("cp1", &format!("test ! -e {STATE}")));

    kill_in_kubeadm(&user);
    // As after a kill between the removals of the state and of the Secret.
    lab.ssh("cp1", &format!("rm {STATE}"));
    user.args("resume").run();
    assert!(!lab.has_mark());

    // The interrupted run of another host still needs its own.
    let metadata =
        "{name: kup-play-mark, namespace: kube-system, labels: {kup-play.dev/host: other}}";
    lab.apply(&format!("---\n{{apiVersion: v1, kind: Secret, metadata: {metadata}}}"));
    lab.kup(&format!("run cp1 -m kubeadm -a 'command=apply version={}'", new())).run();
    assert!(lab.has_mark());
}
