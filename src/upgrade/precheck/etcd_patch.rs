//! The patch version that every member of etcd needs before kubeadm installs 3.7.

use std::collections::BTreeMap;

use super::etcd::upgrade_command;
use super::finding::{Finding, Id, few};
use super::input::{Cluster, World};
use crate::upgrade::plan::etcd_images;
use kup_host::version::Version;
use kup_node::emulation::Step;
use kup_node::etcd_flags;
use kup_node::image::Image;
use kup_node::releases::etcd::{V3_7, image_like, installs_3_7, needs_patch};

/// The members that lack the patch version, on the way to the last version of an upgrade.
pub(super) struct EtcdPatch {
    /// Versions by node.
    members: BTreeMap<String, Version>,
    pub image: String,
    /// Minor version of Kubernetes that needs it.
    pub before: u32,
    /// Whether the upgrade to the next version needs it.
    is_next: bool,
    /// Reason why the upgrade cannot install it.
    obstacle: Option<String>,
}

pub(super) fn check(world: &World, cluster: &Cluster) -> Vec<Finding> {
    let patch = EtcdPatch::find(world).map(|patch| patch.finding(world));
    patch.into_iter().chain(pin(world, cluster)).collect()
}

/// Reports a pin that keeps etcd at 3.6.
fn pin(world: &World, cluster: &Cluster) -> Option<Finding> {
    let pinned = etcd_flags::pinned(&cluster.configuration)?;
    let since = V3_7.kubernetes;
    (pinned.minor == V3_7.safe_from.minor && world.minors().contains(&since)).then(|| {
        let evidence = format!("etcd.local.imageTag pins etcd {pinned}, so it does not get the 3.7 of v1.{since}");
        let fix = "to let the upgrade install it, remove imageTag: kubectl -n kube-system edit configmap kubeadm-config";
        Finding::warning(Id::EtcdVersionGate, "kubeadm-config", evidence).fix(fix)
    })
}

impl EtcdPatch {
    pub(super) fn find(world: &World) -> Option<Self> {
        let (cluster, plan) = (world.cluster.as_ref().ok()?, &world.plan);
        let pinned = etcd_flags::pinned(&cluster.configuration);
        let has_control_plane =
            plan.control_planes.iter().any(|node| !plan.unselected.contains(node));
        if !has_control_plane || !installs_3_7(world.last(), pinned) {
            return None;
        }

        let images = etcd_images(&cluster.pods);
        let versions = images.iter().filter_map(|(node, image)| {
            Some((
                (*node).to_owned(),
                Image::new(image).version().or_else(|| reported(world, node))?,
            ))
        });
        let members: BTreeMap<_, _> =
            versions.filter(|(_, version)| *version < V3_7.safe_from).collect();
        let image = image_like(images[members.keys().next()?.as_str()], V3_7.safe_from);

        // `kup-play precheck` has the last version as its target.
        let next = world.target.minor.min(*world.minors().start());
        let before = if pinned.is_some() { next } else { next.max(V3_7.kubernetes) };
        let is_next = before == next && plan.step != Step::Soak;
        let has_tag =
            |node: &&String| Image::new(images[node.as_str()]).version().is_some_and(needs_patch);
        let obstacle = if !plan.patches_etcd {
            Some("these playbooks do not have that step".to_owned())
        } else if let Some(node) = members
            .keys()
            .find(|node| plan.unselected.contains(*node) || !plan.is_control_plane(node))
        {
            Some(format!("this run leaves out {node}"))
        } else {
            let other = members.keys().find(|node| is_next && !has_tag(node));
            other.map(|node| format!("the image on {node} does not have a tag of 3.6"))
        };
        Some(Self { members, image, before, is_next, obstacle })
    }

    /// Returns the patch that the upgrade installs itself.
    pub(super) fn planned(world: &World) -> Option<Self> {
        Self::find(world).filter(|patch| patch.obstacle.is_none() && world.plan.step != Step::Soak)
    }

    /// Returns whether a node needs the image for the next version.
    pub(super) fn is_due_on(&self, node: &str) -> bool {
        self.is_next && self.members.contains_key(node)
    }

    /// Returns the sentence of the plan.
    pub(super) fn line(&self, world: &World) -> String {
        let outage = match world.plan.control_planes.len() {
            ..3 => "The API cannot read or write while a member restarts.",
            _ => "The API stays available.",
        };
        format!(
            "Before 1.{}: etcd gets {} on {}, one member at a time. {outage}",
            self.before,
            self.image,
            few(self.members.keys())
        )
    }

    fn finding(&self, world: &World) -> Finding {
        let members = few(self.members.iter().map(|(node, version)| format!("{node} ({version})")));
        let evidence = format!(
            "etcd 3.7 needs {} or later on every member first; older are {members}",
            V3_7.safe_from
        );

        let Some(obstacle) = &self.obstacle else {
            return Finding::info(Id::EtcdVersionGate, "etcd", evidence).fix(format!(
                "nothing to do: the upgrade installs {} before v1.{}; if the hosts cannot get that image, first install a later one of 3.6:\n{}",
                self.image, self.before, upgrade_command(world, "IMAGE")
            ));
        };
        let command = upgrade_command(world, &self.image);
        let when = if self.is_next { "first" } else { "before the step to etcd 3.7" };
        Finding::warning(Id::EtcdVersionGate, "etcd", evidence)
            .error_if(self.is_next)
            .fix(format!("{obstacle}, so run this {when}:\n{command}"))
    }
}

/// Returns the version that the member of a node reports.
fn reported(world: &World, node: &str) -> Option<Version> {
    let mut members =
        world.facts().flat_map(|(_, facts)| &facts.etcd).flat_map(|etcd| &etcd.members);
    Version::parse(&members.find(|member| member.name == node)?.version)
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;
    use crate::upgrade::precheck::finding::Severity;
    use crate::upgrade::precheck::testing::{typed, world};

    /// Returns a world without hosts, whose two members have these tags.
    fn upgrade(from: &str, to: &str, tags: [&str; 2]) -> World {
        let pod = |(node, tag): (&str, &str)| {
            typed(&json!({
                "metadata": {"name": format!("etcd-{node}"), "namespace": "kube-system", "annotations": {"kubernetes.io/config.mirror": "1"}},
                "spec": {"nodeName": node, "containers": [{"image": format!("mirror/etcd:{tag}")}]},
            }))
        };
        let mut world = world(to, &["cp1", "cp2"], &["w1"]);
        world.plan.patches_etcd = true;
        let pods = ["cp1", "cp2"].into_iter().zip(tags).map(pod).collect();
        world.cluster = Ok(Cluster { version: from.to_owned(), pods, ..Cluster::default() });
        world
    }

    fn stock() -> World {
        upgrade("v1.36.8", "1.37.4", ["3.6.11-0", "3.6.8-0"])
    }

    fn severities(world: &World) -> Vec<Severity> {
        let found = check(world, world.cluster.as_ref().expect("a cluster"));
        found.iter().map(|finding| finding.severity).collect()
    }

    #[test]
    fn plan_has_the_patch_from_the_mirror_pods() {
        let world = stock();
        let patch = EtcdPatch::planned(&world).expect("a patch");

        assert_eq!(severities(&world), [Severity::Info]);
        assert!(patch.is_due_on("cp2") && !patch.is_due_on("cp1"));
        assert!(
            patch.line(&world).starts_with("Before 1.37: etcd gets mirror/etcd:3.6.11-0 on cp2,")
        );
    }

    #[test]
    fn later_version_announces_the_patch() {
        let mut world = upgrade("v1.33.4", "1.34.9", ["3.5.24-0"; 2]);
        assert_eq!(severities(&world), []);

        world.plan.last = Version::parse("1.38.0");
        let patch = EtcdPatch::planned(&world).expect("a patch");
        assert!(patch.before == 37 && !patch.is_due_on("cp1"));
        assert_eq!(severities(&upgrade("v1.36.8", "1.37.4", ["3.6.11-0", "3.6.18-0"])), []);
    }

    #[test]
    fn run_that_cannot_patch_all_members_is_refused() {
        let mut world = stock();
        world.plan.unselected = ["cp2".to_owned()].into();
        assert_eq!(severities(&world), [Severity::Error]);
        world.plan.unselected.insert("cp1".to_owned());
        assert_eq!(severities(&world), [], "a run for the workers does not touch etcd");

        let mut world = stock();
        world.plan.patches_etcd = false;
        assert!(severities(&world) == [Severity::Error] && EtcdPatch::planned(&world).is_none());
    }

    #[test]
    fn pinned_etcd_stays_with_a_warning() {
        let mut world = stock();
        *world.cluster.as_mut().expect("a cluster").configuration =
            json!({"etcd": {"local": {"imageTag": "3.6.8-0"}}});

        assert!(severities(&world) == [Severity::Warning] && EtcdPatch::planned(&world).is_none());
    }
}
