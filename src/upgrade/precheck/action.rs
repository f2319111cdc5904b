//! Module `precheck`: finds problems that would prevent an upgrade before anything is changed.

use std::collections::{BTreeMap, BTreeSet};
use std::path::Path;
use std::time::Duration;

use futures::future::join;
use jiff::Timestamp;
use schemars::JsonSchema;
use serde::Deserialize;

use super::drains::settings::DrainSettings;
use super::drains::{self, batches, pools};
use super::host_work::HostsWork;
use super::hosts::{ask, pull};
use super::output::{Output, outcome};
use super::{Addons, Cluster, Finding, Host, Ignore, LeftOut, Plan, Report, World};
use super::{PoolSetting, conditions, kubeadm};
use crate::actions::call::on_hosts;
use crate::actions::{
    Action, ClusterEffect, Context, Declaration, Error, Locking, Outcome, Repeat,
};
use crate::kubernetes::conditions::Condition;
use crate::kubernetes::drain::order::PodGroup;
use crate::kubernetes::drain::policy::BudgetAction;
use crate::kubernetes::operators::Operators;
use crate::kubernetes::poll::Poll;
use crate::upgrade::cluster::k8s::kubectl_drain::{NamespacePolicy, policies};
use crate::upgrade::cluster::{self, ClusterContext, Roles, alerts};
use crate::upgrade::edits;
use crate::upgrade::edits::edit_plan;
use crate::upgrade::plan::{self, Kubelets, Request};
use crate::upgrade::precheck;
use kup_host::module_utils::args::{Flag, Number, Text, TextList};
use kup_host::module_utils::programs::{SAVED_STATES, Source};
use kup_host::module_utils::{SchemaOf, schema_of};
use kup_host::version::Version;
use kup_node::emulation::Step;
use kup_node::precheck_host::PrecheckHost;
use kup_node::room::Disk;

/// Interval between checks while temporary problems may resolve themselves.
const PAUSE: Duration = Duration::from_secs(5);

/// Checks the cluster and the hosts of the play, and fails if an upgrade would fail.
#[derive(Debug, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub(crate) struct Precheck {
    /// Kubernetes version to upgrade to, with or without a leading `v`.
    #[serde(alias = "kube_version", alias = "to")]
    version: Version,
    /// Last version of an upgrade over several minor versions. What would stop a later step is reported now. Default:
    /// `version`.
    final_version: Option<Version>,
    /// Findings to ignore: an id, or `ID:OBJECT`. Default: none.
    #[serde(default)]
    ignore: TextList,
    /// Inventory group with the control plane nodes. Default: `kube_control_plane`.
    #[serde(default = "cluster::control_plane_group")]
    control_planes: Text,
    /// Inventory group with the workers; control plane nodes in it are ignored. Default:
    /// `kube_node`.
    #[serde(default = "cluster::worker_group")]
    workers: Text,
    /// Version of the packages to install, exact or with `*` as a wildcard. Default: any package of
    /// the target version.
    package_version: Option<Text>,
    /// Package repository that `kube_repository` will configure, given as its `address`. `keep`
    /// stands for the configured repositories. Default: `keep`.
    #[serde(default = "keep")]
    repository: Text,
    /// Source of the programs on hosts without packages of Kubernetes, as in `kube_packages`.
    programs: Option<Source>,
    /// Directory for backups on the hosts. Default: `/var/lib/kup-play/backup`.
    #[serde(default = "backup_folder")]
    backup_folder: Text,
    /// Directory for backups on this machine. Default: its free space is not checked.
    backup_dir: Option<String>,
    /// Time in seconds for nodes and pods to recover before they are reported. Default: 0.
    #[serde(default)]
    settle: Number,
    /// Number of workers that are drained at the same time, as in the play keyword `serial`.
    /// Default: 1.
    #[serde(default)]
    serial: TextList,
    /// Pools of workers, in their order: patterns of the inventory, or mappings with `hosts` and `serial`. Default: none.
    #[serde(default)]
    pools: Vec<PoolSetting>,
    /// Results of the module `host_work`, by host. Default: none.
    #[serde(default)]
    #[schemars(with = "BTreeMap<String, serde_json::Value>")]
    host_work: HostsWork,
    /// Order in which the workers are drained. Default: `inventory`.
    #[serde(default)]
    order: Order,
    /// Worker that is drained first. Default: that of the order.
    canary: Option<Text>,
    /// Pods without a controller are evicted, as with `force` of kubectl_drain. Default: false.
    #[serde(default)]
    force: Flag,
    /// Pods with emptyDir volumes are evicted, as with `delete_emptydir_data` of kubectl_drain.
    /// Default: false.
    #[serde(default)]
    delete_emptydir_data: Flag,
    /// Policy for PodDisruptionBudgets that block a drain, as in kubectl_drain. Default: `wait`.
    #[serde(default)]
    budget_policy: BudgetAction,
    /// Policies for individual namespaces, as in kubectl_drain. Default: none.
    #[serde(default)]
    budget_policies: BTreeMap<String, NamespacePolicy>,
    /// Drains start the replacement of a pod first, as in kubectl_drain. Default: true.
    #[serde(default = "yes")]
    replace_first: Flag,
    /// Seconds for which they wait for the replacement, as in kubectl_drain; with 0, they start none. Default: 180.
    replacement_timeout: Option<Number>,
    /// Pods that the drains wait for, as in kubectl_drain. Default: none.
    #[serde(default)]
    wait_for: Vec<PodGroup>,
    /// Groups of pods, as `order` of kubectl_drain. Default: none.
    #[serde(default)]
    drain_order: Vec<PodGroup>,
    /// Operators of databases and storage, by name, in addition to the known ones. Default: none.
    #[serde(default)]
    operators: Operators,
    /// Conditions of `upgrade_guard`, whose kinds and expressions are checked. Default: none.
    #[serde(default)]
    wait_for_objects: Vec<Condition>,
    /// Patterns of objects whose health does not matter, as in `upgrade_guard`. Default: none.
    #[serde(default)]
    health_ignore: TextList,
    /// The upgrade takes one minor version at a time, as playbooks/upgrade.yml does, and accepts a target
    /// several minor versions ahead. Default: false.
    #[serde(default)]
    stepwise: Flag,
    /// Whether the nodes are drained for the version. Otherwise they are drained for a later one, to which an upgrade over
    /// several minor versions leads. Default: true.
    #[serde(default = "yes")]
    kubelets: Flag,
    /// Minor versions for which the plan shows drains, as `kubelets` of `upgrade_path`. Default: `every`.
    #[serde(default)]
    kubelet_steps: Kubelets,
    /// The upgrade runs the module `network_plugin`, whose stops the plan shows. Default: false.
    #[serde(default)]
    stops: Flag,
    /// The upgrade has no prompt, and therefore none of these stops. Default: false.
    #[serde(default)]
    unattended: Flag,
    /// Address of Prometheus, as in `upgrade_guard`. Default: alerts are not checked.
    #[serde(default)]
    prometheus_url: Text,
    /// Query that must have no result, as in `upgrade_guard`. Default: critical alerts that are firing.
    #[serde(default = "alerts::critical")]
    prometheus_query: Text,
    /// Minimum remaining validity of certificates in days. Default: 30.
    #[serde(default = "default_certificate_days")]
    certificate_days: Number,
    /// Require that the images of the target version are already on the hosts. Default: false.
    #[serde(default)]
    require_images: Flag,
    /// Pull missing images to prove that they can be pulled; not in check mode. Default: false.
    #[serde(default)]
    pull_images: Flag,
    /// Version of containerd that the upgrade installs, such as `2.1.4` or `2.1`. Default: the installed one.
    #[serde(default)]
    containerd_version: Text,
    /// Versions of Kubernetes that releases of add-ons support, by the name of the add-on, in addition to those that the
    /// precheck knows. Default: none.
    #[serde(default)]
    addons: Addons,
    /// The upgrade runs the module `kube_repository_key`. Default: false.
    #[serde(default)]
    renew_repository_key: Flag,
    /// Names of kubeadm's checks that the upgrade ignores, as in `kubeadm`. Default: unknown, so that a check which would fail
    /// is only a warning.
    ignore_preflight_errors: Option<TextList>,
    /// The upgrade runs the module `keep_edits`. Default: false.
    #[serde(default)]
    keep_edits: Flag,
    /// Patterns of edits to discard, as `drop` of `keep_edits`. Default: none.
    #[serde(default)]
    drop_edits: TextList,
    /// Directory with kubeadm's patches on the hosts, as in `keep_edits`. Default: its default with `keep_edits`,
    /// otherwise none.
    patches: Option<Text>,
    /// Step of an upgrade in two steps. Default: `whole`.
    #[serde(default)]
    step: Step,
}

#[derive(Clone, Copy, Debug, Default, PartialEq, Deserialize, JsonSchema)]
#[serde(rename_all = "lowercase")]
enum Order {
    /// That of the group.
    #[default]
    Inventory,
    /// Workers with the most free room first, so that fewer pods move to a node that is drained later.
    Room,
}

fn backup_folder() -> Text {
    Text(SAVED_STATES.to_owned())
}

fn yes() -> Flag {
    Flag(true)
}

fn keep() -> Text {
    Text("keep".to_owned())
}

fn default_certificate_days() -> Number {
    Number(30)
}

/// Parses the version of containerd that an upgrade installs.
pub(crate) fn containerd_version(text: &str) -> Result<Version, String> {
    Version::parse(text).or_else(|| Version::parse(&format!("{text}.0"))).ok_or_else(|| {
        format!("invalid containerd_version '{text}': expected a version such as 2.1.4 or 2.1")
    })
}

impl Action for Precheck {
    const DECLARATION: Declaration =
        Declaration::new("precheck", Repeat::Reads, Locking::None, ClusterEffect::None);
    const ONCE: bool = true;
    const INTERRUPTIBLE: bool = true;
    const NAMES_CLUSTER: bool = true;
    const RESULTS: &'static [SchemaOf] = &[schema_of::<Report>, schema_of::<Output>];

    async fn run(self, context: &Context) -> Result<Outcome, Error> {
        let target = self.version;
        let last = self.final_version.filter(|last| *last > target);
        let ignore = Ignore::from_names(&self.ignore.0).map_err(Error::failed)?;
        let node_names = context.node_names().await;
        let pools = pools::resolve(context, &node_names, &self.pools)?;
        let mut plan = Plan { pools, last, ..self.plan(context, self.containerd()?) };
        let settings = edit_plan::settings(
            self.keep_edits,
            &self.drop_edits,
            self.patches.as_ref(),
            self.step,
        )?;
        let names = names(context, &plan);
        plan.select(&names);
        let selections = conditions::Selections {
            conditions: &self.wait_for_objects,
            waited_for: &self.wait_for,
            order: &self.drain_order,
            budgets: self.budget_policies.keys().collect(),
        };
        let mut reviewed = selections.review(context).await?;
        reviewed.findings.extend(
            super::alerts::check(context, &self.prometheus_url.0, &self.prometheus_query.0).await,
        );
        let (hosts, (cluster, edits)) = join(
            self.hosts(context, &names, self.package(target)),
            self.cluster(context, target, Some((&names, &settings))),
        )
        .await;
        let mut world = World { target, plan, cluster, hosts, edits, now: Timestamp::now() };
        self.arrange(&mut world);
        examine_workloads(context, &mut world).await;
        let poll =
            Poll::new(if context.check { Duration::ZERO } else { self.settle.seconds() }, PAUSE);
        let later = match last {
            Some(last) => self.later_findings(context, &world, &names, last).await,
            None => Vec::new(),
        };
        let examine = |world: &World| {
            let mut findings = precheck::check(world);
            findings.extend(super::roles::check(context, world));
            // A finding about the next version has the same cause, unless only the later one is an error.
            let is_known = |later: &Finding| {
                let key = |it: &Finding| (it.id, it.object.clone(), it.severity);
                findings.iter().any(|known| key(known) == key(later))
            };
            let later: Vec<_> = later.iter().filter(|later| !is_known(later)).cloned().collect();
            findings.extend(later.into_iter().chain(reviewed.findings.clone()));
            let conditions = reviewed.lines.clone();
            Report {
                conditions,
                partial: context.clusters().setup.is_api_only,
                ..Report::from_world(world, findings, &ignore)
            }
        };
        let mut report = loop {
            let report = examine(&world);
            if !report.may_heal() || poll.has_expired() {
                break report;
            }
            context.progress("waiting for nodes and pods to recover");
            poll.pause().await;
            let unread = world.edits.is_none().then_some((names.as_slice(), &settings));
            let (cluster, edits) = self.cluster(context, target, unread).await;
            (world.cluster, world.edits) = (cluster, world.edits.or(edits));
            self.arrange(&mut world);
            examine_workloads(context, &mut world).await;
        };
        let mut pulled = false;
        if self.pull_images.0 && !context.check {
            pulled = pull(context, &mut world, &report).await;
            report = examine(&world);
        }
        let missing = world.facts().map(|(node, facts)| {
            (node_names.host(node).to_owned(), precheck::missing_images(&world, node, facts))
        });
        let output = Output {
            lines: report.findings.iter().map(Finding::line).collect(),
            plan: report.plan(),
            missing_images: missing.collect(),
            upgrade: world.upgrade(),
            serial: world.plan.serial(),
            workers: node_names.hosts(&world.plan.workers),
            absent: world.absent(),
            lost: report.lost(&world),
        };

        // The data of a large cluster take more memory than all else.
        drop(world);
        let work = output.upgrade.as_ref().map(|plan| plan.milestone(&plan::usual_roles(context)));
        Ok(outcome(&report, pulled, &output)?.with_milestones(work))
    }
}

impl Precheck {
    /// Returns the version of the packages.
    fn package(&self, target: Version) -> String {
        self.package_version.clone().map_or_else(|| format!("{target}-*"), |version| version.0)
    }

    /// Returns the findings about the last version of an upgrade in steps.
    async fn later_findings(
        &self,
        context: &Context,
        next: &World,
        names: &[String],
        last: Version,
    ) -> Vec<Finding> {
        // A package version or an address of the user's is that of the next version.
        let is_default = self.package(next.target) == format!("{}-*", next.target)
            && matches!(&*self.repository.0, "keep" | "switch");
        let package = if is_default { format!("{last}-*") } else { self.package(next.target) };
        let (hosts, (cluster, _)) =
            join(self.hosts(context, names, package), self.cluster(context, last, None)).await;
        let plan = Plan { stepwise: true, ..self.plan(context, next.plan.containerd) };
        let world = World { target: last, plan, cluster, hosts, edits: None, now: next.now };
        precheck::check_last_version(&world, is_default)
    }

    fn containerd(&self) -> Result<Option<Version>, Error> {
        match self.containerd_version.0.as_str() {
            "" => Ok(None),
            text => containerd_version(text).map(Some).map_err(Error::failed),
        }
    }

    fn plan(&self, context: &Context, containerd: Option<Version>) -> Plan {
        // Other groups than the default ones are chosen on purpose.
        let is_default = self.control_planes == cluster::control_plane_group()
            && self.workers == cluster::worker_group();
        let hosts = &context.session.hosts;
        let Roles { control_planes, workers } =
            Roles::from_groups(context, &self.control_planes.0, &self.workers.0);
        let address =
            |host: &String| Some(hosts.variable(host, "ansible_host")?.as_str()?.to_owned());
        let names = context.known_node_names();
        let with_address = |host: &String| Some((names.node(host).to_owned(), address(host)?));
        let all = if is_default { hosts.group("all") } else { Vec::new() }.into_iter();
        let others = all.filter(|host| !control_planes.contains(host) && !workers.contains(host));
        let left_out = others.map(|host| {
            let groups =
                hosts.variable(&host, "group_names").and_then(|names| names.try_iter().ok());
            LeftOut {
                address: address(&host),
                groups: groups.into_iter().flatten().map(|name| name.to_string()).collect(),
                host,
            }
        });
        Plan {
            containerd,
            containerd_text: self.containerd_version.0.clone(),
            addons: self.addons.clone(),
            addresses: control_planes.iter().chain(&workers).filter_map(with_address).collect(),
            groups: [self.control_planes.0.clone(), self.workers.0.clone()],
            left_out: left_out.collect(),
            control_planes: names.nodes(&control_planes),
            workers: names.nodes(&workers),
            batches: Vec::new(),
            pools: Vec::new(),
            canary: self.canary.as_ref().map(|canary| names.node(&canary.0).to_owned()),
            unselected: BTreeSet::new(),
            host_work: self.host_work.clone(),
            names: names.clone(),
            stepwise: self.stepwise.0,
            kubelets: self.kubelets.0 && self.step != Step::Soak,
            step: self.step,
            last: None,
            kubelet_steps: self.kubelet_steps,
            stops: self.stops.0 && !self.unattended.0,
            repository: self.repository.0.clone(),
            drain: DrainSettings {
                force: self.force.0,
                delete_emptydir_data: self.delete_emptydir_data.0,
                policies: policies(self.budget_policy, Number(0), &self.budget_policies),
                operators: self.operators.with_known(),
                replaces: self.replace_first.0 && self.replacement_timeout != Some(Number(0)),
                wait_for: self.wait_for.clone(),
                hands_over: self.replacement_timeout != Some(Number(0)),
                health_ignore: self.health_ignore.0.clone(),
            },
            drained: None,
            certificate_days: self.certificate_days.0,
            renews_key: self.renew_repository_key.0,
            ignored_checks: self.ignore_preflight_errors.clone().map(|names| names.0),
            require_images: self.require_images.0,
            options: context.repeated_options(),
            backup_here: self.backup_dir.as_deref().and_then(|directory| {
                Disk::read(
                    &std::path::absolute(Path::new(directory)).unwrap_or_else(|_| directory.into()),
                )
            }),
        }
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
        batches::arrange(world, &self.serial.0);
    }

    /// Checks the hosts in parallel.
    async fn hosts(
        &self,
        context: &Context,
        names: &[String],
        version: String,
    ) -> BTreeMap<String, Host> {
        if context.clusters().setup.is_api_only {
            return names.iter().map(|name| (name.clone(), Host::NotAsked)).collect();
        }
        let repository = Some(self.repository.clone()).filter(|repository| *repository != keep());
        let folder = self.backup_folder.0.clone().into();
        let call = PrecheckHost::call(Text(version), folder, repository, self.programs.clone());

        let asked = names.iter().cloned().map(|host| {
            let call = call.clone();
            async move {
                let asked = ask(context, &host, call).await;
                let unreachable = |error: Error| Host::Unreachable(error.message());
                (host, asked.unwrap_or_else(unreachable))
            }
        });
        on_hosts(asked.collect()).await.into_iter().collect()
    }

    /// Reads the cluster, and the edits of these hosts.
    async fn cluster(
        &self,
        context: &Context,
        target: Version,
        edits: Option<(&[String], &edits::Settings)>,
    ) -> (Result<Cluster, String>, Option<Result<edits::Plan, String>>) {
        let read = async {
            let api = cluster::api(context).await?;
            let plan = async {
                let (hosts, settings) = edits.filter(|_| !context.clusters().setup.is_api_only)?;
                let hosts: Vec<_> = context.known_node_names().hosts(hosts);
                Some(edit_plan::create(context, &api, &hosts, target, settings.clone(), None).await)
            };
            let (cluster, plan) = join(precheck::collect(&api, target.minor), Box::pin(plan)).await;

            let mut cluster = cluster?;
            if let Some(Err(error)) = &plan {
                cluster.unread.push(format!("kubeadm's configuration and add-ons ({error})"));
            }
            Ok::<_, Error>((cluster, plan.and_then(Result::ok)))
        };
        read.await.map_or_else(
            |error| (Err(error.message()), None),
            |(cluster, edits)| (Ok(cluster), edits),
        )
    }
}

/// Examines the planned drains, the damage of earlier runs, and whether kubeadm's own pod would start.
async fn examine_workloads(context: &Context, world: &mut World) {
    let reached: Vec<_> = world.facts().map(|(host, _)| host.to_owned()).collect();
    if world.cluster.is_ok()
        && let Ok(api) = cluster::api(context).await
    {
        drains::collect(context, &api, world, &reached).await;
        let setup = &context.clusters().setup;
        let foreign = world
            .cluster
            .iter()
            .filter(|_| setup.is_api_only)
            .find_map(super::question::without_kubeadm);
        if foreign.is_none() {
            kubeadm::collect(&api, world).await;
        }
        let other_run =
            if setup.is_question { super::question::other_run(&api).await } else { None };
        let damage = Box::pin(super::damage::examine(&api, world)).await;
        if let Ok(cluster) = &mut world.cluster {
            cluster.unread.extend(
                damage
                    .as_ref()
                    .err()
                    .map(|error| format!("the baseline of earlier runs ({error})")),
            );
            cluster.found.extend(foreign.into_iter().chain(other_run));
            cluster.damage = damage.unwrap_or_default();
            cluster.add_unread(context.requests().take_unread());
        }
    }
}

/// Returns the nodes that belong to both the play and the upgrade.
fn names(context: &Context, plan: &Plan) -> Vec<String> {
    let of_play: BTreeSet<_> =
        plan.names.nodes(&cluster::hosts_in(context, "ansible_play_hosts_all"));
    let all = plan.control_planes.iter().chain(&plan.workers);
    all.filter(|host| of_play.contains(*host)).cloned().collect()
}
