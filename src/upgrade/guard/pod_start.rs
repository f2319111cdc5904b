//! Module `pod_start`: keeps kubeadm away from a control plane node on which no pod starts.

use std::time::Duration;

use schemars::JsonSchema;
use serde::Deserialize;

use crate::actions::call::on_hosts;
use crate::actions::{
    Action, ClusterEffect, Context, Declaration, Error, Locking, Outcome, Repeat, hinted,
};
use crate::kubernetes::node_test::Verdict;
use crate::kubernetes::{Api, node};
use crate::upgrade::cluster::node_test::Tester;
use crate::upgrade::cluster::{self, ClusterContext, lock};
use crate::upgrade::precheck::{Id, Ignore};
use kup_host::module_utils::args::{Flag, TextList};
use kup_node::image_pull::ImagePull;
use kup_node::node_probe::{NodeProbe, PauseImage};

/// Time for the test pod. It is long, so that a busy node is not refused.
const START: Duration = Duration::from_secs(120);
/// Time in which a runtime may pull its sandbox image for the test pod, before the task pulls it.
const OWN_PULL: Duration = Duration::from_secs(30);

/// Fails if a test pod does not start on one of the nodes, or if its container runtime lacks its sandbox image and cannot pull
/// it. A static pod that kubeadm stops there would not return. In check mode, checks nothing.
#[derive(Debug, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub(crate) struct PodStart {
    /// Hosts to check.
    hosts: TextList,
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

        let mut nodes: Vec<String> = context.node_names().await.nodes(&self.hosts.0);
        nodes.retain(|node| !ignore.iter().any(|ignore| ignore.covers(Id::PodStartFails, node)));
        let checks = nodes.iter().map(|node| Box::pin(self.obstacle(context, &api, node)));
        let obstacles = on_hosts(checks.collect()).await;

        let (mut lines, mut findings) = (Vec::new(), Vec::new());
        for (node, obstacle) in nodes.iter().zip(obstacles) {
            if let Some(obstacle) = obstacle? {
                lines.push(format!("{node}: {obstacle}"));
                findings.push(format!("{}:{node}", Id::PodStartFails));
            }
        }
        if lines.is_empty() {
            return Ok(Outcome::default());
        }
        Err(Error::Failed(hinted!(
            "cannot upgrade the control plane: kubeadm would stop etcd and the API server where no pod starts\n{}",
            lines.join("\n");
            hint: "repair the node; to continue anyway, add --ignore {}", findings.join(",")
        )))
    }
}

impl PodStart {
    /// Returns the reason why a node starts no pod.
    async fn obstacle(
        &self,
        context: &Context,
        api: &Api,
        node: &str,
    ) -> Result<Option<String>, Error> {
        let PauseImage { image, missing_sandbox } =
            context.call(node, NodeProbe::pause_image()).await?;
        let image = image.as_ref().or(missing_sandbox.as_ref());

        // A pod that starts is the better evidence: the runtime can run with other settings than those in its files.
        if let Some(sandbox) = &missing_sandbox {
            if self.start(context, api, node, image, OWN_PULL).await? == Some(Verdict::Works) {
                return Ok(None);
            }
            let pulled = context.call(node, ImagePull::call(vec![sandbox.clone()])).await?;
            if let Some(reason) = pulled.refused.get(sandbox) {
                return Ok(Some(format!(
                    "its container runtime lacks the sandbox image {sandbox}, and cannot pull it: {reason}"
                )));
            }
        }

        Ok(match self.start(context, api, node, image, START).await? {
            Some(Verdict::Fails(reason) | Verdict::Unsteady(reason)) => {
                Some(format!("a test pod does not start: {reason}"))
            }
            Some(Verdict::Works | Verdict::NotChecked(_) | Verdict::Absent(_)) | None => None,
        })
    }

    /// Starts a test pod, unless no image is known, or the user does without the test.
    async fn start(
        &self,
        context: &Context,
        api: &Api,
        name: &str,
        image: Option<&String>,
        time: Duration,
    ) -> Result<Option<Verdict>, Error> {
        let Some(image) = image.filter(|_| self.test_pod.0) else { return Ok(None) };
        context.progress(format!("waiting for a test pod on node {name}"));

        let node = node::get(api, name).await?;
        Ok(Tester::new(context, api, name).try_runtime(&node, image, time).await?)
    }
}
