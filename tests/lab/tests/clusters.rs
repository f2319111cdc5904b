//! Two real clusters whose inventories are in one directory. Needs root and `tests/lab/lab build`.

use std::fs;
use std::path::PathBuf;

use serde_json::Value as Json;

use crate::support::lab::Lab;
use crate::support::run::{Output, Run};
use crate::support::test::Test;
use crate::support::versions::{new, number, old};

/// The directory of the inventories, with one for each lab.
fn directory(labs: &[Lab; 2]) -> Test {
    let user = Lab::user();
    let names = ["berlin", "oslo"];
    labs.iter().zip(names).fold(user, |user, (lab, name)| {
        let inventory = fs::read_to_string(lab.inventory()).expect("an inventory");
        user.file(&format!("clusters/{name}.yml"), inventory)
    })
}

/// The backups, oldest first, each with the description of its cluster.
fn backups(user: &Test) -> Vec<(PathBuf, Json)> {
    let entries = fs::read_dir(user.path("clusters/backups")).expect("backups").flatten();
    let mut paths: Vec<_> =
        entries.map(|entry| entry.path()).filter(|path| path.is_dir()).collect();
    paths.sort();
    let describe = |path: &PathBuf| {
        let text = fs::read(path.join("resources/cluster.json")).expect("a complete backup");
        serde_json::from_slice(&text).expect("JSON")
    };
    paths.iter().map(|path| (path.clone(), describe(path))).collect()
}

#[test]
#[ignore = "takes long: make chaos"]
fn clusters_in_one_directory_have_their_own_backups_and_rollbacks() {
    let labs = [Lab::new("ida", 1, 0), Lab::new("idb", 1, 0)];
    let user = directory(&labs);
    let inventory = |name: &str| user.path(&format!("clusters/{name}.yml"));
    let on = |command: &str, name: &str| user.args(command).arg("-i").arg(inventory(name));

    // Both begin in the same second, if the machine is fast enough.
    let runs = ["berlin", "oslo"].map(|name| on("backup", name).start());
    let outputs: Vec<Output> = runs.into_iter().map(Run::end).collect();
    assert!(outputs.iter().all(Output::is_success), "{}{}", outputs[0], outputs[1]);
    let mut uids: Vec<_> = backups(&user).iter().map(|(_, it)| it["uid"].clone()).collect();
    uids.sort_by_key(ToString::to_string);
    let mut expected = labs.each_ref().map(Lab::uid);
    expected.sort();
    assert_eq!(uids, expected);

    let mut upgrade = user.args("upgrade --yes --to").arg(number(new())).arg("--clusters");
    upgrade = upgrade.arg(user.path("clusters")).args("-e backups_keep=1 -e drain_force=true");
    let output = upgrade.start().end();
    let logs = ["berlin", "oslo"].map(|name| user.read(&format!("clusters/logs/{name}.log")));
    assert!(output.is_success(), "{output}{}", logs.concat());

    // The older backup of each cluster is deleted, and none of the other.
    let kept = backups(&user);
    assert_eq!(kept.len(), 2, "{kept:?}");
    for (lab, name) in labs.iter().zip(["berlin", "oslo"]) {
        assert_eq!(lab.versions(), [new()]);
        let own = kept.iter().find(|(_, cluster)| cluster["uid"] == lab.uid().as_str());
        let (path, cluster) = own.expect("a backup of the cluster");
        assert_eq!(
            (&cluster["name"], &cluster["version"]),
            (&Json::from(name), &Json::from(old()))
        );
        for file in ["cp1/state.tar.gz", "etcd-snapshot.db", "rollback-plan.md"] {
            assert!(path.join(file).exists(), "{} has no {file}", path.display());
        }
        assert!(!path.join("backup-begun").exists());
    }

    let options = "-e drain_force=true";
    let runs = ["berlin", "oslo"].map(|name| on("rollback --yes", name).args(options).start());
    for (run, (lab, name)) in runs.into_iter().zip(labs.iter().zip(["berlin", "oslo"])) {
        let output = run.end();
        assert!(output.is_success(), "{output}");
        assert!(output.contains(&format!("The rollback of cluster {name}")), "{output}");
        assert_eq!(lab.versions(), [old()]);
    }

    // Other files in the directories of the hosts are kept.
    let lab = &labs[0];
    lab.ssh(
        "cp1",
        "mkdir /var/lib/kup-play/backup/customer; touch /var/lib/kup-play/backup/customer/db",
    );
    let refused = on("clean --backups", "berlin").code(2).run();
    assert!(refused.contains("Nothing was changed: not confirmed"), "{refused}");
    let saved =
        "ls -d /var/lib/kup-play/backup/*/state.json /root/.cache/kup-play 2>/dev/null | wc -l";
    assert_ne!(lab.ssh("cp1", saved).trim(), "0");
    on("clean --backups --yes", "berlin").run();
    assert_eq!(lab.ssh("cp1", saved).trim(), "0");
    let left = lab.ssh(
        "cp1",
        "find /var/lib/kup-play/backup /var/backups/kup-play -type f 2>/dev/null; true",
    );
    assert_eq!(left.trim(), "/var/lib/kup-play/backup/customer/db");
}
