//! `is_chroot`: whether the host's root directory is another than that of its first process.

use std::os::unix::fs::MetadataExt;

use serde_json::{Map, Value as Json, json};

use crate::module_utils::process::Process;

pub(super) fn gather(facts: &mut Map<String, Json>) {
    facts.insert("is_chroot".to_owned(), json!(is_chroot()));
}

fn is_chroot() -> bool {
    // Set in chroots of Debian's tools.
    if std::env::var_os("debian_chroot").is_some_and(|name| !name.is_empty()) {
        return true;
    }
    let Ok(root) = std::fs::metadata("/") else { return false };
    match std::fs::metadata("/proc/1/root/.") {
        Ok(first) => (root.ino(), root.dev()) != (first.ino(), first.dev()),
        // Only root can read it. The root directory of a file system has a known inode.
        Err(_) => {
            let output = Process::new("stat").args(["-f", "--format=%T", "/"]).run();
            let expected = match output.map(|output| output.stdout).unwrap_or_default().trim() {
                "btrfs" => 256,
                "xfs" => 128,
                _ => 2,
            };
            root.ino() != expected
        }
    }
}
