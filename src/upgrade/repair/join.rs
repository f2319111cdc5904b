//! Module `control_plane_join`: lets a host that was installed anew take the place of its former node.

use std::path::PathBuf;
use std::time::Duration;

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use serde_json::json;

use crate::actions::{
    Action, ClusterEffect, Context, Declaration, Error, Locking, Outcome, Repeat,
};
use crate::kubernetes::node::Taint;
use crate::kubernetes::poll::{Check, Poll};
use crate::kubernetes::{Api, Node, node};
use crate::upgrade::cluster::{self, ClusterContext};
use crate::upgrade::edits::edit_plan;
use kup_host::module_utils::args::{Text, TextList};
use kup_host::module_utils::{Needs, SchemaOf, needs_nothing, schema_of};
use kup_node::cluster_configuration::ClusterConfiguration;
use kup_node::join_host::{Description, JoinHost};

/// Number of seconds within which the cluster notices that a node has lost its kubelet.
const NOTICED: Duration = Duration::from_secs(120);
/// Beginning of the keys of labels and taints for the role of a node.
const ROLE: &str = "node-role.";

/// Runs `kubeadm join` for a control plane node whose etcd member was removed. It gets the CAs, patches and other
/// files of `source`, which are in no result. An existing Node keeps its labels and taints; a new one gets
/// the taints for the role of `source`.
#[derive(Debug, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub(crate) struct ControlPlaneJoin {
    /// `checked` only fails if the host cannot join, and returns the cluster's `version`.
    state: State,
    /// Name of the host and of its node.
    host: Text,
    /// A healthy control plane node.
    source: Text,
    /// URL of the former member, whose address the node keeps if the host has it.
    #[serde(default)]
    peer_url: Text,
    /// Directory with kubeadm's patches on the hosts. Default: none.
    patches: Option<Text>,
    /// Names of preflight checks whose errors are treated as warnings.
    #[serde(default)]
    ignore_preflight_errors: TextList,
}

#[derive(Clone, Copy, Debug, PartialEq, Deserialize, JsonSchema)]
#[serde(rename_all = "lowercase")]
enum State {
    Checked,
    Joined,
}

#[derive(Serialize, JsonSchema)]
struct Checked {
    /// For `checked`: the version of the cluster.
    version: String,
}

impl Action for ControlPlaneJoin {
    const DECLARATION: Declaration = Declaration::new(
        "control_plane_join",
        Repeat::Converges,
        Locking::TakesUnless(&["checked"]),
        ClusterEffect::Changes,
    )
    .step();
    const NEEDS: Needs<Self> = needs_nothing();
    const ONCE: bool = true;
    const RESULTS: &'static [SchemaOf] = &[schema_of::<Checked>];

    async fn run(self, context: &Context) -> Result<Outcome, Error> {
        let (api, host) = (cluster::api(context).await?, &self.host.0);
        let patches = || self.patches.as_ref().map(|directory| PathBuf::from(&directory.0));
        let bundle = context.call(&self.source.0, JoinHost::bundle(patches())).await?;
        let own = context.call(host, JoinHost::describe(None)).await?;

        if self.state == State::Checked {
            let cluster =
                edit_plan::read_maps(&api).await?.map_err(Error::failed)?.configuration.cluster;
            let version = check(&own, &cluster)
                .map_err(|why| Error::failed(format!("cannot join {host}: {why}")))?;
            return Ok(Outcome::from_output(&Checked { version }));
        }
        if context.check {
            return Ok(Outcome::changed(true));
        }
        let names = context.node_names().await;
        let name = names.node(host);
        let mut registration =
            json!({"name": name, "ignorePreflightErrors": self.ignore_preflight_errors});
        let former = former_node(context, &api, name, own.is_node).await?;
        let source = node::find(&api, names.node(&self.source.0)).await?;
        if let Some(taints) = role_taints(former, source) {
            registration["taints"] = json!(taints);
        }

        context.progress(format!("running kubeadm join on {host}"));
        let mut others = Vec::new();
        for other in cluster::control_plane_names(context).iter().filter(|other| *other != host) {
            match context.call(other, JoinHost::describe(patches())).await {
                Ok(description) => others.push(description.patches),
                // It can be lost too, and wait for its own replacement.
                Err(error) => context.urgent(format!(
                    "cannot read the edits of {other}, so {host} may lack them: {}",
                    error.message()
                )),
            }
        }
        let address = self.peer_url.0.split_once("://").and_then(|(_, rest)| rest.rsplit_once(':'));
        let address = address.map(|(address, _)| address.trim_matches(['[', ']']).to_owned());

        let join = JoinHost::join_with(patches(), bundle, others, registration, address);
        context.perform(host, join).await
    }
}

/// Returns the version of the cluster, or the reason why the host cannot join it.
fn check(host: &Description, cluster: &ClusterConfiguration) -> Result<String, String> {
    let cluster = cluster.fields();
    let version = cluster.kubernetes_version.trim_start_matches('v');
    if host.is_node {
        return Err("it has a kubelet of a cluster, but no manifest of etcd\n\
                    hint: restore the manifest, or run kubeadm reset on the host"
            .to_owned());
    }
    if host.kubeadm.as_deref() != Some(version) {
        let found =
            host.kubeadm.as_ref().map_or("no kubeadm".to_owned(), |own| format!("kubeadm {own}"));
        return Err(format!(
            "it has {found}\nhint: install a container runtime, and kubeadm, kubelet and kubectl {version}"
        ));
    }
    match cluster.control_plane_endpoint.as_str() {
        "" => Err("the cluster has no controlPlaneEndpoint".to_owned()),
        _ => Ok(version.to_owned()),
    }
}

/// Returns the taints for the role of a node. Without a list, kubeadm adds its own taint.
fn role_taints(former: Option<Node>, source: Option<Node>) -> Option<Vec<Taint>> {
    // A Node that kubeadm has not marked yet says nothing about its role.
    let is_marked = |node: &Node| node.labels().any(|(key, _)| key.starts_with(ROLE));
    let mut taints = former.into_iter().chain(source).find(is_marked)?.spec.taints;
    taints.retain(|taint| taint.key.starts_with(ROLE));
    Some(taints)
}

/// Returns the Node, if there is one, when it is not Ready: kubeadm would refuse its name.
async fn former_node(
    context: &Context,
    api: &Api,
    name: &str,
    has_joined: bool,
) -> Result<Option<Node>, Error> {
    let poll = Poll::new(NOTICED, Duration::from_secs(1));
    let check = || async {
        let node = node::find(api, name).await?;
        Ok::<_, Error>(Check::new(has_joined || !node.as_ref().is_some_and(Node::is_ready), node))
    };
    if let Check::Done(node) = poll
        .until(check, |_| context.progress(format!("waiting until {name} is not Ready")))
        .await?
    {
        return Ok(node);
    }
    Err(Error::failed(format!("cannot join {name}: another host runs a node of this name")))
}

#[cfg(test)]
mod tests {
    use super::*;

    const KEY: &str = "node-role.kubernetes.io/control-plane";

    fn control_plane(taints: &[&str]) -> Node {
        let taints: Vec<_> = taints.iter().map(|key| json!({"key": key})).collect();
        let node = json!({"metadata": {"labels": {KEY: ""}}, "spec": {"taints": taints}});
        Node::read(&node).expect("a node")
    }

    #[test]
    fn node_gets_its_former_taints_or_those_of_the_source() {
        let keys = |former| {
            let source = control_plane(&[KEY, "node.kubernetes.io/unschedulable"]);
            let taints = role_taints(former, Some(source)).expect("a list");
            taints.into_iter().map(|taint| taint.key).collect::<Vec<_>>()
        };

        assert_eq!(keys(Some(control_plane(&["node.kubernetes.io/unreachable"]))), [""; 0]);
        assert_eq!(keys(None), [KEY]);
        assert_eq!(keys(Some(Node::default())), [KEY]);
        assert_eq!(role_taints(None, None), None);
    }
}
