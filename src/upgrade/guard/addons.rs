//! CoreDNS and kube-proxy, whose rollouts have only begun when kubeadm ends. A drain during the first can take the last pod of
//! the cluster's DNS. During the second, a node without its kube-proxy keeps sending requests to evicted pods.

use serde_json::Value as Json;

use super::reason::{Kind, Reason};
use crate::kubernetes::health::Health;
use crate::kubernetes::{Api, ApiError, CollectionPath, Node, ObjectPath, Query};
use kup_host::module_utils::glob;

static DEPLOYMENTS: CollectionPath =
    CollectionPath::fixed("/apis/apps/v1/namespaces/kube-system/deployments");
pub(super) static PROXY: ObjectPath =
    ObjectPath::fixed("/apis/apps/v1/namespaces/kube-system/daemonsets/kube-proxy");

/// Returns the add-ons that are not rolled out. A cluster can lack either.
pub(super) async fn reasons(
    api: &Api,
    nodes: &[Node],
    before: Option<&Health>,
    ignored: &[String],
) -> Result<Vec<Reason>, ApiError> {
    let query = Query::default().with_labels("k8s-app in (kube-dns,coredns)");
    let (dns, proxy) = tokio::join!(api.list_brief(&DEPLOYMENTS, &query), api.get_opt(&PROXY));
    let dns = dns.or_else(|error| if error.is_hidden() { Ok(Vec::new()) } else { Err(error) })?;
    let proxy = proxy.or_else(|error| if error.is_hidden() { Ok(None) } else { Err(error) })?;
    let away = i64::try_from(nodes.iter().filter(|node| !node.is_ready()).count()).unwrap_or(0);
    let dns = dns.iter().map(|it| ("deployments.apps", it, dns_problem(it)));
    let all = dns.chain(proxy.iter().map(|it| ("daemonsets.apps", it, proxy_problem(it, away))));
    let reasons = all.filter_map(|(kind, object, problem)| {
        let name = format!("kube-system/{kind}/{}", object["metadata"]["name"].as_str()?);
        let text =
            problem.filter(|_| !ignored.iter().any(|pattern| glob::matches(pattern, &name)))?;
        let has_worked = before.is_some_and(|it| it.unhealthy.iter().all(|one| one.object != name));
        Some(Reason::new(if has_worked { Kind::Health } else { Kind::OldFault }, text))
    });
    Ok(reasons.collect())
}

fn count(object: &Json, name: &str) -> i64 {
    object["status"][name].as_i64().unwrap_or(0)
}

/// Returns whether the status is that of the object's last change.
fn is_seen(object: &Json) -> bool {
    object["status"]["observedGeneration"] == object["metadata"]["generation"]
}

fn dns_problem(deployment: &Json) -> Option<String> {
    let wanted = deployment["spec"]["replicas"].as_i64().unwrap_or(1);
    let [all, updated, available] =
        ["replicas", "updatedReplicas", "availableReplicas"].map(|name| count(deployment, name));
    if !is_seen(deployment) {
        return Some("the rollout of CoreDNS has not begun".to_owned());
    }
    (updated < wanted || all > updated || available < wanted).then(|| {
        format!("CoreDNS is not rolled out: {updated} of {all} pods are new, {available} are ready")
    })
}

/// `away` is the number of nodes that are not Ready: their pods never become ready, and stop the rollout.
pub(super) fn proxy_problem(set: &Json, away: i64) -> Option<String> {
    let [wanted, updated, ready] =
        ["desiredNumberScheduled", "updatedNumberScheduled", "numberReady"]
            .map(|name| count(set, name));
    let rolls = set["spec"]["updateStrategy"]["type"] != "OnDelete" && away == 0;
    if !is_seen(set) {
        return Some("the rollout of kube-proxy has not begun".to_owned());
    }
    (ready + away < wanted || rolls && updated < wanted).then(|| {
        format!("kube-proxy is not rolled out: it is new on {updated} of {wanted} nodes, and ready on {ready}")
    })
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn dns_is_waited_for_until_its_old_pods_are_gone() {
        let waits = |seen: i64, all: i64, updated: i64, available: i64| {
            let status = json!({"observedGeneration": seen, "replicas": all, "updatedReplicas": updated,
                "availableReplicas": available});
            dns_problem(
                &json!({"metadata": {"generation": 2}, "spec": {"replicas": 2}, "status": status}),
            )
            .is_some()
        };
        assert!(waits(1, 2, 2, 2) && waits(2, 3, 2, 2) && waits(2, 2, 2, 1));
        assert!(!waits(2, 2, 2, 2));
    }

    #[test]
    fn proxy_is_waited_for_except_on_nodes_that_are_away() {
        let waits = |updated: i64, ready: i64, away: i64| {
            let status = json!({"desiredNumberScheduled": 3, "updatedNumberScheduled": updated, "numberReady": ready});
            proxy_problem(&json!({"status": status}), away).is_some()
        };
        assert!(waits(2, 3, 0) && waits(3, 2, 0) && waits(1, 1, 1));
        assert!(!waits(3, 3, 0) && !waits(1, 2, 1));
    }
}
