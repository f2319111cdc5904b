//! Restores of etcd on three scripted control plane hosts.

use std::fs;

use serde_json::json;

use crate::cluster::{Call, Cluster, Hosts};
use crate::support::released::WITH_SHARED_VARIABLES;
use crate::support::versions::{new, number, old};

const MEMBERS: [&str; 3] = ["cp1", "cp2", "cp3"];

#[track_caller]
fn assert_restored(cluster: &Cluster, hosts: &Hosts) {
    let peers = json!(MEMBERS.map(|name| format!("{name}=https://{name}:2380")));
    for name in MEMBERS {
        assert_eq!(hosts.host(name).member.restored.expect("a restore").1, peers);
    }
    hosts.assert_version(old());
    cluster.assert_restored();
}

#[test]
fn snapshot_is_restored_on_all_members_or_none() {
    let (cluster, hosts) = Cluster::with_hosts(&MEMBERS);
    let user = hosts.user(&cluster);
    user.arg("backup").run();
    let entries = fs::read_dir(user.path("backups")).expect("backups").flatten();
    let backup = entries.map(|entry| entry.path()).find(|path| path.is_dir()).expect("a backup");
    let unconfirmed = user.args("etcd restore").arg(backup);
    let restore = unconfirmed.arg("--yes");

    unconfirmed.code(2).run().assert_message("not confirmed");
    // One restored member alone would be a cluster of its own.
    restore.args("-l cp1").code(2).run().assert_message("run this without --limit");
    let without_third = user.read("inventory").replace("\ncp3 ", "\n#");
    restore
        .file("two", without_third)
        .args("-i two")
        .code(2)
        .run()
        .assert_message("not in the inventory: cp3");
    assert_eq!(hosts.callers("static_pods"), [""; 0]);

    let restored = restore.run();
    restored.assert_message("lost all writes to etcd since the snapshot of 20");
    restored.assert_message("old data /var/lib/etcd.failed on cp3");
    assert_restored(&cluster, &hosts);
}

#[test]
fn interrupted_restore_is_detected_and_completed() {
    let (cluster, hosts) = Cluster::with_hosts(&MEMBERS);
    let user = hosts.user(&cluster);
    user.upgrade().run();
    let rollback = user.args("rollback --yes -v");

    // Manifests that somebody has moved look similar, but the hosts have no mark.
    for name in MEMBERS {
        hosts.change(name, |host| host.member.stopped.extend(["kube-apiserver".to_owned()]));
    }
    rollback.code(2).run().assert_message("which --yes does not confirm");
    assert_eq!(MEMBERS.map(|name| hosts.host(name).member.restored.is_some()), [false; 3]);
    for name in MEMBERS {
        hosts.change(name, |host| host.member.stopped.clear());
    }

    // The first two calls check the snapshot.
    hosts.fail(Call { turn: 2, ..Call::first("cp2", "etcd_snapshot") });
    rollback.args("-e rollback_case=C").code(2).run();
    assert_eq!(MEMBERS.map(|name| hosts.host(name).member.restored.is_some()), [true, false, true]);

    // The case is not requested again.
    let output = rollback.run();

    output.assert_message(&format!(
        "case C, roll back to {}: a previous restore was interrupted",
        number(old())
    ));
    assert_restored(&cluster, &hosts);
}

#[test]
fn rollback_restores_etcd_only_when_the_user_has_chosen_that() {
    let (cluster, hosts) = Cluster::with_hosts(&["cp1"]);
    let user = hosts.user(&cluster);
    user.upgrade().run();
    cluster.apply(&json!({"apiVersion": "v1", "kind": "Secret", "metadata": {"name": "later"}}));
    let corrupt = || hosts.change("cp1", |host| host.member.is_corrupt = true);
    corrupt();
    let rollback = user.args("rollback --yes");
    let accepting = "rollback --yes -e rollback_may_restore=true";

    rollback.arg("--check").run().assert_message("the rollback would stop");
    let refused = rollback.args("--prefer current").code(2).run();
    for text in ["default/secrets/later", accepting, "--prefer current", "Nothing was changed"] {
        refused.assert_message(text);
    }
    let copy = hosts.user(&cluster).with_released_playbooks(WITH_SHARED_VARIABLES);
    let backups = format!("backup_root={}", user.path("backups").display());
    copy.args("rollback --yes -e").arg(backups).code(2).run().assert_message(accepting);
    assert_eq!(hosts.kubelets(), [new()]);

    let restored = user.args(accepting).run();
    restored.assert_message("(revision 1) the restore loses the creation or change of");
    restored.assert_message("old data /var/lib/etcd.failed on cp1");
    hosts.assert_version(old());

    corrupt();
    rollback.args("-e rollback_confirm=true").run().assert_message("lost all writes");
}
