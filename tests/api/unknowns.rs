//! A read that fails never counts as "fine", "off" or "none".

use serde_json::json;

use crate::cluster::{App, BREAK_APP, Call, Cluster, Kind, Mode, Restart};
use crate::resumes::restore_of_backup;
use crate::support::test::Test;
use crate::support::versions::{new, number};

const BASELINE: &str = "kube-system/kup-play-baseline";
const CHANGES: &str = "/apis/coordination.k8s.io/v1/namespaces/kube-system/leases/kup-play-changes";

/// Returns the command for a procedure of the user, which runs these tasks after it has recorded what works.
fn procedure(user: &Test, tasks: &str) -> Test {
    user.arg("init").run();
    user.args("init --only tasks/end.yml").run();
    let tasks = format!("- lock_cluster:\n- import_tasks: tasks/baseline.yml\n{tasks}");
    let play =
        format!("- hosts: w1\n  become: true\n  tasks:\n{}", textwrap::indent(&tasks, "    "));
    user.file("site.yml", play).file("group_vars/all.yml", "ready_timeout: 0").args("site.yml")
}

#[test]
fn baseline_that_cannot_be_read_is_reported_and_kept() {
    let cluster = Cluster::start();
    cluster.deploy(App::new("app"));
    let annotations = json!({"kup-play.dev/format": "99"});
    let metadata = json!({"namespace": "kube-system", "name": "kup-play-baseline", "annotations": annotations});
    cluster.apply(&json!({"apiVersion": "v1", "kind": "ConfigMap", "metadata": metadata}));
    let before = cluster.get(Kind::CONFIG_MAP, BASELINE);

    let second_node = cluster.user().maintenance("- ping:").args("-l w1,w2").code(2).run();
    second_node.assert_message("format 99 is newer");

    let tasks = format!("{BREAK_APP}- import_tasks: tasks/end.yml\n");
    procedure(&cluster.user(), &tasks).code(2).run().assert_message("format 99 is newer");
    assert_eq!(cluster.get(Kind::CONFIG_MAP, BASELINE), before);
}

#[test]
fn run_without_its_journal_is_verified_nevertheless() {
    let cluster = Cluster::start();
    cluster.deploy(App::new("app"));
    let user = cluster.user();

    let tasks = format!("{BREAK_APP}- file: {{path: {}, state: absent}}\n", user.runs().display());
    let output = procedure(&user, &tasks).code(2).run();

    output.assert_message("cannot read the journal for the result");
    output.assert_message("was healthy before");
}

#[test]
fn failed_read_stops_a_step_or_is_reported() {
    let (cluster, hosts) = Cluster::with_hosts(&["cp1", "w1"]);
    let proxy = cluster.proxy(Mode::Forward);
    let user = hosts.user(&cluster).through(&proxy);

    proxy.set(Mode::RejectRead("/api/v1/namespaces/kube-system/configmaps/kubeadm-config"));
    let renewal = user.args("renew-certificates --check").run();
    renewal.assert_message("kubeadm's default validity");

    proxy.set(Mode::RejectRead("/apis/apps/v1/daemonsets"));
    user.tasks("w1", "- upgrade_guard: {conditions: data}").run().assert_message("whether kured");

    proxy.set(Mode::Forward);
    let restore = restore_of_backup(&user);
    hosts.fail(Call {
        turn: hosts.callers("host_state").iter().filter(|host| *host == "cp1").count(),
        ..Call::first("cp1", "host_state")
    });
    user.args(&restore).arg("--yes").code(2).run().assert_message("the scripted fault");
    assert_eq!(hosts.callers("static_pods"), [""; 0]);

    let colleague = hosts.user(&cluster).through(&proxy);
    procedure(&colleague, "- fail:").code(2).run();
    proxy.set(Mode::RejectRead(CHANGES));
    colleague.args("resume --yes").code(4).run().assert_message("whether another run has changed");
}

#[test]
fn baseline_says_what_it_could_not_measure() {
    let (cluster, hosts) = Cluster::with_hosts(&["cp1", "w1"]);
    let proxy = cluster.proxy(Mode::RejectRead("/apis/discovery.k8s.io/v1/endpointslices"));
    let user = hosts.user(&cluster).through(&proxy);

    procedure(&user, "").start().end();
    user.arg("report").start().end().assert_message("measurement of the network");

    proxy.set(Mode::Forward);
    hosts.change("cp1", |host| number(new()).clone_into(&mut host.kubelet));
    cluster
        .wait_for(Kind::NODE, "cp1", |node| node["status"]["nodeInfo"]["kubeletVersion"] == new());
    hosts.fail(Call::first("cp1", "changes_host"));
    let output = procedure(&hosts.user(&cluster), "").run();
    output.assert_message("cannot look for an unfinished upgrade");
}

#[test]
fn failed_probe_of_the_api_does_not_skip_the_wait_for_the_service_proxies() {
    let (cluster, hosts) = crate::proxies::start(&["cp1", "w1", "w2"]);
    hosts.restart_api(Restart { age: 0, lag: ("w2", 0) });
    let proxy = cluster.proxy(Mode::RejectRead("/readyz"));

    hosts
        .user(&cluster)
        .through(&proxy)
        .tasks("w1", "- {upgrade_guard: {conditions: drain}, become: true}")
        .run();

    assert!(hosts.take_probed().iter().any(|host| host == "w2"));
}
