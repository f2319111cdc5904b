//! Shortens the time without an API server while kubeadm replaces the etcd member and the API server of a host.
//!
//! The kubelet of a control plane often uses the API server of its own host. While this server is gone, the kubelet
//! waits longer after each attempt to reach it, and kubeadm waits for the kubelet. After 40 seconds, the node and
//! its pods no longer count as ready. kubeadm causes two outages:
//!
//! - **etcd is replaced.** Without etcd, an API server accepts requests, but does not answer them. The kubelet has to
//!   delete the mirror pod of the old etcd before it starts the new one, and waits until this request times out. If
//!   its connection is closed, it continues at once. Hosts that cannot do that end the API server instead; the
//!   kubelet starts it again immediately, and the next time after 10 seconds, when etcd runs.
//! - **The API server is replaced.** Told to stop, it closes its port, and waits for its clients' watches until the
//!   kubelet kills it after 30 seconds. Other requests are answered much earlier, and clients repeat watches.
//!   When the next one is ready, the kubelet may not try again for up to a minute. A restart makes it do so at once.
//!
//! Today's kubelets also start each of the two pods only 10 to 15 seconds after its manifest has changed. With them, the API server
//! is ended with etcd, because it would name the mirror pod from its cache, and because a stopping etcd waits seven seconds for its
//! clients. An API server that also uses other etcd members does not need its own, and is not ended with it.
//!
//! A restarted kubelet starts a pod at once. But until it has reached the API, it cannot replace a static pod again, which would
//! defeat the undo of a change that fails. So only a rollback restarts it without an API. It does not while another API server
//! answers: that would take the node's pods out of their Services until their next probe.

use std::fs;
use std::path::PathBuf;
use std::sync::mpsc::{self, Receiver, RecvTimeoutError};
use std::thread;
use std::time::{Duration, Instant};

use super::etcd_watch::{EtcdWatch, Kubelet};
use super::process::Pod;
use super::readiness::{Probe, TIME_TO_START};
use super::{downtime, endpoint};
use crate::kubeconfig::Kubeconfig;
use crate::layout::{self, API_SERVER, ETCD, Root};
use crate::wait::{self, Limit};
use crate::{kubelet, signal};
use kup_host::module_utils::{Milestone, connections, processes};

const PAUSE: Duration = Duration::from_millis(100);

/// Runs an upgrade, with shorter outages if `shorten` is set. Also returns how long the API server was away.
pub(crate) fn follow<T>(shorten: bool, upgrade: impl FnOnce() -> T) -> (T, Option<Milestone>) {
    let upgrade = || {
        let result = upgrade();
        endpoint::restart_readers();
        result
    };
    if shorten { Host::new().follow(upgrade, Duration::ZERO) } else { downtime::measure(upgrade) }
}

/// Restores manifests. With `shorten`, and if that of the API server changes, waits until the server is ready and the kubelet
/// uses it, or until it takes too long. Also returns how long the API server was away.
pub(crate) fn replace_manifests<T>(
    shorten: bool,
    replace: impl FnOnce() -> T,
) -> (T, Option<Milestone>) {
    let host = Host { is_rollback: true, ..Host::new() };
    let own =
        fs::read_to_string(host.api_server()).ok().and_then(|text| Probe::from_manifest(&text));
    if own.is_none_or(|probe| probe.is_failing()) {
        (host.replace_without_api(super::processes_of_pod, replace), None)
    } else if shorten {
        host.follow(replace, TIME_TO_START)
    } else {
        downtime::measure(replace)
    }
}

/// Replaces manifests, and ends all components of the control plane at once, also those that stay the same: their caches
/// can be from other data.
pub(crate) fn restart_control_plane<T>(
    root: Root,
    restart_kubelet: &dyn Fn(),
    replace: impl FnOnce() -> T,
) -> T {
    let pods = layout::STATIC_PODS.into_iter().filter_map(|name| Pod::read(root, name));
    let (etcd, others): (Vec<_>, Vec<_>) = pods.partition(|pod| pod.path.ends_with("etcd.yaml"));

    let replaced = replace();

    for pod in others.iter().chain(etcd.iter().filter(|etcd| etcd.is_replaced())) {
        pod.kill();
    }
    restart_kubelet();
    replaced
}

/// The host whose pods are replaced, with the times that its kubelet needs.
struct Host<'a> {
    root: Root<'a>,
    /// How long the kubelet can wait for an answer without etcd. After each closed connection, it waits longer
    /// before it watches its pods again.
    time_to_ask: Duration,
    /// How long an API server that was told to stop can answer its last requests. The kubelet looks after 10 to 15
    /// seconds whether it can start the next one.
    time_to_answer: Duration,
    /// Whether the kubelet waits before it starts a replaced pod.
    delays_pods: bool,
    /// Whether the kubelet may be restarted without an API.
    is_rollback: bool,
    restart_kubelet: Box<dyn Fn() + Sync>,
    leave_endpoint: fn(),
}

impl Host<'_> {
    fn new() -> Self {
        Self {
            root: Root::HOST,
            time_to_ask: Duration::from_secs(3),
            time_to_answer: Duration::from_secs(5),
            delays_pods: kubelet::delays_pods(),
            is_rollback: false,
            restart_kubelet: Box::new(kubelet::restart),
            leave_endpoint: endpoint::leave,
        }
    }

    /// Runs an upgrade while another thread watches the pods. `patience` is the time to wait for an
    /// API server that has been replaced.
    fn follow<T>(&self, upgrade: impl FnOnce() -> T, patience: Duration) -> (T, Option<Milestone>) {
        let etcd = Pod::read(self.root, ETCD);
        let api_server = Pod::read(self.root, API_SERVER);
        let etcd = etcd.filter(|_| !api_server.as_ref().is_some_and(Pod::has_other_etcd));
        let before = fs::read_to_string(self.api_server()).ok();

        let own = before.as_deref().and_then(Probe::from_manifest);
        downtime::measure_with(own, endpoint::probe(self.root), || {
            (self.leave_endpoint)();
            thread::scope(|scope| {
                let (upgrade_is_running, end) = mpsc::channel();
                let watch = scope.spawn(move || {
                    if let Some(api_server) = api_server {
                        self.watch(etcd, &api_server, &end);
                    }
                });

                let result = upgrade();

                if fs::read_to_string(self.api_server()).ok() != before {
                    wait::until(Limit::new(patience, PAUSE).uninterrupted(), || {
                        watch.is_finished()
                    });
                }
                drop(upgrade_is_running);
                result
            })
        })
    }

    /// Replaces manifests, terminates their pods, and restarts the kubelet. One that has not reached the API since its start
    /// neither stops the replaced pods, nor starts the restored ones. `processes` returns those of a component.
    fn replace_without_api<T>(
        &self,
        processes: impl Fn(&str) -> Vec<u32>,
        replace: impl FnOnce() -> T,
    ) -> T {
        let read = |name: &str| fs::read(self.root.path(&layout::manifest(name))).ok();
        let pods = layout::STATIC_PODS.map(|name| (name, read(name), processes(name)));

        let result = replace();

        // etcd ends last, because it waits for its clients.
        let replaced = pods.into_iter().rev().filter(|(name, text, _)| read(name) != *text);
        replaced.flat_map(|(_, _, processes)| processes).for_each(signal::terminate);
        // There is none on a worker, and while a restore of etcd has stopped it.
        if self.api_server().exists() {
            self.hurry_kubelet();
        }
        result
    }

    /// Follows the replacement of etcd, and then that of the API server, until the channel closes.
    fn watch(&self, etcd: Option<Pod>, api_server: &Pod, end: &Receiver<()>) {
        let kubelet = Kubelet {
            root: self.root,
            time_to_ask: self.time_to_ask,
            delays_pods: self.delays_pods,
            hurry: &|| self.hurry_kubelet(),
            release: &|| self.release_kubelet(),
        };
        let mut watch = etcd.map(|etcd| EtcdWatch::new(&kubelet, etcd, api_server));
        while pause(end) {
            if api_server.is_replaced() {
                let etcd = watch.as_ref().map(|watch| &watch.etcd);
                return self.follow_api_server(api_server, etcd, end);
            }
            if let Some(watch) = &mut watch {
                watch.step();
            }
        }
    }

    /// Ends an API server whose manifest was replaced, and lets the kubelet start and use the next one early.
    fn follow_api_server(&self, api_server: &Pod, etcd: Option<&Pod>, end: &Receiver<()>) {
        let has_ended = self.end_stopping(api_server, etcd, end);
        if has_ended && self.delays_pods {
            self.hurry_kubelet();
        }
        self.reconnect_kubelet(end);
    }

    /// In a rollback, restarts the kubelet after the end of this host's API server, unless another one answers it. Returns whether it has.
    fn hurry_kubelet(&self) -> bool {
        if !self.is_rollback {
            return false;
        }

        let server = Kubeconfig::server(&self.root.path(layout::KUBELET_CONF));
        let own =
            fs::read_to_string(self.api_server()).ok().and_then(|text| Probe::from_manifest(&text));
        let is_served =
            own.zip(server).is_some_and(|(probe, server)| probe.finds_server_at(&server));
        if !is_served {
            (self.restart_kubelet)();
        }
        !is_served
    }

    /// Ends the kubelet's requests to API servers. Returns whether it had some, and the host can do that.
    fn release_kubelet(&self) -> bool {
        let Some(port) = self.port_for_kubelet() else { return false };
        let kubelets = processes::by_program("kubelet");
        // Unlike `any`, this closes the connections of all of them.
        kubelets.iter().filter(|process| connections::close(**process, port)).count() > 0
    }

    /// Returns the port of the API servers, or of their load balancer.
    fn port_for_kubelet(&self) -> Option<u16> {
        let server = Kubeconfig::server(&self.root.path(layout::KUBELET_CONF))?;
        let port = server.trim_end_matches('/').rsplit(':').next()?;
        Some(port.parse().unwrap_or(443))
    }

    /// Ends an API server whose manifest was replaced, some time after it has stopped answering. Returns whether it has ended.
    fn end_stopping(&self, api_server: &Pod, etcd: Option<&Pod>, end: &Receiver<()>) -> bool {
        // The next one can have the same command line.
        let Some(process) = api_server.current_process() else { return true };

        let mut answered = Instant::now();
        while pause(end) && signal::exists(process) {
            // A rollback replaces both at once. Without etcd, the API server keeps its port open.
            let has_etcd = etcd.is_none_or(Pod::is_running);
            if has_etcd && connections::is_listening(api_server.port()) {
                answered = Instant::now();
            } else if answered.elapsed() >= self.time_to_answer {
                signal::kill(process);
            }
        }
        !signal::exists(process)
    }

    /// Restarts the kubelet when the new API server is ready, unless it is connected to one by then.
    fn reconnect_kubelet(&self, end: &Receiver<()>) {
        let manifest = fs::read_to_string(self.api_server()).unwrap_or_default();
        let Some(probe) = Probe::from_manifest(&manifest) else { return };
        while pause(end) {
            if !probe.is_ready() {
                continue;
            }

            let port = self.port_for_kubelet().unwrap_or(probe.port);
            let kubelets = processes::by_program("kubelet");
            if !kubelets.into_iter().any(|process| connections::is_connected(process, port)) {
                (self.restart_kubelet)();
            }
            return;
        }
    }

    fn api_server(&self) -> PathBuf {
        self.root.path(&layout::manifest(API_SERVER))
    }
}

/// Pauses, and returns whether the upgrade is still running.
fn pause(end: &Receiver<()>) -> bool {
    end.recv_timeout(PAUSE) == Err(RecvTimeoutError::Timeout)
}

#[cfg(test)]
mod tests {
    use std::net::TcpListener;

    use super::*;
    use crate::static_pod::etcd_watch::ENDS_WITHOUT_ETCD;
    use crate::testing::{ClosedPort, FakeNode, is_killed};

    fn node(port: u16) -> FakeNode {
        let node = FakeNode::new();
        node.write_manifest(ETCD, "1", &[]);
        node.write_manifest(API_SERVER, "1", &[&format!("--secure-port={port}")]);
        node
    }

    fn host(node: &FakeNode) -> Host<'_> {
        Host {
            root: node.root(),
            time_to_ask: PAUSE,
            time_to_answer: Duration::from_millis(300),
            delays_pods: false,
            is_rollback: false,
            restart_kubelet: Box::new(|| ()),
            leave_endpoint: || (),
        }
    }

    /// Changes the text of a manifest, but not its command.
    fn replace(node: &FakeNode, name: &str) {
        let path = layout::manifest(name);
        node.write(&path, &format!("{}\n# a new version", node.read(&path)));
    }

    #[test]
    fn api_server_ends_with_etcd_until_etcd_is_back() {
        let port = ClosedPort::new();
        let node = node(port.number());
        let mut etcd = node.start(ETCD);
        let mut api_server = node.start(API_SERVER);

        let upgrade = || {
            etcd.kill().expect("end etcd");
            etcd.wait().expect("a status");
            for _ in 0..ENDS_WITHOUT_ETCD {
                assert!(is_killed(&mut api_server));
                api_server = node.start(API_SERVER);
            }
            etcd = node.start(ETCD);
            thread::sleep(3 * PAUSE);
        };
        host(&node).follow(upgrade, Duration::ZERO);

        assert_eq!(api_server.try_wait().expect("a status"), None);
    }

    #[test]
    fn api_server_ends_after_it_has_closed_its_port() {
        // The kernel gives this port to no other test.
        let listener = TcpListener::bind(("127.0.0.1", 61_443)).expect("bind a port");
        let node = node(61_443);
        let host = host(&node);
        let mut api_server = node.start(API_SERVER);

        let upgrade = || {
            replace(&node, API_SERVER);
            thread::sleep(2 * host.time_to_answer);
            assert_eq!(api_server.try_wait().expect("a status"), None, "its port is open");
            drop(listener);
            assert!(is_killed(&mut api_server));
        };
        host.follow(upgrade, Duration::ZERO);
    }

    #[test]
    fn rollback_restarts_the_kubelet_when_replaced_pods_have_ended() {
        let port = ClosedPort::new();
        let node = node(port.number());
        let (restart, restarts) = mpsc::channel();
        let restart_kubelet = Box::new(move || restart.send(()).expect("a receiver"));
        let host = Host { delays_pods: true, restart_kubelet, is_rollback: true, ..host(&node) };
        let mut etcd = node.start(ETCD);
        let mut api_server = node.start(API_SERVER);

        let upgrade = || {
            replace(&node, ETCD);
            assert!(restarts.recv_timeout(3 * PAUSE).is_err(), "the old etcd still has the data");
            etcd.kill().expect("end etcd");
            etcd.wait().expect("a status");
            restarts.recv_timeout(TIME_TO_START).expect("a restart for etcd");
            assert!(is_killed(&mut api_server));

            api_server = node.start(API_SERVER);
            replace(&node, API_SERVER);
            assert!(is_killed(&mut api_server));
            restarts.recv_timeout(TIME_TO_START).expect("a restart for the API server");
        };
        host.follow(upgrade, Duration::ZERO);

        assert!(restarts.try_recv().is_err());
    }

    #[test]
    fn api_server_ends_when_replaced_etcd_accepts_no_more_clients() {
        // The kernel gives this port to no other test.
        let listener = TcpListener::bind(("127.0.0.1", 62_379)).expect("bind a port");
        let port = ClosedPort::new();
        let node = node(port.number());
        node.write_manifest(ETCD, "1", &["--listen-client-urls=https://127.0.0.1:62379"]);
        let mut etcd = node.start(ETCD);
        let mut api_server = node.start(API_SERVER);

        let upgrade = || {
            replace(&node, ETCD);
            thread::sleep(3 * PAUSE);
            assert_eq!(api_server.try_wait().expect("a status"), None, "etcd still answers");
            drop(listener);
            assert!(is_killed(&mut api_server));
        };
        Host { delays_pods: true, ..host(&node) }.follow(upgrade, Duration::ZERO);

        assert_eq!(etcd.try_wait().expect("a status"), None, "etcd ends by itself");
    }

    #[test]
    fn api_server_with_other_members_outlives_its_etcd() {
        let port = ClosedPort::new();
        let node = node(port.number());
        let flags =
            [&format!("--secure-port={}", port.number()), "--etcd-servers=https://a,https://b"];
        node.write_manifest(API_SERVER, "1", &flags);
        let mut etcd = node.start(ETCD);
        let mut api_server = node.start(API_SERVER);

        let upgrade = || {
            etcd.kill().expect("end etcd");
            etcd.wait().expect("a status");
            thread::sleep(5 * PAUSE);
        };
        host(&node).follow(upgrade, Duration::ZERO);

        assert_eq!(api_server.try_wait().expect("a status"), None);
    }

    #[test]
    fn kubelets_server_has_a_port() {
        let node = FakeNode::new();
        let host = host(&node);
        assert!(!host.release_kubelet(), "without its settings");

        for (server, port) in [("10.0.0.1:6443", 6443), ("[::1]:8443/", 8443), ("k8s.example", 443)]
        {
            let settings = format!("clusters: [{{cluster: {{server: 'https://{server}'}}}}]");
            node.write(layout::KUBELET_CONF, &settings);
            assert_eq!(host.port_for_kubelet(), Some(port));
        }
    }

    #[test]
    fn replaced_pods_end_without_the_kubelets_help() {
        let node = node(ClosedPort::new().number());
        let (mut etcd, mut api_server) = (node.start(ETCD), node.start(API_SERVER));
        let running = [(ETCD, etcd.id()), (API_SERVER, api_server.id())];
        let processes = |name: &str| {
            running.iter().filter(|(own, _)| *own == name).map(|(_, process)| *process).collect()
        };

        thread::scope(|scope| {
            // Its process exists until it is reaped.
            scope.spawn(|| etcd.wait().expect("a status"));
            host(&node).replace_without_api(processes, || replace(&node, ETCD));
        });

        assert_eq!(api_server.try_wait().expect("a status"), None);
    }

    #[test]
    fn kubelet_is_restarted_without_an_api_only_in_a_rollback() {
        for is_rollback in [false, true] {
            let node = node(ClosedPort::new().number());
            let (restart, restarts) = mpsc::channel();
            let restart_kubelet = Box::new(move || restart.send(()).expect("a receiver"));

            Host { is_rollback, restart_kubelet, ..host(&node) }
                .replace_without_api(|_| Vec::new(), || ());

            assert_eq!(restarts.try_recv().is_ok(), is_rollback);
        }
    }
}
