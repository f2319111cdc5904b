//! Runs that are resumed after other people have worked on the cluster.

use crate::cluster::{Call, Cluster, Fault, Hosts, Mode};
use crate::support::test::Test;
use crate::support::versions::{minor, new};

const CHANGED: &str = "has changed the cluster since";

/// Makes a backup, and returns the words that restore it.
pub(crate) fn restore_of_backup(user: &Test) -> String {
    user.arg("backup").run();
    let entries = std::fs::read_dir(user.path("backups")).expect("backups").flatten();
    let backup = entries.map(|entry| entry.path()).find(|path| path.is_dir()).expect("a backup");
    format!("etcd restore {}", backup.display())
}

/// Lets a call of `etcd_snapshot` fail, after this many further ones.
fn fail_snapshot(hosts: &Hosts, after: usize) {
    let turn = hosts.callers("etcd_snapshot").len() + after;
    hosts.fail(Call { turn, ..Call::first("cp1", "etcd_snapshot") });
}

#[test]
fn restore_is_not_resumed_once_the_control_plane_has_worked() {
    let (cluster, hosts) = Cluster::with_hosts(&["cp1"]);
    hosts.enable_lock_files();
    let (owner, colleague) = (hosts.user(&cluster), hosts.user(&cluster));
    let restore = restore_of_backup(&owner);
    let afresh = format!("start afresh: kup-play {restore}");
    let (resume, consenting) = (owner.arg("resume"), owner.args("resume -e restore_confirm=true"));

    // It fails before it stops anything, so the cluster keeps taking writes.
    fail_snapshot(&hosts, 0);
    owner.args(&restore).arg("--yes").code(2).run();
    let refused = resume.code(4).run();
    refused.assert_message(&afresh);
    refused.assert_message("resume with -e restore_confirm=true");
    assert_eq!(hosts.callers("static_pods"), [""; 0]);

    // It fails with a stopped control plane, whose manifests somebody moves back.
    fail_snapshot(&hosts, 1);
    consenting.code(2).run().assert_message("the scripted fault");
    let stopped = hosts.host("cp1").member;
    hosts.change("cp1", |host| {
        host.member.stopped.clear();
        host.member.restoring = None;
    });
    consenting.code(4).run().assert_message("somebody has started it again");
    assert_eq!(hosts.host("cp1").member.restored, None);

    // While the control plane stays stopped, the first consent holds.
    hosts.change("cp1", |host| host.member = stopped);
    fail_snapshot(&hosts, 0);
    resume.code(2).run().assert_message("the scripted fault");

    // A colleague completes the restore. Without the API, only the host can tell that.
    colleague.args(&restore).arg("--yes").run();
    let stops = hosts.callers("static_pods");
    let proxy = cluster.proxy(Mode::Disconnect);
    let refused = consenting.through(&proxy).code(4).run();
    for text in [CHANGED, &afresh, "Not resumed"] {
        refused.assert_message(text);
    }
    refused.assert_no_message("kup-play resume");
    assert_eq!(hosts.callers("static_pods"), stops);

    // The journal has the refusal, so the next one needs no host.
    let calls = hosts.calls();
    resume.code(1).run().assert_message(&afresh);
    assert_eq!(hosts.calls(), calls);
}

#[test]
fn upgrade_is_resumed_after_backups_and_advised_repairs() {
    let (cluster, hosts) = Cluster::with_hosts(&["cp1", "cp2", "cp3"]);
    let owner = hosts.user(&cluster);
    hosts.fail(Call::first("cp1", "kubeadm"));
    owner.upgrade().code(2).run();

    let colleague = hosts.user(&cluster);
    colleague.upgrade().args("--tags backup").run();
    colleague.args("upgrade --to").arg(minor(new())).code(2).run().assert_message("not confirmed");
    hosts.change("cp3", |host| host.fault = Some(Fault::Off));
    hosts.user(&cluster).args("etcd remove-member cp3 --yes").run();
    owner.file("inventory", owner.read("inventory").replace("\ncp3 ", "\n#"));

    // The scripted etcd keeps its member, so the run gets as far as its next gate.
    let resumed = owner.args("resume --changed -e guard_timeout=0").code(2).run();
    resumed.assert_no_message(CHANGED);
    resumed.assert_message("cannot take down cp1");
}
