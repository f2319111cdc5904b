//! Updates of the hosts in the drains of an upgrade and of a maintenance.

use crate::cluster::{Cluster, Hosts, Kind, number};
use crate::support::test::Test;
use crate::support::versions::new;
use kup_node::boot_host::{Obstacle, Subject};
use kup_node::host_updates::Updates;

fn upgrade(user: &Test) -> Test {
    user.args("upgrade --yes --update-hosts --to").arg(number(new()))
}

fn offer(hosts: &Hosts, name: &str, containerd: Option<&str>) {
    let containerd = containerd.map(str::to_owned);
    let updates = Updates { available: true, packages: 12, containerd, ..Updates::default() };
    hosts.change(name, |host| host.system.updates = Some(updates));
}

fn swap(is_certain: bool) -> Obstacle {
    let (evidence, command) = ("fstab has swap".to_owned(), "sed -i /swap/d /etc/fstab".to_owned());
    Obstacle { subject: Subject::Swap, is_certain, evidence, command }
}

#[test]
fn one_drain_updates_host_and_kubelet() {
    let cluster = Cluster::start();
    let hosts = cluster.hosts();
    let nodes = cluster.history(Kind::NODE);
    let user = hosts.user(&cluster);
    offer(&hosts, "w1", Some("2.0.5-1"));

    let plan = user.args("plan --update-hosts --to").arg(number(new())).run();
    let output =
        upgrade(&user).args("-e maintenance_autoremove=true -e worker_order=inventory").run();

    plan.assert_message(
        "on w1: update packages (12, with containerd 1.7.27 to 2.0.5), reboot if required",
    );
    plan.assert_message("A rollback keeps the updates of the hosts");
    output.assert_message("runtime-major-version");
    assert_eq!(nodes.cordons(), ["cp1", "w1", "w2"]);
    assert_eq!(
        hosts.host("w1").system.steps,
        ["downloaded", "installed while cordoned", "cleaned"]
    );
    assert!(hosts.is_upgraded());
    upgrade(&user).run().assert_message("Nothing to upgrade");

    let nodes = cluster.history(Kind::NODE);
    offer(&hosts, "w2", None);
    upgrade(&user).run();
    assert_eq!(nodes.cordons(), ["w2"]);
    cluster.assert_restored();
}

#[test]
fn node_that_would_not_survive_a_reboot_is_not_drained() {
    let cluster = Cluster::start();
    let hosts = cluster.hosts();
    let nodes = cluster.history(Kind::NODE);
    let user = hosts.user(&cluster);
    offer(&hosts, "w2", None);
    hosts.change("w2", |host| host.system.obstacles = vec![swap(true)]);

    for command in
        [upgrade(&user), user.args("maintenance --yes"), user.args("maintenance --check")]
    {
        let output = command.code(2).run();
        output.assert_message("boot-swap: w2 fstab has swap");
        output.assert_message("sed -i /swap/d /etc/fstab");
    }
    assert_eq!(nodes.cordons(), [""; 0]);

    hosts.change("w2", |host| host.system.obstacles = vec![swap(false)]);
    user.args("maintenance --yes").run().assert_message("warning boot-swap w2");
    assert_eq!(hosts.host("w2").system.steps, ["downloaded", "installed while cordoned"]);
}
