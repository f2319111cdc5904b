//! Manual edits in what an upgrade writes anew: manifests, the kubelet's configuration and unit, and add-ons.
//!
//! An edit is a value that differs from what the installed kubeadm would write (`survey`). It is kept by the cluster's
//! configuration or by a patch (`keeping`), and kubeadm's own output is the proof that this works (`render`).

use crate::layout;

pub mod addons;
mod apply;
pub mod coredns;
mod defaults;
pub mod document;
mod edit;
mod external_etcd;
pub mod keeping;
mod mounts;
pub mod patches;
mod ports;
pub mod proxy_hold;
pub mod record;
pub mod render;
pub mod survey;
pub mod units;

pub use super::flags;
pub use super::layout::{API_SERVER, ETCD, KUBELET};
pub(crate) use apply::apply;
pub use edit::Edit;
pub use external_etcd::ExternalEtcd;
pub use mounts::FlagMount;

/// Static pods that kubeadm writes, with their section in the `ClusterConfiguration`.
pub const STATIC_PODS: [(&str, &str); 4] = [
    (ETCD, "etcd.local"),
    (API_SERVER, "apiServer"),
    ("kube-controller-manager", "controllerManager"),
    ("kube-scheduler", "scheduler"),
];

/// Returns the section of a static pod in the `ClusterConfiguration`, or `None` for other components.
pub fn section(component: &str) -> Option<&'static str> {
    STATIC_PODS.iter().find(|(name, _)| *name == component).map(|(_, section)| *section)
}

/// Returns the file that kubeadm writes for a static pod or the kubelet.
pub fn file(component: &str) -> String {
    match component {
        KUBELET => layout::KUBELET_CONFIGURATION.to_owned(),
        _ => layout::manifest(component),
    }
}

/// Returns whether an edit is in a file of a host, and not in an add-on.
pub fn is_file(edit: &Edit) -> bool {
    edit.component == KUBELET || section(&edit.component).is_some()
}
