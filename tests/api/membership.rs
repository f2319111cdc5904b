//! Workers that leave or join the cluster during an upgrade, on scripted hosts.

use crate::cluster::{Cluster, Hosts, Moment, number};
use crate::support::run::Run;
use crate::support::versions::{new, old};

/// Waits for the pause of the hosts, and removes a worker as an autoscaler does.
fn remove_in_pause(run: &mut Run, cluster: &Cluster, hosts: &Hosts, worker: &str) {
    run.wait_until("the pause", || hosts.is_paused());
    hosts.set_cut(worker, true);
    cluster.remove_node(worker);
}

#[test]
fn upgrade_finishes_when_workers_leave_and_join() {
    let (cluster, hosts) = Cluster::with_hosts(&["cp1", "w1", "w2"]);
    let user = hosts.user(&cluster);
    hosts.continue_until(Some(Moment::At("cp1", "systemd")));

    let mut run = user.upgrade().start();
    remove_in_pause(&mut run, &cluster, &hosts, "w2");
    cluster.register_node("w3", "127.0.1.9");
    hosts.continue_until(None);

    let output = run.exits_with(0);
    let command = format!("kup-play upgrade --to {}", number(new()));
    for text in ["w2: no longer in the cluster", &format!("w3 with {}", number(old())), &command] {
        output.assert_message(text);
    }
    let page = user.args("report --format html").run();
    for text in
        ["Joined: w3 with", ">Healthy<", "Tests of the nodes", "Verify the cluster at the end"]
    {
        page.assert_message(text);
    }
    user.arg("status").run().assert_message(&command);
    assert_eq!(hosts.kubelets(), [new(), new(), old()]);

    // The silent host could be w3 under another name.
    user.upgrade().code(2).run().assert_message("the cluster has no node named w2");
    cluster.remove_node("w3");
    user.upgrade().run().assert_message("w2: the host has left the cluster");
    cluster.assert_restored();
}

#[test]
fn worker_that_the_inventory_lacks_is_refused_and_then_reported() {
    let (cluster, hosts) = Cluster::with_hosts(&["cp1", "w1", "w2"]);
    let user = hosts.user(&cluster);
    let whole = user.read("inventory");
    user.file("inventory", whole.replace("\nw2 ", "\n#"));
    let ignore = "--ignore node-not-in-inventory:w2";
    let incomplete = format!(
        "the cluster is not completely upgraded to {}: the inventory lacks w2",
        number(new())
    );

    // It has the version of the others.
    user.arg("verify").run().assert_no_message("not completely");
    user.upgrade().code(2).run().assert_message("node-not-in-inventory");
    assert_eq!(hosts.kubelets(), [old(); 3]);

    let output = user.upgrade().args(ignore).run();
    for text in [
        "finished the selected nodes: 1 node is left",
        &format!("unlisted {incomplete}"),
        "upgrades w2, which",
    ] {
        output.assert_message(text);
    }
    let failed = user.arg("verify").code(2).run();
    failed.assert_message(&incomplete);
    failed.assert_message(ignore);
    user.arg("verify").args(ignore).run().assert_message(&incomplete);
    user.args("verify --limit cp1").run();

    user.file("inventory", whole).upgrade().run().assert_no_message("not completely");
    hosts.assert_version(new());
}

#[test]
fn vanished_canary_is_replaced_and_a_second_one_stops_the_run() {
    let (cluster, hosts) = Cluster::with_hosts(&["cp1", "w1", "w2", "w3", "w4"]);
    let user = hosts
        .user(&cluster)
        .file("group_vars/all.yml", "worker_order: inventory\nworker_serial: [1, 3]\n");
    hosts.continue_until(Some(Moment::At("w1", "systemd")));

    let mut run = user.upgrade().start();
    remove_in_pause(&mut run, &cluster, &hosts, "w1");
    hosts.continue_until(Some(Moment::At("w2", "systemd")));
    remove_in_pause(&mut run, &cluster, &hosts, "w2");
    hosts.continue_until(None);

    run.exits_with(2).assert_message("w1, w2 have left the cluster after their drains");
    assert_eq!(hosts.kubelets()[3..], [old(); 2]);

    // The inventory gets a host that the confirmed plan did not have.
    cluster.register_node("w5", "127.0.1.9");
    let inventory = user.read("inventory");
    let line = inventory.lines().find(|line| line.starts_with("w4 ")).expect("a host");
    user.file(
        "inventory",
        inventory.replace(line, &format!("{line}\n{}", line.replace("w4", "w5"))),
    );
    hosts.continue_until(Some(Moment::At("w3", "systemd")));

    let mut resumed = user.args("resume --changed").start();
    resumed.wait_until("the pause", || hosts.is_paused());
    assert_eq!(cluster.cordoned(), ["w3"], "it is the canary");
    hosts.continue_until(None);

    resumed.exits_with(0).assert_message("w5 is left out");
    assert!(hosts.calls().iter().all(|call| call.host != "w5"));
    assert_eq!(hosts.kubelets()[3..], [new(); 2]);
    assert_eq!(hosts.take_violations(), [""; 0]);
    cluster.assert_restored();
}
