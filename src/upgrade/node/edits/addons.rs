//! The objects of CoreDNS and kube-proxy. kubeadm replaces them, and has patches only for the Deployment of CoreDNS.

use std::collections::HashSet;
use std::time::{Duration, Instant};

use jiff::Timestamp;
use serde_json::{Value as Json, json};

use super::Edit;
use super::document::{self, Documents};
use crate::kubectl::Kubectl;
use crate::object::Object;
use crate::wait::{self, Limit};
use kup_host::module_utils::{Failure, Progress};
use kup_host::version::Version;

pub(super) const PROXY: &str = "daemonset/kube-proxy";
/// Time without progress after which a rollout is not waited for.
const STALLED: Duration = Duration::from_secs(90);
/// Attempts to replace an object that its controller changes at the same time.
const ATTEMPTS: usize = 5;

/// Returns the name of an object for kubectl, such as `deployment/coredns`.
pub(super) fn component(object: &Json) -> String {
    let Object { kind, metadata, .. } = object.into();
    format!("{}/{}", kind.to_lowercase(), metadata.name)
}

pub(super) fn documents(objects: &[Json]) -> Documents {
    let normalized = objects.iter().map(|object| {
        let component = component(object);
        let mut object = object.clone();
        super::proxy_hold::ignore(&mut object);
        let document = document::normalize(&component, object);
        (component, document)
    });
    normalized.collect()
}

/// Returns whether an object belongs to kube-proxy.
pub fn is_of_proxy(component: &str) -> bool {
    component.ends_with("/kube-proxy") || component.ends_with(":node-proxier")
}

pub(super) fn read(kubectl: &Kubectl, component: &str) -> Result<Option<Json>, Failure> {
    let text = kubectl.must(&["get", component, "--ignore-not-found", "--output=json"], None)?;
    Ok(serde_json::from_str(&text).ok())
}

/// Returns the time of the last change of an object, and whether something else than kubeadm has changed it.
pub fn last_change(object: &Object) -> (Option<Timestamp>, bool) {
    let all = object.metadata.managed_fields.iter();
    let writers: Vec<_> =
        all.filter(|writer| writer.manager != "kube-controller-manager").collect();
    let time = writers.iter().filter_map(|writer| writer.time).max();
    (time, writers.is_empty() || writers.iter().any(|writer| writer.manager != "kubeadm"))
}

/// Adds the edits to the objects that have lost them. Returns whether there were any.
pub fn restore(kubectl: &Kubectl, edits: &[Edit]) -> Result<bool, Failure> {
    let mut components: Vec<_> = edits.iter().map(|edit| &edit.component).collect();
    components.dedup();
    let mut changed = false;
    for component in components {
        for attempt in 1..=ATTEMPTS {
            let Some(mut object) = read(kubectl, component)? else { break };
            let now = documents(std::slice::from_ref(&object));
            let lost = edits.iter().filter(|it| it.component == *component && !it.holds_in(&now));
            let lost: Vec<_> = lost.collect();
            if lost.is_empty() {
                break;
            }
            for edit in lost {
                document::set(&mut object, &edit.path, edit.value.as_ref());
            }
            match kubectl.must(&["replace", "--filename=-"], Some(&object)) {
                Err(failure) if attempt < ATTEMPTS && failure.msg.contains("Conflict") => {}
                replaced => {
                    replaced?;
                    changed = true;
                    break;
                }
            }
        }
    }
    Ok(changed)
}

/// Waits until kube-proxy is rolled out, or its rollout has stalled.
pub fn await_proxy(kubectl: &Kubectl, progress: &Progress) {
    let mut seen = HashSet::new();
    let mut progressed = Instant::now();
    wait::until(Limit::unlimited(Duration::from_secs(1)), || {
        if progressed.elapsed() >= STALLED {
            return true;
        }
        let Ok(Some(proxy)) = read(kubectl, PROXY) else { return true };

        let Object { metadata, spec, status, .. } = Object::from(&proxy);
        let all = status.desired_number_scheduled.unwrap_or(0);
        let counts = [status.updated_number_scheduled, status.number_ready];
        let is_seen = status.observed_generation == metadata.generation;
        if seen.insert((is_seen, counts)) {
            progressed = Instant::now();
            let updated = if is_seen { status.updated_number_scheduled } else { 0 };
            progress.report(&format!(
                "waiting for the new kube-proxy: {updated} of {all} nodes have it"
            ));
        }

        is_seen && counts == [all; 2] || spec.update_strategy.r#type == "OnDelete"
    });
}

/// Changes only the version of kube-proxy, once all API servers have it. Returns whether it has changed.
pub fn upgrade_proxy(kubectl: &Kubectl, target: Version) -> Result<bool, Failure> {
    let tag = format!(":v{target}");
    let servers =
        "--output=jsonpath={.items[*].spec.containers[?(@.name==\"kube-apiserver\")].image}";
    let servers =
        kubectl.must(&["get", "pods", "--selector=component=kube-apiserver", servers], None)?;
    let Some(proxy) = read(kubectl, PROXY)? else {
        return Ok(false);
    };
    let pod = Object::from(&proxy).spec.template;
    let image = pod.container("kube-proxy").and_then(|proxy| proxy.image.as_deref()).unwrap_or("");
    if !servers.split_whitespace().all(|image| image.contains(&tag)) || image.ends_with(&tag) {
        return Ok(false);
    }
    let image = format!("{}{tag}", super::defaults::repository(image));
    let patch = json!({"spec": {"template": {"spec": {"containers": [{"name": "kube-proxy", "image": image}]}}}});
    kubectl.must(&["patch", PROXY, "--patch", &patch.to_string()], None)?;
    Ok(true)
}
