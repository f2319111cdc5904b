//! Restores of etcd on three scripted control plane hosts.

use std::fs;
use std::path::PathBuf;

use serde_json::{Value as Json, json};

use crate::cluster::{Call, Cluster, Hosts, Kind, Mode, Moment};
use crate::support::released::LAST_RELEASE;
use crate::support::test::{Test, UNREACHABLE};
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

/// Makes a user's first backup, and returns its path.
fn back_up(user: &Test) -> PathBuf {
    user.arg("backup").run();
    let entries = fs::read_dir(user.path("backups")).expect("backups").flatten();
    entries.map(|entry| entry.path()).find(|path| path.is_dir()).expect("a backup")
}

#[test]
fn snapshot_is_restored_on_all_members_or_none() {
    let (cluster, hosts) = Cluster::with_hosts(&MEMBERS);
    let user = hosts.user(&cluster);
    let unconfirmed = user.args("etcd restore").arg(back_up(&user));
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
fn snapshot_of_another_minor_version_is_refused_before_anything_stops() {
    let (cluster, hosts) = Cluster::with_hosts(&["cp1"]);
    let user = hosts.user(&cluster);
    let backup = back_up(&user);
    let restore = user.args("etcd restore --yes").arg(&backup);
    user.upgrade().run();

    let refused = restore.code(2).run();
    let ignore = format!("--ignore snapshot-other-version:{}", number(old()));
    refused.assert_message(&format!("kup-play rollback --to {}", number(old())));
    refused.assert_message(&ignore);
    assert_eq!(hosts.callers("static_pods"), [""; 0]);

    fs::copy(backup.join("etcd-snapshot.db"), user.path("alone.db")).expect("cannot copy");
    let alone = user.args("etcd restore alone.db").code(2).run();
    alone.assert_message("the version of the snapshot is not known");
    alone.assert_message("not confirmed");

    // The command in the plan works.
    let upgrade = format!("upgrade --to {}", number(new()));
    restore.args(&ignore).run().assert_message(&format!("complete it with: kup-play {upgrade}"));
    user.args(&upgrade).arg("--yes").run();
    hosts.assert_version(new());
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
    rollback.args("-e rollback_case=C -e rollback_may_restore=true").code(2).run();
    assert_eq!(MEMBERS.map(|name| hosts.host(name).member.restored.is_some()), [true, false, true]);

    // A colleague has no journal, and no API.
    let proxy = cluster.proxy(Mode::Disconnect);
    let colleague = hosts.user(&cluster).through(&proxy);
    for command in ["status", "etcd status"] {
        let output = colleague.args(command).start().end();
        output.assert_message(
            "a restore of etcd was interrupted, and has stopped the control plane of cp1, cp2",
        );
        output.assert_message("kup-play etcd restore FILE");
        output.assert_no_message("is not a member");
    }
    colleague.args("rollback --check --yes").run().assert_message("and restore etcd");

    // An API server that runs again can have taken writes.
    hosts.change("cp3", |host| host.member.stopped.retain(|name| name != "kube-apiserver"));
    rollback.code(2).run().assert_message("which --yes does not confirm");
    hosts.change("cp3", |host| host.member.stopped.extend(["kube-apiserver".to_owned()]));

    // Neither the case nor the consent is given again.
    let output = rollback.run();

    output.assert_message(&format!(
        "roll back to {} and restore etcd: a previous restore was interrupted",
        number(old())
    ));
    assert_restored(&cluster, &hosts);
}

#[test]
fn rollback_restores_etcd_only_when_the_user_has_chosen_that() {
    let (cluster, hosts) = Cluster::with_hosts(&["cp1"]);
    let user = hosts.user(&cluster);
    user.upgrade().run();
    cluster.register_node("new", "127.0.1.99");
    cluster.set_ready("new", false);
    cluster.kubectl().args("label node cp1 disk=ssd").run();
    cluster.apply(&json!({"apiVersion": "v1", "kind": "Secret", "metadata": {"name": "later"}}));
    let corrupt = || hosts.change("cp1", |host| host.member.is_corrupt = true);
    corrupt();
    let rollback = user.args("rollback --yes");
    let accepting = "rollback --yes -e rollback_may_restore=true";

    let plan = rollback.arg("--check").run();
    plan.assert_message("the rollback would stop");
    plan.assert_message("joined since the snapshot: new;");
    cluster.delete(Kind::NODE, "new");
    let refused = rollback.args("--prefer current").code(2).run();
    for text in [
        "default/secrets/later",
        "_cluster/nodes/cp1",
        accepting,
        "--prefer current",
        "Nothing was changed",
    ] {
        refused.assert_message(text);
    }
    for words in [
        "rollback.yml",
        "rollback.yml -e rollback_confirm=true",
        "rollback --yes -e rollback_case=C",
    ] {
        user.args(words).code(2).run().assert_message(accepting);
    }
    let copy = hosts.user(&cluster).with_released_playbooks(LAST_RELEASE);
    let backups = format!("backup_root={}", user.path("backups").display());
    copy.args("rollback --yes -e").arg(backups).code(2).run().assert_message(accepting);
    assert_eq!(hosts.kubelets(), [new()]);

    let restored = user.args(accepting).run();
    restored.assert_message("(revision 1) the restore loses the creation or change of");
    restored.assert_message("old data /var/lib/etcd.failed on cp1");
    hosts.assert_version(old());

    corrupt();
    let asked = user.arg("rollback").run_on_terminal(&[("Type yes", "yes\n")]);
    asked.assert_message("lose everything written since the snapshot");
    asked.assert_message("lost all writes");
}

#[test]
fn automatic_rollback_restores_etcd_only_with_its_own_setting() {
    let (cluster, hosts) = Cluster::with_hosts(&["cp1", "w1"]);
    let user = hosts.user(&cluster);
    hosts.continue_until(Some(Moment::At("cp1", "systemd")));
    hosts.fail(Call::first("w1", "systemd"));

    let mut run = user.upgrade().args("-e rollback_automatically=true").start();
    run.wait_until("the pause", || hosts.is_paused());
    hosts.change("cp1", |host| host.member.is_corrupt = true);
    hosts.continue_until(None);

    let hint = "-e rollback_may_restore=true confirms in advance";
    run.exits_with(2).assert_message(hint);
    user.args("resume --yes -e rollback_confirm=true").code(2).run().assert_message(hint);
    assert_eq!(hosts.host("cp1").member.restored, None);

    user.args("resume --yes -e rollback_may_restore=true").code(2).run();
    assert!(hosts.host("cp1").member.restored.is_some());
    hosts.assert_version(old());
}

/// Gives the cluster the Nodes of the snapshot: w1 is the first machine with that name, `left` is there, and w2 and w3 are not.
fn set_nodes_of_snapshot(cluster: &Cluster) {
    for name in ["w1", "w2", "w3"] {
        cluster.delete(Kind::NODE, name);
    }
    cluster.register_node("w1", "127.0.1.2");
    cluster.register_node("left", "127.0.1.98");
}

/// Replaces the Node of w1, removes `left`, and lets w2 and w3 join.
fn set_later_nodes(cluster: &Cluster) {
    cluster.delete(Kind::NODE, "left");
    cluster.delete(Kind::NODE, "w1");
    for number in 1..=3 {
        let name = format!("w{number}");
        cluster.register_node(&name, &format!("127.0.2.{number}"));
        let taint = json!({"key": "fast", "effect": "PreferNoSchedule"});
        let spec = json!({"taints": [taint], "podCIDR": format!("10.244.{number}.0/24")});
        cluster.patch(
            Kind::NODE,
            &name,
            json!({"metadata": {"labels": {"disk": "ssd"}}, "spec": spec}),
        );
    }
}

#[test]
fn nodes_from_before_a_restore_survive_a_second_try_and_a_resume() {
    let (cluster, hosts) = Cluster::with_hosts(&["cp1", "w1", "w2", "w3"]);
    let user = hosts.user(&cluster);
    let inventory = user.read("inventory").replace("\nw3 ", "\n#");
    cluster.register_node("down", "127.0.1.99");
    cluster.set_ready("down", false);
    set_nodes_of_snapshot(&cluster);
    let backup = back_up(&user.file("inventory", inventory.replace("\nw2 ", "\n#")));
    set_later_nodes(&cluster);
    let off = format!("left ansible_connection=ssh {UNREACHABLE}");
    let inventory = inventory.replace("[kube_node]", &format!("[kube_node]\n{off}"));
    let restore = user.file("inventory", inventory).args("etcd restore --yes").arg(backup);

    // The first two calls take and check the snapshot.
    hosts.fail(Call { turn: 2, ..Call::first("cp1", "etcd_snapshot") });
    let interrupted = restore.code(2).run();
    for text in
        ["left since the snapshot: left;", "joined since the snapshot: w2, w3;", "inventory: w3;"]
    {
        interrupted.assert_message(text);
    }

    // Only the host knows the later Nodes now.
    set_nodes_of_snapshot(&cluster);
    let spec = json!({"nodeName": "left", "containers": [{"name": "main", "image": "app:1"}]});
    cluster.apply(
        &json!({"apiVersion": "v1", "kind": "Pod", "metadata": {"name": "ghost"}, "spec": spec}),
    );
    let output = restore.code(2).run();

    let restart = "nodes/w3: it is newer than the snapshot; run 'systemctl restart kubelet'";
    output.assert_message(restart);
    output.assert_message("deleted the Nodes that are gone, and their pods: left");
    output.assert_no_message("healthy before");
    assert_eq!(
        [cluster.get(Kind::NODE, "left"), cluster.get(Kind::POD, "ghost")],
        [Json::Null, Json::Null]
    );
    assert!(cluster.get(Kind::NODE, "down").is_object());
    for number in 1..=3 {
        let node = cluster.get(Kind::NODE, &format!("w{number}"));
        assert_eq!(node["metadata"]["labels"]["disk"], "ssd");
        assert_eq!(node["spec"]["taints"][0]["key"], "fast");
        assert_eq!(node["spec"]["podCIDR"], format!("10.244.{number}.0/24"));
    }

    // A kubelet reports without a restart, but creates its CSINode only with one.
    cluster.set_ready("w3", true);
    user.arg("resume").code(2).run().assert_message(restart);
    let uid = cluster.get(Kind::NODE, "w3")["metadata"]["uid"].take();
    let owner = json!({"apiVersion": "v1", "kind": "Node", "name": "w3", "uid": uid});
    cluster.apply(&json!({
        "apiVersion": "storage.k8s.io/v1", "kind": "CSINode",
        "metadata": {"name": "w3", "ownerReferences": [owner]}, "spec": {"drivers": []},
    }));
    user.arg("resume").run();
}
