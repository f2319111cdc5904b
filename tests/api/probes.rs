//! The precheck asks the run's own questions.

use serde_json::{Value as Json, json};

use crate::cluster::{Cluster, Kind, number, wait};
use crate::support::guides;
use crate::support::test::Test;
use crate::support::versions::new;

const ENDPOINT: &str = "kubeadm.kubernetes.io/kube-apiserver.advertise-address.endpoint";
const MIRROR_PODS: [&str; 3] = [
    "error kubeadm-refuses kube-system/kube-apiserver-cp1",
    "error kubeadm-refuses kube-system/kube-controller-manager-cp1",
    "error kubeadm-refuses kube-system/kube-scheduler-cp1",
];

/// Returns the findings of the probes, each as `SEVERITY ID OBJECT`.
fn probed(user: &Test) -> Vec<String> {
    let report = user.args("precheck --format json --to").arg(new()).start().end().json();
    let ids = ["kubeadm-refuses", "not-checked", "apiserver-not-ready"].map(Json::from);
    let findings = report["findings"].as_array().expect("findings").iter();
    let own = findings.filter(|finding| ids.contains(&finding["id"]));
    own.map(|finding| {
        ["severity", "id", "object"].map(|key| finding[key].as_str().expect(key)).join(" ")
    })
    .collect()
}

/// Creates or replaces a policy that refuses the requests for which an expression is true, and waits until it is in effect.
fn refuse(cluster: &Cluster, expression: &str, action: &str) {
    // Each version also refuses a ConfigMap with a name of its own.
    let marker = format!("marker-{}", rand::random::<u32>());
    let rule = json!({"apiGroups": ["", "apps"], "apiVersions": ["v1"], "operations": ["CREATE", "UPDATE"],
        "resources": ["pods", "configmaps", "daemonsets"]});
    let api = "admissionregistration.k8s.io/v1";
    cluster.apply(&json!({"apiVersion": api, "kind": "ValidatingAdmissionPolicyBinding", "metadata": {"name": "ours"},
        "spec": {"policyName": "ours", "validationActions": [action]}}));
    cluster.apply(&json!({"apiVersion": api, "kind": "ValidatingAdmissionPolicy", "metadata": {"name": "ours"},
        "spec": {"matchConstraints": {"resourceRules": [rule]},
            "validations": [{"expression": format!("!(request.name == '{marker}' || {expression})")}]}}));

    let create = cluster.kubectl().args("create configmap --dry-run=server").arg(&marker);
    wait::until("the policy", || {
        let answer = create.start().end();
        answer.contains("ValidatingAdmissionPolicy") && answer.is_success() == (action == "Warn")
    });
}

/// Returns a person without ssh, whose account can only read.
fn reader(cluster: &Cluster) -> Test {
    let kubectl = cluster.kubectl();
    kubectl.args("apply -f -").stdin(guides::reader_role()).run();
    kubectl.args("create serviceaccount reader").run();
    let binding = "reader --clusterrole kup-play-reader --serviceaccount default:reader";
    kubectl.args("create clusterrolebinding").args(binding).run();

    let visitor = cluster.visitor(None);
    let path = "../home/.kube/config";
    let mut kubeconfig: Json = serde_json::from_str(&visitor.read(path)).expect("a kubeconfig");
    let token = kubectl.args("create token reader").run().stdout;
    kubeconfig["users"][0]["user"] = json!({"token": token.trim()});
    visitor.file(path, kubeconfig.to_string())
}

#[test]
fn dry_runs_find_the_policies_that_would_stop_the_upgrade() {
    let (cluster, hosts) = Cluster::with_hosts(&["cp1", "w1"]);
    let user = hosts.user(&cluster);
    cluster.deploy_kube_proxy(1);

    let of_node = "'system:nodes' in request.userInfo.groups";
    refuse(&cluster, of_node, "Warn");
    assert_eq!(probed(&user), [""; 0]);

    refuse(&cluster, of_node, "Deny");
    assert_eq!(probed(&user), MIRROR_PODS);
    assert_eq!(probed(&reader(&cluster)), ["info not-checked admission"]);

    let is_new = format!(
        "request.kind.kind == 'Pod' && object.spec.containers[0].image == 'kube-proxy:v{}'",
        number(new())
    );
    let is_test = "request.name.startsWith('kup-play-test')";
    refuse(&cluster, &format!("request.name == 'kubelet-config' || {is_test} || {is_new}"), "Deny");
    assert_eq!(
        probed(&user),
        [
            "error kubeadm-refuses kube-system/kube-proxy",
            "error kubeadm-refuses kube-system/kubelet-config",
            "info not-checked node-test"
        ]
    );
}

#[test]
fn api_server_that_the_gate_cannot_reach_is_found() {
    let (cluster, hosts) = Cluster::with_hosts(&["cp1", "cp2"]);
    let user = hosts.user(&cluster);
    let closed = json!({"metadata": {"annotations": {ENDPOINT: "127.0.0.1:1"}}});
    cluster.patch(Kind::POD, "kube-system/kube-apiserver-cp2", closed);
    assert_eq!(probed(&user), ["error apiserver-not-ready cp2"]);

    // It may be restarting.
    hosts.change("cp2", |host| host.has_no_api_server = true);
    assert_eq!(probed(&user), ["warning apiserver-not-ready cp2"]);
}
