//! The case of a rollback: how much of the cluster has to be restored.

use std::collections::BTreeSet;

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use super::input::World;
use super::plan::Plan;
use super::stopped;
use crate::upgrade::precheck::few;
use kup_host::version::Version;
use kup_node::layout;

/// Extent of the upgrade that is rolled back.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub(crate) enum Case {
    /// Nothing has changed.
    #[default]
    #[serde(rename = "nothing")]
    Nothing,
    /// No control plane node has been upgraded.
    A,
    /// Control plane nodes have been upgraded, but the previous API servers can read the stored
    /// objects.
    B,
    /// The data of etcd has to be restored too.
    C,
}

impl Plan {
    /// Chooses the case, and gives the reasons.
    pub(super) fn decide(&mut self, world: &World, version: Version) {
        let any_change = self.hosts.values().any(|back| {
            back.kubelet || !back.changes.is_empty() || !back.pods.is_empty() || back.repository
        });
        if world.control_planes.is_empty() {
            self.case = if any_change { Case::A } else { Case::Nothing };
            let reason = if any_change {
                "the control plane stays as it is"
            } else {
                "the selected hosts are not upgraded"
            };
            return self.reasons.push(reason.to_owned());
        }

        let upgraded: Vec<_> = self
            .hosts
            .iter()
            .filter(|(_, back)| layout::COMPONENTS.iter().any(|name| back.pods.contains_key(*name)))
            .map(|(name, _)| name.clone())
            .collect();
        let mut restores = reasons_to_restore(world, version);
        match etcd_upgrade(world, self) {
            Some(upgrade) if restores.is_empty() && upgrade.is_reversible(world) => {
                self.etcd_downgrade = Some(format!("{}.{}", upgrade.from.0, upgrade.from.1));
            }
            Some(upgrade) => restores.push(format!(
                "the data format of etcd is {}.{}, but was {}.{} before the upgrade",
                upgrade.to.0, upgrade.to.1, upgrade.from.0, upgrade.from.1
            )),
            None => {}
        }
        // An interrupted rollback can have restored the hosts, and not yet the objects. So has a failed upgrade.
        let has_objects = world
            .recorded
            .as_ref()
            .is_some_and(|recorded| recorded.has_changes() || world.configured > Some(version));
        let case = match (restores.is_empty(), upgraded.is_empty() && !has_objects, any_change) {
            (false, _, _) => Case::C,
            (true, false, _) => Case::B,
            (true, true, true) => Case::A,
            (true, true, false) => Case::Nothing,
        };
        self.reasons = restores;
        // The user can choose a full restore, but no case that does less than the facts demand.
        self.case = match world.case {
            Some(Case::C) => {
                self.reasons.insert(0, "rollback_case asks for the restore".to_owned());
                self.etcd_downgrade = None;
                Case::C
            }
            _ => case,
        };
        self.reasons.extend(match self.case {
            Case::Nothing | Case::A if !world.unselected.is_empty() => {
                vec![format!("the selected API servers run {version}")]
            }
            Case::Nothing => vec![format!("every host runs {version}")],
            Case::A => vec![format!("every API server still runs {version}")],
            Case::B if upgraded.is_empty() => {
                vec!["the objects that the upgrade has changed are left".to_owned()]
            }
            Case::B => vec![
                format!("upgraded control plane nodes: {}", upgraded.join(", ")),
                match world.cluster.is_ok() && world.before(version).is_some() {
                    true => format!("{version} can read all stored objects"),
                    false => format!("not checked whether {version} can read all stored objects"),
                },
            ],
            Case::C => Vec::new(),
        });
    }
}

/// Returns the reasons why the previous API servers could not use the current data of etcd.
fn reasons_to_restore(world: &World, version: Version) -> Vec<String> {
    let mut reasons = stopped::reasons_to_restore(world);
    let alarms: BTreeSet<_> = world
        .reachable_control_planes()
        .filter_map(|(_, host)| host.etcd.as_ref())
        .flat_map(|etcd| etcd.alarms.iter().filter(|alarm| alarm.is_corrupt()))
        .collect();
    reasons.extend(alarms.into_iter().map(|alarm| format!("etcd reports the alarm {alarm}")));
    let apiservers = world.reachable_control_planes().filter_map(|(_, host)| host.apiserver());
    let newest = apiservers.max();
    if let Some(newest) = newest
        && (newest.major, newest.minor) > (version.major, version.minor + 1)
    {
        reasons.push(format!(
            "{newest} is more than one minor version ahead of {version}, which cannot read its data"
        ));
    }
    let kinds = world.unreadable_kinds(version).into_iter().filter(|_| newest > Some(version));
    // A kind whose objects are unknown stands for them.
    let objects: Vec<_> =
        kinds.flat_map(|kind| world.unreadable.get(&kind).cloned().unwrap_or(vec![kind])).collect();
    if !objects.is_empty() {
        reasons.push(format!(
            "stored in API versions that {version} does not support: {}; to roll back without a restore of etcd, save these \
             objects, delete them, and create them again afterwards, in a version that {version} serves",
            few(objects)
        ));
    }
    reasons
}

/// First minor version of etcd that can convert its data to the previous one.
const REVERSIBLE: (u32, u32) = (3, 6);

/// A change of etcd's data format: the minor versions before the upgrade and now.
pub(super) struct EtcdUpgrade {
    pub from: (u32, u32),
    pub to: (u32, u32),
}

impl EtcdUpgrade {
    /// Returns whether these versions of etcd allow a conversion of the data at all.
    pub(super) fn has_conversion(&self) -> bool {
        (self.from.0, self.from.1 + 1) == self.to && self.to >= REVERSIBLE
    }

    /// Returns whether etcd can convert its data while it runs. For that, all members have to be healthy.
    fn is_reversible(&self, world: &World) -> bool {
        let mut seen = world.reachable_control_planes().filter_map(|(_, host)| host.etcd.as_ref());
        let is_healthy = seen.any(|etcd| {
            !etcd.members.is_empty() && etcd.members.iter().all(|member| member.healthy)
        });
        is_healthy && self.has_conversion() && world.cluster.is_ok()
    }
}

/// Detects an upgraded data format of etcd. The format changes only when all members run the new
/// minor version; until then, members can be rolled back individually.
fn etcd_upgrade(world: &World, plan: &Plan) -> Option<EtcdUpgrade> {
    let minor = |text: &str| Version::parse(text).map(|version| (version.major, version.minor));
    let from = plan.hosts.values().filter_map(|back| minor(back.components.get("etcd")?)).max()?;
    // The versions reported by the members are more reliable than the image tags in their
    // manifests.
    let members: Vec<_> = world
        .reachable_control_planes()
        .filter_map(|(_, host)| host.etcd.as_ref())
        .find_map(|etcd| {
            let known = etcd.members.iter().map(|member| minor(&member.version));
            known.collect::<Option<Vec<_>>>().filter(|known| !known.is_empty())
        })
        .unwrap_or_else(|| {
            let tags = world
                .reachable_control_planes()
                .filter_map(|(_, host)| host.now.components.get("etcd"));
            tags.filter_map(|tag| minor(tag)).collect()
        });
    let to = members.into_iter().min()?;
    (to > from).then_some(EtcdUpgrade { from, to })
}
