//! Programs that work, and could not start again. The scenario `latent_faults` has the real ones.

use crate::cluster::{Cluster, Hold};
use crate::support::versions::{new, old};
use kup_node::start_host::{Cause, Obstacle, Program};

const EVIDENCE: &str = "the kubelet would register as w1.corp.example";

#[test]
fn working_node_is_refused_and_a_broken_one_only_warns() {
    let (cluster, hosts) = Cluster::with_hosts(&["cp1", "w1"]);
    let user = hosts.user(&cluster);
    let obstacle = Obstacle {
        cause: Cause::Setting,
        is_certain: true,
        evidence: EVIDENCE.to_owned(),
        fix: "restore the host's name".to_owned(),
        command: Some("hostnamectl set-hostname w1".to_owned()),
    };
    hosts.change("w1", |host| host.system.latent_fault = Some((Program::Kubelet, obstacle)));

    let refused = user.upgrade().code(2).run();
    for text in
        [EVIDENCE, "hostnamectl set-hostname w1", "restart-fails: w1", "Nothing was changed"]
    {
        refused.assert_message(text);
    }
    user.args("renew-certificates --yes").code(2).run().assert_message(EVIDENCE);

    let step = |arguments: &str| {
        user.tasks("w1", &format!("- {{next_start: {{{arguments}}}, become: true}}"))
    };
    step("programs: [kubelet]").code(2).run().assert_message("add --ignore restart-fails:w1");
    step("programs: [kubelet], ignore: ['restart-fails:w1']").run().assert_no_message(EVIDENCE);
    step("programs: [etcd]").run().assert_no_message(EVIDENCE);
    cluster.set_ready("w1", false);
    step("programs: [kubelet]").run().assert_message(EVIDENCE);
    hosts.assert_version(old());
}

#[test]
fn worker_that_starts_no_pod_is_refused_before_any_change() {
    let (cluster, hosts) = Cluster::with_hosts(&["cp1", "w1"]);
    cluster.hold_on("w1", "", Hold::WithoutImageOf("pause:3.10"));

    let refused = hosts.user(&cluster).upgrade().code(2).run();

    refused.assert_message("w1: a test pod does not start");
    refused.assert_message("Nothing was changed");
}

#[test]
fn new_proxy_that_crashes_reaches_only_one_node() {
    let (cluster, hosts) = Cluster::with_hosts(&["cp1", "w1", "w2"]);
    cluster.deploy_kube_proxy(2);
    let before: Vec<_> = cluster.pods("kube-proxy").into_iter().map(|pod| pod.uid).collect();
    let kept = || cluster.pods("kube-proxy").iter().filter(|pod| before.contains(&pod.uid)).count();
    hosts.hold_kube_proxy(new());
    cluster.hold("kube-proxy", Hold::NeedsToStart("missing"));
    let test = hosts.user(&cluster).tasks("cp1", "- {proxy_test: {timeout: 120}, become: true}");

    test.code(2).run().assert_message("crashes, so the other nodes keep theirs");
    assert_eq!(kept(), 1);

    cluster.release("kube-proxy");
    cluster.wait_for_daemons("kube-system/kube-proxy", 2);
    test.run();
    assert_eq!(kept(), 1);
}
