//! The proxy variables that kubeadm may copy into the static pods and kube-proxy.

use std::fs;

use super::Manifest;
use crate::layout::{self, API_SERVER, Root};
use crate::proxy::Proxy;
use kup_host::module_utils::Context;

/// Returns the variables of the host that its manifests have. On a worker, there are none.
pub(crate) fn in_use(context: &Context, root: Root) -> Proxy {
    let read = |component: &str| {
        let text = fs::read_to_string(root.path(&layout::manifest(component))).ok()?;
        Some(Manifest::parse(component, &text).environment())
    };
    let components: Vec<_> = layout::COMPONENTS.into_iter().filter_map(read).collect();
    Proxy::shared(context, &components)
}

/// Returns the variables for a kubeadm that talks to the cluster.
pub(crate) fn for_kubeadm(context: &Context) -> Proxy {
    match super::path(Root::HOST, API_SERVER) {
        Some(_) => in_use(context, Root::HOST),
        None => Proxy::for_api(context),
    }
}
