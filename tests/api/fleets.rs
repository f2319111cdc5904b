//! Two clusters of scripted hosts whose inventories are in one directory.

use std::fs;
use std::path::PathBuf;

use serde_json::{Value as Json, json};

use crate::cluster::{App, Cluster, Hold, Hosts, Kind};
use crate::hooks::closed_window;
use crate::support::run::Output;
use crate::support::test::Test;
use crate::support::versions::{minor, new, number, old};

const NAMES: [&str; 2] = ["berlin", "oslo"];

fn on_cluster(user: &Test, name: &str, words: &str) -> Test {
    user.args(words).arg("-i").arg(user.path(&format!("clusters/{name}.ini")))
}

/// Runs a command on both clusters concurrently, and returns its outputs.
fn on_both(user: &Test, words: &str) -> [Output; 2] {
    NAMES.map(|name| on_cluster(user, name, words).start()).map(|run| run.exits_with(0))
}

/// Returns the only backup of a cluster, and its description.
fn backup(user: &Test, cluster: &Cluster) -> (PathBuf, Json) {
    let entries = fs::read_dir(user.path("clusters/backups")).expect("backups").flatten();
    let directories = entries.map(|entry| entry.path()).filter(|path| path.is_dir());
    let described = directories.map(|path| {
        let text = fs::read(path.join("resources/cluster.json")).expect("a complete backup");
        (path, serde_json::from_slice::<Json>(&text).expect("JSON"))
    });

    let uid = cluster.get(Kind("v1", "Namespace"), "kube-system")["metadata"]["uid"].clone();
    let mut own: Vec<_> = described.filter(|(_, cluster)| cluster["uid"] == uid).collect();
    assert_eq!(own.len(), 1, "{own:?}");
    own.remove(0)
}

/// Returns a user with both inventories, and the users to whose files these refer.
fn fleet(clusters: &[(Cluster, Hosts); 2]) -> (Test, [Test; 2]) {
    let owners = clusters.each_ref().map(|(cluster, hosts)| hosts.user(cluster));
    let user = owners[0].without_env("K8S_AUTH_KUBECONFIG").without_env("ANSIBLE_INVENTORY");
    for (owner, name) in owners.iter().zip(NAMES) {
        user.file(&format!("clusters/{name}.ini"), owner.read("inventory"));
    }
    (user, owners)
}

#[test]
fn later_wave_waits_until_the_first_is_upgraded_and_healthy() {
    let clusters = NAMES.map(|_| Cluster::with_hosts(&["cp1"]));
    let [(second, berlin), (first, oslo)] = &clusters;
    let (user, _owners) = fleet(&clusters);
    first.deploy(App::new("app").with_spec(json!({"tolerations": [{"operator": "Exists"}]})));
    for (name, settings) in [("berlin", "wave=2\nwave_delay=1h"), ("oslo", "wave=1")] {
        let file = format!("clusters/{name}.ini");
        user.file(&file, format!("{}\n[all:vars]\n{settings}\n", user.read(&file)));
    }
    let upgrade = user.args("upgrade --clusters clusters --to").arg(minor(new()));
    let row = |name: &str| format!("{name} {} {}", number(old()), number(new()));

    // An error of the later wave is shown before the prompt.
    let bare = json!({"apiVersion": "v1", "kind": "Pod", "metadata": {"name": "bare", "namespace": "default"},
        "spec": {"nodeName": "cp1", "containers": [{"name": "app", "image": "app"}]}});
    second.apply(&bare);
    let declined = upgrade.run_on_terminal(&[("Type yes", "no\n")]);
    let (shown, _) = declined.stdout.split_once("Type yes").expect("a prompt");
    let (first_wave, later_wave) = shown.split_once("berlin: 1 error").expect("berlin's precheck");
    assert!(first_wave.contains("oslo: 0 errors") && later_wave.contains("bare-pod"), "{shown}");
    declined.assert_message(&format!("1 {} 2 {}", row("oslo"), row("berlin")));
    oslo.assert_version(old());

    // A closed terminal must not stop the fleet, whose signals are handled from its first cluster on.
    let mut run = upgrade.arg("--yes").under("nohup").start();
    run.wait_for_message("upgrading oslo");
    run.signal("HUP");
    run.wait_for_message("wave 2 starts at");
    run.signal("INT");
    let first_try = run.exits_with(99);
    first_try.assert_message(&format!("{} upgraded", row("oslo")));
    first_try.assert_message(&format!("--clusters clusters --yes --to {}", number(new())));
    berlin.assert_version(old());

    // Neither the window nor the delay of a finished wave begins anew.
    let window = closed_window().trim_start_matches("-e ").trim_matches('\'').to_owned();
    user.file("clusters/host_vars/cp1.yml", &window);
    let mut run = upgrade.arg("--yes").start();
    run.wait_for_message("wave 2 starts at");
    run.signal("INT");
    let start = |output: &Output| {
        output.stdout.lines().find(|line| line.contains("starts at")).map(str::to_owned)
    };
    assert_eq!(start(&run.exits_with(99)), start(&first_try));
    user.file("clusters/host_vars/cp1.yml", "");

    second.delete(Kind::POD, "bare");
    let upgrade = upgrade.args("-e wave_delay=1");
    first.hold("app", Hold::Unready);
    first.wait_for(Kind::DEPLOYMENT, "app", |app| app["status"]["availableReplicas"].is_null());
    upgrade
        .arg("--yes")
        .start()
        .exits_with(2)
        .assert_message("oslo is not healthy: default/deployments.apps/app");
    upgrade
        .args("--yes -e health_ignore=*/app")
        .start()
        .exits_with(0)
        .assert_message(&format!("{} upgraded", row("berlin")));

    user.args("upgrade --clusters clusters --yes --to 1.21")
        .code(5)
        .stderr_contains("a later version")
        .run();
    let status = user.args("status --clusters clusters").run();
    assert_eq!(
        status.stdout.lines().filter_map(|line| line.split(' ').next()).collect::<Vec<_>>(),
        ["cluster", "oslo", "berlin"]
    );
}

#[test]
fn clusters_in_one_directory_have_their_own_backups_and_rollbacks() {
    let clusters = NAMES.map(|_| Cluster::with_hosts(&["cp1"]));
    let (user, _owners) = fleet(&clusters);

    // Both begin in the same second, if the machine is fast enough.
    on_both(&user, "backup");
    let first = clusters.each_ref().map(|(cluster, _)| backup(&user, cluster).0);

    let upgrade = user.args("upgrade --yes -e backups_keep=1 --to").arg(new());
    let output = upgrade.arg("--clusters").arg(user.path("clusters")).start().end();
    let logs = NAMES.map(|name| user.read(&format!("clusters/logs/{name}.log")));
    assert!(output.is_success(), "{output}{}", logs.concat());

    for ((cluster, hosts), name) in clusters.iter().zip(NAMES) {
        hosts.assert_version(new());
        // The older backup of each cluster is deleted, and none of the other.
        let (path, cluster) = backup(&user, cluster);
        assert!(!first.contains(&path) && !path.join("backup-begun").exists());
        assert_eq!((&cluster["name"], &cluster["version"]), (&json!(name), &json!(old())));
        for file in ["cp1/state.tar.gz", "etcd-snapshot.db", "rollback-plan.md"] {
            assert!(path.join(file).exists(), "{} has no {file}", path.display());
        }
    }

    for ((output, (_, hosts)), name) in
        on_both(&user, "rollback --yes").iter().zip(&clusters).zip(NAMES)
    {
        output.assert_message(&format!("The rollback of cluster {name}"));
        hosts.assert_version(old());
    }
}
