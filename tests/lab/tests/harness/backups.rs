//! The backups of a cluster, in their default directory.

use std::fs;
use std::path::PathBuf;

use serde_json::json;

use super::Lab;
use crate::support::objects::Objects;
use crate::support::test::Test;

impl Lab {
    /// Returns the default directory of the backups.
    pub(crate) fn backups(&self) -> PathBuf {
        self.path("backups")
    }

    /// Returns the directories of the backups, the oldest first.
    pub(crate) fn list_backups(&self) -> Vec<PathBuf> {
        let entries = fs::read_dir(self.backups()).expect("cannot list the backups").flatten();
        let mut paths: Vec<_> =
            entries.map(|entry| entry.path()).filter(|path| path.is_dir()).collect();
        paths.sort();
        paths
    }

    /// Adds backups from 2020 and 2021. Returns options that keep two backups, and encrypt new ones.
    pub(crate) fn with_old_backups(&self) -> String {
        let cluster =
            json!({"at": "", "uid": self.uid(), "version": "v1.20.0", "nodes": [], "served": []});
        for name in ["20200101T000000Z", "20210101T000000Z"] {
            let directory = self.backups().join(name).join("resources");
            fs::create_dir_all(&directory).expect("cannot create a directory");
            fs::write(directory.join("cluster.json"), cluster.to_string()).expect("cannot write");
        }

        let password = self.path("password");
        fs::write(&password, "fish\n").expect("cannot write the password");
        format!(
            "-e backup_encrypt=true -e backups_keep=2 --vault-password-file {}",
            password.display()
        )
    }

    /// Creates the shop and backs it up, then adds one object and deletes another. Returns the objects of the backup.
    pub(crate) fn back_up_and_change_shop(&self) -> Objects {
        self.create_shop();
        let before = self.objects();
        self.kup("backup").run();

        self.kubectl(&["-n", "shop", "create", "configmap", "later"]);
        self.kubectl(&["-n", "shop", "delete", "deployment", "web"]);
        before
    }

    /// Returns the command that restores etcd from the oldest backup.
    pub(crate) fn restore_etcd(&self, user: &Test) -> Test {
        let snapshot = self.list_backups()[0].join("etcd-snapshot.db");
        self.play(
            &user
                .args("restore-etcd.yml -e")
                .arg(format!("restore_snapshot={}", snapshot.display())),
        )
    }
}
