//! Keeps the API server running while its etcd member is replaced.
//!
//! Without etcd, an API server accepts requests, and answers them when etcd is back. Two waits would make that take over half a
//! minute: a stopping etcd waits seven seconds for its clients, and the kubelet deletes the old mirror pod through the API before it
//! starts the new etcd. Closing those connections ends both. Killing the API server does too, but its clients then back off for up
//! to a minute, and a second kill makes the kubelet delay its start. So that is the last resort, and happens once.

use std::path::PathBuf;
use std::time::{Duration, Instant};

use super::wake::{self, Cgroups};
use super::watch::{Watch, kubelets_connections};
use crate::kubelet;
use crate::layout::{API_SERVER, ETCD, Root};
use crate::static_pod::process::Pod;
use crate::static_pod::{self, Component};
use kup_host::module_utils::connections::{self, Connection};

/// Without an etcd that starts, the kubelet needs its connections to report that.
const RELEASES: usize = 6;
/// Time in which the kubelet gets past the mirror pod of a pod that it has begun, if the API answers.
const TIME_TO_PASS: Duration = Duration::from_millis(500);

/// Follows the replacement of an etcd until its successor works.
pub(super) fn follow(watch: &Watch, etcd: &Pod, mut cgroups: Option<&mut Cgroups>) {
    let root = watch.host.root;
    // An API server that also uses other members does not need its own.
    let is_needed = static_pod::manifest(root, API_SERVER)
        .is_some_and(|server| !server.flag("etcd-servers").is_some_and(|urls| urls.contains(',')));
    let mut api_server = Pod::read(root, API_SERVER);

    let mut can_close = true;
    watch.until(|| {
        let clients = abandoned_clients(etcd);
        can_close = can_close && (clients.is_empty() || (watch.host.close)(&clients));
        !etcd.is_running()
    });
    let stopped = Instant::now();
    wake::when_finished(watch, etcd, cgroups.as_deref_mut());
    if !is_needed {
        return;
    }

    let mut kubelet = Kubelet::new(watch, cgroups.as_deref());
    let mut releases = 0;
    watch.until(|| {
        let mut needs_kill = stopped.elapsed() >= watch.host.time_without_etcd;
        if releases < RELEASES && kubelet.is_waiting() {
            releases += 1;
            needs_kill |= !release_kubelet(watch);
        }

        let works = Component::all(root).iter().any(|next| next.name == ETCD && next.works());
        if needs_kill && !works {
            api_server.take().inspect(Pod::kill);
        }
        // After the kill, nothing more helps an etcd that runs and does not work.
        works || api_server.is_none() && (releases == RELEASES || Pod::read(root, ETCD).is_some())
    });
}

/// Returns the connections of clients at the addresses that a stopping etcd has closed. It closes one address after another.
fn abandoned_clients(etcd: &Pod) -> Vec<Connection> {
    let urls = etcd.manifest.flag("listen-client-urls").unwrap_or_default().split(',');
    let ports: Vec<u16> = urls.filter_map(|url| url.rsplit(':').next()?.parse().ok()).collect();

    let all = connections::of_process(etcd.process);
    let is_abandoned = |one: &&Connection| {
        one.is_established()
            && ports.contains(&one.local.port())
            && !all.iter().any(|port| port.accepts(one.local))
    };
    all.iter().filter(is_abandoned).cloned().collect()
}

/// Tells whether the kubelet waits for the API before it starts the next etcd.
struct Kubelet<'a> {
    root: Root<'a>,
    cgroups: Option<&'a Cgroups>,
    /// The parent of the pods' directories. It creates one right after its request.
    pods: PathBuf,
    patience: Duration,
    /// The last time at which it did not wait.
    free: Instant,
}

impl<'a> Kubelet<'a> {
    fn new(watch: &Watch<'a>, cgroups: Option<&'a Cgroups>) -> Self {
        let root = watch.host.root;
        let pods = root.path(&kubelet::directory().join("pods").to_string_lossy());
        let patience = if cgroups.is_some() { TIME_TO_PASS } else { watch.host.time_to_ask };
        Self { root, cgroups, pods, patience, free: Instant::now() }
    }

    /// Returns true once for each period of waiting.
    fn is_waiting(&mut self) -> bool {
        let is_held =
            |cgroups: &Cgroups| cgroups.begun().iter().any(|uid| !self.pods.join(uid).exists());
        let may_wait = self.cgroups.is_none_or(is_held) && Pod::read(self.root, ETCD).is_none();

        let is_waiting = may_wait && self.free.elapsed() >= self.patience;
        if is_waiting || !may_wait {
            self.free = Instant::now();
        }
        is_waiting
    }
}

/// Ends the kubelet's requests. Returns false if the host cannot do that.
fn release_kubelet(watch: &Watch) -> bool {
    // After a reset by the server, the kubelet's watches resume at once. After an error at its own end, they back off.
    let all = connections::all();
    let ends = kubelets_connections(watch.host.root)
        .into_iter()
        .map(|own| all.iter().find(|other| other.is_other_end(&own)).cloned().unwrap_or(own));
    (watch.host.close)(&ends.collect::<Vec<_>>())
}
