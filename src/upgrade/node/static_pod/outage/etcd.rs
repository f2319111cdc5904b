//! Follows the replacement of etcd, for the reasons in [`super::outage`].

use std::time::{Duration, Instant};

use super::process::Pod;
use crate::layout::{ETCD, Root};
use crate::signal;

/// Each further end would double the time after which the kubelet starts the API server again.
pub(super) const ENDS_WITHOUT_ETCD: usize = 2;
/// Without an etcd that starts, the kubelet needs its connections to report that.
const RELEASES: usize = 6;

/// Time for a restarted kubelet to start a pod.
const TIME_TO_RESTART: Duration = Duration::from_secs(10);

/// The kubelet that replaces etcd.
pub(super) struct Kubelet<'a> {
    pub root: Root<'a>,
    /// How long it can wait for an answer without etcd.
    pub time_to_ask: Duration,
    /// Whether it waits before it starts a replaced pod.
    pub delays_pods: bool,
    /// Restarts it if that is safe, and returns whether it has.
    pub hurry: &'a dyn Fn() -> bool,
    /// Ends its requests to API servers, and returns whether it had some.
    pub release: &'a dyn Fn() -> bool,
}

/// Keeps the kubelet from waiting for an API server that has lost its etcd.
pub(super) struct EtcdWatch<'a> {
    kubelet: &'a Kubelet<'a>,
    api_server: &'a Pod,
    /// The latest etcd that was seen running.
    pub etcd: Pod,
    /// Whether a restart of the kubelet would start the next etcd earlier. That is tried once.
    can_hurry_kubelet: bool,
    /// Time from which the kubelet counts as waiting for an answer. After its restart, this is in the future.
    waiting_since: Instant,
    /// Number of times that the kubelet's connections were closed.
    releases: usize,
    /// Processes of the API server that were killed.
    killed: Vec<u32>,
}

impl<'a> EtcdWatch<'a> {
    pub(super) fn new(kubelet: &'a Kubelet<'a>, etcd: Pod, api_server: &'a Pod) -> Self {
        Self {
            kubelet,
            api_server,
            etcd,
            can_hurry_kubelet: kubelet.delays_pods,
            waiting_since: Instant::now(),
            releases: 0,
            killed: Vec::new(),
        }
    }

    /// Looks at etcd once, and reacts to its state.
    pub(super) fn step(&mut self) {
        if self.etcd.is_running() {
            self.waiting_since = Instant::now();
            self.let_etcd_stop();
        } else if let Some(next) = Pod::read(self.kubelet.root, ETCD) {
            self.etcd = next;
        } else if self.can_hurry_kubelet && self.etcd.is_replaced() {
            self.start_next_etcd();
        } else if self.releases < RELEASES
            && self.waiting_since.elapsed() >= self.kubelet.time_to_ask
        {
            self.end_kubelets_requests();
            self.waiting_since = Instant::now();
        }
    }

    /// Kills the API server once if etcd is stopping, which would wait for this client.
    fn let_etcd_stop(&mut self) {
        if self.can_hurry_kubelet && self.killed.is_empty() && self.etcd.is_stopping_etcd() {
            self.killed.extend(self.api_server.kill());
        }
    }

    /// Kills the API server, which would name the old mirror pod, and hurries the kubelet.
    fn start_next_etcd(&mut self) {
        self.killed.extend(self.api_server.kill());
        let is_restarted = (self.kubelet.hurry)();

        self.can_hurry_kubelet = false;
        self.waiting_since = Instant::now();
        if is_restarted {
            self.waiting_since += TIME_TO_RESTART;
        }
    }

    /// Closes the kubelet's connections, or else kills the API server at their other end.
    fn end_kubelets_requests(&mut self) {
        if (self.kubelet.release)() {
            self.releases += 1;
        } else if self.killed.len() < ENDS_WITHOUT_ETCD
            && let Some(process) = self.api_server.current_process()
            && !self.killed.contains(&process)
        {
            signal::kill(process);
            self.killed.push(process);
        }
    }
}
