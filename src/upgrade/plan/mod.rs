//! The plan of an upgrade: a function of the observed cluster and of the request. The precheck shows
//! it, and the playbooks follow it.

pub(super) mod action;
pub(crate) mod containerd;
mod kubelets;
mod observed;
#[cfg(test)]
mod properties;
mod refusal;
#[cfg(test)]
mod sequences;

use std::collections::{BTreeMap, BTreeSet};

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

pub(crate) use self::kubelets::{Kubelets, is_too_old};
pub(crate) use self::observed::{
    Access, ApiView, Observed, apiservers, cluster_configuration, configured_emulation,
    etcd_images, usual_roles,
};
use self::observed::{Node, Role};
pub(crate) use self::refusal::{Refusal, refusals};
use crate::actions::Milestone;
pub(crate) use crate::kubernetes::versions::{component_versions, system_pods};
use crate::upgrade::cluster::NodeNames;
use crate::upgrade::cluster::Roles;
use kup_host::version::Version;
use kup_node::emulation::Step;
use kup_node::image::Image;
use kup_node::releases::etcd::{V3_7, image_like, installs_3_7, needs_patch};
pub(crate) use kup_node::releases::skew::{kubeadm_skew, kubelet_skew};

/// An upgrade that the user has asked for, to one version.
#[derive(Clone, Debug)]
pub(crate) struct Request {
    pub target: Version,
    pub step: Step,
    /// Whether the kubelets get the version. An upgrade over several minor versions can leave them
    /// to a later one.
    pub kubelets: bool,
    /// Version of containerd for the nodes, such as `2.1.4` or `2.1`; empty to keep theirs.
    pub containerd: String,
    /// Nodes whose hosts get updates or a reboot.
    pub updated: BTreeSet<String>,
}

impl Request {
    fn upgrades_kubelets(&self) -> bool {
        self.kubelets && self.step != Step::Soak
    }
}

/// The work of an upgrade to one version.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize, JsonSchema)]
pub(crate) struct Plan {
    /// Version that the cluster gets.
    pub version: String,
    /// Whether a component, a kubelet or a package lacks the version. Otherwise nothing is changed.
    pub is_needed: bool,
    /// Whether the kubelets get this version. They do not in a soak, or if they skip the version.
    pub upgrades_kubelets: bool,
    /// Hosts on which kubeadm is installed and run.
    pub hosts: BTreeSet<String>,
    /// Nodes that are drained for their kubelet, for containerd, or for the updates of their host.
    pub drained: BTreeSet<String>,
    /// Nodes that get `containerd_version`.
    pub containerd: BTreeSet<String>,
    /// Versions of containerd that this version or a later one of the run replaces, such as `1.7.27 to 2.2.0`.
    #[serde(default)]
    pub containerd_steps: BTreeSet<String>,
    /// Control plane nodes whose etcd gets a later patch version before kubeadm runs, each with that image.
    #[serde(default)]
    pub etcd: BTreeMap<String, String>,
    /// Control plane nodes that a rollback cannot restore, because somebody has begun to upgrade
    /// them without a backup.
    pub without_rollback: BTreeSet<String>,
    /// Whether a control plane node is among `hosts`.
    #[serde(default)]
    pub has_control_plane: bool,
    /// Hosts that lack the version, and that `--limit` leaves for a later run.
    #[serde(default)]
    pub left: BTreeSet<String>,
}

impl Plan {
    pub(crate) fn milestone(&self, roles: &Roles) -> Milestone {
        let hosts = self.hosts.iter().filter(|_| self.is_needed).cloned();
        let (control_planes, workers) = hosts.partition(|host| roles.control_planes.contains(host));
        Milestone::Work { control_planes, workers }
    }

    /// Plans the upgrade of the selected hosts, whatever a person or an earlier run has begun.
    /// [`refusals`] tells whether the plan is safe.
    pub(crate) fn new(observed: &Observed, request: &Request) -> Self {
        let hosts = || observed.nodes.iter().filter(|node| is_included(node, request));
        let is_needed =
            hosts().any(|node| has_work(node, request)) || has_work_on_objects(observed, request);
        let plan = Self {
            version: request.target.to_string(),
            is_needed,
            upgrades_kubelets: request.upgrades_kubelets(),
            left: names(observed.nodes.iter().filter(|node| is_left(node, request))),
            ..Self::default()
        };
        if !is_needed {
            return plan;
        }

        // kubeadm runs on all of them: it does nothing where its work is done, and the last control
        // plane node completes the add-ons.
        Self {
            hosts: names(hosts()),
            drained: names(hosts().filter(|node| needs_drain(node, request))),
            containerd: names(hosts().filter(|node| needs_containerd(node, request))),
            containerd_steps: hosts()
                .filter(|_| request.step != Step::Soak)
                .filter_map(|node| containerd::step(&node.runtime, &request.containerd))
                .collect(),
            etcd: hosts()
                .filter_map(|node| Some((node.name.clone(), etcd_patch(observed, node, request)?)))
                .collect(),
            without_rollback: names(
                hosts().filter(|node| lacks_previous_state(observed, node, request.target)),
            ),
            has_control_plane: hosts().any(|node| node.role == Role::ControlPlane),
            ..plan
        }
    }

    /// Returns the plan with the names of the hosts instead of those of their nodes.
    pub(crate) fn for_hosts(self, names: &NodeNames) -> Self {
        Self {
            hosts: names.hosts(&self.hosts),
            drained: names.hosts(&self.drained),
            containerd: names.hosts(&self.containerd),
            etcd: self
                .etcd
                .iter()
                .map(|(node, image)| (names.host(node).to_owned(), image.clone()))
                .collect(),
            without_rollback: names.hosts(&self.without_rollback),
            left: names.hosts(&self.left),
            ..self
        }
    }
}

fn names<'a>(nodes: impl Iterator<Item = &'a Node>) -> BTreeSet<String> {
    nodes.map(|node| node.name.clone()).collect()
}

fn is_included(node: &Node, request: &Request) -> bool {
    node.is_selected() && (node.role == Role::ControlPlane || request.step != Step::Soak)
}

fn is_left(node: &Node, request: &Request) -> bool {
    let lacks_kubelet = request.upgrades_kubelets() && node.kubelet != Some(request.target);
    !node.is_selected()
        && node.role != Role::Unlisted
        && (lacks_kubelet || needs_components(node, request))
}

fn has_work(node: &Node, request: &Request) -> bool {
    needs_components(node, request) || needs_drain(node, request) || needs_tools(node, request)
}

/// Returns whether kubeadm has to replace static pods of the node, or to complete an interrupted run.
fn needs_components(node: &Node, request: &Request) -> bool {
    let target = Some(request.target);
    let is_interrupted = node.host().is_some_and(|host| host.interrupted == target);

    // A version that is unknown counts as another one.
    node.component_versions().any(|version| version != target)
        || is_interrupted
        || request.step == Step::Finish && node.emulated.is_some()
}

fn needs_drain(node: &Node, request: &Request) -> bool {
    let installed = node.host().and_then(|host| host.kubelet);
    let needs_kubelet = node.kubelet != Some(request.target) || differs(installed, request.target);

    // kubeadm gives the kubelet of a control plane node a new configuration, even if the kubelet is
    // ahead of the components.
    let needs_restart = node.role == Role::ControlPlane && needs_components(node, request);

    let is_updated = request.updated.contains(&node.name);
    request.upgrades_kubelets()
        && (needs_kubelet || needs_restart || is_updated || needs_containerd(node, request))
}

/// Returns whether kubeadm or kubectl is installed in another version than the node needs.
fn needs_tools(node: &Node, request: &Request) -> bool {
    let Some(host) = node.host() else { return false };
    let gets_kubectl = node.role == Role::ControlPlane || request.upgrades_kubelets();
    differs(host.kubeadm, request.target) || gets_kubectl && differs(host.kubectl, request.target)
}

fn differs(installed: Option<Version>, target: Version) -> bool {
    installed.is_some_and(|version| version != target)
}

fn needs_containerd(node: &Node, request: &Request) -> bool {
    request.upgrades_kubelets() && containerd::is_older(&node.runtime, &request.containerd)
}

/// Returns the image that the node's etcd needs before kubeadm installs 3.7. A soak leaves etcd alone.
fn etcd_patch(observed: &Observed, node: &Node, request: &Request) -> Option<String> {
    let running = node.etcd.as_deref()?;
    let is_due = request.step != Step::Soak && installs_3_7(request.target, observed.pinned_etcd);
    (is_due && needs_patch(Image::new(running).version()?))
        .then(|| image_like(running, V3_7.safe_from))
}

/// Returns whether kubeadm has to change the cluster's configuration or kube-proxy.
fn has_work_on_objects(observed: &Observed, request: &Request) -> bool {
    if !observed.control_planes().next().is_some_and(Node::is_selected) {
        return false;
    }
    let ends_emulation = request.step == Step::Finish && observed.is_emulation_configured;

    // kubeadm upgrades the add-ons when all control plane nodes have the version.
    let gets_addons = request.step != Step::Soak
        && observed
            .control_planes()
            .all(|node| node.is_selected() || !needs_components(node, request));

    observed.configured != Some(request.target)
        || ends_emulation
        || gets_addons && differs(observed.proxy, request.target)
}

/// Returns whether a component of the node has the target while the cluster still has an older
/// version, and the host has no state from before.
fn lacks_previous_state(observed: &Observed, node: &Node, target: Version) -> bool {
    let Some(host) = node.host() else { return false };
    let kubelets = observed.nodes.iter().filter(|node| node.is_selected());
    let oldest = kubelets.filter_map(|node| node.kubelet).chain(observed.oldest_component()).min();

    node.component_versions().any(|version| version == Some(target))
        && oldest.is_some_and(|oldest| oldest < target)
        && !host.saved.iter().any(|saved| *saved < target)
}

#[cfg(test)]
mod tests {
    use super::observed::testing::{cluster, request, version};
    use super::*;

    fn plan(observed: &Observed) -> Plan {
        Plan::new(observed, &request("1.33.4"))
    }

    fn list(names: &BTreeSet<String>) -> Vec<&str> {
        names.iter().map(String::as_str).collect()
    }

    #[test]
    fn cluster_with_the_target_needs_nothing() {
        let plan = plan(&cluster("1.33.4", 1, 2));

        assert!(!plan.is_needed && plan.hosts.is_empty() && plan.drained.is_empty(), "{plan:?}");
    }

    #[test]
    fn control_plane_is_upgraded_when_kubelets_are_ahead() {
        let mut observed = cluster("1.32.3", 1, 1);
        for node in &mut observed.nodes {
            node.install_all(version("1.33.4"));
        }

        let plan = plan(&observed);

        assert!(plan.is_needed && plan.without_rollback.is_empty());
        assert_eq!(list(&plan.drained), ["cp1"]);
    }

    #[test]
    fn interrupted_apply_is_completed_without_a_rollback() {
        let mut observed = cluster("1.32.3", 1, 1);
        observed.nodes[0].components.insert("kube-apiserver".to_owned(), Some(version("1.33.4")));
        assert_eq!(list(&plan(&observed).without_rollback), ["cp1"]);

        observed.nodes[0].host_mut().saved.push(version("1.32.3"));
        assert!(plan(&observed).without_rollback.is_empty());
    }

    #[test]
    fn each_remainder_of_an_upgrade_is_work() {
        let remainders: [fn(&mut Observed); 6] = [
            |observed| observed.configured = Some(version("1.32.3")),
            |observed| observed.proxy = Some(version("1.32.3")),
            |observed| observed.nodes[0].host_mut().interrupted = Some(version("1.33.4")),
            |observed| observed.nodes[1].host_mut().kubectl = Some(version("1.32.3")),
            |observed| observed.nodes[1].kubelet = Some(version("1.32.3")),
            |observed| observed.nodes[0].components.extend([("kube-scheduler".to_owned(), None)]),
        ];
        for (index, leave) in remainders.into_iter().enumerate() {
            let mut observed = cluster("1.33.4", 1, 1);
            leave(&mut observed);
            assert!(plan(&observed).is_needed, "remainder {index}");
        }
    }

    #[test]
    fn part_lists_the_nodes_that_lack_the_version() {
        let mut observed = cluster("1.32.3", 1, 2);
        observed.nodes[1].install_all(version("1.33.4"));
        observed.nodes[1].access = Access::NotSelected;
        observed.nodes[2].access = Access::NotSelected;

        assert_eq!(list(&plan(&observed).left), ["w2"]);
    }

    #[test]
    fn node_with_the_version_is_drained_for_its_updates() {
        let request = Request { updated: ["w2".to_owned()].into(), ..request("1.33.4") };

        assert_eq!(list(&Plan::new(&cluster("1.33.4", 1, 2), &request).drained), ["w2"]);
    }

    #[test]
    fn soak_leaves_the_workers_alone() {
        let soak = Request { step: Step::Soak, ..request("1.33.4") };

        let plan = Plan::new(&cluster("1.32.3", 2, 1), &soak);

        assert_eq!(list(&plan.hosts), ["cp1", "cp2"]);
        assert!(plan.drained.is_empty() && !plan.upgrades_kubelets);
    }

    #[test]
    fn etcd_is_patched_only_before_kubeadm_installs_3_7() {
        let patched = |request: Request, pinned: &str| {
            let mut observed = cluster("1.36.8", 3, 1);
            observed.pinned_etcd = Version::parse(pinned);
            for (node, tag) in
                observed.nodes.iter_mut().zip(["3.6.11-0", "3.6.8-0", "v3.6.8@sha256:ab"])
            {
                node.etcd = Some(format!("mirror:5000/etcd:{tag}"));
            }
            let plan = Plan::new(&observed, &request);
            plan.etcd.iter().map(|(node, image)| format!("{node} {image}")).collect::<Vec<_>>()
        };

        for pinned in ["", "3.7.5-0"] {
            assert_eq!(
                patched(request("1.37.4"), pinned),
                ["cp2 mirror:5000/etcd:3.6.11-0", "cp3 mirror:5000/etcd:v3.6.11"]
            );
        }
        assert!(
            patched(request("1.37.4"), "3.6.8-0").is_empty()
                && patched(request("1.36.9"), "").is_empty()
        );
        assert!(patched(Request { step: Step::Soak, ..request("1.37.4") }, "").is_empty());
    }
}
