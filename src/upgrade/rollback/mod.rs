//! Rollback of an upgrade: derives the case and the necessary steps from the state of the hosts,
//! the cluster and the saved states.

pub(super) mod action;
mod certificates;
pub(super) mod decision;
mod input;
mod plan;
pub(super) mod restore_plan;
mod steps;
mod storage;
#[cfg(test)]
mod testing;
mod versions;

pub(crate) use input::{Backup, Host, World};
pub(crate) use plan::{Case, Plan};
