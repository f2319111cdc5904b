//! Input of the checks.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::{Arc, OnceLock};
use std::time::Duration;

use jiff::Timestamp;

use super::addons::{Addons, Tolerance};
use super::changes::Changes;
use super::drains::pools::Pool;
use super::drains::settings::DrainSettings;
use super::drains::webhooks::Webhook;
use super::finding::{Finding, Id, few};
use super::host_work::{self, HostsWork};
use super::removed_apis::{Release, Requested, Written};
use crate::kubernetes::drain::budget::Budget;
use crate::kubernetes::drain::replacement::Obstacle;
use crate::kubernetes::objects::StringMap;
use crate::kubernetes::objects::owners::Controllers;
use crate::kubernetes::objects::workload::Workload;
use crate::kubernetes::service::Services;
use crate::kubernetes::unread::Unread;
use crate::kubernetes::volume::Volume;
use crate::kubernetes::{ApiError, Node, Pod};
use crate::upgrade::cluster::{NodeNames, Roles};
use crate::upgrade::plan::{self, Access, ApiView, Kubelets, Observed, Request};
use kup_host::version::Version;
use kup_node::cluster_configuration::ClusterConfiguration;
use kup_node::emulation::Step;
use kup_node::image::Image;
use kup_node::layout;
use kup_node::precheck_host::Facts;
use kup_node::room::Disk;

pub(super) const PROXY: &str = "kube-proxy";

/// State of the cluster and its hosts, and the planned upgrade.
#[derive(Debug)]
pub(crate) struct World {
    pub target: Version,
    pub plan: Plan,
    /// Data from the API, or the reason why it is not available.
    pub cluster: Result<Cluster, String>,
    /// Results of the hosts that were queried, by name.
    pub hosts: BTreeMap<String, Host>,
    /// Edits of the cluster, or the reason why kubeadm cannot use its configuration. `None` without the API.
    pub edits: Option<Result<crate::upgrade::edits::Plan, String>>,
    pub now: Timestamp,
}

/// Planned upgrade, as configured by the playbook's variables. Hosts have the names of their nodes.
#[derive(Clone, Debug, Default)]
pub(crate) struct Plan {
    pub control_planes: Vec<String>,
    pub workers: Vec<String>,
    /// Nodes that are drained at the same time, in the order of the upgrade.
    pub batches: Vec<Vec<String>>,
    pub pools: Vec<Pool>,
    /// Worker that is drained first.
    pub canary: Option<String>,
    /// Whether the workers keep their order as far as the batches allow, even if a primary then goes before its peers.
    pub keeps_order: bool,
    /// Nodes of the inventory that `--limit` leaves out.
    pub unselected: BTreeSet<String>,
    /// Nodes that have joined during the run, which can be in its round for a later version.
    pub joined: BTreeSet<String>,
    /// The work on the operating systems, by the names of the hosts.
    pub host_work: HostsWork,
    pub names: Arc<NodeNames>,
    /// The nodes are drained for the target, not for a later version.
    pub kubelets: bool,
    pub step: Step,
    /// Last version of an upgrade over several minor versions.
    pub last: Option<Version>,
    /// The minor versions for which nodes are drained.
    pub kubelet_steps: Kubelets,
    /// Set if the upgrade stops before a later minor version that the network plugin does not support.
    pub stops: Option<Tolerance>,
    /// The target is such a later version.
    pub is_repeated: bool,
    /// The playbooks give etcd the patch version that 3.7 needs.
    pub patches_etcd: bool,
    /// The value of `kube_repository`.
    pub repository: String,
    pub drain: DrainSettings,
    /// The upgrade takes one minor version at a time by itself.
    pub stepwise: bool,
    /// The value of `containerd_version`; empty if there is none.
    pub containerd: String,
    /// The value of `kube_package_version`.
    pub package_version: String,
    pub changes: Changes,
    /// Whether the workers that wait for their upgrade are tainted.
    pub steers: bool,
    /// Time between two batches of workers.
    pub soak: Duration,
    /// Additions to the known add-ons.
    pub addons: Addons,
    /// Nodes that are drained, if not those whose kubelet lacks the target version.
    pub drained: Option<BTreeSet<String>>,
    /// Minimum remaining validity of certificates in days.
    pub certificate_days: i64,
    /// The upgrade renews the key of the package repository.
    pub renews_key: bool,
    /// kubeadm's checks that the upgrade ignores, if the playbooks tell.
    pub ignored_checks: Option<Vec<String>>,
    /// Require that the images are already on the hosts.
    pub require_images: bool,
    /// Options of the run that suggested commands need, each with a space before it.
    pub options: String,
    /// File system of the backup directory on this machine.
    pub backup_here: Option<Disk>,
    /// Addresses of hosts whose node has another name.
    pub addresses: BTreeMap<String, String>,
    /// Inventory groups of the control planes and the workers.
    pub groups: [String; 2],
    /// Hosts of the inventory that the upgrade leaves out, because they are in neither group.
    pub left_out: Vec<LeftOut>,
}

/// A host of the inventory that is not part of the upgrade.
#[derive(Clone, Debug, Default)]
pub(crate) struct LeftOut {
    pub host: String,
    pub address: Option<String>,
    pub groups: Vec<String>,
}

impl Plan {
    /// Returns a command for this cluster, ready to copy.
    pub(super) fn command(&self, words: &str) -> String {
        format!("kup-play {words}{}", self.options)
    }

    pub(crate) fn is_known(&self, host: &str) -> bool {
        self.control_planes.iter().chain(&self.workers).any(|known| known == host)
    }

    pub(super) fn leaves_out_worker(&self, node: &str) -> bool {
        self.unselected.contains(node) && !self.is_control_plane(node)
    }

    /// Adds to the fix for a worker's fault that a run can do without it.
    pub(super) fn or_leave_out(&self, node: &str, fix: &str) -> String {
        match self.workers.iter().any(|worker| worker == node) {
            true => format!(
                "{fix}; or leave it for a later run, with --limit '!{}'",
                self.names.host(node)
            ),
            false => fix.to_owned(),
        }
    }

    /// Finds the nodes that are not among those of the play.
    pub(super) fn select(&mut self, of_play: &[String]) {
        let of_play: BTreeSet<_> = of_play.iter().collect();
        let all = self.control_planes.iter().chain(&self.workers);
        self.unselected = all.filter(|node| !of_play.contains(node)).cloned().collect();
    }

    pub(crate) fn is_control_plane(&self, host: &str) -> bool {
        self.control_planes.iter().any(|known| known == host)
    }
}

/// State of the cluster, read from the API.
#[derive(Debug, Default)]
pub(crate) struct Cluster {
    /// Version of the API server that responded.
    pub version: String,
    /// Versions that API servers emulate, by node.
    pub emulated: BTreeMap<String, Version>,
    pub nodes: Vec<Node>,
    pub pods: Vec<Pod>,
    pub budgets: Vec<Budget>,
    /// Deployments, ReplicaSets and StatefulSets.
    pub controllers: Controllers,
    pub jobs: Vec<Workload>,
    /// The pods that CronJobs would create, if the upgrade changes something for pods.
    pub cron_jobs: BTreeMap<String, Pod>,
    /// Obstacles for a replacement that only a dry run shows, by workload.
    pub obstacles: BTreeMap<String, Obstacle>,
    pub services: Services,
    /// Databases that stop their writes during the run's outages of the API.
    pub read_only_without_api: Vec<String>,
    /// Namespaces in which a NetworkPolicy selects by the hash of pod templates.
    pub hash_policies: Vec<String>,
    /// Bound volumes by the namespace and the name of their claim.
    pub volumes: BTreeMap<(String, String), Volume>,
    /// Findings about the objects of operators, webhooks that refuse evictions, data on nodes, and pods that cannot come back.
    pub found: Vec<Finding>,
    /// Results of the dry runs and probes.
    pub probed: Vec<Finding>,
    /// Findings about objects that an earlier run has seen break.
    pub damage: Vec<Finding>,
    /// Labels of the namespaces, by name.
    pub namespaces: BTreeMap<String, StringMap>,
    /// Webhooks that refuse new pods while they do not respond.
    pub webhooks: Vec<Webhook>,
    /// Objects written in a removed API version.
    pub written: Vec<Written>,
    /// Removed API versions that clients still request.
    pub requested: Vec<Requested>,
    pub releases: Vec<Release>,
    /// kubeadm's `ClusterConfiguration`.
    pub configuration: ClusterConfiguration,
    /// Feature gates in the ConfigMaps of kube-proxy and the kubelet, each as an option, by ConfigMap.
    pub feature_gates: BTreeMap<String, String>,
    /// Mode of kube-proxy; empty for its default.
    pub proxy_mode: String,
    /// API versions that the cluster serves, such as `apps/v1`.
    pub api_versions: BTreeSet<String>,
    /// Resources that could not be read, each with the reason.
    pub unread: Vec<Unread>,
    pub(super) runs_proxy: OnceLock<bool>,
}

impl Cluster {
    /// Reports the resources about which the checks know nothing.
    pub(super) fn unread_finding(&self) -> Option<Finding> {
        let (forbidden, failed): (Vec<_>, Vec<_>) =
            self.unread.iter().partition(|unread| unread.code == Some(403));
        let names: BTreeSet<_> =
            forbidden.iter().filter_map(|unread| unread.resource.rsplit('/').next()).collect();
        let forbidden =
            (!names.is_empty()).then(|| format!("{} (forbidden for this account)", few(names)));
        let all = forbidden.into_iter().chain(failed.iter().map(ToString::to_string));
        let evidence = format!("some resources could not be read: {}", few(all));
        let finding = Finding::warning(Id::ApiNotRead, "cluster", evidence)
            .fix("their checks are missing: allow the account to read them, or repair that API");
        (!self.unread.is_empty()).then_some(finding)
    }

    /// Adds the errors of reads by their paths, unless a check has reported them itself.
    pub(super) fn add_unread(&mut self, errors: BTreeMap<String, ApiError>) {
        let mut new: Vec<_> = errors.iter().map(|(path, error)| Unread::new(path, error)).collect();
        new.retain(|unread| self.unread.iter().all(|known| known.reason != unread.reason));
        self.unread.extend(new);
    }

    /// Returns the pod by which the API shows a static pod of the control plane.
    pub(super) fn mirror_pod(&self, component: &str, node: &str) -> Option<&Pod> {
        let name = format!("{component}-{node}");
        let mut mirrors = self.pods.iter().filter(|pod| pod.is_mirror());
        mirrors.find(|pod| pod.metadata.name == name && pod.metadata.namespace == "kube-system")
    }

    /// Returns the volumes of a pod's claims.
    pub(super) fn volumes_of<'a>(&'a self, pod: &'a Pod) -> impl Iterator<Item = &'a Volume> {
        let key = |claim: &str| (pod.metadata.namespace.clone(), claim.to_owned());
        pod.claims().filter_map(move |claim| self.volumes.get(&key(claim)))
    }

    /// Returns the obstacle that a dry run has shown for the workload of a pod.
    pub(super) fn obstacle_of(&self, pod: &Pod) -> Option<Obstacle> {
        self.obstacles.get(&pod.workload()?).copied()
    }

    /// Adds the volumes that are bound to a claim.
    pub(super) fn add_volumes(&mut self, volumes: Vec<Volume>) {
        self.volumes.extend(volumes.into_iter().map(|volume| (volume.claim(), volume)));
    }

    /// Returns whether the cluster runs kube-proxy. Others, such as Cilium's, can replace it.
    pub(crate) fn runs_proxy(&self) -> bool {
        let is_proxy = |pod: &Pod| pod.metadata.label("k8s-app") == Some(PROXY);
        *self.runs_proxy.get_or_init(|| self.pods.iter().any(is_proxy))
    }
}

/// State of a host, reported by the agent.
#[derive(Debug)]
pub(crate) enum Host {
    NotAsked,
    Unreachable(String),
    Reached {
        facts: Box<Facts>,
        /// Controller time before and after the query, in seconds since 1970.
        between: (f64, f64),
    },
}

impl World {
    /// Returns the versions in the cluster and on the hosts.
    pub(super) fn observed(&self, cluster: &Cluster) -> Observed {
        let api = ApiView {
            version: &cluster.version,
            nodes: &cluster.nodes,
            pods: &cluster.pods,
            configuration: &cluster.configuration,
            emulated: &cluster.emulated,
        };
        let inventory = Roles {
            control_planes: self.plan.control_planes.clone(),
            workers: self.plan.workers.clone(),
        };

        let access = self.hosts.iter().map(|(name, host)| {
            let versions = match host {
                Host::Reached { facts, .. } => facts.versions.as_ref(),
                Host::NotAsked | Host::Unreachable(_) => None,
            };
            (name.clone(), versions.map_or(Access::Unreachable, Access::from))
        });
        Observed::new(&api, &inventory, access.collect())
    }

    /// Returns the last version of the upgrade.
    pub(super) fn last(&self) -> Version {
        self.plan.last.unwrap_or(self.target)
    }

    /// Returns the minor versions that the cluster gets, one after another; none for a patch version.
    pub(super) fn minors(&self) -> std::ops::RangeInclusive<u32> {
        let current =
            self.cluster.as_ref().ok().and_then(|cluster| Version::parse(&cluster.version));
        current.map_or(self.target.minor, |current| current.minor + 1)..=self.last().minor
    }

    /// Returns the upgrade that is checked.
    pub(super) fn request(&self) -> Request {
        Request {
            target: self.target,
            step: self.plan.step,
            kubelets: self.plan.kubelets,
            containerd: self.plan.containerd.clone(),
            updated: self.plan.names.nodes(host_work::needing_drain(&self.plan.host_work)),
        }
    }

    /// Returns the plan that the playbooks follow, with the names of the hosts; None without the API.
    pub(super) fn upgrade(&self) -> Option<plan::Plan> {
        let observed = self.observed(self.cluster.as_ref().ok()?);
        Some(plan::Plan::new(&observed, &self.request()).for_hosts(&self.plan.names))
    }

    /// Returns the workers that the run leaves out, and that are not Ready.
    pub(super) fn absent(&self) -> Vec<String> {
        let nodes = self.cluster.iter().flat_map(|cluster| &cluster.nodes);
        let absent =
            nodes.filter(|node| !node.is_ready() && self.plan.leaves_out_worker(node.name()));
        absent.map(|node| node.name().to_owned()).collect()
    }

    /// Returns whether kubeadm has yet to replace the static pods of a node.
    pub(super) fn replaces_components(&self, cluster: &Cluster, node: &str) -> bool {
        let is_old = |component: &&str| {
            let container =
                cluster.mirror_pod(component, node).and_then(|pod| pod.spec.containers.first());
            let version = container.and_then(|container| Image::new(&container.image).version());
            version.or_else(|| Version::parse(&cluster.version)) < Some(self.target)
        };
        self.plan.is_control_plane(node)
            && !self.plan.unselected.contains(node)
            && (self.plan.step == Step::Finish || layout::COMPONENTS.iter().any(is_old))
    }

    pub(super) fn facts_of(&self, host: &str) -> Option<&Facts> {
        match self.hosts.get(host)? {
            Host::Reached { facts, .. } => Some(facts),
            Host::NotAsked | Host::Unreachable(_) => None,
        }
    }

    /// Returns the facts of a host that responded.
    pub(crate) fn facts_mut(&mut self, host: &str) -> Option<&mut Facts> {
        match self.hosts.get_mut(host)? {
            Host::Reached { facts, .. } => Some(facts.as_mut()),
            Host::NotAsked | Host::Unreachable(_) => None,
        }
    }

    /// Returns the hosts that responded, with their facts.
    pub(crate) fn facts(&self) -> impl Iterator<Item = (&str, &Facts)> {
        self.hosts.iter().filter_map(|(name, host)| match host {
            Host::Reached { facts, .. } => Some((name.as_str(), facts.as_ref())),
            Host::NotAsked | Host::Unreachable(_) => None,
        })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn unread_resources_are_grouped_by_status_and_reported_once() {
        let error = |code, message: &str| ApiError::Status {
            code,
            reason: String::new(),
            message: message.to_owned(),
            retry_after: None,
        };
        let broken = error(500, "the webhook forbidden-fruit is down");
        let mut cluster =
            Cluster { unread: vec![Unread::new("Job", &broken)], ..Cluster::default() };

        let paths = [("/apis/batch/v1/jobs", broken), ("/api/v1/secrets", error(403, "denied"))];
        cluster.add_unread(paths.map(|(path, error)| (path.to_owned(), error)).into());

        assert_eq!(
            cluster.unread_finding().expect("a finding").evidence,
            "some resources could not be read: secrets (forbidden for this account), \
             Job (the webhook forbidden-fruit is down (500))"
        );
    }
}
