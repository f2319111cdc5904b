//! The phases of a rollback. Both the steps that are shown and `rollback.yml` follow them.

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use super::{Case, Plan, World};
use kup_host::version::Version;

/// The phases that run, in their order.
#[derive(Clone, Copy, Debug, Default, PartialEq, Serialize, Deserialize, JsonSchema)]
pub(crate) struct Phases {
    /// Package sources, packages and kubelets are restored. False only if there is nothing to roll back.
    pub packages: bool,
    /// Static pods are restored, on one node after the other.
    pub static_pods: bool,
    /// The objects of kubeadm and its add-ons are restored.
    pub objects: bool,
    /// The snapshot is restored on all members of etcd, with all static pods.
    pub etcd: bool,
    /// The records of the upgrade are deleted, because no API server keeps its version.
    pub records: bool,
}

impl Phases {
    pub(super) fn new(world: &World, plan: &Plan, version: Version) -> Self {
        let has_work = plan.case != Case::Nothing;
        let is_whole = !world.control_planes.is_empty()
            && world.staying_apiservers().values().all(|staying| *staying <= version);
        Self {
            packages: has_work,
            static_pods: matches!(plan.case, Case::A | Case::B)
                && plan.hosts.values().any(|back| !back.pods.is_empty()),
            objects: plan.case == Case::B,
            etcd: plan.case == Case::C,
            records: has_work && is_whole,
        }
    }
}
