//! Module `rollback_plan`: determines the extent of an upgrade and the steps to roll it back.

use std::collections::BTreeMap;
use std::time::Duration;

use jiff::Timestamp;
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use serde_json::json;

use super::input::Node;
use super::objects::Recorded;
use super::{
    Case, Host, Plan, World, backups, consent, losses, manifests, nodes, packages, preview, stopped,
};
use crate::actions::call::on_hosts;
use crate::actions::{
    Action, ClusterEffect, Context, Declaration, Error, Failure, Locking, Milestone, Outcome, Part,
    Repeat, output,
};
use crate::events::EXPLANATION;
use crate::kubernetes::cluster::Cluster;
use crate::kubernetes::{Api, ApiError, discovery, node};
use crate::upgrade::cluster::diagnosis;
use crate::upgrade::cluster::{self, ClusterContext, Roles};
use crate::upgrade::plan::{apiservers, cluster_configuration, system_pods};
use crate::upgrade::precheck::{Ignore, few};
use kup_host::module_utils::PlannedStep;
use kup_host::module_utils::args::{Flag, Text, TextList};
use kup_host::module_utils::programs::SAVED_STATES;
use kup_host::module_utils::{SchemaOf, schema_of};
use kup_node::changes::Side;
use kup_node::etcd_status::EtcdStatus;
use kup_node::host_state::HostState;
use kup_node::kubelet_status::KubeletStatus;

/// Number of attempts to reach the API, and the delay between them.
const TRIES: usize = 6;
const PAUSE: Duration = Duration::from_secs(3);
/// Minutes that the rollback of a node takes, for the progress line.
const MINUTES_PER_NODE: u64 = 1;

/// Reads the saved states, the hosts and the cluster, and returns the rollback case and its steps.
/// Changes nothing.
#[derive(Debug, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub(crate) struct RollbackPlan {
    /// Inventory group with the control plane nodes. Default: `kube_control_plane`.
    #[serde(default = "cluster::control_plane_group")]
    control_planes: Text,
    /// Inventory group with the workers; control plane nodes in it are ignored. Default:
    /// `kube_node`.
    #[serde(default = "cluster::worker_group")]
    workers: Text,
    /// Directory with the saved states on the hosts. Default: `/var/lib/kup-play/backup`.
    #[serde(default = "folder")]
    folder: Text,
    /// Directory on this machine that contains one subdirectory per backup. Backups next to the built-in playbooks of any
    /// version are found too, and those whose location the hosts know.
    backups: String,
    /// Directory of the backup to use. Default: the latest matching one in `backups`.
    backup: Option<String>,
    /// Version to roll back to. Default: the latest saved version that is older than the newest
    /// version in the cluster.
    version: Option<Text>,
    /// Rollback case; `C` forces a restore of etcd. Default: the case that the state of the cluster
    /// requires.
    case: Option<Case>,
    /// Restore only what the upgrade has changed, and keep later changes; this side wins where both have changed a value.
    /// Nodes that have joined or left are then part of the plan. Default: restore everything as it was saved.
    prefer: Option<Side>,
    /// Patterns of the objects that the playbook restores. Default: unknown, so the backup is required.
    objects: Option<TextList>,
    /// Return the reasons why a rollback is not possible as `problems`, instead of failing. Default: false.
    #[serde(default)]
    tolerant: Flag,
    /// Check that the hosts can get the previous packages. Default: false.
    #[serde(default)]
    check_packages: Flag,
    /// Findings of that check to ignore: an id, or `ID:OBJECT`. Default: none.
    #[serde(default)]
    ignore: TextList,
}

/// The plan of a rollback, as it is shown.
#[derive(Debug, Serialize, Deserialize, JsonSchema)]
pub(crate) struct Rollback {
    /// The steps and the case, as they are shown.
    #[serde(default)]
    table: Vec<String>,
    #[serde(flatten)]
    pub plan: Plan,
    /// The case and its reasons, or the problems.
    msg: String,
    /// The notes, the conflicts, and the changes that are kept.
    lines: Vec<String>,
    /// Hosts of the inventory that are not nodes any more.
    left: Vec<String>,
    /// Whether it completes a restore of etcd whose loss was accepted, and since which no API server has run.
    #[serde(default)]
    completes_restore: bool,
}

fn folder() -> Text {
    Text(SAVED_STATES.to_owned())
}

impl Action for RollbackPlan {
    const DECLARATION: Declaration =
        Declaration::new("rollback_plan", Repeat::Reads, Locking::None, ClusterEffect::None)
            .with_part(Part::Rollback)
            .step();
    const RESULTS: &'static [SchemaOf] = &[schema_of::<Rollback>];
    const ONCE: bool = true;
    const INTERRUPTIBLE: bool = true;
    const NAMES_CLUSTER: bool = true;

    async fn run(self, context: &Context) -> Result<Outcome, Error> {
        let given = self.version.as_ref().map(|text| text.0.as_str()).filter(|t| !t.is_empty());

        let of_play = cluster::hosts_in(context, "ansible_play_hosts_all");
        let Roles { mut control_planes, mut workers } =
            Roles::from_groups(context, &self.control_planes.0, &self.workers.0);
        let inventory = [control_planes.as_slice(), &workers].concat();
        workers.retain(|host| of_play.contains(host));
        let unselected = control_planes.extract_if(.., |host| !of_play.contains(host)).collect();
        let all = control_planes.iter().chain(&workers).cloned().collect();
        let (hosts, unselected, api, names) = tokio::join!(
            self.hosts(context, all),
            self.hosts(context, unselected),
            self.api(context),
            context.node_names()
        );
        let (cluster, nodes) = match &api {
            Ok(api) => read_cluster(api).await.map_or_else(
                |error| (Err(error.to_string()), BTreeMap::new()),
                |(now, nodes)| (Ok(now), nodes),
            ),
            Err(reason) => (Err(reason.clone()), BTreeMap::new()),
        };
        let mut world = World {
            control_planes,
            workers,
            hosts,
            cluster,
            unselected: unselected.into_iter().map(|(name, host)| (name, host.ok())).collect(),
            configured: None,
            backups: Vec::new(),
            named: self.named().is_some(),
            alternatives: Vec::new(),
            wanted: None,
            case: self.case,
            time: Timestamp::now(),
            prefer: self.prefer,
            objects: self.objects.clone().map_or_else(|| vec!["*".to_owned()], |objects| objects.0),
            recorded: None,
            unreadable: BTreeMap::new(),
            nodes: nodes
                .into_iter()
                .map(|(name, node)| (names.host(&name).to_owned(), node))
                .collect(),
            inventory,
            names,
        };
        world.wanted = given.map(|text| world.resolve(text)).transpose()?;
        let plan = Box::pin(self.plan(context, api.as_ref().ok(), &mut world)).await?;
        let left: Vec<_> =
            world.hosts.keys().filter(|host| nodes::has_left(&world, host)).cloned().collect();
        match plan {
            Ok(plan) => outcome(plan, &world, left),
            Err(problems) => {
                let is_lost = |host: &str| {
                    context.clusters().silent_hosts.contains(host)
                        && !left.iter().any(|gone| gone == host)
                };
                if let Some(advice) = diagnosis::advice_for_lost_node(context, is_lost) {
                    let problems = problems.join("; ");
                    return Err(Error::Unreachable(format!(
                        "cannot roll back: {problems}\nhint: {advice}"
                    )));
                }
                let explanation = format!("cannot roll back:\n  {}", problems.join("\n  "));
                if !self.tolerant.0 {
                    let failure =
                        Failure::new(format!("cannot roll back: {}", problems.join("; ")));
                    return Err(failure
                        .with("problems", json!(problems))
                        .with(EXPLANATION, explanation)
                        .into());
                }
                let version =
                    world.version().map(|version| version.to_string()).unwrap_or_default();
                let current = world.current();
                let plan = Plan {
                    current,
                    version,
                    problems,
                    api: world.cluster.is_ok(),
                    ..Plan::default()
                };
                output::proving(Rollback {
                    table: Vec::new(),
                    plan,
                    msg: explanation,
                    lines: Vec::new(),
                    left,
                    completes_restore: false,
                })
            }
        }
    }
}

impl RollbackPlan {
    /// Adds what depends on the version to the world, and returns the plan or its problems.
    async fn plan(
        &self,
        context: &Context,
        api: Option<&Api>,
        world: &mut World,
    ) -> Result<Result<Plan, Vec<String>>, Error> {
        let options = context.repeated_options();
        if let Some(problem) = manifests::moved(manifests::of_selected(world), &options) {
            return Ok(Err(vec![problem]));
        }

        world.backups = match self.named() {
            Some(named) => vec![backups::named(named)?],
            None => backups::all(&self.backups, world, |text| context.urgent(text))?,
        };
        if world.named {
            world.alternatives = backups::all(&self.backups, world, drop).unwrap_or_default();
        }
        if let Some(api) = api.filter(|_| world.cluster.is_ok()) {
            world.configured = cluster_configuration(api).await?.version();
        }
        if let Some(version) = world.version() {
            if self.prefer.is_some() {
                world.recorded = Recorded::read(context, version).await?;
            }
            let kinds = world.unreadable_kinds(version);
            if let Some(api) = api.filter(|_| !kinds.is_empty()) {
                world.unreadable = losses::of_kinds(api, &kinds).await.unwrap_or_default();
            }
        }
        let mut plan = match Plan::from_world(world) {
            Ok(plan) => plan,
            problems => return Ok(problems),
        };
        if let (Case::C, Some(api), Ok(taken)) = (plan.case, api, plan.taken.parse()) {
            let written = losses::written_since(&api.clone().with_patience(PAUSE), taken).await;
            plan.losses =
                Some(written.unwrap_or_else(|error| {
                    format!("cannot list what the restore loses: {error}")
                }));
            plan.notes.extend(plan.losses.clone());
        }

        plan.notes.extend(manifests::notes(world));
        let mut problems = preview::add(context, api, world, &mut plan).await;
        problems.extend(manifests::lost_members(world, &plan, &options));
        if self.check_packages.0 {
            let ignore = Ignore::from_names(&self.ignore.0).map_err(Error::failed)?;
            problems.extend(packages::missing(context, &plan, &ignore).await?);
        }
        let refusal = consent::refusal(context, world, &plan)?;
        match context.check {
            true => plan.notes.extend(
                refusal.map(|reason| format!("warning: the rollback would stop: {reason}")),
            ),
            false => problems.extend(refusal),
        }
        Ok(if problems.is_empty() { Ok(plan) } else { Err(problems) })
    }

    async fn hosts(
        &self,
        context: &Context,
        names: Vec<String>,
    ) -> BTreeMap<String, Result<Host, String>> {
        let asked = names.into_iter().map(|name| async move {
            let host = self.host(context, &name).await;
            context.clusters().silent_hosts.record(&name, &host);
            (name, host.map_err(Error::message))
        });
        on_hosts(asked.collect()).await.into_iter().collect()
    }

    async fn host(&self, context: &Context, name: &str) -> Result<Host, Error> {
        let listed = context.call(name, HostState::list(Some(&self.folder.0))).await?;
        // An unresponsive member is one of the failures that a rollback has to handle.
        let etcd = context.call(name, EtcdStatus::call()).await.ok();

        let status = context.call(name, KubeletStatus::call()).await?;
        let host = Host {
            lacks_api_server: status.lacks_api_server,
            lacks_kubelet: status.seconds.is_none(),
            now: listed.now,
            certificates: listed.certificates,
            saved: listed.saved,
            joined: listed.joined,
            repository_switched: listed.repository_switched,
            has_no_member: etcd.as_ref().is_some_and(|status| status.local().is_none()),
            etcd: etcd.and_then(|status| status.etcd),
            ..Host::default()
        };
        Ok(host.with_missing(listed.missing_manifests))
    }

    /// Returns a client, or the reason why the API is not available.
    async fn api(&self, context: &Context) -> Result<Api, String> {
        let api = cluster::api(context).await;
        let api = api.map_err(Error::message)?;
        check_api(&api).await?;
        Ok(api)
    }

    fn named(&self) -> Option<&str> {
        self.backup.as_deref().filter(|named| !named.is_empty())
    }
}

/// Reads the description of the cluster with only its built-in kinds, and its nodes.
async fn read_cluster(api: &Api) -> Result<(Cluster, BTreeMap<String, Node>), ApiError> {
    let (mut cluster, foreign, nodes) =
        tokio::try_join!(Cluster::read(api), discovery::foreign_groups(api), node::all(api))?;
    cluster.served.retain(|kind| !foreign.contains(&kind.group));
    let apiservers = apiservers(&system_pods(api).await?);
    let nodes = nodes.iter().map(|node| {
        let created = node.metadata.creation_timestamp;
        let state = Node {
            created,
            kubelet: node.kubelet(),
            apiserver: apiservers.get(node.name()).copied(),
            is_ready: node.is_ready(),
        };
        (node.name().to_owned(), state)
    });
    Ok((cluster, nodes.collect()))
}

/// Checks that the API responds, with fewer retries than other requests, to detect an unavailable
/// API quickly.
async fn check_api(api: &Api) -> Result<(), String> {
    for _ in 1..TRIES {
        if api.ready().await.is_ok() {
            return Ok(());
        }
        tokio::time::sleep(PAUSE).await;
    }
    api.ready().await.map_err(|error| error.to_string())
}

fn outcome(mut plan: Plan, world: &World, left: Vec<String>) -> Result<Outcome, Error> {
    if let Err(why) = &world.cluster {
        plan.reasons.push(format!("the API does not respond: {why}"));
    }
    let word = match plan.case {
        Case::Nothing => "nothing to roll back".to_owned(),
        _ if world.control_planes.is_empty() => {
            format!("roll back only {} to {}", few(&world.workers), plan.kubelet_version)
        }
        Case::A => format!("roll back the packages to {}", plan.version),
        Case::B => format!("roll back to {} and keep the data", plan.version),
        Case::C => format!("roll back to {} and restore etcd", plan.version),
    };
    let msg = format!("{word}: {}", plan.reasons.join("; "));

    let winner = if world.prefer == Some(Side::Current) { "current" } else { "previous" };
    let conflicts = plan
        .conflicts
        .iter()
        .map(|change| format!("conflict in {change}: the {winner} value wins"));
    let lines =
        plan.notes.iter().cloned().chain(conflicts).chain(plan.kept_lines.clone()).collect();

    let (version, only) = match world.control_planes.is_empty() {
        true => (plan.kubelet_version.clone(), world.workers.clone()),
        false => (plan.then.last().unwrap_or(&plan.version).clone(), Vec::new()),
    };
    let milestone = Milestone::Rollback { version, only, steps: steps(&plan, world) };
    let source = (plan.case == Case::C).then(|| Milestone::RestoreSource {
        taken: plan.taken.clone(),
        losses: plan.losses.clone(),
    });
    Ok(output::proving(Rollback {
        table: super::steps::table(world, &plan, &msg),
        completes_restore: plan.case == Case::C && stopped::is_same_restore(world, &plan),
        plan,
        msg,
        lines,
        left,
    })?
    .with_milestones(source.into_iter().chain([milestone])))
}

/// Returns the nodes that are drained, in their order. Each of them is a step.
fn steps(plan: &Plan, world: &World) -> Vec<PlannedStep> {
    let hosts = world.workers.iter().chain(&plan.control_planes);
    let drained =
        hosts.filter(|host| plan.api && plan.hosts.get(*host).is_some_and(|back| back.kubelet));
    let step = |host: &String| PlannedStep {
        nodes: vec![world.names.node(host).to_owned()],
        minutes: MINUTES_PER_NODE,
        is_control_plane: world.control_planes.contains(host),
        ..PlannedStep::default()
    };
    drained.map(step).collect()
}
