//! The backups of an upgrade, on scripted hosts.

use std::fs;
use std::path::PathBuf;

use serde_json::json;

use crate::cluster::{Call, Cluster, Kind};
use crate::support::test::Test;

fn backups(user: &Test) -> Vec<PathBuf> {
    let entries = fs::read_dir(user.path("backups")).expect("backups").flatten();
    let mut paths: Vec<_> =
        entries.map(|entry| entry.path()).filter(|path| path.is_dir()).collect();
    paths.sort();
    paths
}

#[test]
fn each_part_has_the_control_plane_and_ends_with_a_backup() {
    let (cluster, hosts) = Cluster::with_hosts(&["cp1", "w1", "w2"]);
    let user = hosts.user(&cluster).file("password", "fish\n");

    hosts.fail(Call { turn: 1, ..Call::first("cp1", "etcd_snapshot") });
    user.upgrade().args("--limit cp1").run().assert_message("cannot back up the upgraded cluster");
    user.upgrade().args("--limit w1").run().assert_message("/after-upgrade");
    user.upgrade().args("-e backup_encrypt=true --vault-password-file password").run();

    let [failed, plain, encrypted] = &backups(&user)[..] else { panic!("{:?}", backups(&user)) };
    assert!(!failed.join("after-upgrade").exists());
    for file in
        ["cp1/files.tar.gz", "w1/files.tar.gz", "etcd-snapshot.db", "resources/cluster.json"]
    {
        assert!(
            plain.join(file).exists() && plain.join("after-upgrade").join(file).exists(),
            "{file}"
        );
        assert!(!encrypted.join("after-upgrade").join(file).exists(), "{file}");
    }
    assert!(encrypted.join("after-upgrade/backup.tar.gz.vault").exists());

    user.args("backup --limit w1").run().assert_message("cannot recover the cluster");
    break_conversion(&cluster);
    let output = user.args("backup -e backups_keep=1").run();
    output
        .assert_message("cannot export profiles.example.com, so only a snapshot of etcd has them");
    assert_eq!(backups(&user).len(), 1);
}

/// Creates an object that needs a conversion, whose webhook has been uninstalled.
fn break_conversion(cluster: &Cluster) {
    let stored = Kind("example.com/v2alpha1", "Profile");
    cluster.define(stored);
    cluster.apply(&json!({"apiVersion": stored.0, "kind": stored.1, "metadata": {"name": "one"}}));

    let schema = json!({"openAPIV3Schema": {"type": "object"}});
    let versions = ["v2alpha1", "v1"].map(
        |name| json!({"name": name, "served": true, "storage": name == "v1", "schema": schema}),
    );
    let webhook = json!({"conversionReviewVersions": ["v1"], "clientConfig": {"service": {"namespace": "default", "name": "gone"}}});
    let spec =
        json!({"versions": versions, "conversion": {"strategy": "Webhook", "webhook": webhook}});
    cluster.patch(Kind::DEFINITION, "profiles.example.com", json!({"spec": spec}));
    cluster.wait_for_discovery(Kind("example.com/v1", "Profile"), true);
}

#[test]
fn failed_backup_is_encrypted_and_can_be_resumed() {
    let (cluster, hosts) = Cluster::with_hosts(&["cp1"]);
    let user = hosts.user(&cluster).file("password", "fish\n");
    let password = "--vault-password-file password";
    hosts.fail(Call::first("cp1", "etcd_snapshot"));
    let files = || {
        let entries = fs::read_dir(&backups(&user)[0]).expect("a backup").flatten();
        let mut names: Vec<_> = entries.map(|entry| entry.file_name()).collect();
        names.sort();
        names
    };

    user.args("backup -e backup_encrypt=true").args(password).code(2).run();
    assert_eq!(files(), ["backup-begun", "incomplete.tar.gz.vault"]);

    user.arg("resume").run();
    assert_eq!(
        files(),
        ["backup.tar.gz.vault", "cluster.json", "etcd-snapshot.db.sha256", "rollback-plan.md"]
    );
}
