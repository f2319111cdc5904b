//! Module `pod_start`: keeps a run from stopping pods that could not start again.

use schemars::JsonSchema;
use serde::Deserialize;

use crate::actions::call::on_hosts;
use crate::actions::{
    Action, ClusterEffect, Context, Declaration, Error, Locking, Outcome, Repeat, hinted,
};
use crate::kubernetes::addon::{Addon, Name};
use crate::kubernetes::node_test::sample;
use crate::kubernetes::{Api, Node, node};
use crate::upgrade::cluster::node_test::{Tester, start};
use crate::upgrade::cluster::{self, ClusterContext, lock};
use crate::upgrade::precheck::{Finding, Id, Ignore};
use kup_host::module_utils::args::{Flag, TextList};

/// Number of workers that start a pod. The others do before their drains.
const WORKERS: usize = 20;

/// Fails if a test pod does not start on one of the nodes, or if its container runtime lacks its sandbox image and cannot pull
/// it. Of more than 20 workers, only a sample is checked. In check mode, checks nothing.
#[derive(Debug, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub(crate) struct PodStart {
    /// Hosts to check.
    hosts: TextList,
    /// Also start a copy of CoreDNS and of kube-proxy, if their ConfigMaps have changed since their last start. Default: false.
    #[serde(default)]
    addons: Flag,
    /// Image of etcd that the nodes pull, if necessary through a test pod. Default: none.
    etcd_image: Option<String>,
    /// Without it, only the sandbox image is checked. Default: true.
    #[serde(default = "Flag::yes")]
    test_pod: Flag,
    /// Findings to ignore, as in `precheck`. `pod-start-fails:NODE` accepts a node. Default: none.
    #[serde(default)]
    ignore: TextList,
}

impl Action for PodStart {
    const DECLARATION: Declaration =
        Declaration::new("pod_start", Repeat::Reads, Locking::Guards, ClusterEffect::None).step();
    const ONCE: bool = true;
    const INTERRUPTIBLE: bool = true;
    const NAMES_CLUSTER: bool = true;

    async fn run(self, context: &Context) -> Result<Outcome, Error> {
        if context.check {
            return Ok(Outcome::default());
        }
        let ignore = Ignore::from_names(&self.ignore.0).map_err(Error::failed)?;
        let api = cluster::persistent_api(context).await?;
        lock::enter(context).await?;

        let nodes = self.nodes(context, &api).await?;
        let checks = nodes
            .iter()
            .map(|node| Box::pin(start::obstacle(context, &api, node, self.test_pod.0)));
        let mut obstacles = Vec::new();
        for (node, obstacle) in nodes.iter().zip(on_hosts(checks.collect()).await) {
            obstacles.extend(obstacle?.map(|reason| (node.name(), reason)));
        }
        if !obstacles.is_empty() {
            return Err(start::refusal(&obstacles));
        }

        for (node, image) in nodes.iter().filter_map(|node| Some((node, self.etcd_image.as_ref()?)))
        {
            Box::pin(start::pull_etcd(context, &api, node, image)).await?;
        }

        for name in
            [Name::CoreDns, Name::Proxy].into_iter().filter(|_| self.addons.0 && self.test_pod.0)
        {
            Box::pin(check_addon(context, &api, name, &ignore)).await?;
        }
        Ok(Outcome::default())
    }
}

impl PodStart {
    /// Returns the nodes to check. One that is broken already may be what the run repairs.
    async fn nodes(&self, context: &Context, api: &Api) -> Result<Vec<Node>, Error> {
        let names = context.node_names().await;
        let wanted: Vec<String> = names.nodes(&self.hosts.0);
        let planes: Vec<String> = names.nodes(&cluster::control_plane_names(context));
        let is_upgrade = context.run().is_some_and(|run| run.procedure.is_upgrade());

        let all = node::all(api).await?;
        let (mut chosen, mut workers) = (Vec::new(), Vec::new());
        for node in all.iter().filter(|node| wanted.iter().any(|name| name == node.name())) {
            let is_plane = planes.iter().any(|name| name == node.name());
            let is_broken = !node.is_ready() || node.is_held();
            match (is_plane, is_broken) {
                _ if start::is_accepted(&self.ignore.0, node.name()) => {}
                // An outage of the API can have made it NotReady.
                (true, _) if is_upgrade || !is_broken => chosen.push(node),
                (false, false) => workers.push(node),
                _ => {}
            }
        }
        Ok(chosen.into_iter().chain(sample(&workers, WORKERS)).cloned().collect())
    }
}

async fn check_addon(
    context: &Context,
    api: &Api,
    name: Name,
    ignore: &[Ignore],
) -> Result<(), Error> {
    let is_ignored =
        |addon: &Addon| ignore.iter().any(|entry| entry.covers(Id::RestartFails, &addon.object));
    let Some(addon) = Addon::read(api, name).await?.filter(|addon| !is_ignored(addon)) else {
        return Ok(());
    };
    let Some(node) = addon.node_for_test(api).await? else { return Ok(()) };

    context.progress(format!("waiting for a copy of {} on node {node}", addon.object));
    let Some(line) = Tester::new(context, api, &node).try_addon(&addon).await? else {
        return Ok(());
    };
    Err(Error::Failed(hinted!(
        "cannot replace the pods of {}: its ConfigMap has changed since their start, and a new pod fails: {line}", addon.object;
        hint: "correct the ConfigMap; to continue anyway, add {}", Finding::error(Id::RestartFails, &addon.object, "").option()
    )))
}
