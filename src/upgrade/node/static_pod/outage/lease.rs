//! Releases the Lease of a controller manager or scheduler that has exited, as a leader does on a clean exit.
//!
//! Its successor would otherwise wait 15 seconds, in which no pod is replaced. Releasing the Lease of a living process would let two
//! leaders work, so this needs proof: the holder has this host's name, no other candidate has that name, and no process here is old
//! enough to have acquired the Lease.

use std::collections::BTreeSet;
use std::path::Path;
use std::time::{Duration, SystemTime};

use jiff::Timestamp;
use serde::Deserialize;
use serde_json::json;

use super::admin::{Admin, Api, PODS};
use crate::kubelet;
use crate::layout::{API_SERVER, ETCD, Root};
use crate::metadata::ObjectMeta;
use crate::static_pod::{self, Component};
use kup_host::module_utils::processes;

/// Time for which a leader can still run next to its successor: a new kubelet starts its pods before it ends the old ones.
const OVERLAP: Duration = Duration::from_secs(10);
/// Label of the Lease of an API server.
const HOST_NAME: &str = "kubernetes.io/hostname";
const LEASES: &str = "/apis/coordination.k8s.io/v1/namespaces/kube-system/leases";

#[derive(Deserialize)]
struct List<T> {
    items: Vec<T>,
}

#[derive(Deserialize)]
struct Pod {
    metadata: ObjectMeta,
}

/// The names of this host and of its node.
struct Names {
    host: String,
    node: String,
}

#[derive(Deserialize)]
struct Lease {
    metadata: ObjectMeta,
    spec: Spec,
}

#[derive(Default, Deserialize)]
#[serde(default, rename_all = "camelCase")]
struct Spec {
    /// The name of the host, `_`, and an id of the process.
    holder_identity: String,
    /// By the clock of that host, like the next one.
    acquire_time: Option<Timestamp>,
    renew_time: Option<Timestamp>,
}

impl Spec {
    /// Returns the latest time at which the holder can have started. The clock can have been set since it has acquired the Lease, so
    /// the last renewal counts too.
    fn latest_start(&self) -> Option<SystemTime> {
        let time = self.acquire_time?.max(self.renew_time? - OVERLAP);
        Some(SystemTime::UNIX_EPOCH + time.as_duration().unsigned_abs())
    }
}

/// Releases the Leases of this host's leaders that are gone. If the API does not answer, they expire by themselves.
pub(crate) fn release_abandoned(root: Root) {
    let Some((admin, node)) = Admin::new(root).zip(kubelet::registered_name()) else { return };

    // The process of another program, such as a wrapper, would not be found.
    let is_candidate = |component: &Component| {
        let program = component.manifest.command().into_iter().next().unwrap_or_default();
        ![ETCD, API_SERVER].contains(&component.name)
            && Path::new(&program).ends_with(component.name)
    };
    let candidates = Component::all(root).into_iter().filter(is_candidate);
    let names: Vec<_> = candidates.map(|component| component.name).collect();
    release(&admin, &Names { host: kubelet::host_name(), node }, &names, |name| {
        static_pod::running(name).into_iter().map(processes::started).collect()
    });
}

/// `starts` returns when each process of a component has started, if that is known.
fn release(
    api: &impl Api,
    own: &Names,
    components: &[&str],
    starts: impl Fn(&str) -> Vec<Option<SystemTime>>,
) {
    let Some(List::<Lease> { items }) = api.get(LEASES) else { return };

    for lease in items.iter().filter(|lease| components.contains(&lease.metadata.name.as_str())) {
        let ObjectMeta { name, resource_version, .. } = &lease.metadata;
        let holder = lease.spec.holder_identity.rsplit_once('_');
        let is_own = holder.is_some_and(|(holder, _)| holder.eq_ignore_ascii_case(&own.host));
        let is_gone = |latest| starts(name).iter().all(|start| *start > Some(latest));
        if !is_own
            || !lease.spec.latest_start().is_some_and(is_gone)
            || !has_own_name(api, name, &own.node, &items)
        {
            continue;
        }

        // The API server refuses this if the Lease has changed since.
        let patch = json!({"metadata": {"resourceVersion": resource_version}, "spec": {"holderIdentity": ""}});
        let is_released = api.send("PATCH", &format!("{LEASES}/{name}"), Some(&patch)).is_some();
        tracing::debug!(lease = name, is_released, "Lease of a dead leader");
    }
}

/// Returns whether each host that runs a component has another name. Hosts can share one if their nodes' names are overridden. From
/// 1.26 on, each API server has a Lease with the name of its host.
fn has_own_name(api: &impl Api, component: &str, node: &str, leases: &[Lease]) -> bool {
    let pods: Option<List<Pod>> = api.get(&format!("{PODS}?labelSelector=component%3D{component}"));
    let names = leases.iter().filter_map(|lease| lease.metadata.label(HOST_NAME));
    let names: BTreeSet<_> = names.map(str::to_lowercase).collect();

    // The mirror pod of this node is missing for a moment when it is replaced.
    let is_other = |pod: &&Pod| pod.metadata.name != format!("{component}-{node}");
    pods.is_some_and(|pods| pods.items.iter().filter(is_other).count() < names.len().max(1))
}

#[cfg(test)]
mod tests {
    use std::cell::RefCell;

    use super::*;
    use crate::static_pod::outage::admin::Scripted;

    const COMPONENT: &str = "kube-controller-manager";

    /// Returns whether cp1 releases a Lease that was acquired at second 50, and renewed at 100. `hosts` has the name of each control plane node's host.
    fn is_released(holder: &str, starts: &[Option<u64>], hosts: &[&str]) -> bool {
        let servers =
            hosts.iter().map(|host| json!({"metadata": {"labels": {HOST_NAME: host}}, "spec": {}}));
        let own = json!({"metadata": {"name": COMPONENT, "resourceVersion": "7"},
            "spec": {"holderIdentity": holder, "acquireTime": "1970-01-01T00:00:50.000000Z", "renewTime": "1970-01-01T00:01:40.000000Z"}});
        let others = vec![json!({"metadata": {"name": "another"}}); hosts.len() - 1];
        let leases: Vec<_> = servers.chain([own]).collect();
        let list = |_: &str, path: &str| {
            Some(json!({"items": if path == LEASES { json!(leases) } else { json!(others) }}))
        };
        let api = Scripted(list, RefCell::default());
        let time = |seconds| SystemTime::UNIX_EPOCH + Duration::from_secs(seconds);

        release(
            &api,
            &Names { host: "cp1".to_owned(), node: "cp1".to_owned() },
            &[COMPONENT],
            |_| starts.iter().map(|start| start.map(time)).collect(),
        );

        let patch = json!({"metadata": {"resourceVersion": "7"}, "spec": {"holderIdentity": ""}});
        api.1.take() == [("PATCH".to_owned(), patch)]
    }

    #[test]
    fn lease_is_released_when_its_holder_is_gone() {
        assert!(is_released("cp1_id", &[], &["cp1"]));
        assert!(is_released("CP1_id", &[Some(99)], &["cp1", "cp2", "cp3"]));
    }

    #[test]
    fn lease_stays_when_its_holder_may_be_alive() {
        assert!(!is_released("cp1_id", &[Some(101), Some(49)], &["cp1"]));
        assert!(!is_released("cp1_id", &[Some(60)], &["cp1"]), "the clock may have been set");
        assert!(!is_released("cp1_id", &[None], &["cp1"]));
        assert!(!is_released("cp1_b_id", &[], &["cp1", "cp1_b"]));
        assert!(!is_released("cp1_id", &[], &["cp1", "cp1", "cp3"]));
    }
}
