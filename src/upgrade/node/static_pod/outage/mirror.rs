//! Lets the kubelet report a new etcd or API server at once. kubeadm waits for that report.
//!
//! The kubelet sends the statuses that an outage has held back every ten seconds, or when any pod's status changes. So it gets a pod
//! that it refuses. The report is still its own.

use std::time::Duration;

use serde_json::json;

use super::admin::{Api, PODS};
use super::watch::Watch;
use crate::metadata::ObjectMeta;
use crate::{kubelet, partial, test_pod};

/// Time in which the kubelet creates the mirror pod of a component that works, and reports its status by itself.
const TIME_TO_REPORT: Duration = Duration::from_secs(15);
/// The node has no such label.
const SELECTOR: &str = "kup-play.dev/no-node";

partial::structs! {
    /// The pod in the API that stands for a static pod.
    pub(super) struct Mirror {
        metadata: ObjectMeta,
        status: Status,
    }

    struct Status {
        phase: String,
    }
}

impl Mirror {
    pub(super) fn find(api: &impl Api, component: &str) -> Option<Self> {
        api.get(&format!("{PODS}/{component}-{}", kubelet::registered_name()?))
    }

    /// Waits for the mirror pod that replaces this one, and has the kubelet report its status if it lacks one.
    pub(super) fn flush_successor(&self, watch: &Watch, api: &impl Api) {
        let ObjectMeta { name, uid, owner_references, .. } = &self.metadata;
        let Some(node) = owner_references.first() else { return };
        let is_pending = || {
            let pod: Self = api.get(&format!("{PODS}/{name}"))?;
            (pod.metadata.uid != *uid).then(|| pod.status.phase == "Pending")
        };
        if !watch.within(TIME_TO_REPORT, || is_pending().is_some()) || is_pending() != Some(true) {
            return;
        }

        let mut spec = test_pod::pause("pause");
        if let Some(fields) = spec.as_object_mut() {
            fields.insert("nodeSelector".to_owned(), json!({SELECTOR: ""}));
        }
        let refused = format!("kup-play-{name}");
        let pod = test_pod::manifest(&refused, &node.name, &node.uid, spec);
        if api.send("POST", PODS, Some(&pod)).is_some() {
            watch.within(TIME_TO_REPORT, || is_pending() != Some(true));
        }
        // Also one that a killed run has left.
        api.send("DELETE", &format!("{PODS}/{refused}?gracePeriodSeconds=0"), None);
    }
}

#[cfg(test)]
mod tests {
    use std::cell::{Cell, RefCell};
    use std::sync::mpsc;

    use super::*;
    use crate::static_pod::outage::admin::Scripted;
    use crate::static_pod::outage::watch::Host;

    /// Returns the changes to the API if the successor has a phase until the kubelet gets a pod, and whether the API accepts that.
    fn changes(phase: &str, is_admitted: bool) -> Vec<String> {
        let pod = |uid: &str, phase: &str| {
            let metadata = json!({"name": "etcd-cp1", "uid": uid, "ownerReferences": [{"name": "cp1", "uid": "7"}]});
            json!({"metadata": metadata, "status": {"phase": phase}})
        };
        let is_flushed = Cell::new(false);
        let answer = |method: &str, _: &str| {
            is_flushed.set(is_flushed.get() || method == "POST" && is_admitted);
            (method != "POST" || is_admitted)
                .then(|| pod("new", if is_flushed.get() { "Running" } else { phase }))
        };
        let api = Scripted(answer, RefCell::default());
        let (_is_working, end) = mpsc::channel();

        let previous: Mirror = partial::from_json(&pod("old", "Running"));
        previous.flush_successor(&Watch::new(&Host::new(&|| ()), end), &api);

        api.1.take().into_iter().map(|(method, _)| method).collect()
    }

    #[test]
    fn pod_is_created_only_for_a_missing_status_and_always_deleted() {
        assert_eq!(changes("Running", true), [""; 0]);
        assert_eq!([changes("Pending", true), changes("Pending", false)], [["POST", "DELETE"]; 2]);
    }
}
