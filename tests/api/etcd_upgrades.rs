//! `upgrade-etcd.yml` on three scripted control plane hosts.

use crate::cluster::{Call, Cluster};
use crate::hooks::closed_window;
use crate::support::hooks::of_nodes;

const MEMBERS: [&str; 3] = ["cp1", "cp2", "cp3"];

#[test]
fn members_get_the_window_and_the_hooks_and_a_failure_stops_the_rest() {
    let (cluster, hosts) = Cluster::with_hosts(&MEMBERS);
    let user = hosts.user(&cluster).with_hooks();
    let to =
        |tag: &str| user.args(&format!("upgrade-etcd.yml -e etcd_image=etcd:{tag}")).using_hooks();
    let upgrade = to("3.5.26-0");
    let upgraded = || MEMBERS.map(|name| hosts.host(name).member.image.is_some());

    for tag in ["3.5.20-0", "3.6.11-0"] {
        to(tag).code(2).run().assert_message("which this playbook cannot replace");
    }

    // A member that cannot be asked is not known to be down.
    hosts.change("cp1", |host| host.member.lacks_client = true);
    let refused = to("3.5.20-0").args("--limit cp1").code(2).run();
    assert_eq!(upgraded(), [false; 3]);
    refused.assert_message("which this playbook cannot replace");
    hosts.change("cp1", |host| host.member.lacks_client = false);

    let mut run = upgrade.arg("-v").args(&closed_window()).start();
    run.wait_for_message("the maintenance window is closed");
    run.signal("INT");
    run.exits_with(99);
    assert_eq!(upgraded(), [false; 3]);

    hosts.fail(Call::first("cp2", "static_pods"));
    upgrade.code(2).run();
    assert_eq!(upgraded(), [true, false, false]);
    user.take_hooks();

    upgrade.run();
    assert_eq!(upgraded(), [true; 3]);
    assert_eq!(user.take_hooks(), of_nodes(&["cp2", "cp3"]));
    cluster.assert_restored();
}
