//! The stop between two minor versions for a network plugin, on scripted hosts.

use serde_json::{Value as Json, json};

use crate::cluster::{Cluster, Hosts, Kind};
use crate::support::test::Test;
use crate::support::versions::{after_next, minor_number, new, old};

const CONFIRM: [(&str, &str); 1] = [("Type yes", "yes\n")];

/// Returns the patch that gives the plugin a release.
fn release(tag: &str) -> Json {
    let containers = json!([{"name": "main", "image": format!("net:{tag}")}]);
    json!({"spec": {"template": {"spec": {"containers": containers}}}})
}

/// Starts a cluster whose plugin supports only the next minor version, until it gets v1.1.
fn start() -> (Cluster, Hosts, Test) {
    start_with_support_until(new())
}

fn start_with_support_until(version: &str) -> (Cluster, Hosts, Test) {
    let cluster = Cluster::start();
    let hosts = cluster.hosts();
    cluster.deploy_daemon_set("net");
    cluster.patch(Kind::DAEMON_SET, "net", release("v1.0.0"));
    cluster.wait_for(Kind::DAEMON_SET, "net", |set| {
        let status = &set["status"];
        status["observedGeneration"] == 2
            && status["updatedNumberScheduled"] == 3
            && status["numberReady"] == 3
    });

    let releases = json!({"v1.0": format!("1.20-1.{}", minor_number(version)), "v1.1": "1.20+"});
    let addons = json!({"precheck_addons": {"Net": {"images": ["net"], "network": true, "releases": releases}}});
    let user = hosts.user(&cluster).file("group_vars/all.yml", addons.to_string());
    (cluster, hosts, user)
}

#[test]
fn run_stops_before_an_unsupported_version_until_the_plugin_is_upgraded() {
    let (cluster, hosts, user) = start();
    let last = after_next();

    let stopped = user.args("upgrade --to").arg(&last).code(99).run_on_terminal(&CONFIRM);
    stopped.assert_message("2 minor versions, about");
    stopped.assert_message(&format!("Before {last}: the run stops until Net supports it."));
    stopped.assert_message("which the installed Net does not support: upgrade it to v1.1");
    assert_eq!(format!("v{}", hosts.host("cp1").components["kube-apiserver"]), new());
    cluster.assert_restored();

    user.args("resume --yes").code(99).run();
    cluster.patch(Kind::DAEMON_SET, "net", release("v1.1.0"));
    user.args("resume --yes").run();
    assert_eq!(hosts.kubelets(), vec![last; 3]);
}

#[test]
fn hook_upgrades_the_plugin_in_the_place_of_the_stop() {
    let (_cluster, hosts, user) = start();
    let last = after_next();
    let task = json!({
        "k8s": {"state": "patched", "kind": "DaemonSet", "namespace": "default", "name": "net", "definition": release("v1.1.0")},
        "when": format!("'v' ~ kube_version == '{last}'"),
    });
    user.hook("before_upgrade", &format!("- {task}\n"));

    user.args("upgrade --to").arg(&last).run_on_terminal(&CONFIRM);

    assert_eq!(hosts.kubelets(), vec![last; 3]);
}

#[test]
fn run_without_a_prompt_goes_only_one_version_beyond_the_range() {
    let (_cluster, hosts, user) = start_with_support_until(old());
    let last = after_next();
    let upgrade = user.args("upgrade --yes --to").arg(&last);

    upgrade.code(99).run().assert_message(&format!("Before {last}: the run stops until Net"));
    assert_eq!(format!("v{}", hosts.host("cp1").components["kube-apiserver"]), new());

    upgrade.code(2).run().assert_message("--ignore addon-unsupported:Net");
    upgrade.args("--ignore addon-unsupported:Net").run();
    assert_eq!(hosts.kubelets(), vec![last; 3]);
}

#[test]
fn fleet_stops_too_if_a_person_has_confirmed_it() {
    let (_cluster, hosts, user) = start();
    user.file("fleet/only.ini", user.read("inventory"))
        .file("fleet/group_vars/all.yml", user.read("group_vars/all.yml"));

    let fleet = user.without_env("ANSIBLE_INVENTORY").args("upgrade --clusters fleet --to");
    fleet.arg(after_next()).code(99).run_on_terminal(&CONFIRM).assert_message("stopped");

    assert_eq!(format!("v{}", hosts.host("cp1").components["kube-apiserver"]), new());
}
