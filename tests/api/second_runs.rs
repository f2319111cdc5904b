//! Later runs of an unfinished upgrade, apart from the cases that `sequences` generates.

use serde_json::json;

use crate::cluster::{App, Cluster, Hold, Hosts, Kind, number};
use crate::support::test::Test;
use crate::support::versions::{after_next, new};

const BASELINE: &str = "kube-system/kup-play-baseline";
const AT_ONCE: &str = "-e ready_timeout=0 -e guard_timeout=0 -e precheck_settle=0";

/// Starts a cluster with the app `shop`.
fn start(nodes: &[&str]) -> (Cluster, Hosts, Test) {
    let (cluster, hosts) = Cluster::with_hosts(nodes);
    cluster.deploy(App::new("shop"));
    let user = hosts.user(&cluster);
    (cluster, hosts, user)
}

fn break_shop(cluster: &Cluster) {
    cluster.hold("shop", Hold::Unready);
    cluster
        .wait_for(Kind::DEPLOYMENT, "shop", |shop| shop["status"]["availableReplicas"].is_null());
}

#[test]
fn app_that_breaks_between_two_parts_stops_later_runs_until_the_baseline_is_deleted() {
    let (cluster, _hosts, user) = start(&["cp1", "w1", "w2"]);
    user.args("upgrade --yes --tags backup --to").arg(new()).run();
    assert!(cluster.get(Kind::CONFIG_MAP, BASELINE).is_null(), "a backup has opened the baseline");
    user.upgrade().args("--limit cp1").run();
    break_shop(&cluster);

    user.upgrade().args(AT_ONCE).code(2).run().assert_message("still-broken");
    let history = cluster.history(Kind::NODE);
    let maintenance = user.maintenance("- debug:").args("--limit kube_node -e worker_serial=1");
    maintenance.args("-e guard_timeout=10").code(2).run().assert_message("still-broken");
    assert_eq!(history.cordons().len(), 1, "a maintenance can be the repair of one node");
    cluster.assert_status(&["maintenance", "last upgrade", "broken default/deployments.apps/shop"]);

    cluster.delete(Kind::CONFIG_MAP, BASELINE);
    user.args("precheck --to").arg(new()).run().assert_no_message("still-broken");
}

#[test]
fn bad_deployment_between_two_parts_only_warns() {
    let (cluster, hosts, user) = start(&["cp1", "w1"]);
    user.upgrade().args("--limit cp1").run();
    let template = json!({"spec": {"nodeSelector": {"disk": "none"}}});
    let strategy = json!({"type": "Recreate", "rollingUpdate": null});
    cluster.patch(
        Kind::DEPLOYMENT,
        "shop",
        json!({"spec": {"strategy": strategy, "template": template}}),
    );
    cluster.wait_for(Kind::DEPLOYMENT, "shop", |shop| shop["status"]["unavailableReplicas"] == 1);

    user.upgrade().run().assert_message("its pod template has changed since the last run");

    hosts.assert_version(new());
}

#[test]
fn upgrade_that_0_4_0_has_begun_keeps_its_baseline() {
    let (cluster, _hosts, user) = start(&["cp1", "w1"]);
    // That release stored the health on the hosts, and nothing in the cluster.
    let file = "upgrade-cp.yml";
    let earlier = user.args("init --only").arg(file);
    earlier.run();
    user.file(
        file,
        user.read(file).replace("{state: begun}", "{state: begun, health: '{{ kup.baseline }}'}"),
    );
    user.upgrade().args("--limit cp1").run();
    cluster.delete(Kind::CONFIG_MAP, BASELINE);
    break_shop(&cluster);

    let workers = user.arg("upgrade-worker.yml").arg(format!("-ekube_version={}", number(new())));
    workers.args(AT_ONCE).code(2).run().assert_message("still-broken");
}

#[test]
fn upgrade_without_verification_reaches_its_last_version() {
    let (cluster, hosts) = Cluster::with_hosts(&["cp1"]);
    let user = hosts.user(&cluster);
    let last = after_next();

    user.args("upgrade --yes --skip-tags verify --to").arg(&last).run();

    assert_eq!(hosts.kubelets(), [last]);
}

#[test]
fn upgrade_without_the_precheck_asks_on_a_terminal() {
    let (cluster, hosts) = Cluster::with_hosts(&["cp1"]);
    let user = hosts.user(&cluster);
    let refusal = [("Type yes", "no\n")];
    // With an inventory in the home directory, the prompts have no name for the cluster.
    let nameless = user
        .file("../home/hosts", user.read("inventory"))
        .env("ANSIBLE_INVENTORY", user.home().join("hosts"));

    for tags in ["--skip-tags precheck", "--tags upgrade-cp"] {
        nameless.args("upgrade --to").arg(new()).args(tags).code(2).run_on_terminal(&refusal);
    }
    nameless
        .file("../home/group_vars/all.yml", "maintenance_reboot: always\n")
        .arg("maintenance")
        .code(2)
        .run_on_terminal(&refusal);
    assert_eq!(hosts.callers("kubeadm"), [""; 0]);

    user.args("upgrade --tags backup --to").arg(new()).run_on_terminal(&[]);
    user.args("upgrade --tags upgrade-cp --to").arg(new()).run();
    hosts.assert_version(new());
}
