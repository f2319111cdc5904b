//! The effects of an upgrade and of a maintenance on the hosts: updates, reboots and disk space.

use serde_json::json;

use crate::cluster::{Breakpoint, Cluster, Hosts, Kind, number};
use crate::support::test::Test;
use crate::support::versions::new;
use kup_host::module_utils::kernels;
use kup_node::boot_host::{Obstacle, Subject};
use kup_node::host_updates::Updates;
use kup_node::room::Disk;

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

#[test]
fn own_host_is_not_rebooted_and_holds_nobody_up() {
    let (cluster, hosts) = Cluster::with_hosts(&["cp1", "w1"]);
    let nodes = cluster.history(Kind::NODE);
    let user = hosts.user(&cluster).without_env("KUBERNETES_SERVICE_HOST");
    let boot_id = kernels::boot_id().expect("an ID");
    let own = Updates { reboot_required: true, boot_id, ..Updates::default() };
    hosts.change("cp1", |host| host.system.updates = Some(own));
    offer(&hosts, "w1", None);

    let output = user.args("maintenance --yes").code(2).run();

    output.assert_message("cannot reboot cp1: kup-play runs on it");
    output.assert_message("kup-play maintenance --limit cp1");
    assert_eq!(nodes.cordons(), ["w1"]);
    assert_eq!(hosts.host("w1").system.steps, ["downloaded", "installed while cordoned"]);
    cluster.assert_restored();

    // After the user's reboot.
    hosts.change("cp1", |host| host.system.updates = None);
    user.args("resume --yes").run();
}

#[test]
fn updates_are_not_downloaded_into_the_kubelets_reserve() {
    let (cluster, hosts) = Cluster::with_hosts(&["cp1", "w1"]);
    let user = hosts.user(&cluster);
    let disk = Disk {
        path: "/var/cache".to_owned(),
        free: 6000 << 20,
        reserved: 5800 << 20,
        ..Disk::default()
    };
    let offer = |megabytes: u64| {
        let updates = Updates {
            available: true,
            download_size: megabytes << 20,
            disk: Some(disk.clone()),
            ..Updates::default()
        };
        hosts.change("w1", |host| host.system.updates = Some(updates));
    };

    offer(300);
    user.args("maintenance --yes")
        .code(2)
        .run()
        .assert_message("that leaves 200 MB, but 300 MB are needed");
    assert_eq!(hosts.host("w1").system.steps, [""; 0]);

    offer(100);
    user.args("maintenance --check").run();
}

#[test]
fn new_pressure_stops_the_run_before_the_control_plane() {
    let cluster = Cluster::start();
    let hosts = cluster.hosts();
    let user = hosts.user(&cluster).with_hooks();
    let set_pressure = |node: &str, status: &str| {
        let conditions = json!([{"type": "Ready", "status": "True"}, {"type": "MemoryPressure", "status": status}]);
        cluster.patch_status(Kind::NODE, node, json!({"conditions": conditions}));
    };
    let downloaded = Breakpoint::new(&user);
    user.hook(
        "before_upgrade",
        &format!("{}  delegate_to: localhost\n  become: false\n", downloaded.task()),
    );
    set_pressure("cp1", "True");

    let mut run = user.upgrade().start();
    downloaded.wait(&mut run);
    set_pressure("w1", "True");
    hosts.change("w2", |host| {
        host.system.full_disk = Some(Disk { reserved: 1 << 30, ..Disk::default() });
    });
    downloaded.release();

    let output = run.exits_with(2);
    output.assert_message("w1 has come under pressure during this run: it reports MemoryPressure");
    output.assert_message("w2 has come under pressure");
    output.assert_no_message("cp1 has come under pressure");
    assert_eq!(hosts.callers("kubeadm"), [""; 0]);

    set_pressure("cp1", "False");
    set_pressure("w1", "False");
    hosts.change("w2", |host| host.system.full_disk = None);
    user.args("resume --yes").run();
    assert!(hosts.is_upgraded());
}
