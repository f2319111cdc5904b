use std::net::TcpListener;
use std::os::unix::fs::MetadataExt;
use std::process::Child;
use std::sync::atomic::{AtomicUsize, Ordering};
use std::time::Duration;

use super::watch::PAUSE;
use super::*;
use crate::testing::{ClosedPort, FakeNode, is_killed};
use crate::wait::{self, Limit};

const NEVER: Duration = Duration::from_hours(1);
const SOON: Limit = Limit::new(Duration::from_mins(5), PAUSE);
const SCHEDULER: &str = "kube-scheduler";

fn node(port: u16) -> FakeNode {
    let node = FakeNode::new();
    node.write_manifest(ETCD, "1", &[]);
    node.write_manifest(API_SERVER, "1", &[&format!("--secure-port={port}")]);
    node
}

fn host(node: &FakeNode) -> Host<'_> {
    Host {
        root: node.root(),
        delays_pods: true,
        time_to_ask: PAUSE,
        time_without_etcd: NEVER,
        time_to_answer: 3 * PAUSE,
        time_to_connect: NEVER,
        close: &|_| true,
        restart_kubelet: &|| (),
        release_leases: &|| (),
    }
}

/// Changes the text of a manifest, but not its command.
fn replace(node: &FakeNode, name: &str) {
    let path = layout::manifest(name);
    node.write(&path, &format!("{}\n# a new version", node.read(&path)));
}

fn stop(pod: &mut Child) {
    pod.kill().and_then(|()| pod.wait()).expect("its end");
}

fn is_running(pod: &mut Child) -> bool {
    pod.try_wait().expect("a status").is_none()
}

#[test]
fn api_server_outlives_its_etcd_if_connections_can_be_closed() {
    let node = node(ClosedPort::new().number());
    let (mut etcd, mut api_server) = (node.start(ETCD), node.start(API_SERVER));
    let closed = AtomicUsize::new(0);
    let close = |_: &[_]| closed.fetch_add(1, Ordering::Relaxed) < usize::MAX;

    with_shortcuts(&Host { close: &close, ..host(&node) }, || {
        replace(&node, ETCD);
        stop(&mut etcd);
        assert!(wait::until(SOON, || closed.load(Ordering::Relaxed) >= 2));
    });

    assert!(is_running(&mut api_server));
}

#[test]
fn api_server_is_killed_once_without_ss_or_when_etcd_stays_away() {
    for has_ss in [false, true] {
        let node = node(ClosedPort::new().number());
        let (mut etcd, mut api_server) = (node.start(ETCD), node.start(API_SERVER));
        let time_without_etcd = if has_ss { 3 * PAUSE } else { NEVER };

        with_shortcuts(&Host { close: &|_| has_ss, time_without_etcd, ..host(&node) }, || {
            replace(&node, ETCD);
            stop(&mut etcd);
            assert!(is_killed(&mut api_server));
            api_server = node.start(API_SERVER);
            thread::sleep(8 * PAUSE);
        });

        assert!(is_running(&mut api_server));
    }
}

#[test]
fn api_server_with_other_members_is_never_killed_for_etcd() {
    let node = node(ClosedPort::new().number());
    node.write_manifest(API_SERVER, "1", &["--etcd-servers=https://a,https://b"]);
    let (mut etcd, mut api_server) = (node.start(ETCD), node.start(API_SERVER));

    with_shortcuts(&Host { close: &|_| false, time_without_etcd: PAUSE, ..host(&node) }, || {
        replace(&node, ETCD);
        stop(&mut etcd);
        thread::sleep(5 * PAUSE);
    });

    assert!(is_running(&mut api_server));
}

#[test]
fn api_server_ends_after_it_has_closed_its_port() {
    // The kernel gives this port to no other test.
    let listener = TcpListener::bind(("127.0.0.1", 61_443)).expect("bind a port");
    let node = node(61_443);
    let host = host(&node);
    let mut api_server = node.start(API_SERVER);

    with_shortcuts(&host, || {
        replace(&node, API_SERVER);
        thread::sleep(2 * host.time_to_answer);
        assert!(is_running(&mut api_server), "its port is open");
        drop(listener);
        assert!(is_killed(&mut api_server));
    });
}

#[test]
fn kubelet_is_woken_only_between_two_pods() {
    for has_begun in [false, true] {
        let node = FakeNode::new();
        node.write_manifest(SCHEDULER, "1", &[]);
        let mut scheduler = node.start(SCHEDULER);
        let [old, new] = ["a", "b"].map(|digit| format!("/kubepods/pod{}", digit.repeat(32)));
        let cgroup = |pod: &str| node.path(&format!("/sys/fs/cgroup{pod}"));
        node.write(&format!("/proc/{}/cgroup", scheduler.id()), &format!("0::{old}/container"));
        fs::create_dir_all(cgroup(&old)).expect("a cgroup");
        // The copy changes the directory, also on a file system that cannot exchange files.
        let changed = || {
            fs::metadata(node.path(layout::MANIFESTS))
                .map(|directory| (directory.mtime(), directory.mtime_nsec()))
                .ok()
        };
        let (done, has_followed) = mpsc::channel();
        let release_leases = move || done.send(()).expect("a receiver");

        with_shortcuts(&Host { release_leases: &release_leases, ..host(&node) }, || {
            replace(&node, SCHEDULER);
            let replaced = changed();
            stop(&mut scheduler);
            thread::sleep(3 * PAUSE);
            assert_eq!(changed(), replaced, "the old pod has not finished");

            let next = if has_begun { new.as_str() } else { "/gone" };
            fs::rename(cgroup(&old), cgroup(next)).expect("the end of the pod");
            has_followed.recv().expect("a sender");
            assert_eq!(changed() == replaced, has_begun);
        });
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
    let (restart, restarts) = mpsc::channel();
    let restart_kubelet = || restart.send(()).expect("a receiver");

    thread::scope(|scope| {
        // Its process exists until it is reaped.
        scope.spawn(|| etcd.wait().expect("a status"));
        replace_without_api(node.root(), processes, &restart_kubelet, || replace(&node, ETCD));
    });

    assert!(is_running(&mut api_server));
    assert_eq!(restarts.try_iter().count(), 1);
}
