//! Module `node_membership`: carries the cluster's nodes over a restore of etcd, whose snapshot has those of an earlier time.

mod correction;
pub(super) mod preview;
mod registration;

use std::collections::BTreeSet;
use std::time::Duration;

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use self::preview::Snapshot;
use crate::actions::call::on_hosts;
use crate::actions::{
    Action, ClusterEffect, Context, Declaration, Error, Locking, Outcome, Repeat,
};
use crate::kubernetes::health::Reach;
use crate::kubernetes::node;
use crate::upgrade::cluster::roster;
use crate::upgrade::cluster::{self, ClusterContext};
use crate::upgrade::inventory::{CONTROL_PLANES, WORKERS};
use kup_host::module_utils::args::{Text, TextList};
use kup_host::module_utils::{Needs, SchemaOf, needs_nothing, schema_of};
use kup_host::paths;
use kup_node::kubelet_status::KubeletStatus;
use kup_node::roster_host::{Roster, RosterHost};

/// Time for an answer of a host or of the API. The controllers are stopped meanwhile.
const PATIENCE: Duration = Duration::from_secs(15);

/// Keeps the cluster's [nodes](../guides/recover.md#nodes-that-have-left-or-joined) through a restore of etcd on the hosts of the
/// play. In check mode, only `compared` does anything.
#[derive(Debug, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub(crate) struct NodeMembership {
    /// Action: `compared` describes how the Nodes differ from those of a snapshot. `recorded` stores them before the control
    /// plane stops. `restored` deletes those that had left and creates those that had joined, before the controllers start.
    /// `completed` follows the restart of the kubelets: it completes the Nodes that have registered by themselves, and reports
    /// the doubtful ones.
    state: Step,
    /// For `compared`: the snapshot on this machine. Default: none.
    #[serde(default)]
    snapshot: Text,
    /// For `restored`: hosts that do not count as nodes, even if their kubelet runs. Default: none.
    #[serde(default)]
    left: TextList,
    /// For `restored`: Nodes that the user has declared gone. Default: none.
    #[serde(default)]
    gone: TextList,
}

#[derive(Clone, Copy, Debug, PartialEq, Deserialize, JsonSchema)]
#[serde(rename_all = "lowercase")]
enum Step {
    Compared,
    Recorded,
    Restored,
    Completed,
}

#[derive(Serialize, JsonSchema)]
struct Differences {
    /// For `compared`: the differences and their consequences, one sentence each.
    lines: Vec<String>,
}

/// The hosts of the inventory that are not nodes after a restore.
pub(crate) struct FormerNodes(pub Vec<String>);

impl Action for NodeMembership {
    const DECLARATION: Declaration = Declaration::new(
        "node_membership",
        Repeat::Converges,
        Locking::TakesUnless(&["compared"]),
        ClusterEffect::Changes,
    )
    .step();
    const NEEDS: Needs<Self> = needs_nothing();
    const ONCE: bool = true;
    const RESULTS: &'static [SchemaOf] = &[schema_of::<Differences>];

    async fn run(self, context: &Context) -> Result<Outcome, Error> {
        match self.state {
            Step::Compared => Box::pin(self.compare(context)).await,
            _ if context.check => Ok(Outcome::default().proving(FormerNodes(self.left.0))),
            Step::Recorded => Box::pin(record(context)).await,
            Step::Restored => Box::pin(self.restore(context)).await,
            Step::Completed => Box::pin(complete(context)).await,
        }
    }
}

impl NodeMembership {
    async fn compare(&self, context: &Context) -> Result<Outcome, Error> {
        let path = paths::expand_home(&self.snapshot.0);
        let snapshot = tokio::task::spawn_blocking(move || Snapshot::read(&path)).await;

        // The check of the snapshot reports one that cannot be read.
        let Ok(Some(snapshot)) = snapshot else {
            return Ok(Outcome::from_output(&Differences { lines: Vec::new() }));
        };
        let before = context.clusters().run().before_restore.clone().unwrap_or_default();
        let lines = preview::lines(context, &snapshot, before.roster.as_ref(), &[]).await;
        Ok(Outcome::from_output(&Differences { lines }))
    }

    async fn restore(&self, context: &Context) -> Result<Outcome, Error> {
        let api = cluster::api(context).await?;
        let roster = roster::remembered(&context.session, &api).await?;
        let outsiders = match &roster {
            Some(roster) => Outsiders::find(context, roster, &self.left.0).await,
            None => Outsiders { former: self.left.0.clone(), ..Outsiders::default() },
        };

        let nodes = node::all(&api).await?;
        let steps = correction::steps(&nodes, roster.as_ref(), &outsiders.returning, &self.gone.0);
        let warnings = correction::apply(context, &api.with_patience(PATIENCE), &steps).await;
        Ok(Outcome::changed(!steps.is_empty())
            .with_warnings(warnings)
            .proving(FormerNodes(outsiders.former)))
    }
}

async fn record(context: &Context) -> Result<Outcome, Error> {
    let hosts = cluster::hosts_in(context, "ansible_play_hosts");
    let api = roster::ready_api(context).await;
    let roster = roster::read(context, &hosts, api.as_ref()).await;

    let before = roster::updated(&context.session, roster, Reach::new());
    let warnings = store(context, hosts, before.roster.as_ref()).await;
    Ok(Outcome::default().with_warnings(warnings).proving(before))
}

async fn complete(context: &Context) -> Result<Outcome, Error> {
    let api = cluster::api(context).await?;
    let roster = roster::remembered(&context.session, &api).await?;

    let is_changed = registration::complete(context, &api, roster.as_ref()).await?;
    let mut warnings = Vec::new();
    if roster.is_none() {
        warnings.extend(registration::report_silent(context, &api).await?);
    } else {
        warnings.extend(store(context, cluster::control_plane_names(context), None).await);
    }
    Ok(Outcome::changed(is_changed).with_warnings(warnings))
}

/// Writes or deletes the record on some hosts, and returns warnings. Only a second try needs it, and the disk may be full.
async fn store(context: &Context, hosts: Vec<String>, roster: Option<&Roster>) -> Vec<String> {
    let calls = hosts.iter().map(|host| async move {
        let error = context.perform(host, RosterHost::store(roster.cloned())).await.err()?;
        Some(format!("cannot update the record of the Nodes on {host}: {}", error.message()))
    });
    on_hosts(calls.collect()).await.into_iter().flatten().collect()
}

/// Returns the hosts of the inventory that are meant to be nodes, each once.
fn inventory_hosts(context: &Context) -> BTreeSet<String> {
    [CONTROL_PLANES, WORKERS]
        .into_iter()
        .flat_map(|group| context.session.hosts.group(group))
        .collect()
}

/// The hosts of the inventory whose Node the API has not shown.
#[derive(Debug, Default)]
struct Outsiders {
    /// Nodes whose kubelet still runs, as after a deletion by mistake. Its restart would register them in any case.
    returning: BTreeSet<String>,
    /// The other hosts.
    former: Vec<String>,
}

impl Outsiders {
    /// Asks those hosts, except the ones that have `left`.
    async fn find(context: &Context, roster: &Roster, left: &[String]) -> Self {
        let names = context.node_names().await;
        let mut hosts =
            context.session.hosts.within_limit(Vec::from_iter(inventory_hosts(context)));
        hosts.retain(|host| !roster.nodes.contains_key(names.node(host)));

        let questions = hosts.into_iter().map(|host| async move {
            let node = if left.contains(&host) { None } else { running_node(context, &host).await };
            (host, node)
        });
        let mut found = Self::default();
        for (host, node) in on_hosts(questions.collect()).await {
            match node {
                Some(node) => found.returning.extend([node]),
                None => found.former.push(host),
            }
        }
        found
    }
}

/// Returns the node of a host, if the host answers and its kubelet runs.
async fn running_node(context: &Context, host: &str) -> Option<String> {
    let answer = tokio::time::timeout(PATIENCE, context.call(host, KubeletStatus::call())).await;
    let status = answer.ok()?.ok()?;
    status.seconds.and(status.node)
}
