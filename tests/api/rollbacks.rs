//! Rules of rollbacks, on scripted hosts.

use crate::cluster::{App, BREAK_APP, Breakpoint, Call, Cluster, Kind, Mode};
use crate::support::released::LAST_RELEASE;
use crate::support::versions::{minor, new, number, old};

#[test]
fn only_packages_are_restored_before_kubeadm_has_run() {
    let (cluster, hosts) = Cluster::with_hosts(&["cp1", "w1"]);
    let user = hosts.user(&cluster);
    let rollback = user.arg("rollback.yml");
    user.arg("backup").run();
    rollback.run().assert_message("nothing to roll back");
    hosts.change("cp1", |host| {
        host.packages.extend([("kubeadm".to_owned(), number(new()).to_owned())]);
    });
    let nodes = cluster.history(Kind::NODE);

    rollback.code(2).run().assert_message("not confirmed");
    let plan = rollback.arg("--check").run();
    plan.assert_message(&format!("roll back the packages to {}", number(old())));
    plan.assert_message(&format!("cp1: kubeadm {} -> {}", number(new()), number(old())));
    plan.assert_message("no writes are lost");
    rollback.args("-e rollback_confirm=true").run();

    hosts.assert_version(old());
    assert_eq!(nodes.cordons(), [""; 0]);
}

#[test]
fn nothing_is_changed_until_the_previous_packages_are_back() {
    let (cluster, hosts) = Cluster::with_hosts(&["cp1", "w1"]);
    let user = hosts.user(&cluster);
    user.arg("backup").run();
    hosts.change("w1", |host| {
        host.packages.insert("kubeadm".to_owned(), number(new()).to_owned());
        host.repository = minor(new()).to_owned();
        host.dropped_packages = vec!["kubeadm 1".to_owned()];
    });
    let before = hosts.host("w1");

    let refusal = user.args("rollback --yes").code(2).run();

    refusal.assert_message("rollback-package-missing: cannot install kubeadm 1 on w1");
    refusal.assert_message("copy the packages to /cache");
    assert_eq!(hosts.host("w1"), before);
    user.args("rollback --check -e precheck_ignore=rollback-package-missing:w1").run();

    hosts.change("w1", |host| host.dropped_packages.clear());
    user.args("rollback --yes").run();
    hosts.assert_version(old());
}

#[test]
fn dead_worker_is_left_out_and_rolled_back_later() {
    let (cluster, hosts) = Cluster::with_hosts(&["cp1", "w1", "w2", "w3"]);
    let user = hosts.user(&cluster);
    let rollback = user.args("rollback --yes");
    user.upgrade().args("--limit cp1").run();
    user.upgrade().args("--limit w1,w2").run();
    cluster.set_ready("w2", false);

    rollback.args("--limit !w2").run();

    assert_eq!(hosts.kubelets(), [old(), old(), new(), old()]);
    cluster.set_ready("w2", true);
    assert_eq!(cluster.cordoned(), ["w2"]);

    rollback.args("--limit w2").run();
    hosts.assert_version(old());
    cluster.assert_restored();
}

#[test]
fn worker_that_was_ahead_keeps_its_version_and_is_cordoned() {
    let (cluster, hosts) = Cluster::with_hosts(&["cp1", "w1", "w2"]);
    let target = number(new());
    hosts.change("w1", |host| {
        host.packages.values_mut().for_each(|version| *version = target.to_owned());
        host.kubelet = target.to_owned();
        host.repository = minor(target).to_owned();
    });
    let user = hosts.user(&cluster);
    user.upgrade().run();

    user.args("rollback --yes").run();

    assert_eq!(hosts.kubelets(), [old(), new(), old()]);
    assert_eq!(hosts.host("cp1").components["kube-apiserver"], number(old()));
    assert_eq!(cluster.cordoned(), ["w1"]);

    user.upgrade().run();
    cluster.assert_restored();
}

#[test]
fn endpoint_leaves_a_control_plane_node_before_its_kubelet_changes() {
    let (cluster, hosts) = Cluster::with_hosts(&["cp1", "w1"]);
    let user = hosts.user(&cluster);

    for command in [user.upgrade(), user.args("rollback --yes")] {
        let (kubelet, earlier) = (hosts.host("cp1").kubelet, hosts.callers("virtual_address"));
        hosts.fail(Call { turn: earlier.len(), ..Call::first("cp1", "virtual_address") });

        command.code(2).run();
        assert!(hosts.has_failed());
        assert_eq!(hosts.host("cp1").kubelet, kubelet);

        command.run();
        assert_ne!(hosts.host("cp1").kubelet, kubelet);
    }

    assert_eq!(hosts.callers("virtual_address"), ["cp1"; 4]);
}

#[test]
fn rollback_is_resumed_after_a_failed_restart() {
    let (cluster, hosts) = Cluster::with_hosts(&["cp1", "w1"]);
    let user = hosts.user(&cluster);
    user.upgrade().run();
    hosts.fail(Call { turn: 1, ..Call::first("w1", "systemd") });

    user.args("rollback --yes").code(2).run().assert_message("the scripted fault");

    assert_eq!(hosts.kubelets(), [new(), new()]);
    user.args("resume --yes").run();
    hosts.assert_version(old());
    cluster.assert_restored();
}

#[test]
fn released_copy_upgrades_and_rolls_back() {
    let (cluster, hosts) = Cluster::with_hosts(&["cp1", "w1"]);
    let user = hosts.user(&cluster).with_released_playbooks(LAST_RELEASE);

    user.upgrade().stderr_contains("Using the playbook upgrade.yml in this directory").run();
    assert_eq!(hosts.take_violations(), [""; 0]);
    hosts.assert_version(new());

    user.args("rollback --yes")
        .stderr_contains("Using the playbook rollback.yml in this directory")
        .run();
    hosts.assert_version(old());
    cluster.assert_restored();
}

#[test]
fn one_worker_is_rolled_back_alone_and_the_others_in_batches() {
    let (cluster, hosts) = Cluster::with_hosts(&["cp1", "w1", "w2", "w3"]);
    let user = hosts.user(&cluster).file("group_vars/all.yml", "worker_serial: 2");
    user.upgrade().run();
    let nodes = cluster.history(Kind::NODE);
    let rollback = user.args("rollback --yes");

    let output = rollback.args("--limit w2").run();
    output.assert_message("The rollback of only w2 of cluster");
    output.assert_no_message("CoreDNS");
    rollback.args("--limit w2").run().assert_message("nothing to roll back");
    rollback
        .args("--limit w1 -e rollback_case=C")
        .code(2)
        .run()
        .assert_message("add the control plane nodes");
    assert_eq!(hosts.kubelets(), [new(), new(), old(), new()]);
    assert_eq!(nodes.cordons(), ["w2"]);
    cluster.assert_restored();

    rollback.run().assert_message("Roll back the workers' packages: w1, w3");
    hosts.assert_version(old());
}

#[test]
fn control_plane_is_rolled_back_without_its_first_node_and_then_with_it() {
    let (cluster, hosts) = Cluster::with_hosts(&["cp1", "cp2", "w1"]);
    let user = hosts.user(&cluster);
    user.upgrade().run();

    user.args("rollback --yes --limit !cp1")
        .run()
        .assert_message("Restore the cluster configuration: cp2");
    assert_eq!(cluster.cordoned(), ["cp1"]);

    user.args("rollback --yes").run();
    hosts.assert_version(old());
    cluster.assert_restored();
}

#[test]
fn nodes_are_drained_once_the_api_is_back_and_a_broken_app_fails_the_end() {
    let (cluster, hosts) = Cluster::with_hosts(&["cp1", "w1", "w2"]);
    cluster.deploy(App::new("app"));
    hosts.user(&cluster).upgrade().run();
    let proxy = cluster.proxy(Mode::RejectRead("/readyz"));
    let user = hosts.user(&cluster).through(&proxy);
    let first = Breakpoint::new(&user);
    let pause = format!("{}  become: false\n  when: inventory_hostname == 'w1'\n", first.task());
    let user = user
        .hook("after_node", &format!("{pause}{BREAK_APP}  when: inventory_hostname == 'cp1'\n"));

    let mut run = user.args("rollback --yes").start();
    first.wait(&mut run);
    proxy.set(Mode::Forward);
    first.release();

    let output = run.exits_with(2);
    output.assert_message("not checked whether");
    output.assert_message("was healthy before and is not any more: default/deployments.apps/app");
    assert_eq!(hosts.take_violations(), ["w1 got its kubelet without a drain"]);
    hosts.assert_version(old());
}
