//! Upgrades in parts: `--limit`, dead workers, pools, stops, and hosts with other names than their nodes.

use serde_json::{Value as Json, json};

use crate::cluster::{Breakpoint, Call, Cluster, Hosts, Kind, number};
use crate::support::versions::{minor, new, old};

const RECORD: &str = "kube-system/kup-play-upgrade";
const CONFIG_MAP: Kind = Kind("v1", "ConfigMap");

fn kubelets(cluster: &Cluster) -> Vec<Json> {
    cluster
        .list(Kind::NODE)
        .iter()
        .map(|node| node["status"]["nodeInfo"]["kubeletVersion"].clone())
        .collect()
}

#[track_caller]
fn assert_upgraded(cluster: &Cluster, hosts: &Hosts) {
    hosts.assert_version(new());
    assert_eq!(cluster.get(CONFIG_MAP, RECORD), Json::Null);
    cluster.assert_restored();
}

#[test]
fn later_parts_keep_the_version_and_have_their_own_snapshot() {
    let cluster = Cluster::start();
    let hosts = cluster.hosts();

    let first = hosts.user(&cluster).upgrade().args("--limit kube_control_plane").run();
    first.assert_message("finished the selected nodes: 2 nodes are left");
    first.assert_message("left w1, w2");
    first.assert_message(&format!("next kup-play upgrade --to {}", number(new())));
    cluster.assert_restored();

    hosts.offer(&format!("{}.99", minor(new())));
    let user = hosts.user(&cluster);
    let second = user.upgrade().args("--limit w1").run();
    second.assert_message("1 node is left");
    second.assert_no_message("waived");
    assert_eq!(hosts.callers("etcd_snapshot"), ["cp1"; 4], "one before and one after each part");
    assert_eq!(kubelets(&cluster), [new(), new(), old()]);
    cluster.assert_restored();
    user.upgrade().args("--limit w1").run().assert_message("the selected nodes already run");

    let next = cluster.assert_status(&["done cp1, w1", "left w2", "backup /"]);
    hosts.user(&cluster).args(&next).arg("--yes").run().assert_no_message("the selected nodes:");
    user.arg("status").run().assert_message(&format!("rollback {} is saved", number(old())));
    assert_upgraded(&cluster, &hosts);
}

#[test]
fn later_part_stops_at_a_failure_without_a_rollback() {
    let cluster = Cluster::start();
    let hosts = cluster.hosts();
    let user = hosts.user(&cluster);
    let automatic = user.upgrade().args("-e rollback_automatically=true -e worker_order=inventory");
    automatic.args("--limit cp1").run();

    hosts.fail(Call { host: "w1".to_owned(), module: "systemd".to_owned(), turn: 0 });
    let output = automatic.code(2).run();

    output.assert_no_message("Plan the rollback");
    assert_eq!(kubelets(&cluster), [new(), old(), old()]);
    user.args("resume --yes").run();
    assert_upgraded(&cluster, &hosts);
}

#[test]
fn workers_before_the_control_plane_are_refused() {
    let cluster = Cluster::start();
    let hosts = cluster.hosts();

    let output = hosts.user(&cluster).upgrade().args("--limit kube_node").code(2).run();

    output.assert_message("control-plane-left-out");
    output.assert_message("Nothing was changed");
}

#[test]
fn dead_worker_is_left_out_and_caught_up() {
    let cluster = Cluster::start();
    let hosts = cluster.hosts();
    let user = hosts.user(&cluster);
    cluster.set_ready("w2", false);
    user.upgrade().args("-e precheck_settle=0").code(2).run().assert_message("--limit '!w2'");

    let output = user.upgrade().args("--limit !w2").run();

    output.assert_message("once it is Ready again");
    assert_eq!(kubelets(&cluster), [new(), new(), old()]);
    cluster.set_ready("w2", true);
    user.upgrade().args("--limit w2").run();
    assert_upgraded(&cluster, &hosts);
}

#[test]
fn node_that_a_rollback_leaves_out_is_cordoned_while_its_kubelet_is_newer() {
    let cluster = Cluster::start();
    let hosts = cluster.hosts();
    hosts.change("w2", |host| number(new()).clone_into(&mut host.kubelet));
    let run = |hosts: &str, task: &str| cluster.play(hosts, task).run();

    run("w1", "- left_out_nodes: {nodes: [w2]}");
    run(
        "w2",
        "- left_out_nodes:\n- kubectl_drain: {state: drained}\n- kubectl_drain: {state: restored}",
    );
    assert_eq!(cluster.cordoned(), ["w2"]);

    hosts.reset();
    run("w1", "- left_out_nodes:");
    assert_eq!(cluster.cordoned(), ["w2"], "only a run that selects it knows its state");
    run("w2", "- left_out_nodes:");
    cluster.assert_restored();
}

#[test]
fn kube_proxy_is_replaced_on_living_nodes_when_one_is_dead() {
    let cluster = Cluster::start();
    let template = |image: &str| {
        let spec = json!({"tolerations": [{"operator": "Exists"}], "containers": [{"name": "main", "image": image}]});
        json!({"metadata": {"labels": {"k8s-app": "kube-proxy", "app": "proxy"}}, "spec": spec})
    };
    let deploy = |image: &str| {
        cluster.apply(&json!({
            "apiVersion": "apps/v1", "kind": "DaemonSet", "metadata": {"namespace": "kube-system", "name": "kube-proxy"},
            "spec": {"selector": {"matchLabels": {"app": "proxy"}}, "template": template(image)},
        }));
    };
    deploy("proxy:1");
    cluster.wait_for_daemons("kube-system/kube-proxy", 3);
    cluster.kill("w2", "proxy");
    cluster.wait_for_daemons("kube-system/kube-proxy", 2);
    deploy("proxy:2");

    cluster.play("cp1", "- proxy_rollout: {timeout: 120}").run();

    let living = cluster.pods("proxy").into_iter().filter(|pod| pod.node != "w2");
    let images: Vec<_> =
        living.map(|pod| pod.object["spec"]["containers"][0]["image"].clone()).collect();
    assert_eq!(images, ["proxy:2", "proxy:2"]);
}

#[test]
fn pools_give_a_maintenance_its_order() {
    let cluster = Cluster::start();
    let nodes = cluster.history(Kind::NODE);
    let maintenance = cluster.user().maintenance("- debug:").arg("-e");

    let misspelt = maintenance.arg(r#"{"worker_pools": ["kube_nodes"]}"#).code(5).run();
    misspelt.assert_message("did you mean 'kube_node'?");
    maintenance.arg(r#"{"worker_pools": ["w2", {"hosts": "kube_node", "serial": "100%"}]}"#).run();

    assert_eq!(nodes.cordons(), ["w2", "w1"]);
}

#[test]
fn run_stops_after_its_batch_when_another_user_asks() {
    let cluster = Cluster::start();
    let nodes = cluster.history(Kind::NODE);
    let (user, other) = (cluster.user(), cluster.user());
    other.arg("stop").code(2).run().assert_message("none is changing the cluster");
    let drained = Breakpoint::new(&user);
    let pager = serde_json::json!({"notifications": [{"command": format!("touch '{}'", user.path("page").display()), "events": ["failure"]}]});
    let user = user.file("group_vars/all.yml", pager.to_string());
    let mut run =
        user.maintenance(&format!("{}  when: inventory_hostname == 'w1'", drained.task())).start();

    drained.wait(&mut run);
    other.arg("stop").run().assert_message("stops before its next batch");
    drained.release();

    let output = run.exits_with(99);
    output.assert_message("stopping before w2");
    output.assert_message("was stopped");
    let next = cluster.assert_status(&["was stopped", "kup-play maintenance"]);
    ["failed", "ERROR", "Ctrl-C"].iter().for_each(|word| output.assert_no_message(word));
    assert!(!user.path("page").exists());
    assert_eq!(nodes.cordons(), ["w1"]);
    cluster.assert_restored();
    let nodes = cluster.history(Kind::NODE);
    user.args("resume --yes").run();
    assert_eq!(nodes.cordons(), ["w2"]);
    user.file("node.yml", "- ping:");
    other.args(&next).run();
}

#[test]
fn run_asks_before_each_batch() {
    let cluster = Cluster::start();
    let nodes = cluster.history(Kind::NODE);
    let maintenance = cluster.user().maintenance("- debug:").args("-e ask_before_batch=true");
    maintenance.code(2).run().assert_message("cannot ask before w1: there is no terminal");

    let output =
        maintenance.code(99).run_on_terminal(&[("Next: w1.", "yes\n"), ("Next: w2.", "no\n")]);

    output.assert_message("stopping before w2");
    assert_eq!(nodes.cordons(), ["w1"]);
    cluster.assert_restored();
}

#[test]
fn hosts_are_upgraded_under_other_names_than_their_nodes() {
    let cluster = Cluster::start();
    let hosts = cluster.hosts();
    let nodes = cluster.history(Kind::NODE);
    let user = hosts.user(&cluster);
    // The workers have each other's numbers.
    let inventory = user.read("inventory").replace("\ncp1 ", "\nmaster ");
    let user =
        user.file("inventory", inventory.replace("\nw1 ", "\nnode2 ").replace("\nw2 ", "\nnode1 "));

    let first = user.upgrade().args("--limit master,node1").run();
    user.upgrade().args("--limit node2").run();

    first.assert_message("left node2");
    first.assert_message(&format!(
        "node w2 from {} to {}, out of service",
        number(old()),
        number(new())
    ));
    assert_eq!(nodes.cordons(), ["cp1", "w2", "w1"]);
    assert_upgraded(&cluster, &hosts);
    user.arg("verify").run().assert_message("w1: 5 of 6 checks passed");
}

#[test]
fn host_with_the_name_of_another_node_is_refused() {
    let cluster = Cluster::start();
    let hosts = cluster.hosts();
    let user = hosts.user(&cluster);
    let swapped = user
        .read("inventory")
        .replace("'w1 ", "'x ")
        .replace("'w2 ", "'w1 ")
        .replace("'x ", "'w2 ");

    let output = user.file("inventory", swapped).upgrade().code(2).run();

    output.assert_message("the host is node w2, but has the name of another node");
}
