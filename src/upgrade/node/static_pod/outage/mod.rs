//! Shortens the outages while static pods are replaced, by kubeadm, a rollback or a repair.
//!
//! A thread follows each pod. Each shortcut ends a wait for a timer, and leaves the work to that timer if it is impossible:
//!
//! | Module | Ends the wait for |
//! |---|---|
//! | [`wake`] | the kubelet's next look at a replaced pod |
//! | [`etcd`] | etcd's clients, and the kubelet's request to an API server without etcd |
//! | [`api_server`] | the watches of a stopping API server, and a kubelet that does not reconnect |
//! | [`mirror`] | the kubelet's next report about a pod |
//! | [`lease`] | the expiry of a dead leader's Lease |
//!
//! A restarted kubelet also starts a pod at once. But until it has reached the API, it cannot replace a static pod again, which would
//! defeat the undo of a change that fails. So it is restarted without an API only to restore previous manifests.

mod admin;
mod api_server;
mod etcd;
pub(crate) mod lease;
mod mirror;
mod replacement;
mod requests;
mod wake;
mod watch;

use std::fs;
use std::sync::mpsc;
use std::thread;

use self::replacement::Replacement;
use self::watch::{Host, Watch};
use super::process::Pod;
use super::readiness::Probe;
use super::{downtime, endpoint};
use crate::kubeconfig::Kubeconfig;
use crate::layout::{self, API_SERVER, ETCD, Root};
use crate::{kubelet, signal};
use kup_host::module_utils::Milestone;

/// Runs an upgrade, with shorter outages if `shorten` is set. Also returns how long the API server was away.
pub(crate) fn follow<T>(shorten: bool, upgrade: impl FnOnce() -> T) -> (T, Option<Milestone>) {
    measure(shorten, || {
        let result = upgrade();
        endpoint::restart_readers();
        result
    })
}

/// Restores manifests. With `shorten`, and if the API server's changes, waits until the server is ready and the kubelet
/// uses it, or until it takes too long. Also returns how long the API server was away.
pub(crate) fn replace_manifests<T>(
    shorten: bool,
    replace: impl FnOnce() -> T,
) -> (T, Option<Milestone>) {
    let root = Root::HOST;
    if Probe::read(root).is_none_or(|probe| probe.is_failing()) {
        return (
            replace_without_api(root, super::processes_of_pod, &kubelet::restart, replace),
            None,
        );
    }

    measure(shorten, || {
        let previous = Pod::read(root, API_SERVER);
        let result = replace();
        if let Some(previous) = previous.filter(|server| shorten && server.is_replaced()) {
            api_server::await_successor(root, &previous);
        }
        result
    })
}

/// Replaces manifests, and ends all components of the control plane at once, also those that stay the same: their caches
/// can be from other data.
pub(crate) fn restart_control_plane<T>(
    root: Root,
    restart_kubelet: &dyn Fn(),
    replace: impl FnOnce() -> T,
) -> T {
    let pods = layout::STATIC_PODS.into_iter().filter_map(|name| Pod::read(root, name));
    let (etcd, others): (Vec<_>, Vec<_>) = pods.partition(|pod| pod.name == ETCD);

    let replaced = replace();

    for pod in others.iter().chain(etcd.iter().filter(|etcd| etcd.is_replaced())) {
        pod.kill();
    }
    restart_kubelet();
    replaced
}

fn measure<T>(shorten: bool, work: impl FnOnce() -> T) -> (T, Option<Milestone>) {
    if !shorten {
        return downtime::measure(work);
    }

    let release_leases = || lease::release_abandoned(Root::HOST);
    let measured = downtime::measure(|| {
        endpoint::leave();
        with_shortcuts(&Host::new(&release_leases), work)
    });
    // A leader can have exited while the API was down.
    release_leases();
    measured
}

/// Runs a function while threads follow the static pods that are running.
fn with_shortcuts<T>(host: &Host, work: impl FnOnce() -> T) -> T {
    thread::scope(|scope| {
        let pods = layout::STATIC_PODS.into_iter().filter_map(|name| Pod::read(host.root, name));
        let senders = pods.map(|pod| {
            let (is_working, end) = mpsc::channel();
            let replacement = Replacement::new(host, pod);
            scope.spawn(move || replacement.follow_all(&Watch::new(host, end)));
            is_working
        });
        let _is_working: Vec<_> = senders.collect();
        work()
    })
}

/// Replaces manifests, terminates their pods, and restarts the kubelet. One that has not reached the API since its start
/// neither stops the replaced pods, nor starts the restored ones. `processes` returns a component's processes.
fn replace_without_api<T>(
    root: Root,
    processes: impl Fn(&str) -> Vec<u32>,
    restart_kubelet: &dyn Fn(),
    replace: impl FnOnce() -> T,
) -> T {
    let read = |name: &str| fs::read(root.path(&layout::manifest(name))).ok();
    let pods = layout::STATIC_PODS.map(|name| (name, read(name), processes(name)));

    let result = replace();

    // etcd ends last, because it waits for its clients.
    let replaced = pods.into_iter().rev().filter(|(name, text, _)| read(name) != *text);
    replaced.flat_map(|(_, _, processes)| processes).for_each(signal::terminate);

    // While another API server answers, a restart would take the node's pods out of their Services until their next probe.
    let server = Kubeconfig::server(&root.path(layout::KUBELET_CONF));
    let is_served = |(probe, server): (Probe, String)| probe.finds_server_at(&server);
    // There is no manifest on a worker, and while a restore of etcd has stopped it.
    if read(API_SERVER).is_some() && !Probe::read(root).zip(server).is_some_and(is_served) {
        restart_kubelet();
    }
    result
}

#[cfg(test)]
mod tests;
