//! Rollback of an upgrade: derives the case and the necessary steps from the state of the hosts,
//! the cluster and the saved states.

pub(super) mod action;
mod backups;
mod case;
mod certificates;
mod consent;
pub(super) mod decision;
pub(super) mod emulation;
mod host_plan;
mod input;
pub(super) mod left_out;
mod losses;
pub(super) mod manifests;
mod node_marks;
pub(super) mod node_membership;
mod nodes;
pub(super) mod objects;
pub(super) mod outlook;
pub(super) mod packages;
mod phases;
mod plan;
mod preview;
pub(super) mod restore_plan;
mod selection;
#[cfg(test)]
mod sequences;
pub(super) mod snapshot_version;
mod steps;
mod stopped;
mod storage;
#[cfg(test)]
mod testing;
pub(super) mod trial;
mod versions;

pub(crate) use case::Case;
pub(crate) use host_plan::HostPlan;
pub(crate) use input::{Backup, Host, World};
pub(crate) use plan::Plan;
