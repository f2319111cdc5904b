//! Finds the pods of a drain that are the last working ones of their workloads, and that would not come back.

use std::collections::BTreeMap;

use futures::{StreamExt, TryStreamExt, stream};

use crate::api::unless_hidden;
use crate::recreation::{self, Controller, Objects};
use crate::{Api, ApiError, Pod, Query};

/// Number of workloads that are examined at the same time.
const CONCURRENT: usize = 8;

/// A pod that its controller could not replace.
#[derive(Clone, Debug)]
pub struct Survivor {
    pub pod: String,
    /// `NAMESPACE/NAME`
    pub workload: String,
    pub reason: String,
    /// Whether it can have the only copy of a StatefulSet's latest writes.
    pub has_data: bool,
    /// Id of the finding that accepts its eviction.
    pub finding: &'static str,
}

/// Examines the pods of a node. Those on the nodes of its `batch` are evicted at the same time.
pub(super) async fn find(
    api: &Api,
    pods: &[Pod],
    batch: &[String],
) -> Result<Vec<Survivor>, ApiError> {
    let mut controllers: BTreeMap<_, Vec<&Pod>> = BTreeMap::new();
    for pod in pods.iter().filter(|pod| pod.is_available()) {
        if let Some(owner) = pod.metadata.controller() {
            let key = (&pod.metadata.namespace, &owner.kind, &owner.name);
            controllers.entry(key).or_default().push(pod);
        }
    }

    // Without the right to see the controller, the drain works nevertheless.
    let examined = controllers
        .values()
        .map(|pods| async move { unless_hidden(examine(api, pods, batch).await) });
    let examined = stream::iter(examined.collect::<Vec<_>>()).buffered(CONCURRENT);
    Ok(examined.try_collect::<Vec<_>>().await?.into_iter().flatten().collect())
}

/// Examines the ready pods that one controller has on the node.
async fn examine(api: &Api, pods: &[&Pod], batch: &[String]) -> Result<Option<Survivor>, ApiError> {
    let Some(pod) = pods.first() else { return Ok(None) };
    let Some(controller) = Controller::read(api, pod).await? else { return Ok(None) };
    let ready = controller.ready.and_then(|ready| usize::try_from(ready).ok());
    if batch.len() <= 1 && ready > Some(pods.len()) {
        return Ok(None);
    }

    let outlook = recreation::examine(api, &controller, &Objects::default()).await?;
    let Some(hindrance) = outlook.hindrance.filter(|hindrance| hindrance.is_certain) else {
        return Ok(None);
    };

    let workload = pod.workload();

    let stays = |other: &Pod| {
        let node = &other.spec.node_name;
        other.is_available() && *node != pod.spec.node_name && !batch.contains(node)
    };
    let near: Vec<Pod> = api.all(Some(&pod.metadata.namespace), &Query::default()).await?;
    let has_other = near.iter().any(|other| other.workload() == workload && stays(other));

    let workload = workload.filter(|_| !has_other);
    Ok(workload.map(|workload| Survivor {
        pod: pod.name(),
        workload,
        reason: hindrance.reason,
        has_data: false,
        finding: recreation::FINDING,
    }))
}
