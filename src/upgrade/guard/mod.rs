//! Conditions for taking a node out of service.

mod addons;
pub(crate) mod awaiting_nodes;
mod control_planes;
mod data;
pub(crate) mod gate;
pub(super) mod host_reboot;
mod kured;
pub(crate) mod maintenance_window;
mod new_kubelets;
pub(super) mod next_start;
pub(crate) mod node_protections;
pub(super) mod own_host;
pub(super) mod pending_hook;
pub(super) mod pod_start;
pub(super) mod pressure;
pub(super) mod proxy_rollout;
pub(super) mod proxy_sync;
pub(super) mod proxy_test;
pub(super) mod proxy_waves;
mod reason;
pub(super) mod stop_request;
mod workers;
pub(super) mod workloads;
