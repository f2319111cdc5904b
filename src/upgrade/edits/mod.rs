//! Decides where the edits of a cluster are kept: what all nodes have in common in the cluster's configuration, the rest
//! in patches. The hosts find the edits and check the result (`kup_node::edits`).

mod addons;
mod configuration;
pub(super) mod edit_plan;
mod managers;
mod plan;

pub(crate) use addons::{ADDONS, LeftAlone, OBJECTS};
pub(crate) use configuration::{CLUSTER_MAP, Maps, emulate, kubelet_map};
pub(crate) use plan::{Fate, HostPlan, Plan, Settings, is_vital};
