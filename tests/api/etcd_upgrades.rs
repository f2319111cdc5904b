//! `upgrade-etcd.yml` on three scripted control plane hosts, and on real members that have hosts of their own.

use serde_json::json;

use crate::cluster::{Call, Cluster, Kind};
use crate::hooks::closed_window;
use crate::support::hooks::of_nodes;
use crate::support::versions::{new, number, old};

const MEMBERS: [&str; 3] = ["cp1", "cp2", "cp3"];

#[test]
fn members_get_the_window_and_the_hooks_and_a_failure_stops_the_rest() {
    let (cluster, hosts) = Cluster::with_hosts(&MEMBERS);
    let user = hosts.user(&cluster).with_hooks();
    // An image concerns only the control plane nodes.
    user.file("inventory", user.read("inventory") + "[etcd]\ncp1\nother\n");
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

/// A pin lets the lab's version of Kubernetes bring etcd 3.7.
#[test]
fn upgrade_patches_all_members_before_kubeadm_runs() {
    let (cluster, hosts) = Cluster::with_hosts(&MEMBERS);
    let user = hosts.user(&cluster);
    let members = MEMBERS.map(|name| format!("kube-system/etcd-{name}"));
    for (name, pod) in MEMBERS.iter().zip(&members) {
        cluster.apply(&json!({
            "apiVersion": "v1", "kind": "Pod",
            "metadata": {"name": format!("etcd-{name}"), "namespace": "kube-system", "annotations": {"kubernetes.io/config.mirror": "scripted"}},
            "spec": {"nodeName": name, "containers": [{"name": "etcd", "image": "etcd:3.6.8-0"}]},
        }));
        cluster.wait_for(Kind::POD, pod, |pod| pod["status"]["phase"] == "Running");
    }
    cluster.configure(|configuration| {
        configuration["etcd"] = json!({"local": {"imageTag": "3.7.0-0"}});
    });
    let upgrade = user.args("upgrade --yes --to").arg(new());
    let patched =
        || MEMBERS.map(|name| hosts.host(name).member.image.as_deref() == Some("etcd:3.6.11-0"));

    upgrade.args("--limit cp1").code(2).run().assert_message("this run leaves out cp2");
    upgrade.arg("--check").run().assert_message("etcd gets etcd:3.6.11-0 on cp1, cp2, cp3");
    assert_eq!(patched(), [false; 3]);

    hosts.fail(Call { turn: 1, ..Call::first("cp2", "static_pods") });
    upgrade.code(2).run();
    assert_eq!(patched(), [true, false, false]);
    assert_eq!(hosts.host("cp1").packages["kubeadm"], number(old()));

    let calls = hosts.callers("static_pods").len();
    upgrade.run();
    assert_eq!(hosts.callers("static_pods")[calls..], ["cp2", "cp3"]);
    assert_eq!(hosts.kubelets(), [new(); 3]);
}

#[test]
fn members_without_a_control_plane_are_upgraded_one_at_a_time() {
    let cluster = Cluster::with_nodes(&["cp1", "cp2", "w1"].map(str::to_owned));
    let hosts = cluster.etcd_hosts();
    let upgrade = hosts.upgrade("later");
    let inventory = hosts.user.read("inventory");
    let with_inventory = |text: String| upgrade.file("other", text).args("-i other");
    let with_host_off = |host: &str| {
        let ssh = "ansible_connection=ssh ansible_host=127.0.0.1 ansible_port=1";
        with_inventory(inventory.replace(&format!("\n{host} "), &format!("\n{host} {ssh} ")))
    };

    let refused = with_inventory(inventory.replace("\ne3", "\n#")).code(2).run();
    refused.assert_message("no host of the inventory runs member etcd2");
    with_host_off("w1").args("--limit e3").code(2).run().assert_message("w1 cannot be asked");

    // Only the step to 3.6 depends on the v2 API, and a member outside of the limit replicates its requests.
    let to_3_6 = r#"{"etcd_programs": {"version": "3.6.5", "url": "file:///missing"}}"#;
    let to_3_6 = hosts.user.args("upgrade-etcd.yml --limit e3 -e").arg(to_3_6).code(2);
    to_3_6.run().assert_message("cannot download file:///SHA256SUMS");
    hosts
        .user
        .file("e2/etc/etcd.env", hosts.user.read("e2/etc/etcd.env") + "ETCD_ENABLE_V2=true\n");
    to_3_6.run().assert_message("the member of e2 has the v2 API enabled");
    upgrade.args("--check --limit e3").run().assert_message("on e3.");
    assert_eq!(hosts.take_restarts(), [""; 0]);

    let on_e3 = |command: &str| hosts.user.args("run e3 -b -m shell -a").arg(command).run();
    on_e3("systemctl start etcd-events");
    upgrade.code(2).run().assert_message("also runs it, and would get the new version unchecked");
    on_e3(&format!("echo exit >{}", hosts.user.path("e3/events.yaml").display()));

    hosts.upgrade("broken").code(2).run().assert_message("The previous etcd runs again");
    assert_eq!(hosts.take_restarts(), ["w1", "w1"]);
    assert!(hosts.user.path("w1/var/backups/kup-play").exists());

    upgrade.args("--limit e2").run();
    assert_eq!(hosts.take_restarts(), ["e2"]);

    with_host_off("cp1").run();
    assert_eq!(hosts.take_restarts(), ["w1", "e3"]);

    upgrade.run();
    assert_eq!(hosts.take_restarts(), [""; 0]);
    cluster.assert_restored();

    // Only the first releases of 3.7 need a snapshot after the entries of these starts.
    let has_snapshot_before = |version: &str| {
        let task = format!(
            r#"{{"state": "installed", "source": {{"version": "{version}", "url": "file:///missing"}}}}"#
        );
        hosts
            .user
            .args("run e3 -b -m etcd_archive -a")
            .arg(task)
            .code(2)
            .run()
            .assert_message("cannot download");
        on_e3("ls /var/lib/etcd/member/snap").contains(".snap")
    };
    assert_eq!(["3.7.4", "3.7.3"].map(has_snapshot_before), [false, true]);
}
