//! Module `kubelet_restart`: whether a node has to be drained before its kubelet restarts.

use schemars::JsonSchema;
use serde::Deserialize;
use serde_json::Value as Json;

use crate::actions::{
    Action, ClusterEffect, Context, Declaration, Error, Locking, Outcome, Repeat, cluster,
};
use crate::kubernetes::path::field_is;
use crate::kubernetes::service::Services;
use crate::kubernetes::{CollectionPath, Pod, Query, is_ready, node};
use crate::upgrade::precheck::few;
use kup_host::version::Version;

/// First minor version whose kubelet keeps the readiness of its pods when it restarts.
const KEEPS_READINESS: u32 = 35;

/// Finds the `services` that a restart of this host's kubelet would leave without a ready pod: before 1.35, pods are not ready
/// until their next probe. `drain` is true if a drain avoids that, and causes no other outage; otherwise there is a warning.
#[derive(Debug, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub(crate) struct KubeletRestart {}

impl Action for KubeletRestart {
    const DECLARATION: Declaration =
        Declaration::new("kubelet_restart", Repeat::Reads, Locking::None, ClusterEffect::None);

    async fn run(self, context: &Context) -> Result<Outcome, Error> {
        let (api, host) = (cluster::api(context, None, None).await?, &context.host);
        let (own, others): (Vec<_>, Vec<_>) =
            node::all(&api).await?.into_iter().partition(|node| node["metadata"]["name"] == **host);
        let version = own
            .first()
            .and_then(|it| Version::parse(it["status"]["nodeInfo"]["kubeletVersion"].as_str()?));
        if version.is_none_or(|version| version.minor >= KEEPS_READINESS) {
            return Ok(Outcome::default()
                .with("drain", false)
                .with("services", Vec::<String>::new()));
        }
        let query = Query::default().with("fieldSelector", &field_is("spec.nodeName", host)?);
        let pods: Vec<Pod> = api.list_as(&CollectionPath::new("v1", None, "pods")?, &query).await?;
        let services = Services::new(Services::list(&api, None).await?);
        let is_bare = |pod: &Pod| {
            pod.metadata.controller().is_none() && !pod.is_mirror() && !pod.is_finished()
        };
        let mut can_drain = others.iter().any(takes_pods) && !pods.iter().any(is_bare);
        let mut affected = Vec::new();
        for pod in pods.iter().filter(|pod| pod.is_available() && !pod.is_mirror()) {
            let path = CollectionPath::new("v1", Some(&pod.metadata.namespace), "pods")?;
            for service in services.selecting(pod) {
                let peers: Vec<Pod> = api.list_as(&path, &service.query()).await?;
                if !peers.iter().any(|peer| peer.is_available() && peer.spec.node_name != *host) {
                    can_drain &= can_move(pod);
                    affected.extend(pod.has_readiness_probe().then(|| service.name()));
                }
            }
        }
        affected.sort();
        affected.dedup();
        let mut outcome = Outcome::default().with("drain", can_drain && !affected.is_empty());
        if !can_drain && !affected.is_empty() {
            let text = format!(
                "the restart of the kubelet on {host} interrupts {} until the next probe",
                few(&affected)
            );
            outcome = outcome.with("warnings", vec![text]);
        }
        Ok(outcome.with("services", affected))
    }
}

fn takes_pods(node: &Json) -> bool {
    let mut taints = node["spec"]["taints"].as_array().into_iter().flatten();
    is_ready(node) && taints.all(|taint| taint["effect"] == "PreferNoSchedule")
}

/// Returns whether a replacement can run elsewhere before the pod ends.
fn can_move(pod: &Pod) -> bool {
    pod.metadata.controller().is_some_and(|owner| owner.kind == "ReplicaSet")
        && !pod.has_writable_volume()
}
