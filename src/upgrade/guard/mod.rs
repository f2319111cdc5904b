//! Conditions for taking a node out of service.

mod addons;
mod alerts;
pub(crate) mod awaiting_nodes;
mod control_planes;
mod data;
pub(crate) mod gate;
mod kured;
pub(crate) mod maintenance_window;
mod new_kubelets;
mod reason;
mod workers;
pub(super) mod workloads;
