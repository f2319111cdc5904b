//! Checks that find problems before an upgrade changes anything. Each check is a function of the
//! known state of the cluster and its hosts.

mod action;
mod addons;
mod alerts;
pub(super) mod arguments;
pub(crate) mod boot;
mod certificates;
mod changes;
mod checkpoints;
mod collect;
mod conditions;
pub(super) mod convert;
mod damage;
mod disk;
mod downloads;
pub(super) mod drain_plan;
mod drains;
mod edits;
mod emulation;
mod etcd;
mod etcd_patch;
mod etcd_path;
mod failing;
mod finding;
mod finding_id;
mod former_repository;
mod gaps;
pub(crate) mod host_work;
mod hosts;
mod ignore;
mod images;
mod input;
mod kubeadm;
mod kubelet_settings;
mod load_balancer;
mod losses;
pub(super) mod network_plugin;
pub(crate) mod next_start;
mod nodes;
mod object_changes;
mod outline;
pub(super) mod output;
mod packages;
mod probes;
mod programs;
mod question;
mod related;
mod removed_apis;
mod removed_settings;
mod report;
mod roles;
mod route;
mod runtime;
mod split;
mod static_pods;
mod system;
#[cfg(test)]
mod testing;
mod text;
mod trial;
mod version_changes;
mod versions;

pub(crate) use addons::{Addons, unmatched as unmatched_addons};
pub(crate) use changes::Changes;
pub(crate) use collect::collect;
pub(crate) use drains::pools::PoolSetting;
pub(crate) use drains::recheck::losses_of_drain;
pub(crate) use drains::room::sort as sort_by_room;
pub(crate) use drains::settings::DrainSettings;
pub(crate) use edits::check as edit_findings;
pub(crate) use etcd::slow_writes;
pub(crate) use etcd_path::{EtcdPath, EtcdStep};
pub(crate) use finding::{Finding, Found, Id, few};
pub(crate) use former_repository::finding as former_repository;
pub(crate) use ignore::{Ignore, Tolerated};
pub(crate) use images::missing as missing_images;
pub(crate) use input::{Cluster, Host, LeftOut, Plan, World};
pub(crate) use kubeadm::ignoring_check;
pub(crate) use packages::{ANY_PACKAGE, contradicts};
pub(crate) use removed_apis::{
    Outdated, Unread, check_manifest, find_manifests, find_references, list_files,
    removed_version_in,
};
pub(crate) use report::{FINDINGS_WIDTH, Report};
pub(crate) use split::Split;
pub(crate) use trial::{Examination, examine, read_all, refused};

/// Runs the checks whose result depends on the version, for the last one of an upgrade in steps. `has_packages` if the hosts
/// were asked for its packages.
pub(crate) fn check_last_version(world: &World, has_packages: bool) -> Vec<Finding> {
    let checks = [
        runtime::check,
        removed_apis::check,
        removed_settings::check,
        version_changes::check,
        object_changes::check,
        addons::check,
        versions::check_defect,
    ];
    let clusters = world.cluster.iter();
    let found = clusters
        .flat_map(|cluster| checks.into_iter().flat_map(move |check| check(world, cluster)));
    let packages = if has_packages { packages::check(world) } else { Vec::new() };
    // Other findings about etcd can heal while the precheck waits.
    let is_of_version = |finding: &Finding| finding.id == Id::EtcdVersionGate;
    found.chain(etcd::check(world).into_iter().filter(is_of_version)).chain(packages).collect()
}

/// Runs all checks.
pub(crate) fn check(world: &World) -> Vec<Finding> {
    let mut found = match &world.cluster {
        Ok(cluster) => {
            let checks = [
                versions::check,
                emulation::check,
                nodes::check,
                failing::check,
                kubeadm::check,
                static_pods::check,
                load_balancer::single_servers,
                runtime::check,
                drains::check,
                drains::own_node::check,
                removed_apis::check,
                removed_settings::check,
                version_changes::check,
                object_changes::check,
                etcd_patch::check,
                addons::check,
            ];
            let found = checks.into_iter().flat_map(|check| check(world, cluster));
            found
                .chain(load_balancer::check(world, cluster))
                .chain(cluster.probed.iter().chain(&cluster.damage).cloned())
                .collect()
        }
        Err(why)
            if world.facts().all(|(host, _)| !world.plan.is_control_plane(host))
                && !world.hosts.is_empty() =>
        {
            let finding = Finding::error(
                Id::ClusterUnreachable,
                "cluster",
                format!("its state is unknown: {why}"),
            );
            vec![
                finding
                    .fix("check ssh and the kubeconfig; precheck --no-hosts needs only the latter")
                    .may_heal_if(true),
            ]
        }
        Err(why) => vec![
            Finding::error(Id::ClusterUnreachable, "cluster", why)
                .fix("repair the API server first: only a healthy cluster can be upgraded")
                .may_heal_if(true),
        ],
    };
    let checks = [
        etcd::check,
        system::check,
        certificates::check,
        checkpoints::check,
        kubelet_settings::check,
        disk::check,
        packages::check,
        programs::check,
        images::check,
    ];
    found.extend(checks.into_iter().flat_map(|check| check(world)));
    // The check of a reboot does not know the configuration that the upgrade writes.
    let of_work = host_work::findings(&world.plan.host_work);
    found.extend(of_work.filter(|finding| finding.id != Id::KubeletCheckpoint));
    // Another finding reports a host that is unreachable.
    let is_reached = |host: &str| !matches!(world.hosts.get(host), Some(Host::Unreachable(_)));
    let edits = world.edits.iter().flat_map(edits::check);
    found.extend(edits.filter(|finding| is_reached(&finding.object)));
    found
}
