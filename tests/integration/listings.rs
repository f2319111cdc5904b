//! Options that only list or check delete and change nothing, with any command.

use std::collections::BTreeMap;
use std::fs;
use std::path::{Path, PathBuf};

use crate::support::test::Test;

const COMMANDS: [&str; 16] = [
    "site.yml --journal",
    "backup",
    "clean --older-than 0 --backups --yes",
    "etcd defragment --yes",
    "maintenance --yes",
    "plan --to 1.34.2",
    "precheck --to 1.34.2 --pull",
    "reconfigure --export site.yml",
    "renew-certificates --yes",
    "rollback --yes",
    "run all -m ping",
    "trial --to 1.34.2",
    "upgrade --to 1.34.2 --yes",
    "verify",
    "versions",
    "watch --once",
];

fn files(directory: &Path) -> BTreeMap<PathBuf, Vec<u8>> {
    let paths = fs::read_dir(directory).expect("a directory").flatten().map(|entry| entry.path());
    let each = paths.flat_map(|path| match path.is_dir() {
        true => files(&path),
        false => BTreeMap::from([(path.clone(), fs::read(path).expect("a file"))]),
    });
    each.collect()
}

#[test]
fn listing_keeps_all_files() {
    // No host can be reached, in case a command does more than it should.
    let inventory = "[kube_control_plane]\ncp1\n[kube_node]\nw1\n[all:vars]\nansible_host=127.0.0.1\nansible_port=1\n";
    let test = Test::new()
        .file("site.yml", "- hosts: all\n  gather_facts: false\n  tasks: [debug: ]\n")
        .file("clusters/a.ini", inventory)
        .file("clusters/logs/a.log", "the last upgrade")
        .file("facts/cp1", "{}")
        .env("ANSIBLE_CACHE_PLUGIN", "jsonfile");
    let test = test.env("ANSIBLE_CACHE_PLUGIN_CONNECTION", test.path("facts"));
    let test = test.env("KUP_PLAY_STATE_DIR", test.path("state"));
    test.args("site.yml -i clusters/a.ini --journal").run();
    let before = files(&test.directory());
    let run = |line: &str| {
        let output = test.args(line).start().end();
        assert!(!output.contains("Usage:"), "{line}: {output}");
        for (path, content) in &before {
            assert_eq!(fs::read(path).ok().as_ref(), Some(content), "{line}: {}", path.display());
        }
    };
    for option in ["--syntax-check", "--list-hosts"] {
        for command in COMMANDS {
            run(&format!("{command} -i clusters/a.ini --flush-cache {option}"));
        }
        run(&format!("upgrade --to 1.34.2 --yes --clusters clusters {option}"));
    }
    run("clean --older-than 0 --check");
    run("upgrade --to 1.34.2 --clusters clusters --check");
}
