//! Restarts of the API server on scripted hosts, and the Service proxies that reconnect after them.

use std::collections::BTreeMap;
use std::time::{Duration, Instant};

use super::{Hosts, lock};
use kup_node::node_probe::ApiServer;

#[derive(Default)]
pub(super) struct Proxies {
    /// Start of the API server. Without one, the hosts do not show it, and kup-play probes nothing.
    started: Option<Instant>,
    /// The effect of kubeadm, and of a new kubelet, on a control plane node.
    next: Option<Restart>,
    /// Number of further probes that each node fails.
    lags: BTreeMap<String, usize>,
    /// The host of each probe.
    probed: Vec<String>,
    pub(super) holds_coredns: bool,
}

/// A restart of the API server.
#[derive(Clone, Copy)]
pub(crate) struct Restart {
    /// Seconds since then, which count towards the time limits of kup-play.
    pub(crate) age: u64,
    /// A node, and the number of probes that it fails afterwards.
    pub(crate) lag: (&'static str, usize),
}

impl Proxies {
    fn restart(&mut self, Restart { age, lag: (node, probes) }: Restart) -> Instant {
        self.lags.insert(node.to_owned(), probes);
        *self.started.insert(Instant::now().checked_sub(Duration::from_secs(age)).expect("a time"))
    }

    /// Restarts the API server as a step of a run does. Returns whether the test has asked for that.
    pub(super) fn interrupt(&mut self) -> bool {
        self.next.map(|restart| self.restart(restart)).is_some()
    }

    pub(super) fn api_server(&self) -> Option<ApiServer> {
        Some(ApiServer { age: self.started?.elapsed(), is_endpoint: true })
    }

    /// Answers a probe.
    pub(super) fn follows(&mut self, node: &str) -> bool {
        self.probed.push(node.to_owned());
        let lag = self.lags.entry(node.to_owned()).or_default();
        std::mem::replace(lag, lag.saturating_sub(1)) == 0
    }

    /// Returns a node that kup-play has not seen following yet, although it will.
    pub(super) fn lagging(&self) -> Option<&String> {
        self.lags
            .iter()
            .find(|(_, lag)| (1..Hosts::FOR_GOOD / 2).contains(lag))
            .map(|(node, _)| node)
    }
}

impl Hosts {
    /// A lag that does not end.
    pub(crate) const FOR_GOOD: usize = usize::MAX;

    /// Restarts the API server now, and returns the time of its start.
    pub(crate) fn restart_api(&self, restart: Restart) -> Instant {
        lock(&self.script).proxies.restart(restart)
    }

    /// Lets kubeadm and each new kubelet restart an API server that has been running for a day.
    pub(crate) fn restart_api_in_steps(&self, restart: Restart) {
        let proxies = &mut lock(&self.script).proxies;
        proxies.restart(Restart { age: 86_400, lag: (restart.lag.0, 0) });
        proxies.next = Some(restart);
    }

    /// Returns the hosts that were probed since the last call.
    pub(crate) fn take_probed(&self) -> Vec<String> {
        std::mem::take(&mut lock(&self.script).proxies.probed)
    }

    pub(crate) fn holds_coredns(&self) -> bool {
        lock(&self.script).proxies.holds_coredns
    }
}
