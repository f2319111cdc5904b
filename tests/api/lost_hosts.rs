//! Scripted hosts that lose their connection during an upgrade, and come back after its end.

use crate::cluster::Cluster;
use crate::support::hooks::of_nodes;
use crate::support::versions::{new, old};

/// A host, the module at which it is lost, and a later task on another host that must not begin without it.
const LOSSES: [(&str, &str, (&str, &str)); 4] = [
    ("w1", "host_state", ("Fetch kubeadm, kubelet, kubectl", "cp1")),
    ("cp1", "kubeadm", ("Install kubeadm, kubectl", "w1")),
    ("w1", "kubeadm", ("Upgrade the kubelet's configuration", "w2")),
    (
        "w2",
        "systemd",
        (
            "Check that nodes and control plane components are Ready with the expected version",
            "cp1",
        ),
    ),
];

#[test]
fn resume_completes_upgrade_after_a_loss_in_each_phase() {
    let (cluster, hosts) = Cluster::with_hosts(&["cp1", "w1", "w2"]);
    let user = hosts.user(&cluster);
    let mut command = user.upgrade().args("-e worker_order=inventory");

    for (lost, module, (task, host)) in LOSSES {
        hosts.cut_at(lost, module);
        let output = command.code(4).run();
        assert_eq!(user.begun(task, host), 0, "{output}");
        command = user.arg("resume");
    }
    hosts.heal();
    command.run();

    hosts.assert_version(new());
    cluster.assert_restored();
    for (_, _, (task, host)) in LOSSES {
        assert!(user.begun(task, host) > 0, "there is no task '{task}' on {host}");
    }
}

#[test]
fn each_command_names_the_removal_of_a_dead_control_plane_node() {
    let (cluster, hosts) = Cluster::with_hosts(&["cp1", "cp2", "cp3"]);
    let user = hosts.user(&cluster);
    let removal = "kup-play etcd remove-member cp2";
    hosts.cut_at("cp2", "kubeadm");

    user.upgrade().code(4).run().assert_message(removal);

    user.arg("status").run().assert_message(removal);
    user.args("rollback --check").code(4).run().assert_message(removal);
    user.args("resume --yes -e guard_timeout=0").start().end().assert_message(removal);
}

#[test]
fn second_run_completes_upgrade_after_a_drained_node_was_lost() {
    let (cluster, hosts) = Cluster::with_hosts(&["cp1", "w1", "w2"]);
    let user = hosts.user(&cluster).with_hooks().file("password", "fish\n");
    let backups = "-e backup_encrypt=true -e backups_keep=1 --vault-password-file password";
    let upgrade =
        user.args("upgrade.yml -e kube_version=minor -e worker_order=inventory").args(backups);
    hosts.cut_at("w2", "kubeadm");

    upgrade.code(4).run();

    assert_eq!(cluster.cordoned(), ["w2"], "it cannot pass its test");
    assert_eq!(
        user.take_hooks(),
        format!("before_upgrade cp1, {}, before_node w2", of_nodes(&["cp1", "w1"]))
    );

    // As after an interrupted `kubeadm upgrade apply`, only the static pods have the new version.
    hosts.configure(old());
    hosts.heal();
    upgrade.run();
    let tested = "before_uncordon w2, after_node w2";
    assert_eq!(
        user.take_hooks(),
        format!("{tested}, before_upgrade cp1, {}, after_upgrade cp1", of_nodes(&["w2"]))
    );
    hosts.assert_version(new());

    // No backup is deleted in the middle of an upgrade, so the objects from before it can be restored.
    user.args("rollback --yes -e rollback_keep_changes=false").args(backups).run();
    hosts.assert_version(old());
    cluster.assert_restored();
}
