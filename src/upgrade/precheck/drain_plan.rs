//! Module `drain_plan`: the part of the precheck that every procedure with drains needs.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use jiff::Timestamp;
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use super::arguments::{Order, PlanningArguments};
use super::drains::evicted::drained_pods;
use super::drains::settings::DrainSettings;
use super::drains::{self, batches, pools, stateful};
use super::finding::merge;
use super::finding::{Id, Severity};
use super::next_start::resolver;
use super::{FINDINGS_WIDTH, Finding, Ignore, Plan, Report, World, collect, host_work, losses};
use crate::actions::{
    Action, ClusterEffect, Context, Declaration, Error, Locking, Outcome, Repeat, output,
};
use crate::kubernetes::Api;
use crate::kubernetes::poll::{Check, Poll};
use crate::upgrade::cluster::k8s::drain_arguments::DrainArguments;
use crate::upgrade::cluster::{self, ClusterContext, Roles};
use crate::upgrade::plan::usual_roles;
use kup_host::module_utils::args::{Flag, TextList};
use kup_host::module_utils::{Proof, SchemaOf, schema_of};
use kup_host::version::Version;

/// Interval between checks while data may recover.
const PAUSE: Duration = Duration::from_secs(5);

/// Plans the drains of some nodes of the play. The result has the order of the `workers`, the sizes of their batches for the
/// keyword `serial`, and `lines` about Services that will be down. Fails for the same obstacles to drains as `precheck`.
#[derive(Debug, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub(crate) struct DrainPlan {
    /// Nodes that are drained.
    nodes: TextList,
    #[serde(flatten)]
    planning: PlanningArguments,
    #[serde(flatten)]
    drain: DrainArguments,
    /// With `room`, a worker with a database's primary follows the workers with its peers. Otherwise the workers keep the order of the
    /// inventory, as far as the batches allow. Default: `inventory`.
    #[serde(default)]
    order: Order,
    /// The drains repair the cluster: workers that are not Ready come first, and nothing is refused. `settle` is only for
    /// Jobs without retries to finish. Default: false.
    #[serde(default)]
    repair: Flag,
    /// Only announce drains that a repair can do without: the `lines` name the nodes that are drained, and those that are not
    /// because something could be lost. Default: false.
    #[serde(default)]
    optional: Flag,
    /// Pods without a controller are evicted, as in kubectl_drain. Default: false.
    #[serde(default)]
    force: Flag,
    /// Pods with emptyDir volumes are evicted, as in kubectl_drain. Default: true.
    #[serde(default = "Flag::yes")]
    delete_emptydir_data: Flag,
}

impl Action for DrainPlan {
    const DECLARATION: Declaration =
        Declaration::new("drain_plan", Repeat::Reads, Locking::None, ClusterEffect::None).step();
    const RESULTS: &'static [SchemaOf] = &[schema_of::<Drains>, schema_of::<Lost>];
    const ONCE: bool = true;
    const INTERRUPTIBLE: bool = true;
    const NAMES_CLUSTER: bool = true;

    async fn run(self, context: &Context) -> Result<Outcome, Error> {
        let ignore = Ignore::from_names(&self.planning.ignore.0).map_err(Error::failed)?;
        let api = cluster::api(context).await?;
        let of_play = context.nodes_in("ansible_play_hosts_all").await;
        let mut selections = self.planning.selections(&self.drain);
        if self.repair.0 {
            selections.conditions = &[];
        }
        let reviewed = selections.review(context).await?;
        let poll = Poll::new(self.planning.settle.seconds(), PAUSE);
        let now = Timestamp::now();
        let check = || async {
            let (world, mut findings) = self.examine(context, &api, &of_play, now).await?;
            findings.extend(reviewed.findings.clone());
            let report = Report::from_world(&world, findings, &ignore);
            let may_pass = match self.repair.0 {
                true => !report.forecast.awaited_jobs.is_empty(),
                false => report.may_heal(),
            };
            Ok::<_, Error>(Check::new(!may_pass, (world, report)))
        };
        let settled =
            poll.until(check, |_| context.progress("waiting for pods and data to recover"));
        let (world, report) = settled.await?.into_state();
        if self.optional.0 {
            let lines = losses::optional_drains(&world, &report, &self.nodes.0);
            return Ok(Outcome::default().with("lines", lines));
        }
        if report.errors > 0 && !self.repair.0 {
            return Err(Error::failed(format!(
                "cannot drain the nodes: {}\n{}hint: to continue anyway, add {}",
                report.counts(),
                report.stopping(FINDINGS_WIDTH),
                losses::options(report.findings.iter().filter(|finding| finding.stops()))
            )));
        }
        let line = |group: Vec<&Finding>| {
            let finding = group[0];
            let object = super::few(group.iter().map(|finding| &finding.object));
            // Only a repair gets here with errors, and they do not stop it.
            let severity = finding.severity.max(Severity::Warning);
            let line = Finding { severity, object, ..finding.clone() }.line();
            if finding.fix.is_empty() { line } else { format!("{line}; {}", finding.fix) }
        };
        let lines = merge(&report.findings).into_iter().map(line).chain(report.forecast.lines());
        let order = self.order(&world.plan).filter(|_| self.repair.0);
        let lines: Vec<_> = report
            .loss_lines()
            .into_iter()
            .chain(order)
            .chain(lines)
            .chain(reviewed.lines)
            .collect();
        let serial = world.plan.serial();
        let lost = Lost { lost: report.lost(&world) };
        let workers = world.plan.names.hosts(&world.plan.workers);
        let is_blocked = report.errors > 0 || report.possible_losses().next().is_some();
        let blocked = if is_blocked { self.nodes.0.clone() } else { Vec::new() };
        let (findings, losses): (Vec<_>, _) = report.unaccepted_losses().unzip();
        let drains = Drains {
            blocked,
            nodes: self.nodes.0,
            workers,
            serial,
            absent: world.absent(),
            losses,
            consent: losses::options(findings),
            lines,
        };
        Ok(output::proving(drains)?.with_output(&lost).proving(Proof::Lost(lost.lost)))
    }
}

/// The order of the drains.
#[derive(Clone, Debug, Default, Serialize, Deserialize, JsonSchema)]
pub(crate) struct Drains {
    /// Nodes that are drained.
    pub nodes: Vec<String>,
    /// All workers in their order, for the keyword `hosts`. Without a plan, a pattern for them.
    pub workers: Vec<String>,
    /// Sizes of their batches, for the keyword `serial`; empty without a plan.
    pub serial: Vec<usize>,
    /// Workers that the run leaves out, and that were not Ready when it began.
    #[serde(default)]
    pub absent: Vec<String>,
    /// The drained nodes, if a repair has found an obstacle that would stop another run, or a possible loss.
    #[serde(default)]
    pub blocked: Vec<String>,
    /// Sentences about the losses that a repair has found, and that the user has not accepted.
    #[serde(default)]
    pub losses: Vec<String>,
    /// The options that accept those losses.
    #[serde(default)]
    pub consent: String,
    /// The plan, as it is shown.
    pub lines: Vec<String>,
}

#[derive(Serialize, JsonSchema)]
struct Lost {
    /// Workloads whose pods will not come back, so that nothing waits for them.
    lost: BTreeSet<String>,
}

impl DrainPlan {
    /// Describes the batches of the workers, if there are several.
    fn order(&self, plan: &Plan) -> Option<String> {
        let batches = plan
            .batches
            .iter()
            .skip(plan.control_planes.len())
            .map(|batch| plan.names.hosts::<Vec<_>>(batch));
        let batches: Vec<_> = batches
            .filter(|hosts| hosts.iter().any(|host| self.nodes.0.contains(host)))
            .map(super::few)
            .collect();
        (batches.len() > 1)
            .then(|| format!("the workers are drained in these batches: {}", batches.join("; ")))
    }

    fn settings(&self) -> DrainSettings {
        self.planning.settings(&self.drain, self.force.0, self.delete_emptydir_data.0)
    }

    async fn examine(
        &self,
        context: &Context,
        api: &Api,
        of_play: &[String],
        now: Timestamp,
    ) -> Result<(World, Vec<Finding>), Error> {
        let names = context.node_names().await;
        let Roles { control_planes, mut workers } = names.roles(&usual_roles(context));
        let cluster = collect::workloads(api).await?;
        if self.repair.0 {
            // Data that have a copy there cannot recover before.
            workers.sort_by_cached_key(|host| {
                cluster.nodes.iter().any(|node| node.name() == host && node.is_ready())
            });
        }
        let mut plan = Plan {
            control_planes,
            workers,
            drain: self.settings(),
            drained: Some(names.nodes(&self.nodes.0)),
            pools: pools::resolve(context, &names, &self.planning.pools)?,
            canary: self.planning.canary.as_ref().map(|canary| names.node(&canary.0).to_owned()),
            keeps_order: self.repair.0 || self.order == Order::Inventory,
            names,
            ..Plan::default()
        };
        plan.select(of_play);
        let target = Version::parse(&cluster.version).ok_or_else(|| {
            Error::failed(format!("cannot read the cluster's version '{}'", cluster.version))
        })?;
        let hosts = BTreeMap::new();
        let mut world = World { target, plan, cluster: Ok(cluster), hosts, edits: None, now };
        batches::arrange(&mut world, &self.planning.serial.0);
        // A repair does not wait for hosts that may be down.
        drains::collect(context, api, &mut world, if self.repair.0 { &[] } else { of_play }).await;

        if let Ok(cluster) = &mut world.cluster {
            cluster.add_unread(context.requests().take_unread());
        }
        let mut findings = Vec::new();
        if let Ok(cluster) = &world.cluster
            && !self.nodes.0.is_empty()
        {
            findings = drains::check(&world, cluster);
            findings.extend(cluster.unread_finding());
            if drained_pods(&world, cluster).is_empty() {
                // The webhook may wait for the node that this run repairs.
                findings.retain(|finding| finding.id != Id::WebhookBlocksPods);
            }
            if !self.repair.0 {
                findings.extend(stateful::manual_checks(&world, cluster));
                findings.extend(resolver::examine(context, api, &world, cluster, of_play).await);
            }
        }
        findings.extend(host_work::findings(&self.planning.host_work));
        if !self.repair.0 {
            findings.extend(super::roles::check(context, &world));
        }
        Ok((world, findings))
    }
}
