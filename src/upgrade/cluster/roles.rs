//! The hosts of a cluster, by their role.

use crate::actions::Context;

/// The hosts of a cluster, by their role.
#[derive(Clone, Debug, Default)]
pub(crate) struct Roles {
    pub control_planes: Vec<String>,
    /// Without the control plane nodes, which are often in both groups.
    pub workers: Vec<String>,
}

impl Roles {
    /// Returns the hosts in the groups with these names.
    pub(crate) fn from_groups(context: &Context, control_planes: &str, workers: &str) -> Self {
        let hosts = &context.session.hosts;
        Self::new(hosts.group(control_planes), hosts.group(workers))
    }

    pub(crate) fn new(control_planes: Vec<String>, mut workers: Vec<String>) -> Self {
        workers.retain(|host| !control_planes.contains(host));
        Self { control_planes, workers }
    }
}
