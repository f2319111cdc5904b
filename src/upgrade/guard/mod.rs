//! Conditions for taking a node out of service.

mod alerts;
pub(crate) mod awaiting_nodes;
pub(crate) mod gate;
pub(crate) mod maintenance_window;
mod new_kubelets;
