//! Changes of the cluster's settings, from a file with kubeadm's own kinds.

pub(crate) mod cluster_settings;
mod emulation;
pub(crate) mod file;
pub(crate) mod node_settings;
pub(crate) mod plan;
mod proxy;
mod settings;
