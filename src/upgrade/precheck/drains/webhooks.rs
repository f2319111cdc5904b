//! Admission webhooks without which no pod can be created, and whose own pods a drain evicts all at once.

use std::collections::{BTreeMap, BTreeSet};

use serde_json::Value as Json;

use super::budgets::Budgets;
use super::evicted::drained;
use super::outages::Drain;
use super::room::Room;
use super::scheduling::{Places, Scheduler};
use crate::kubernetes::{Pod, selector};
use crate::upgrade::precheck::finding::{Finding, Id, few};
use crate::upgrade::precheck::input::{Cluster, World, list, name, text};

/// A webhook in the cluster that refuses pods while it does not respond.
#[derive(Clone, Debug, Default)]
pub(crate) struct Webhook {
    /// Kind and name of its configuration, and its own name.
    pub name: String,
    /// Namespace of its service, and the selector of the service's pods; without a service, null.
    namespace: String,
    selector: Json,
    namespaces: Json,
    objects: Json,
    /// Set if it has further conditions, which only the API server can evaluate.
    is_conditional: bool,
}

/// Returns the webhooks of a configuration of this kind that refuse new pods while they do not respond, each with the
/// namespace and name of its service. Webhooks outside of the cluster do not depend on a drain.
pub(crate) fn read(kind: &str, configuration: &Json) -> Vec<(String, String, Webhook)> {
    let webhooks = list(configuration, "/webhooks").filter(|webhook| {
        text(webhook, "/failurePolicy") == "Fail" && list(webhook, "/rules").any(covers_new_pods)
    });
    let with_service = webhooks.filter_map(|webhook| {
        let service = webhook.pointer("/clientConfig/service")?;
        let namespace = text(service, "/namespace").to_owned();
        let everything = || Json::Object(serde_json::Map::new());
        let selector = |key: &str| webhook.get(key).cloned().unwrap_or_else(everything);
        let found = Webhook {
            name: format!("{kind} {} ({})", name(configuration), text(webhook, "/name")),
            namespace: namespace.clone(),
            selector: Json::Null,
            namespaces: selector("namespaceSelector"),
            objects: selector("objectSelector"),
            is_conditional: list(webhook, "/matchConditions").next().is_some(),
        };
        Some((namespace, text(service, "/name").to_owned(), found))
    });
    with_service.collect()
}

fn covers_new_pods(rule: &Json) -> bool {
    let has = |key: &str, names: &[&str]| {
        list(rule, key).any(|it| it.as_str().is_some_and(|it| names.contains(&it)))
    };
    has("/apiGroups", &["", "*"])
        && has("/apiVersions", &["v1", "*"])
        && has("/resources", &["pods", "*", "*/*"])
        && has("/operations", &["CREATE", "*"])
        && text(rule, "/scope") != "Cluster"
}

impl Webhook {
    /// Returns the webhook, served by pods with these labels.
    pub(crate) fn with_labels(self, labels: &Json) -> Self {
        Self { selector: serde_json::json!({"matchLabels": labels}), ..self }
    }

    /// Returns true if a pod may soon serve it, or serve it too.
    fn has_starting_pod(&self, cluster: &Cluster) -> bool {
        cluster.pods.iter().any(|pod| self.is_served_by(pod) && !pod.is_ready())
    }

    /// Returns whether a pod like this one can only be created while the webhook responds.
    fn covers(&self, cluster: &Cluster, pod: &Pod) -> bool {
        let labels = cluster.namespaces.get(&pod.metadata.namespace).unwrap_or(&Json::Null);
        selector::matches(&self.namespaces, labels)
            && selector::matches(&self.objects, &pod.metadata.labels)
    }

    fn is_served_by(&self, pod: &Pod) -> bool {
        pod.metadata.namespace == self.namespace
            && selector::matches(&self.selector, &pod.metadata.labels)
    }
}

pub(super) fn check(world: &World, cluster: &Cluster) -> Vec<Finding> {
    let mut found = Vec::new();
    let scheduler = Scheduler::new(cluster);
    let budgets = Budgets::new(cluster);
    let room = Room::new(cluster);
    for webhook in &cluster.webhooks {
        let covered = cluster.pods.iter().filter(|pod| webhook.covers(cluster, pod));
        let namespaces: BTreeSet<_> = covered.map(|pod| pod.metadata.namespace.as_str()).collect();
        let serving: Vec<_> =
            cluster.pods.iter().filter(|pod| webhook.is_served_by(pod) && pod.is_ready()).collect();
        if namespaces.is_empty() {
            continue;
        }
        if serving.is_empty() {
            found.push(unserved(cluster, webhook, &namespaces));
            continue;
        }
        let mut batches = world.plan.batches.iter().map(|batch| drained(world, cluster, batch));
        let first = batches.find(|drained| {
            let evicted = scheduler.evicted(drained);
            serving.iter().all(|pod| evicted.iter().any(|evicted| std::ptr::eq(*evicted, *pod)))
        });
        let Some(drained) = first else { continue };
        let drain = Drain {
            world,
            cluster,
            budgets: &budgets,
            room: &room,
            places: scheduler.places(&drained),
        };
        if drain.cause(&serving).is_some() {
            found.push(finding(cluster, webhook, &drained, &drain.places, &serving, &namespaces));
        }
    }
    found
}

/// Reports a webhook that already refuses all pods, so that no evicted pod would start again.
fn unserved(cluster: &Cluster, webhook: &Webhook, namespaces: &BTreeSet<&str>) -> Finding {
    let evidence =
        format!("no ready pod serves this webhook; no pod can be created in {}", few(namespaces));
    Finding::warning(Id::WebhookBlocksPods, &webhook.name, evidence)
        .error_if(!webhook.is_conditional)
        .may_heal_if(webhook.has_starting_pod(cluster))
        .fix(format!(
            "repair its pods in the namespace {}, or delete the webhook if it is not used",
            webhook.namespace
        ))
}

fn finding(
    cluster: &Cluster,
    webhook: &Webhook,
    drained: &BTreeSet<String>,
    places: &Places<'_, '_>,
    serving: &[&Pod],
    namespaces: &BTreeSet<&str>,
) -> Finding {
    let pods = few(serving.iter().map(|pod| pod.name()));
    let mut evidence = format!(
        "all pods that serve this webhook run on {}: {pods}; without them, no pod can be created in {}",
        few(drained),
        few(namespaces)
    );
    let needs_itself = serving.iter().all(|pod| webhook.covers(cluster, pod));
    let has_no_place = !serving.iter().any(|pod| places.has_node_for(pod));
    evidence += match (needs_itself, has_no_place) {
        (true, _) => ", and they themselves can be created only through the webhook",
        (false, true) => ", and no other node can run them during the drain",
        (false, false) => " until they have started on another node",
    };
    if webhook.is_conditional {
        evidence += "; its matchConditions were not evaluated";
    }
    // One without another node is evicted last, when the pods that can move have been created.
    let lasts = needs_itself && !webhook.is_conditional;
    let mut fix = "run more replicas, on different nodes".to_owned();
    if needs_itself {
        fix +=
            &format!(", or exclude the namespace {} with its namespaceSelector", webhook.namespace);
    }
    Finding::warning(Id::WebhookBlocksPods, &webhook.name, evidence)
        .error_if(lasts)
        .may_heal_if(webhook.has_starting_pod(cluster))
        .fix(fix + ", or set its failurePolicy to Ignore during the upgrade")
}

/// Returns the labels of each namespace.
pub(crate) fn labels(namespaces: &[Json]) -> BTreeMap<String, Json> {
    let labels = |namespace: &Json| {
        let labels = namespace.pointer("/metadata/labels").cloned().unwrap_or(Json::Null);
        (name(namespace).to_owned(), labels)
    };
    namespaces.iter().map(labels).collect()
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::upgrade::precheck::testing::{cluster, ids, node, pod, typed, world};
    use serde_json::json;

    fn configuration(change: impl Fn(&mut Json)) -> Json {
        let mut webhook = json!({
            "name": "check.example.com", "failurePolicy": "Fail",
            "clientConfig": {"service": {"namespace": "policy", "name": "policy"}},
            "rules": [{"apiGroups": [""], "apiVersions": ["v1"], "operations": ["CREATE"], "resources": ["pods"]}],
            "namespaceSelector": {}, "objectSelector": {},
        });
        change(&mut webhook);
        json!({"metadata": {"name": "policy"}, "webhooks": [webhook]})
    }

    /// Returns a cluster with an app on both workers, and the webhook's pods on the given nodes.
    fn with_webhook(on: &[&str], change: impl Fn(&mut Json)) -> Cluster {
        let mut cluster = cluster();
        cluster.nodes = ["w1", "w2"].map(|name| node(name, "v1.20.2")).to_vec();
        cluster.pods = [pod("a", "w1"), pod("b", "w2")].iter().map(typed).collect();
        cluster.pods.extend(on.iter().map(|node| {
            let mut pod = pod(&format!("policy-{node}"), node);
            pod["metadata"]["namespace"] = json!("policy");
            pod["metadata"]["labels"] = json!({"app": "policy"});
            typed(&pod)
        }));
        cluster.namespaces = labels(&[
            json!({"metadata": {"name": "default", "labels": {"kubernetes.io/metadata.name": "default"}}}),
            json!({"metadata": {"name": "policy", "labels": {"kubernetes.io/metadata.name": "policy"}}}),
        ]);
        let found = read("ValidatingWebhookConfiguration", &configuration(change));
        let labels = json!({"app": "policy"});
        cluster.webhooks =
            found.into_iter().map(|(_, _, webhook)| webhook.with_labels(&labels)).collect();
        cluster
    }

    fn found(on: &[&str], change: impl Fn(&mut Json)) -> Vec<Finding> {
        check(&world("1.21.2", &[], &["w1", "w2"]), &with_webhook(on, change))
    }

    #[test]
    fn webhook_on_one_node_that_needs_itself_is_an_error() {
        let found = found(&["w1"], |_| {});
        assert!(ids(&found) == [Id::WebhookBlocksPods] && found[0].stops());
        assert_eq!(found[0].object, "ValidatingWebhookConfiguration policy (check.example.com)");
        assert!(found[0].evidence.contains("run on w1: policy/policy-w1"), "{}", found[0].evidence);
        assert!(found[0].fix.contains("exclude the namespace policy"));
    }

    #[test]
    fn webhook_without_ready_pods_is_an_error() {
        let found = found(&[], |_| {});
        assert!(ids(&found) == [Id::WebhookBlocksPods] && found[0].stops());
        assert!(found[0].evidence.ends_with("no pod can be created in default"));
    }

    #[test]
    fn webhook_that_can_return_is_a_warning() {
        let without_itself = |webhook: &mut Json| {
            let other = json!({"key": "kubernetes.io/metadata.name", "operator": "NotIn", "values": ["policy"]});
            webhook["namespaceSelector"] = json!({"matchExpressions": [other]});
        };
        let moves = found(&["w1"], without_itself);
        assert!(ids(&moves) == [Id::WebhookBlocksPods] && !moves[0].stops());
        assert!(moves[0].evidence.ends_with("until they have started on another node"));
        let mut cluster = with_webhook(&["w1"], without_itself);
        cluster.nodes[1].spec.unschedulable = true;
        let stays = &check(&world("1.21.2", &[], &["w1", "w2"]), &cluster)[0];
        assert!(!stays.stops() && stays.evidence.contains("no other node"), "{stays:?}");
    }

    #[test]
    fn webhook_that_keeps_serving_or_does_not_refuse_pods_is_ignored() {
        assert_eq!(found(&["w1", "w2"], |_| {}), []);
        assert_eq!(found(&["w1"], |webhook| webhook["failurePolicy"] = json!("Ignore")), []);
        assert_eq!(
            found(&["w1"], |webhook| webhook["rules"][0]["resources"] = json!(["deployments"])),
            []
        );
        assert_eq!(
            found(&["w1"], |webhook| webhook["rules"][0]["operations"] = json!(["DELETE"])),
            []
        );
        let other = json!({"matchLabels": {"checked": "yes"}});
        assert_eq!(found(&["w1"], |webhook| webhook["objectSelector"] = other.clone()), []);
        let outside = json!({"url": "https://policy.example.com"});
        assert_eq!(found(&["w1"], |webhook| webhook["clientConfig"] = outside.clone()), []);
    }

    #[test]
    fn conditions_that_only_the_api_server_evaluates_make_it_a_warning() {
        let found = found(&["w1"], |webhook| {
            webhook["matchConditions"] = json!([{"name": "x", "expression": "true"}]);
        });
        assert!(ids(&found) == [Id::WebhookBlocksPods] && !found[0].stops());
    }
}
