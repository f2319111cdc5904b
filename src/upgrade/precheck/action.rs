//! Module `precheck`: finds problems that would prevent an upgrade before anything is changed.

use std::collections::BTreeSet;
use std::time::Duration;

use futures::future::join;
use jiff::Timestamp;

use super::arguments::{Order, Precheck};
use super::drains::{batches, pools};
use super::output::{Output, outcome};
use super::{Finding, Id, Ignore, Plan, Report, World, collect, hosts};
use crate::actions::{
    Action, ClusterEffect, Context, Declaration, Error, Locking, Outcome, Repeat,
};
use crate::kubernetes::poll::Poll;
use crate::upgrade::cluster::{self, ClusterContext};
use crate::upgrade::edits::{self, edit_plan};
use crate::upgrade::plan::{self, Request};
use crate::upgrade::precheck;
use kup_host::module_utils::{SchemaOf, schema_of};
use kup_node::emulation::Step;

/// Interval between checks while temporary problems may resolve themselves.
const PAUSE: Duration = Duration::from_secs(5);

impl Action for Precheck {
    const DECLARATION: Declaration =
        Declaration::new("precheck", Repeat::Reads, Locking::None, ClusterEffect::None);
    const ONCE: bool = true;
    const INTERRUPTIBLE: bool = true;
    const NAMES_CLUSTER: bool = true;
    const RESULTS: &'static [SchemaOf] = &[schema_of::<Report>, schema_of::<Output>];

    async fn run(self, context: &Context) -> Result<Outcome, Error> {
        let (plan, mut review) = self.review_settings(context).await?;
        let mut world = self.observe(context, plan, &review).await;
        if precheck::nodes::retire_departed(context, &world) {
            let plan;
            (plan, review) = self.review_settings(context).await?;
            world = self.observe(context, plan, &review).await;
        }
        review.later = self.later_findings(context, &world, &review.names).await;
        let mut report = self.settle(context, &mut world, &review).await;

        let mut has_pulled = false;
        if self.pull_images.0 && !context.check {
            has_pulled = hosts::pull(context, &mut world, &report).await;
            report = review.report(context, &world);
        }

        let slow = report.findings.iter().filter(|finding| finding.id == Id::EtcdDiskSlow);
        let slow: Vec<_> =
            slow.map(|finding| world.plan.names.host(&finding.object).to_owned()).collect();
        *context.clusters().slow_disks.lock().await = slow;

        let output = Output::new(&world, &report);
        // The data of a large cluster take more memory than all else.
        drop(world);
        let work = output.upgrade.as_ref().map(|plan| plan.milestone(&plan::usual_roles(context)));
        Ok(outcome(&report, has_pulled, &output)?.with_milestones(work))
    }
}

/// The parts of a precheck that do not change while it waits for the cluster.
struct Review {
    ignore: Vec<Ignore>,
    /// Nodes that belong to both the play and the upgrade.
    names: Vec<String>,
    edits: edits::Settings,
    /// Findings about the settings and about alerts.
    findings: Vec<Finding>,
    /// Sentences about the objects that the settings select.
    conditions: Vec<String>,
    /// Findings about the last version of an upgrade in steps.
    later: Vec<Finding>,
    /// Whether the hosts pull their images.
    pulls: bool,
}

impl Review {
    fn report(&self, context: &Context, world: &World) -> Report {
        let mut findings = precheck::check(world);
        findings.extend(super::roles::check(context, world));
        findings.extend(
            context.clusters().membership.departures().iter().map(precheck::nodes::departed),
        );

        // A finding about the next version has the same cause, unless only the later one is an error.
        let key = |finding: &Finding| (finding.id, finding.object.clone(), finding.severity);
        let known: BTreeSet<_> = findings.iter().map(key).collect();
        let later = self.later.iter().filter(|later| !known.contains(&key(later)));
        findings.extend(later.chain(&self.findings).cloned());

        let is_api_only = context.clusters().setup.is_api_only;
        Report {
            conditions: self.conditions.clone(),
            partial: is_api_only,
            cluster: Some(context.cluster_name()).filter(|name| !name.is_empty()),
            not_checked: super::gaps::all(world, is_api_only, self.pulls),
            ..Report::from_world(world, findings, &self.ignore)
        }
    }
}

impl Precheck {
    /// Converts the arguments, and checks those that select objects or alerts.
    async fn review_settings(&self, context: &Context) -> Result<(Plan, Review), Error> {
        let ignore = Ignore::from_names(&self.planning.ignore.0).map_err(Error::failed)?;
        let last = self.final_version.filter(|last| *last > self.version);
        let pools = pools::resolve(context, &*context.node_names().await, &self.planning.pools)?;
        let mut plan = Plan { pools, last, ..self.plan(context) };
        let edits = edit_plan::settings(
            self.keep_edits,
            &self.drop_edits,
            self.patches.as_ref(),
            self.step,
        )?;
        let names = names(context, &plan);
        plan.select(&names);

        let reviewed = self.planning.selections(&self.drain).review(context).await?;
        let mut findings = reviewed.findings;
        findings.extend(
            super::alerts::check(context, &self.prometheus_url.0, &self.prometheus_query.0).await,
        );

        let conditions = reviewed.lines;
        Ok((
            plan,
            Review {
                ignore,
                names,
                edits,
                findings,
                conditions,
                later: Vec::new(),
                pulls: self.pull_images.0 && !context.check,
            },
        ))
    }

    /// Reads the hosts and the cluster.
    async fn observe(&self, context: &Context, plan: Plan, review: &Review) -> World {
        let target = self.version;
        let (hosts, (cluster, edits)) = join(
            hosts::ask_all(context, &review.names, self.host_call(self.package(target))),
            collect::with_edits(context, target, Some((&review.names, &review.edits))),
        )
        .await;

        let mut world = World { target, plan, cluster, hosts, edits, now: Timestamp::now() };
        self.arrange(&mut world);
        collect::examine_workloads(context, &mut world).await;
        world
    }

    /// Reads the cluster again for as long as all errors may pass by themselves, and returns the last report.
    async fn settle(&self, context: &Context, world: &mut World, review: &Review) -> Report {
        let limit = if context.check { Duration::ZERO } else { self.planning.settle.seconds() };
        let poll = Poll::new(limit, PAUSE);
        loop {
            if let Ok(cluster) = &world.cluster {
                let joined = context.clusters().membership.joined(&cluster.nodes);
                world.plan.joined = joined.into_iter().map(|node| node.name().to_owned()).collect();
            }
            let report = review.report(context, world);
            if !report.may_heal() || poll.has_expired() {
                return report;
            }
            context.progress("waiting for nodes and pods to recover");
            poll.pause().await;

            let unread = world.edits.is_none().then_some((review.names.as_slice(), &review.edits));
            let (cluster, edits) = collect::with_edits(context, world.target, unread).await;
            world.cluster = cluster;
            world.edits = world.edits.take().or(edits);
            self.arrange(world);
            collect::examine_workloads(context, world).await;
        }
    }

    /// Returns the findings about the last version of an upgrade in steps.
    async fn later_findings(
        &self,
        context: &Context,
        next: &World,
        names: &[String],
    ) -> Vec<Finding> {
        let Some(last) = next.plan.last else { return Vec::new() };
        // A package version or an address of the user's is that of the next version.
        let is_default = self.package(next.target) == format!("{}-*", next.target)
            && matches!(&*self.repository.0, "keep" | "switch");
        let package = if is_default { format!("{last}-*") } else { self.package(next.target) };

        let (hosts, (cluster, _)) = join(
            hosts::ask_all(context, names, self.host_call(package)),
            collect::with_edits(context, last, None),
        )
        .await;
        let plan = Plan { stepwise: true, package_version: String::new(), ..self.plan(context) };
        let world = World { target: last, plan, cluster, hosts, edits: None, now: next.now };
        precheck::check_last_version(&world, is_default)
    }

    /// Sorts the workers, finds the nodes that are drained, and divides them into batches.
    fn arrange(&self, world: &mut World) {
        let workers = &mut world.plan.workers;
        if self.order == Order::Room
            && let Ok(cluster) = &world.cluster
        {
            precheck::sort_by_room(cluster, workers);
        }
        if let Ok(cluster) = &world.cluster {
            // The drains are checked now even if they follow a soak, or a later version.
            let with_kubelets = Request { kubelets: true, step: Step::Finish, ..world.request() };
            let request = if world.plan.kubelets { world.request() } else { with_kubelets };
            world.plan.drained = Some(plan::Plan::new(&world.observed(cluster), &request).drained);
        }
        batches::arrange(world, &self.planning.serial.0);
    }
}

/// Returns the nodes that belong to both the play and the upgrade.
fn names(context: &Context, plan: &Plan) -> Vec<String> {
    let of_play: BTreeSet<_> =
        plan.names.nodes(&cluster::hosts_in(context, "ansible_play_hosts_all"));
    let all = plan.control_planes.iter().chain(&plan.workers);
    all.filter(|host| of_play.contains(*host)).cloned().collect()
}
