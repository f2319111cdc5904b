//! The checks for losses, which each drain repeats for its own pods. They may have come after the precheck.

use std::collections::{BTreeMap, BTreeSet};

use jiff::Timestamp;

use super::settings::DrainSettings;
use super::{empty_dirs, host_ports, node_data};
use crate::actions::Context;
use crate::kubernetes::drain::stores;
use crate::kubernetes::objects::workload::{self, Kind};
use crate::kubernetes::pod::Writable;
use crate::kubernetes::volume::{self, Volume};
use crate::kubernetes::{Api, ApiError, Pod, Query, node, placement, unless_hidden};
use crate::upgrade::precheck::finding::{Finding, Id};
use crate::upgrade::precheck::input::{Cluster, Plan, World};
use kup_host::version::Version;

/// Returns the losses that the eviction of these pods would cause, and that the user has not accepted. The nodes of `batch`
/// are drained together. The cluster is read only if a pod can lose something, and then only its namespace.
pub(crate) async fn losses_of_drain(
    context: &Context,
    api: &Api,
    pods: &[Pod],
    batch: impl Iterator<Item = &str>,
    settings: DrainSettings,
) -> Result<Vec<Finding>, ApiError> {
    let drained: BTreeSet<_> = batch.map(str::to_owned).collect();
    let mut cluster = Cluster::default();
    let mut suspects = Vec::new();
    for pod in pods.iter().filter(|pod| pod.is_movable()) {
        let volumes = volume::for_pod(api, pod).await?;
        if can_lose(pod, &volumes, &settings) {
            suspects.push(pod);
            cluster.add_volumes(volumes);
        }
    }
    if suspects.is_empty() {
        return Ok(Vec::new());
    }

    let namespaces = suspects.iter().map(|pod| pod.metadata.namespace.as_str()).collect();
    read(api, namespaces, &mut cluster).await?;
    let plan = Plan {
        batches: vec![drained.iter().cloned().collect()],
        drained: Some(drained),
        drain: settings,
        ..Plan::default()
    };
    let world = World {
        // Only the plan tells which nodes are drained.
        target: Version { major: 1, minor: 0, patch: 0 },
        plan,
        cluster: Ok(Cluster::default()),
        hosts: BTreeMap::new(),
        edits: None,
        now: Timestamp::now(),
    };

    let mut found = node_data::examine(context, &world, &cluster).await;
    found.extend(empty_dirs::check(&world, &cluster));
    found.extend(host_ports::check(&world, &cluster));

    let settings = &world.plan.drain;
    found.retain(|finding| {
        let mut own =
            suspects.iter().filter(|pod| pod.workload().as_ref() == Some(&finding.object));
        finding.is_loss
            && !settings.consent.has(&finding.id.name(), &finding.object)
            && own.any(|pod| {
                finding.id != Id::PodEmptyDir || !is_handed_over(&cluster, pod, settings)
            })
    });
    Ok(found)
}

/// Returns whether one of the checks could report a loss for a pod that the user has not accepted.
fn can_lose(pod: &Pod, volumes: &[Volume], settings: &DrainSettings) -> bool {
    let Some(workload) = pod.workload() else { return false };
    let is_open = |id: Id| !settings.consent.has(&id.name(), &workload);
    let mounts_directory = pod.writable_mounts().any(|(source, target)| {
        matches!(source, Writable::HostPath(path) if path.is_of_application(target))
    });
    let has_directory =
        mounts_directory || volumes.iter().any(|volume| volume.host_path().is_some());
    let can_move = !placement::is_pinned(pod, volumes);

    stores::in_empty_dir(pod).is_some() && is_open(Id::PodEmptyDir)
        || has_directory && can_move && is_open(Id::PodLeavesData)
        || host_ports::serves_web(pod) && can_move && is_open(Id::HostPortMoves)
}

/// Returns whether the drain itself keeps the pod until a peer has its data. Its peers may be on their way at this moment.
fn is_handed_over(cluster: &Cluster, pod: &Pod, settings: &DrainSettings) -> bool {
    let replicas = cluster.controllers.topmost(pod).and_then(|(_, replicas)| replicas);
    settings.hands_over
        && pod.stateful_set().is_some()
        && replicas > Some(1)
        && empty_dirs::is_replicating_member(pod)
}

/// Reads the nodes, and the pods and workloads of some namespaces. Without the right to see them, the drain works nevertheless.
async fn read(
    api: &Api,
    namespaces: BTreeSet<&str>,
    cluster: &mut Cluster,
) -> Result<(), ApiError> {
    let all = Query::default();
    cluster.nodes = unless_hidden(node::all(api).await)?;
    for namespace in namespaces {
        cluster.pods.extend(api.all::<Pod>(Some(namespace), &all).await?);
        for kind in [Kind::Deployment, Kind::ReplicaSet, Kind::StatefulSet] {
            let workloads = workload::list(api, kind, Some(namespace), &all).await;
            cluster.controllers.add(unless_hidden(workloads)?);
        }
    }
    Ok(())
}
