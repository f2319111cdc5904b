//! The things that a precheck has not checked, so that nobody takes its silence for approval.

use super::finding::few;
use super::input::{Host, World};
use kup_node::releases::{MOUNTS_WITH_LABELS, WITHOUT_CGROUP_V1};

/// The subjects of the checks that need the hosts.
const OF_HOSTS: &str = "packages, images, disks, swap, clocks, certificates, etcd, edits, static pods, restarts, \
    each API server, app_checks";

/// Returns a sentence for each gap. Unless `is_api_only`, the hosts were asked; with `pulls`, they pull their images.
pub(super) fn all(world: &World, is_api_only: bool, pulls: bool) -> Vec<String> {
    let mut subjects = OF_HOSTS.to_owned();
    for (since, subject) in [(WITHOUT_CGROUP_V1, "cgroup v1"), (MOUNTS_WITH_LABELS, "SELinux")] {
        if world.last().minor >= since {
            subjects += &format!(", {subject}");
        }
    }

    let mut gaps = Vec::new();
    let silent = world.hosts.iter().filter(|(_, host)| matches!(host, Host::Unreachable(_)));
    let silent = few(silent.map(|(name, _)| name).chain(&world.plan.unselected));
    if is_api_only {
        gaps.push(format!("Not checked without ssh: {subjects}."));
    } else if !silent.is_empty() {
        gaps.push(format!("Not checked on {silent}: {subjects}."));
    }
    if world.cluster.is_err() {
        gaps.push(
            "Not checked without the API: nodes, drains, add-ons, removed APIs and settings."
                .to_owned(),
        );
    }

    let images = if pulls { "" } else { "the registry's images, " };
    gaps.push(format!(
        "Checked only by the upgrade: {images}kubeadm's preflight checks, the trial."
    ));
    gaps
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::upgrade::precheck::testing::world;

    #[test]
    fn gaps_depend_on_the_target_and_on_the_hosts() {
        let first = |target: &str| all(&world(target, &[], &[]), true, false).remove(0);
        assert!(first("1.35.1").contains("cgroup v1") && !first("1.34.1").contains("cgroup v1"));

        let mut world = world("1.34.1", &[], &["w1"]);
        assert_eq!(all(&world, false, true).len(), 1);
        world.hosts.insert("w1".to_owned(), Host::Unreachable(String::new()));
        assert!(all(&world, false, true)[0].starts_with("Not checked on w1: packages"));
    }
}
