//! A patch upgrade of a single node that is full of applications, and whose control plane and add-ons were changed by hand.

use serde_json::json;

use crate::harness::{Lab, SERVE, assert_has, deployment};
use crate::support::versions::{minor, new, old};

const TRAITS: &str =
    "addon-settings,external-ca,no-anonymous,own-repository,restored-etcd,second-network";
const APPS: u32 = 8;

#[test]
fn only_node_is_upgraded_and_restored_with_the_advised_options() {
    assert_eq!(minor(old()), minor(new()), "the lab has two minor versions");
    let lab = Lab::with_options(1, 0, &format!("--furnish {TRAITS}"));
    start_apps(&lab);
    let upgrade = lab.kup(&format!("upgrade --yes --to {}", minor(new())));

    let refused = upgrade.code(2).run().unwrapped();
    let advice = refused.split_once("to accept the downtime, add:");
    let (_, advice) = advice.unwrap_or_else(|| panic!("no advice in {refused}"));
    let options: Vec<_> = advice.split_whitespace().take(2).collect();
    let options = options.join(" ");
    let upgraded = upgrade.args(&options).run();

    assert_has(&upgraded, &["default/app0 will be down", "httpHeaders"]);
    assert!(!upgraded.contains("token-of-probes"), "{upgraded}");
    assert_works(&lab, new());

    lab.kup("rollback --yes -e rollback_case=C -e rollback_may_restore=true").args(&options).run();
    assert_works(&lab, old());
}

/// Starts apps with one to three replicas. The first has a PodDisruptionBudget.
fn start_apps(lab: &Lab) {
    lab.kubectl(&["taint", "node", "cp1", "node-role.kubernetes.io/control-plane-"]);
    for number in 0..APPS {
        let mut app = deployment(&format!("app{number}"), 1 + number % 3, SERVE);
        app["spec"]["template"]["spec"]["containers"][0]["resources"] =
            json!({"requests": {"cpu": "10m"}});
        lab.start_service(app);
    }
    lab.kubectl(&["create", "pdb", "app0", "--selector=app=app0", "--min-available=1"]);
    lab.kubectl(&["wait", "pdb/app0", "--for=jsonpath={.status.currentHealthy}=1"]);
}

#[track_caller]
fn assert_works(lab: &Lab, version: &str) {
    lab.assert_version(version);
    (0..APPS)
        .for_each(|number| lab.wait_for_rollout("default", &format!("deployment/app{number}")));
    assert_has(
        &lab.system("pod/kube-apiserver-cp1"),
        &["--anonymous-auth=false", "Bearer token-of-probes"],
    );
    assert_has(&lab.system("pod/kube-controller-manager-cp1"), &["--cluster-signing-key-file=\n"]);
    assert_has(
        &lab.system("pod/etcd-cp1"),
        &["path: /var/lib/etcd-restored", "image: images.example"],
    );
    assert!(!lab.system("pods").contains("10.0.2.15"), "a component uses the other network");
    assert_has(&lab.system("configmap/coredns"), &["grpc", "files.example"]);
    assert_has(&lab.system("configmap/kube-proxy"), &["strictARP: true", "https://cp1:6443"]);
}
