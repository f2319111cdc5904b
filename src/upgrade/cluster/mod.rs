//! The clusters of a run: the connection to their API, their lock, and the actions that any playbook can use on them.

pub(crate) mod activity;
pub(crate) mod alerts;
pub(crate) mod api_servers;
pub(crate) mod baseline;
pub(crate) mod cluster_choice;
mod connection;
mod context;
pub(crate) mod control_planes;
pub(crate) mod decrypted_copy;
pub(crate) mod diagnosis;
mod extension;
mod helm_info;
pub(crate) mod hosts;
pub(crate) mod interrupted_restore;
pub(crate) mod k8s;
pub(crate) mod lock;
mod lock_cluster;
pub(crate) mod membership;
mod node_names;
pub(crate) mod node_test;
pub(crate) mod object_patterns;
pub(crate) mod own_machine;
pub(crate) mod proxy_sync;
pub(crate) mod reach;
pub(crate) mod rebooting;
mod requests;
mod roles;
pub(crate) mod roster;
pub(crate) mod selectors;
pub(crate) mod stop;
mod tunnels;

use crate::actions::{OnController, spec};
use connection::{
    GROUP, control_plane_group_name, control_planes_of, is_node, members, named_kubeconfig,
    persistent_api_for,
};
pub(crate) use connection::{
    admin_conf, api, api_of_group, api_through, control_plane_group, control_plane_names, hosts_in,
    is_known, is_up, kubeconfig_file, persistent_api, read_file, server_in, worker_group,
};
pub(crate) use context::ClusterContext;
pub(crate) use extension::{Clusters, Ending, Setup};
use kup_host::module_utils::Spec;
use kup_host::module_utils::args::Number;
pub(crate) use node_names::NodeNames;
pub(crate) use roles::Roles;

/// To add an action, declare it above and add it here.
pub(super) static ACTIONS: &[Spec<OnController>] = &[
    spec::<helm_info::HelmInfo>(),
    spec::<k8s::K8s>(),
    spec::<k8s::K8sClusterInfo>(),
    spec::<k8s::K8sJsonPatch>(),
    spec::<k8s::K8sLog>(),
    spec::<k8s::K8sRollback>(),
    spec::<k8s::K8sScale>(),
    spec::<k8s::K8sService>(),
    spec::<k8s::K8sTaint>(),
    spec::<k8s::info::K8sInfo>(),
    spec::<lock_cluster::LockCluster>(),
    spec::<node_test::NodeTest>(),
    spec::<k8s::Rollout>(),
];

/// Returns the seconds for which a step waits for the cluster, unless its task says otherwise.
pub(crate) fn default_timeout() -> Number {
    Number(300)
}
