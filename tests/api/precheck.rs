//! The precheck's view of the cluster, and the cluster as an inventory.

use serde_json::{Value as Json, json};

use crate::budgets::blocked_cluster;
use crate::cluster::{Cluster, Kind};
use crate::drains::start_pod;
use crate::support::test::Test;
use crate::support::versions::{new, old};

/// A webhook for the pods of the app `policy`, which that app serves itself.
const WEBHOOK: &str = "
apiVersion: v1
kind: Service
metadata: {name: policy}
spec: {selector: {app: policy}, ports: [{port: 443}]}
---
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingWebhookConfiguration
metadata: {name: policy}
webhooks:
  - name: policy.example.com
    clientConfig: {service: {namespace: default, name: policy}}
    rules: [{apiGroups: [''], apiVersions: [v1], operations: [CREATE], resources: [pods]}]
    objectSelector: {matchLabels: {app: policy}}
    admissionReviewVersions: [v1]
    sideEffects: None
";

/// Returns the command for a precheck of the cluster alone. It cannot reach the hosts, so that its findings do not depend on
/// this machine.
pub(crate) fn precheck(cluster: &Cluster) -> Test {
    let unreachable = "-e ansible_connection=ssh -e ansible_ssh_executable=false";
    let ignored = "--ignore host-unreachable,configuration-missing";
    cluster.user().args(&format!("precheck --to {} {unreachable} {ignored}", new()))
}

#[test]
fn precheck_finds_budget_that_blocks_drains() {
    let cluster = blocked_cluster();

    let report = precheck(&cluster).args("--format json").code(2).run().json();

    assert_eq!(findings(&report, "budget-blocks-drain"), [("error", "default/web")]);
}

#[test]
fn precheck_warns_about_cordoned_node() {
    let cluster = Cluster::start();
    cluster.cordon("w2");

    let report = precheck(&cluster).args("--format json").run().json();

    assert_eq!(findings(&report, "node-cordoned"), [("warning", "w2")]);
}

#[test]
fn precheck_finds_pod_without_controller() {
    let cluster = Cluster::start();
    start_pod(&cluster, "bare", json!([]));

    let report = precheck(&cluster).args("--format json").code(2).run().json();

    assert_eq!(findings(&report, "bare-pod"), [("error", "default/bare")]);
}

#[test]
fn precheck_succeeds_when_its_errors_are_ignored() {
    let cluster = blocked_cluster();
    start_pod(&cluster, "bare", json!([]));

    let output = precheck(&cluster).args("--ignore budget-blocks-drain,bare-pod").run();

    assert!(output.contains("IGNORED  budget-blocks-drain: default/web"), "{output}");
    assert!(output.contains("IGNORED  bare-pod: default/bare"), "{output}");
}

#[test]
fn precheck_finds_webhook_on_one_node() {
    let cluster = Cluster::start();
    start_pod(&cluster, "policy", json!([]));
    cluster.apply_yaml(WEBHOOK);
    cluster.wait_for_endpoints("policy", 1);

    let output = precheck(&cluster).args("--format json -e drain_force=true").code(2).run();

    let webhook = "ValidatingWebhookConfiguration policy (policy.example.com)";
    assert_eq!(findings(&output.json(), "webhook-blocks-pods"), [("error", webhook)]);
    output.assert_message("run on w1: default/policy");
}

#[test]
fn cluster_is_an_inventory_next_to_other_sources() {
    let cluster = Cluster::start();
    let labels = json!({"topology.kubernetes.io/zone": "eu-west-1a", "pool": "gpu"});
    let taint = json!({"key": "dedicated", "value": "gpu", "effect": "PreferNoSchedule"});
    cluster.patch(
        Kind::NODE,
        "w1",
        json!({"metadata": {"labels": labels}, "spec": {"taints": [taint]}}),
    );
    let groups = "plugin: constructed\nkeyed_groups: [{key: node_kubelet_version, prefix: at}]\n";
    let user = cluster
        .user()
        .file("groups.yml", groups)
        .file("group_vars/zone_eu_west_1a.yml", "rack: 7\n");

    let sources = "-i cluster:kubeconfig?context=kubernetes-admin@kubernetes -i groups.yml";
    let listed = user.args("inventory --list").args(sources).run().json();

    assert_eq!(listed["kube_control_plane"]["hosts"], json!(["cp1"]));
    assert_eq!(listed["kube_node"]["hosts"], json!(["w1", "w2"]));
    assert_eq!(listed["zone_eu_west_1a"]["hosts"], json!(["w1"]));
    assert_eq!(listed["label_pool_gpu"]["hosts"], json!(["w1"]));
    let version_group = format!("at_{}", old().replace('.', "_"));
    assert_eq!(listed[&version_group]["hosts"], json!(["cp1", "w1", "w2"]));
    let w1 = &listed["_meta"]["hostvars"]["w1"];
    assert_eq!(w1["ansible_host"], "127.0.1.2");
    assert_eq!(w1["node_kubelet_version"], old());
    assert_eq!(w1["node_taints"][0]["key"], "dedicated");
    assert_eq!([&w1["node_cordoned"], &w1["node_ready"]], [false, true]);
    assert_eq!(w1["rack"], 7);
}

/// Returns the severity and the object of each finding with this id.
pub(crate) fn findings<'a>(report: &'a Json, id: &str) -> Vec<(&'a str, &'a str)> {
    let text = |value: &'a Json| value.as_str().unwrap_or_default();
    let findings = report["findings"].as_array().into_iter().flatten();
    findings
        .filter(|finding| finding["id"] == id)
        .map(|finding| (text(&finding["severity"]), text(&finding["object"])))
        .collect()
}
