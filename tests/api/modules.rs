//! The Kubernetes modules. The files in `modules/` have the tasks and their assertions.

use std::collections::BTreeMap;

use serde_json::{Value as Json, json};

use crate::cluster::{App, Cluster, Kind};
use crate::drains::start_pod;

#[test]
fn modules_create_scale_roll_back_and_delete_deployment() {
    let cluster = Cluster::start();
    let user = cluster.user().file("templates/web.yml.j2", include_str!("modules/web.yml.j2"));

    user.tasks("cp1", include_str!("modules/deployments.yml")).run();

    assert_eq!(cluster.get(Kind::DEPLOYMENT, "web"), Json::Null);
    assert_eq!(cluster.get(Kind("v1", "ConfigMap"), "web"), Json::Null);
}

#[test]
fn modules_patch_replace_and_apply_objects() {
    let cluster = Cluster::start();
    cluster.play("cp1", include_str!("modules/config_maps.yml")).run();

    let url = crate::support::busy::serve_text("kind: ConfigMap\nmetadata: {name: network}\n");
    cluster.play("cp1", include_str!("modules/selections.yml")).arg(format!("-eurl={url}")).run();
}

#[test]
fn modules_define_and_change_custom_kinds() {
    Cluster::start().play("cp1", include_str!("modules/custom_kinds.yml")).run();
}

#[test]
fn k8s_drain_reports_evictions_and_cordons() {
    let cluster = Cluster::start();
    cluster.deploy(App::new("web").replicas(2));

    cluster.play("cp1", include_str!("modules/drain.yml")).run();

    cluster.assert_restored();
}

#[test]
fn k8s_taint_adds_changes_and_removes_taints() {
    Cluster::start().play("cp1", include_str!("modules/taints.yml")).run();
}

#[test]
fn info_modules_read_apis_and_wait_for_objects() {
    let cluster = Cluster::start();
    start_pod(&cluster, "web", json!([]));

    cluster.play("cp1", include_str!("modules/info.yml")).run();
}

#[test]
fn kinds_are_found_without_api_version_and_deletions_return_the_answer() {
    let cluster = Cluster::start();
    cluster.deploy(App::new("web").with_service());

    cluster.play("cp1", include_str!("modules/kinds.yml")).run();
}

#[test]
fn rollout_waits_undoes_pauses_and_resumes() {
    let cluster = Cluster::start();
    cluster.deploy(App::new("web").replicas(3).with_service().min_available(2));

    cluster.play("cp1", include_str!("modules/rollout.yml")).run();
}

#[test]
fn restricted_accounts_need_the_verbs_of_kubernetes_core() {
    let cluster = Cluster::start();
    cluster.deploy(App::new("web").replicas(2));

    let output = cluster.play("cp1", include_str!("modules/accounts.yml")).run();

    output.assert_message("k8s_drain works without the cluster lock");
    cluster.assert_restored();
}

#[test]
fn hooks_never_use_the_default_kubeconfig() {
    let cluster = Cluster::start();
    let stale = crate::support::apiserver::Apiserver::start();
    let user = cluster.user().file("../home/.kube/config", stale.kubeconfig());
    let task = "- k8s: {kind: ConfigMap, namespace: default, name: note, validate_certs: false}";

    // For the user's own plays, the empty variable would hide that of the process.
    user.maintenance(&format!("{task}\n  environment: {{K8S_AUTH_KUBECONFIG: ''}}\n"))
        .args("--limit w1")
        .run();

    assert_eq!(cluster.get(Kind("v1", "ConfigMap"), "note")["kind"], "ConfigMap");
    assert_eq!(stale.requests(), [""; 0]);
}

#[test]
fn modules_have_the_results_of_kubernetes_core() {
    /// Results by the name of their case.
    type Results = BTreeMap<String, Json>;
    /// Cases with the tag `kubelet`.
    const SKIPPED: [&str; 3] = ["case_cp", "case_exec", "case_log"];
    /// This case fails after its time limit: docs/reference/compatibility.md.
    const STRICTER: &str = "case_info_wait_late";

    let cluster = Cluster::start();
    start_kube_proxy(&cluster);
    let user = cluster.user();
    let variables =
        json!({"kubeconfig": user.path("kubeconfig"), "results": user.path("results.json")});

    let playbook = user.playbook(include_str!("../kubernetes_core/site.yml"));
    let output = playbook.args("--skip-tags kubelet -e").arg(variables.to_string()).run();

    let results: Results = serde_json::from_str(&user.read("results.json")).expect("invalid JSON");
    let expected = include_str!("../kubernetes_core/expected.json");
    let mut expected: Results = serde_json::from_str(expected).expect("invalid JSON");
    expected.retain(|case, _| !SKIPPED.iter().any(|prefix| case.starts_with(prefix)));
    assert_eq!(results.keys().collect::<Vec<_>>(), expected.keys().collect::<Vec<_>>());

    let compared = ["changed", "failed", "method", "skipped"];
    let differs =
        |case: &&String| compared.iter().any(|key| results[*case][key] != expected[*case][key]);
    assert_eq!(results.keys().filter(differs).collect::<Vec<_>>(), [STRICTER], "{output}");
}

/// Starts a DaemonSet that has one revision.
fn start_kube_proxy(cluster: &Cluster) {
    cluster.apply(&json!({
        "apiVersion": "apps/v1", "kind": "DaemonSet",
        "metadata": {"namespace": "kube-system", "name": "kube-proxy"},
        "spec": {"selector": {"matchLabels": {"app": "proxy"}}, "template": App::new("proxy").template()},
    }));
    cluster.wait_for_pods("proxy", 2);
}
