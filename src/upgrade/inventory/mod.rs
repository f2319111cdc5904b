//! The cluster in an inventory: its nodes, its groups and its name.

mod cluster;
mod cluster_name;
mod kube_groups;
pub(crate) mod own_files;
mod usual_groups;

use std::path::Path;

use crate::inventory::{ClusterSource, Inventory, Reader};
use crate::source::Error;
use crate::template::Layer;
pub(crate) use cluster::{CONTROL_PLANES, WORKERS};
pub(crate) use cluster_name::cluster_name;
pub(crate) use usual_groups::ROLE_FROM;

/// Group with the hosts of etcd, as Kubespray names it.
pub(crate) const ETCD_HOSTS: &str = "etcd";

#[derive(Debug)]
pub(super) struct Nodes;

impl ClusterSource for Nodes {
    fn read(&self, reader: &mut Reader<'_>, source: &str) -> Option<Result<(), Error>> {
        Some(cluster::read(reader, &cluster::from_source(source)?))
    }

    fn is_own(&self, path: &Path) -> bool {
        own_files::is_own(path)
    }

    fn add_groups(&self, inventory: &mut Inventory, extra: &Layer) -> Result<(), Error> {
        kube_groups::add(inventory, extra)
    }

    fn guess_groups(&self, inventory: &mut Inventory) -> Result<Option<String>, Error> {
        usual_groups::add(inventory)
    }

    fn is_optional(&self, group: &str, inventory: &Inventory) -> bool {
        group == WORKERS && inventory.contains_group(CONTROL_PLANES)
    }

    fn hint(&self, groups: &[String]) -> Option<&'static str> {
        let hint = "name the groups of the nodes in the file group_vars/all.yml, as kube_groups: {control_plane: GROUP, workers: GROUP}";
        groups.iter().any(|name| name == CONTROL_PLANES).then_some(hint)
    }

    fn name(&self, sources: &[String]) -> Option<String> {
        cluster_name(sources)
    }
}

/// Returns the kubeconfig of an inventory `cluster:…`.
pub(crate) fn kubeconfig_of(source: &str) -> Option<crate::kubernetes::Source> {
    cluster::from_source(source)?.source().ok()
}
