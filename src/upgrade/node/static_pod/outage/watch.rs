//! The host whose pods are replaced, and the waits of the threads that follow them.

use std::sync::mpsc::{Receiver, TryRecvError};
use std::time::Duration;

use crate::kubeconfig::Kubeconfig;
use crate::kubelet;
use crate::layout::{self, Root};
use crate::static_pod::process::Pod;
use crate::wait::{self, Limit};
use kup_host::module_utils::connections::{self, Connection};
use kup_host::module_utils::processes;

pub(super) const PAUSE: Duration = Duration::from_millis(100);

/// The host, with the times that its programs are given.
pub(super) struct Host<'a> {
    pub root: Root<'a>,
    /// Whether the kubelet waits before it starts a replaced pod.
    pub delays_pods: bool,
    /// How long the kubelet can wait for an answer without etcd, if nothing shows whether it does.
    pub time_to_ask: Duration,
    /// How long an API server can be without its etcd. The kubelets that use it cannot report, and count as not ready after 40 seconds.
    pub time_without_etcd: Duration,
    /// How long an API server that has closed its port can answer its last requests.
    pub time_to_answer: Duration,
    /// How long the kubelet can take to connect to an API server that is ready.
    pub time_to_connect: Duration,
    /// Closes connections, and returns whether it could.
    pub close: &'a (dyn Fn(&[Connection]) -> bool + Sync),
    pub restart_kubelet: &'a (dyn Fn() + Sync),
    pub release_leases: &'a (dyn Fn() + Sync),
}

impl<'a> Host<'a> {
    pub(super) fn new(release_leases: &'a (dyn Fn() + Sync)) -> Self {
        Self {
            root: Root::HOST,
            delays_pods: kubelet::delays_pods(),
            time_to_ask: Duration::from_secs(3),
            time_without_etcd: Duration::from_secs(15),
            time_to_answer: Duration::from_secs(5),
            time_to_connect: Duration::from_secs(10),
            close: &connections::close,
            restart_kubelet: &kubelet::restart,
            release_leases,
        }
    }
}

/// Returns the kubelet's connections to the API servers, or to their load balancer.
pub(super) fn kubelets_connections(root: Root) -> Vec<Connection> {
    let port = kubelets_port(root);
    let kubelets = processes::by_program(layout::KUBELET).into_iter();
    let all = kubelets.flat_map(connections::of_process);
    all.filter(|one| one.is_established() && Some(one.peer.port()) == port).collect()
}

fn kubelets_port(root: Root) -> Option<u16> {
    let server = Kubeconfig::server(&root.path(layout::KUBELET_CONF))?;
    let port = server.trim_end_matches('/').rsplit(':').next()?;
    Some(port.parse().unwrap_or(443))
}

/// The waits of one thread. They all end with the work that it follows.
pub(super) struct Watch<'a> {
    pub host: &'a Host<'a>,
    /// Closes at the end of the work.
    end: Receiver<()>,
}

impl<'a> Watch<'a> {
    pub(super) fn new(host: &'a Host<'a>, end: Receiver<()>) -> Self {
        Self { host, end }
    }

    pub(super) fn has_ended(&self) -> bool {
        self.end.try_recv() == Err(TryRecvError::Disconnected)
    }

    /// Returns whether a condition has become true before the end of the work.
    pub(super) fn until(&self, condition: impl FnMut() -> bool) -> bool {
        self.within(Duration::MAX, condition)
    }

    /// Returns whether a condition has become true in time, and before the end of the work.
    pub(super) fn within(&self, time: Duration, mut condition: impl FnMut() -> bool) -> bool {
        let limit = Limit::new(time, PAUSE).uninterrupted();
        wait::until(limit, || self.has_ended() || condition()) && !self.has_ended()
    }

    /// Returns whether a time has passed without the condition, and the work continues.
    pub(super) fn expires(&self, time: Duration, condition: impl FnMut() -> bool) -> bool {
        !self.within(time, condition) && !self.has_ended()
    }

    /// Looks for the running pod of a component. Returns whether there is one.
    pub(super) fn find(&self, name: &'static str, pod: &mut Option<Pod>) -> bool {
        *pod = Pod::read(self.host.root, name);
        pod.is_some()
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::testing::FakeNode;

    #[test]
    fn kubelets_server_has_a_port() {
        let node = FakeNode::new();
        assert_eq!(kubelets_port(node.root()), None);

        for (server, port) in [("10.0.0.1:6443", 6443), ("[::1]:8443/", 8443), ("k8s.example", 443)]
        {
            let settings = format!("clusters: [{{cluster: {{server: 'https://{server}'}}}}]");
            node.write(layout::KUBELET_CONF, &settings);
            assert_eq!(kubelets_port(node.root()), Some(port));
        }
    }
}
