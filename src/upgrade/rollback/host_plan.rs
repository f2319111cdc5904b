//! The part of a rollback's plan for one host.

use std::collections::BTreeMap;

use jiff::Timestamp;
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use serde_json::{Value as Json, json};

use super::backups::MAX_LAG;
use super::input::{Host, World};
use super::nodes;
use super::packages::Packages;
use kup_host::module_utils::packages::names;
use kup_host::version::Version;
use kup_node::host_state::{Now, Record};
use kup_node::image::Image;
use kup_node::layout::{ETCD, KUBELET};
use kup_node::releases::etcd::{V3_7, needs_patch};

/// Changes that restore the previous state of a host.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize, JsonSchema)]
pub(crate) struct HostPlan {
    /// True if the host has a saved state, or gets the versions of the others.
    pub restores: bool,
    /// True if the node has joined the cluster since the backup.
    pub joined: bool,
    /// Arguments of `host_state` for the control plane.
    pub restore: Json,
    /// Arguments of `host_state` for the packages and the kubelet.
    pub restore_kubelet: Json,
    /// The same arguments, where the result has changes that the previous version has never run with.
    pub tried: Vec<Json>,
    /// Images of the restored static pods.
    pub images: Vec<String>,
    /// Directory of the saved state on the host; empty if nothing has to be restored.
    pub state: String,
    /// Directory of the saved state with the packages and the configuration of the kubelet.
    pub kubelet_state: String,
    /// Time at which the state was saved.
    pub saved_at: String,
    /// Saved versions of all packages.
    pub packages: BTreeMap<String, String>,
    /// The same packages in groups, each with `names`, `version` and `package_version`.
    #[serde(default)]
    pub package_groups: Vec<Packages>,
    /// Packages to change: current and restored version.
    pub changes: BTreeMap<String, (String, String)>,
    /// True if only the package repositories have to be restored.
    pub repository: bool,
    /// True if the kubelet changes, so that the node has to be drained.
    pub kubelet: bool,
    /// True if this is a control plane node whose kubelet is stopped.
    #[serde(default)]
    pub starts_kubelet: bool,
    /// Version of a worker's kubelet, if it was older than the others before the upgrade.
    #[serde(default)]
    pub own_kubelet: Option<String>,
    /// Image tags of the static pods in the saved state.
    pub components: BTreeMap<String, String>,
    /// Static pods to change: current and restored image tag.
    pub pods: BTreeMap<String, (String, String)>,
    /// Files that are kept, because the saved certificates have expired or expire soon.
    pub keep: Vec<String>,
}

/// Plans the rollback of a host to `version`, and of its kubelet to `kubelet`. The error is the reason why it has none.
pub(super) fn host_plan(
    world: &World,
    (name, host): (&str, &Host),
    version: Version,
    kubelet: Version,
) -> Result<HostPlan, String> {
    let find = |version: Version| {
        let wanted = version.to_string();
        host.saved.iter().rev().find(|record| record.version == wanted)
    };
    // Workers have no state of a version that their kubelet has skipped. The kubelets of a cluster can be older than
    // its control plane from the beginning.
    let (of_version, of_kubelet) = (find(version), find(kubelet));
    let older = older_state(world, host, version).filter(|_| of_version.or(of_kubelet).is_none());
    let of_kubelet = of_kubelet.or(older);
    let (Some(record), Some(with_kubelet)) = (of_version.or(of_kubelet), of_kubelet.or(of_version))
    else {
        if host.now.whole().is_some_and(|now| now == version || now == kubelet) {
            return Ok(HostPlan::default());
        }
        // No part of the upgrade has reached this worker.
        if let Some(now) =
            host.now.whole().filter(|now| *now < version && host.now.components.is_empty())
        {
            return Ok(HostPlan { own_kubelet: Some(now.to_string()), ..HostPlan::default() });
        }
        let like = nodes::versions_like_others(world, host, version, kubelet);
        if let Some(like) = like.filter(|_| nodes::has_joined(world, world.before(version), name)) {
            let restore = |version: Version| json!({"state": "restored", "version": version.to_string(), "components": like.components, "prefer": world.prefer});
            let (restore, restore_kubelet) = (restore(version), restore(kubelet));
            return Ok(HostPlan {
                joined: true,
                restore,
                restore_kubelet,
                // The other host's packages can have other names.
                package_groups: Packages::group(&like.packages, None),
                ..HostPlan::new(&host.now, &like, &like)
            });
        }
        let saved: Vec<_> = host.saved.iter().map(|record| record.version.as_str()).collect();
        return Err(match saved.as_slice() {
            [] => "has no saved state".to_owned(),
            some => format!("has no saved state of {version}, only of {}", some.join(", ")),
        });
    };
    let restore =
        |record: &Record| json!({"state": "restored", "path": record.path, "prefer": world.prefer});
    // A lost manifest is restored even if its version has not changed.
    let mut now = host.now.clone();
    now.components.retain(|name, _| !host.missing.lost.contains_key(name));
    let back = HostPlan::new(&now, &record.host, &with_kubelet.host);
    if back.kubelet && !back.packages.contains_key(KUBELET) {
        return Err(format!(
            "cannot get its kubelet {} back, because its saved state has no package of it",
            with_kubelet.version
        ));
    }
    Ok(HostPlan {
        own_kubelet: older.map(|record| record.version.clone()),
        state: record.path.clone(),
        kubelet_state: with_kubelet.path.clone(),
        saved_at: record.at.clone(),
        restore: restore(record),
        restore_kubelet: restore(with_kubelet),
        repository: back.changes.is_empty() && host.repository_switched,
        starts_kubelet: host.lacks_kubelet && !host.now.components.is_empty(),
        ..back
    })
}

/// Returns the state of a worker that was older than the control plane when the upgrade from a version began.
fn older_state<'a>(world: &World, host: &'a Host, version: Version) -> Option<&'a Record> {
    let time = |record: &Record| record.at.parse::<Timestamp>().ok();
    let of_planes = world.reachable_control_planes().flat_map(|(_, plane)| &plane.saved);
    let began =
        of_planes.filter(|record| record.version == version.to_string()).filter_map(time).min()?;

    // The state of an earlier upgrade does not count.
    let is_of_upgrade =
        |record: &Record| time(record).is_some_and(|at| began.duration_since(at) < MAX_LAG);
    host.saved.iter().rev().filter(|_| host.now.components.is_empty()).find(|record| {
        is_of_upgrade(record)
            && Version::parse(&record.version).is_some_and(|saved| saved < version)
    })
}

impl HostPlan {
    /// Creates the changes of versions from `now` to the static pods of one state and the packages of another.
    fn new(now: &Now, with_pods: &Now, with_kubelet: &Now) -> Self {
        let differ = |now: &BTreeMap<String, String>, then: &BTreeMap<String, String>| {
            let changed = then.iter().filter(|(name, was)| now.get(*name) != Some(was));
            let pair = |(name, was): (&String, &String)| {
                let is = now.get(name).cloned().unwrap_or_else(|| "nothing".to_owned());
                (name.clone(), (is, was.clone()))
            };
            changed.map(pair).collect::<BTreeMap<_, _>>()
        };
        let changes = differ(&now.packages, &with_kubelet.packages);
        let mut pods = differ(&now.components, &with_pods.components);
        // The patch before etcd 3.7 stays: an earlier one must not run next to a member that still has 3.7.
        pods.retain(|name, (is, was)| {
            name != ETCD
                || Version::parse(is) != Some(V3_7.safe_from)
                || !Version::parse(was).is_some_and(needs_patch)
        });
        Self {
            restores: true,
            kubelet: changes.contains_key("kubelet") || now.kubelet != with_kubelet.kubelet,
            packages: with_kubelet.packages.clone(),
            package_groups: Packages::group(
                &with_kubelet.packages,
                Some(&names::complete(&with_kubelet.package_names)),
            ),
            pods,
            components: with_pods.components.clone(),
            changes,
            ..Self::default()
        }
    }

    /// Takes etcd's version from the images that the host would restore. It is later than the saved one if the upgrade has
    /// patched etcd after the backup.
    pub(super) fn follow_images(&mut self, restored: &[String]) {
        let mut images = restored.iter().map(|image| Image::new(image));
        let tag = images
            .find(|image| image.name.rsplit('/').next() == Some(ETCD))
            .and_then(|image| image.tag);
        if let Some(((_, was), tag)) = self.pods.get_mut(ETCD).zip(tag) {
            tag.clone_into(was);
        }
    }

    /// Returns arguments of `host_state` for these parts.
    pub(super) fn with_parts(arguments: &Json, parts: &[&str]) -> Json {
        let mut arguments = arguments.clone();
        arguments["parts"] = json!(parts);
        arguments
    }
}
