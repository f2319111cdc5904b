//! Module `proxy_waves`: replaces kube-proxy on many nodes at once. Its DaemonSet would take one node after another.

use std::time::Duration;

use futures::future::try_join_all;
use schemars::JsonSchema;
use serde::Deserialize;
use serde_json::json;

use super::proxy_rollout::{is_outdated, pods_on_ready_nodes};
use super::proxy_test;
use crate::actions::{
    Action, ClusterEffect, Context, Declaration, Error, Locking, Outcome, Repeat,
};
use crate::kubernetes::objects::Object;
use crate::kubernetes::objects::workload::Workload;
use crate::kubernetes::poll::Poll;
use crate::kubernetes::{Api, ApiError, Node, Pod, daemon_sets, node};
use crate::playbook::serial;
use crate::upgrade::cluster::{self, ClusterContext};
use crate::upgrade::lists::few;
use kup_host::module_utils::args::{Flag, Number, TextList};
use kup_host::module_utils::{Needs, needs_nothing};

const PAUSE: Duration = Duration::from_millis(500);
/// Time in which a pod is usually replaced.
const USUAL: Duration = Duration::from_secs(10);
/// Largest wave. Each new pod lists all Services and their endpoints.
const LARGEST: usize = 50;

/// Replaces the outdated pods of kube-proxy in the batches of the workers, on a quarter of the nodes and on 50 at most, and tests
/// each batch as `proxy_test` does. Single nodes are left to the DaemonSet, and so is all of the rollout if you have changed its
/// `updateStrategy` or `minReadySeconds`. In check mode, does nothing.
#[derive(Debug, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub(crate) struct ProxyWaves {
    /// Workers, in the order of their batches.
    hosts: TextList,
    /// Sizes of the batches.
    serial: Vec<usize>,
    /// Seconds to wait for the pods of a wave.
    timeout: Number,
    /// The task belongs to a rollback: a wave that fails only causes a warning, and the DaemonSet replaces the other pods. Default: false.
    #[serde(default)]
    rollback: Flag,
    /// Default: true.
    #[serde(default = "Flag::yes")]
    enabled: Flag,
}

impl Action for ProxyWaves {
    const DECLARATION: Declaration =
        Declaration::new("proxy_waves", Repeat::Converges, Locking::Takes, ClusterEffect::Changes)
            .step();
    const NEEDS: Needs<Self> = needs_nothing();
    const ONCE: bool = true;
    const INTERRUPTIBLE: bool = true;
    const NAMES_CLUSTER: bool = true;

    async fn run(self, context: &Context) -> Result<Outcome, Error> {
        if context.check || !self.enabled.0 || self.serial.iter().all(|size| *size < 2) {
            return Ok(Outcome::default());
        }
        let api = cluster::api(context).await?;
        let set = daemon_sets::proxy_without_hold(&api).await?;
        let Some(set) = set.filter(Workload::has_default_pace) else {
            return Ok(Outcome::default());
        };

        let rollout = Rollout {
            context,
            nodes: node::all(&api).await?,
            api,
            set,
            timeout: self.timeout.seconds(),
        };
        let workers: Vec<_> = context.node_names().await.nodes(&self.hosts.0);
        let waves = waves(&workers, &self.serial, rollout.nodes.len());
        match Box::pin(rollout.run(&waves)).await {
            Err(Error::Failed(failure)) if self.rollback.0 => {
                Ok(Outcome::changed(true).with_warnings(vec![failure.msg]))
            }
            changed => changed.map(Outcome::changed),
        }
    }
}

/// Returns the waves with more than one node. Nodes that must not be away together are in different batches, and stay apart.
fn waves(workers: &[String], sizes: &[usize], nodes: usize) -> Vec<Vec<String>> {
    let largest = (nodes / 4).clamp(1, LARGEST);
    let batches = serial::batches(workers, sizes);
    let waves = batches.iter().flat_map(|batch| batch.chunks(largest));
    waves.filter(|wave| wave.len() > 1).map(<[_]>::to_vec).collect()
}

struct Rollout<'a> {
    context: &'a Context,
    api: Api,
    set: Workload<Pod>,
    nodes: Vec<Node>,
    timeout: Duration,
}

impl Rollout<'_> {
    /// Returns whether there was a pod to replace.
    async fn run(&self, waves: &[Vec<String>]) -> Result<bool, Error> {
        let pods = pods_on_ready_nodes(&self.api, &self.nodes).await?;
        let is_done = |pod: &Pod| self.is_new(pod) && pod.is_available();
        // An earlier run can have stopped at a new pod that does not work. An old one that does not is left to the DaemonSet.
        let is_open = |pod: &Pod| self.is_new(pod) != pod.is_available();
        let is_due =
            |node: &&String| pods.iter().any(|pod| pod.spec.node_name == **node && is_open(pod));
        let mut waves: Vec<Vec<_>> =
            waves.iter().map(|wave| wave.iter().filter(is_due).cloned().collect()).collect();
        waves.retain(|wave| !wave.is_empty());

        // In a rollback, no node has been tested yet.
        if let Some(first) =
            waves.first_mut().filter(|wave| wave.len() > 1 && !pods.iter().any(is_done))
        {
            let node = first.remove(0);
            waves.insert(0, vec![node]);
        }
        for wave in &waves {
            self.replace(wave).await?;
        }
        Ok(!waves.is_empty())
    }

    async fn replace(&self, wave: &[String]) -> Result<(), Error> {
        self.context.progress(format!("replacing kube-proxy on {}", few(wave)));
        let old = self.pods(wave).await?;
        let old = old.iter().filter(|pod| is_outdated(pod, &self.set));
        try_join_all(old.map(|pod| async {
            self.api.delete(&Pod::path("kube-system", &pod.metadata.name)?, &json!({})).await
        }))
        .await?;

        let poll = Poll::new(self.timeout, PAUSE);
        loop {
            let mut pods = self.pods(wave).await?;
            pods.retain(|pod| self.is_new(pod) && proxy_test::has_started(pod));
            let lacks_pod = |node: &&String| pods.iter().all(|pod| pod.spec.node_name != **node);
            let mut awaited: Vec<_> = wave.iter().filter(lacks_pod).collect();
            // A node can die or leave meanwhile.
            if !awaited.is_empty() && poll.elapsed() >= USUAL {
                let nodes = node::all(&self.api).await?;
                awaited.retain(|name| {
                    nodes.iter().any(|node| node.name() == *name && node.is_ready())
                });
            }

            if awaited.is_empty() {
                return proxy_test::test(self.context, &self.api, &pods).await;
            }
            if poll.has_expired() {
                return Err(Error::failed(format!(
                    "cannot roll out kube-proxy: its new pod on {} is not ready",
                    few(awaited)
                )));
            }
            poll.pause().await;
        }
    }

    async fn pods(&self, wave: &[String]) -> Result<Vec<Pod>, ApiError> {
        let mut pods = pods_on_ready_nodes(&self.api, &self.nodes).await?;
        pods.retain(|pod| wave.contains(&pod.spec.node_name));
        Ok(pods)
    }

    fn is_new(&self, pod: &Pod) -> bool {
        !is_outdated(pod, &self.set) && !pod.is_ending()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn sizes(workers: usize, batches: &[usize]) -> Vec<usize> {
        let names: Vec<_> = (0..workers).map(|number| format!("w{number}")).collect();
        waves(&names, batches, workers + 1).iter().map(Vec::len).collect()
    }

    #[test]
    fn wave_is_at_most_a_batch_a_quarter_and_fifty() {
        assert_eq!(sizes(20, &[1, 5]), [5, 5, 5, 4]);
        assert_eq!(sizes(20, &[20]), [5; 4]);
        assert_eq!(sizes(1000, &[1, 250]).into_iter().max(), Some(LARGEST));
        assert_eq!([sizes(20, &[1]), sizes(6, &[6])], [[0; 0]; 2]);
    }
}
