//! The checks of drains. Every procedure that drains nodes calls [`collect`] and [`check`].

pub(super) mod batches;
mod budget_fixes;
mod budgets;
mod course;
mod empty_dirs;
pub(super) mod evicted;
mod evictions;
mod host_ports;
pub(super) mod jobs;
mod members;
mod neighbours;
mod node_data;
mod node_managers;
mod outage_list;
pub(super) mod outages;
pub(super) mod own_node;
mod pace;
mod patroni;
mod pending;
mod pinning;
mod pods;
pub(super) mod pools;
mod quorums;
pub(super) mod recheck;
mod recreation;
pub(super) mod room;
mod scheduling;
pub(super) mod settings;
mod spread;
mod standby;
pub(super) mod stateful;
pub(super) mod steps;
pub(super) mod webhooks;

use super::finding::Finding;
use super::input::{Cluster, World};
use crate::actions::Context;
use crate::kubernetes::Api;

/// Asks operators, admission and hosts about the planned drains, and adds the answers to the cluster's data. Only `hosts` are
/// asked for images.
pub(super) async fn collect(context: &Context, api: &Api, world: &mut World, hosts: &[String]) {
    let Ok(cluster) = &world.cluster else { return };
    let (evictions, data) = tokio::join!(
        evictions::examine(api, world, cluster),
        node_data::examine(context, world, cluster)
    );

    let interrupts_api = patroni::interrupts_api(world, cluster);

    if let Ok(cluster) = &mut world.cluster {
        if interrupts_api {
            patroni::collect(api, cluster).await;
        }
        let settings = &world.plan.drain;
        stateful::collect(context, api, &settings.operators, &settings.health_ignore, cluster)
            .await;
        cluster.found.extend(evictions.into_iter().chain(data));
    }
    recreation::collect(context, api, world, hosts).await;
}

pub(super) fn check(world: &World, cluster: &Cluster) -> Vec<Finding> {
    let checks = [
        budgets::check,
        stateful::check,
        patroni::check,
        pods::check,
        empty_dirs::check,
        members::check,
        pending::check,
        jobs::check,
        host_ports::check,
        neighbours::check,
        node_managers::check,
        room::check,
        webhooks::check,
    ];
    checks.into_iter().flat_map(|check| check(world, cluster)).collect()
}
