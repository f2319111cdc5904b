//! Versions to which a cluster can be rolled back.

use std::collections::BTreeSet;

use super::input::{Host, World};
use kup_host::module_utils::{Failure, args};
use kup_host::version::Version;
use kup_node::host_state::Record;

impl World {
    /// Parses a version. A minor one stands for its latest saved state.
    pub(super) fn resolve(&self, text: &str) -> Result<Version, Failure> {
        let Some(minor) = Version::parse(&format!("{text}.0")) else { return args::version(text) };
        let saved = self.reachable().flat_map(|(_, host)| &host.saved);
        let saved = saved.filter_map(|record| Some((&record.at, Version::parse(&record.version)?)));
        let latest = saved
            .filter(|(_, version)| version.minor == minor.minor)
            .max()
            .map(|(_, version)| version);
        // After a patch upgrade, the present version can have a later backup.
        let usual = previous_version(self).filter(|version| version.minor == minor.minor);
        usual.or(latest).ok_or_else(|| {
            Failure::new(format!("cannot roll back to {text}: no host has a saved state of it"))
        })
    }

    /// Returns the version to roll back to.
    pub(super) fn version(&self) -> Option<Version> {
        self.wanted.or_else(|| previous_version(self))
    }

    /// Returns the version of the API server that responds, or else that of the newest manifest.
    pub(super) fn current(&self) -> Option<String> {
        if let Ok(cluster) = &self.cluster {
            return Some(cluster.version.clone());
        }
        let tags = self
            .reachable_control_planes()
            .filter_map(|(_, host)| host.now.components.get("kube-apiserver"));
        tags.max_by_key(|tag| Version::parse(tag)).cloned()
    }
}

/// Returns the version of the latest saved state that is older than the newest version in the
/// cluster, or whose package repositories an upgrade has replaced; or else of the latest saved state.
fn previous_version(world: &World) -> Option<Version> {
    let reached = world.reachable().flat_map(|(_, host)| component_versions(host)).max();
    let saved = || world.reachable().flat_map(|(_, host)| &host.saved);
    let version = |record: &Record| Version::parse(&record.version);
    let left: BTreeSet<_> = world
        .reachable()
        .filter(|(_, host)| host.repository_switched)
        .filter_map(|(_, host)| host.now.whole())
        .collect();
    // A kubelet that earlier rollbacks have left out must not lead the API servers forwards.
    let served = world.reachable_control_planes().filter_map(|(_, host)| host.apiserver()).max();
    let is_older = |record: &&Record| {
        let version = version(record);
        (served.is_none() || version <= served)
            && (version < reached || version.is_some_and(|version| left.contains(&version)))
    };
    let latest = |states: &mut dyn Iterator<Item = &Record>| {
        states.max_by(|a, b| a.at.cmp(&b.at)).and_then(version)
    };
    // A worker can have been older than the cluster, and a later part saves its state last. Newer states are left from an
    // upgrade that was rolled back.
    let of_planes = world.reachable_control_planes().flat_map(|(_, host)| &host.saved);
    let is_ahead = |version: &Version| {
        world
            .reachable_control_planes()
            .any(|(_, host)| component_versions(host).iter().any(|own| own > version))
    };
    latest(&mut of_planes.filter(is_older))
        .filter(is_ahead)
        .or_else(|| latest(&mut saved().filter(is_older)))
        .or_else(|| latest(&mut saved().filter(|record| version(record) <= reached)))
        .or_else(|| latest(&mut saved()))
}

/// Returns the version of the kubelets in the saved states of this version.
pub(super) fn kubelet_version(world: &World, version: Version) -> Version {
    let wanted = version.to_string();
    let saved = world.reachable_control_planes().flat_map(|(_, host)| &host.saved);
    let of_version = saved.filter(|record| record.version == wanted);
    let kubelets = of_version.filter_map(|record| Version::parse(record.host.kubelet.as_ref()?));
    kubelets.min().unwrap_or(version)
}

/// Returns the versions of the control planes between a version and the older one of the kubelets, which is the last.
pub(super) fn versions_between(world: &World, version: Version, kubelet: Version) -> Vec<String> {
    let saved = || world.reachable_control_planes().flat_map(|(_, host)| &host.saved);
    let mut found: Vec<String> = Vec::new();
    let mut reached = version;
    while reached > kubelet {
        let older =
            saved().filter_map(|record| Some((&record.at, Version::parse(&record.version)?)));
        let older = older.filter(|(_, saved)| (kubelet..reached).contains(saved));
        let Some((_, next)) = older.max() else { break };
        found.push(next.to_string());
        reached = next;
    }
    found
}

/// Returns the versions of the Kubernetes components on a host.
fn component_versions(host: &Host) -> Vec<Version> {
    let now = &host.now;
    let tags = now.components.iter().filter(|(name, _)| name.as_str() != "etcd");
    let texts = tags.map(|(_, tag)| tag).chain(&now.kubelet).chain(&now.kubeadm);
    texts.filter_map(|text| Version::parse(text)).collect()
}

#[cfg(test)]
mod tests {
    use kup_node::host_state::Now;

    use super::*;
    use crate::upgrade::rollback::Plan;
    use crate::upgrade::rollback::testing::world;

    fn plan(world: &World) -> Plan {
        Plan::from_world(world).unwrap_or_else(|problems| panic!("{problems:?}"))
    }

    /// Returns a host whose kubelet was upgraded from 1.33.4 with the last of three steps.
    fn upgraded_in_steps(is_control_plane: bool) -> Host {
        let now = |version: &str, kubelet: &str| {
            let packages = [("kubeadm", version), ("kubelet", kubelet), ("kubectl", version)];
            let components =
                is_control_plane.then(|| ("kube-apiserver".to_owned(), format!("v{version}")));
            Now {
                packages: packages
                    .map(|(name, version)| (name.to_owned(), format!("{version}-1.1")))
                    .into(),
                kubeadm: Some(version.to_owned()),
                kubelet: Some(kubelet.to_owned()),
                components: components.into_iter().collect(),
                ..Now::default()
            }
        };
        let versions =
            if is_control_plane { &["1.33.4", "1.34.3", "1.35.6"][..] } else { &["1.33.4"] };
        let record = |(index, version): (usize, &&str)| Record {
            at: format!("2024-05-01T1{index}:00:00Z"),
            version: (*version).to_owned(),
            host: now(version, "1.33.4"),
            path: format!("/states/{version}"),
            ..Record::default()
        };
        let saved = versions.iter().enumerate().map(record).collect();
        Host { now: now("1.36.3", "1.36.3"), saved, ..Host::default() }
    }

    #[test]
    fn kubelets_are_rolled_back_once_and_control_planes_in_steps() {
        let mut world =
            world(&[("cp1", upgraded_in_steps(true)), ("w1", upgraded_in_steps(false))]);
        world.objects.clear();
        let first = plan(&world);
        assert_eq!((first.version.as_str(), first.kubelet_version.as_str()), ("1.35.6", "1.33.4"));
        assert_eq!(first.then, ["1.34.3", "1.33.4"]);
        let (plane, worker) = (&first.hosts["cp1"], &first.hosts["w1"]);
        assert_eq!((&*plane.state, &*plane.kubelet_state), ("/states/1.35.6", "/states/1.33.4"));
        assert_eq!(plane.pods["kube-apiserver"], ("v1.36.3".to_owned(), "v1.35.6".to_owned()));
        assert_eq!(plane.packages["kubeadm"], "1.33.4-1.1");
        assert!(worker.kubelet && worker.kubelet_state == "/states/1.33.4");

        world.wanted = Version::parse("1.35.6");
        assert_eq!(
            plan(&world).then,
            [""; 0],
            "the rollback ends at the version that was asked for"
        );
        world.wanted = None;

        // After the first step.
        for host in world.hosts.values_mut().flatten() {
            let apiserver = host.now.components.get("kube-apiserver").map(|_| "v1.35.6".to_owned());
            host.now = host.saved[0].host.clone();
            host.now.components.extend(apiserver.map(|tag| ("kube-apiserver".to_owned(), tag)));
        }
        let second = plan(&world);
        assert_eq!(
            (second.version.as_str(), &*second.then),
            ("1.34.3", &["1.33.4".to_owned()][..])
        );
        assert!(second.hosts.values().all(|host| !host.kubelet && host.changes.is_empty()));
    }

    #[test]
    fn current_version_is_known_without_the_api() {
        let mut world = world(&[("cp1", upgraded_in_steps(true))]);
        world.cluster = Err("no answer".to_owned());

        assert_eq!(world.current().as_deref(), Some("v1.36.3"));
    }
}
