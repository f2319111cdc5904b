//! Module `control_plane_join`: lets a host that was installed anew take the place of its former node.

use std::time::Duration;

use schemars::JsonSchema;
use serde::Deserialize;
use serde_json::{Value as Json, json};

use super::ask;
use crate::actions::{
    Action, ClusterEffect, Context, Declaration, Error, Locking, Outcome, Repeat, cluster,
};
use crate::kubernetes::{Api, is_ready, node};
use crate::upgrade::edits::edit_plan;
use kup_host::module_utils::args::{Text, TextList};

const HOST: &str = "join_host";
/// Number of seconds within which the cluster notices that a node has lost its kubelet.
const NOTICED: usize = 120;

/// Runs `kubeadm join` for a control plane node whose member of etcd was removed. It gets the authorities, patches and other
/// files of `source`, which are in no result. An existing Node keeps its labels and taints.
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

impl Action for ControlPlaneJoin {
    const DECLARATION: Declaration = Declaration::new(
        "control_plane_join",
        Repeat::Converges,
        Locking::TakesUnless(&["checked"]),
        ClusterEffect::Changes,
    );
    const ONCE: bool = true;

    async fn run(self, context: &Context) -> Result<Outcome, Error> {
        let (api, host) = (cluster::api(context, None, None).await?, &self.host.0);
        let collect = (HOST, json!({"state": "collected", "patches": self.patches}));
        let bundle: Json = ask(context, &self.source.0, collect, "bundle").await?;
        let own = Json::from(
            cluster::call(context, host, HOST, json!({"state": "described"})).await?.result,
        );
        if self.state == State::Checked {
            let cluster =
                edit_plan::read_maps(&api).await?.map_err(Error::failed)?.configuration.cluster;
            let version = check(&own, &cluster)
                .map_err(|why| Error::failed(format!("cannot join {host}: {why}")))?;
            return Ok(Outcome::default().with("version", version));
        }
        if context.check {
            return Ok(Outcome::changed(true));
        }
        let mut registration =
            json!({"name": host, "ignorePreflightErrors": self.ignore_preflight_errors});
        if let Some(node) = former_node(context, &api, host, own["is_node"] == true).await? {
            // kubeadm adds its own taint unless it gets a list.
            let taints = node["spec"]["taints"].as_array().into_iter().flatten();
            let is_of_role = |taint: &&Json| {
                taint["key"].as_str().is_some_and(|it| it.starts_with("node-role."))
            };
            registration["taints"] = taints.filter(is_of_role).cloned().collect();
        }
        let mut others = Vec::new();
        for other in cluster::control_plane_names(context).iter().filter(|other| *other != host) {
            let describe = (HOST, json!({"state": "described", "patches": self.patches}));
            others.extend(ask::<Json>(context, other, describe, "patches").await.ok());
        }
        let address = self.peer_url.0.split_once("://").and_then(|(_, rest)| rest.rsplit_once(':'));
        let arguments = json!({
            "state": "joined",
            "bundle": bundle,
            "others": others,
            "patches": self.patches,
            "registration": registration,
            "address": address.map(|(address, _)| address.trim_matches(['[', ']'])),
        });
        cluster::call(context, host, HOST, arguments).await
    }
}

/// Returns the version of the cluster, or the reason why the host cannot join it.
fn check(host: &Json, cluster: &Json) -> Result<String, String> {
    let version = cluster["kubernetesVersion"].as_str().unwrap_or_default().trim_start_matches('v');
    if host["is_node"] == true {
        return Err("it has a kubelet of a cluster, but no manifest of etcd\n\
                    hint: restore the manifest, or run kubeadm reset on the host"
            .to_owned());
    }
    if host["kubeadm"] != version {
        let found =
            host["kubeadm"].as_str().map_or("no kubeadm".to_owned(), |it| format!("kubeadm {it}"));
        return Err(format!(
            "it has {found}\nhint: install a container runtime, and kubeadm, kubelet and kubectl {version}"
        ));
    }
    match cluster["controlPlaneEndpoint"].as_str() {
        None | Some("") => Err("the cluster has no controlPlaneEndpoint".to_owned()),
        Some(_) => Ok(version.to_owned()),
    }
}

/// Returns the Node, if there is one, when it is not Ready: kubeadm would refuse its name.
async fn former_node(
    context: &Context,
    api: &Api,
    name: &str,
    has_joined: bool,
) -> Result<Option<Json>, Error> {
    for _ in 0..NOTICED {
        match node::get(api, name).await {
            Err(error) if error.is_not_found() => return Ok(None),
            Ok(node) if is_ready(&node) && !has_joined => {
                context.progress(format!("waiting until {name} is not Ready"));
            }
            node => return Ok(Some(node?)),
        }
        tokio::time::sleep(Duration::from_secs(1)).await;
    }
    Err(Error::failed(format!("cannot join {name}: another host runs a node of this name")))
}
