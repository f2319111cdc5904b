//! Ends a replaced API server early, and makes sure that the kubelet uses its successor.
//!
//! Told to stop, an API server closes its port, and waits for its clients' watches until the kubelet kills it after 30 seconds. Other
//! requests are answered much earlier, and clients repeat watches.

use std::time::{Duration, Instant};

use super::admin::Admin;
use super::requests::Look;
use super::watch::{PAUSE, Watch, kubelets_connections};
use crate::layout::Root;
use crate::static_pod::process::Pod;
use crate::static_pod::readiness::{Probe, TIME_TO_START};
use crate::wait::{self, Limit};
use crate::{kubelet, signal};
use kup_host::module_utils::connections;

/// Times after the end of its port at which a server is asked whether only watches are left.
const LOOKS: [Duration; 3] =
    [Duration::from_millis(200), Duration::from_secs(1), Duration::from_millis(2500)];

/// Prepares the looks for [`end`].
pub(super) fn prepare(root: Root) -> Vec<Look> {
    LOOKS.iter().filter_map(|_| Look::prepare(Admin::new(root)?)).collect()
}

/// Kills a replaced API server when only watches are left, or some time after it has closed its port.
pub(super) fn end(watch: &Watch, server: &Pod, looks: Vec<Look>) {
    let port = Probe::new(|name| server.manifest.flag(name)).port;
    watch.until(|| !server.is_running() || !connections::is_listening(port));

    let closed = Instant::now();
    let runs_after = |time: Duration| {
        let time = time.min(watch.host.time_to_answer);
        watch.expires(time.saturating_sub(closed.elapsed()), || !server.is_running())
    };
    let is_idle = looks
        .into_iter()
        .zip(LOOKS)
        .any(|(look, time)| runs_after(time) && look.finds_only_watches());
    if is_idle || runs_after(watch.host.time_to_answer) {
        tracing::debug!(is_idle, "stopping API server ended");
        signal::kill(server.process);
    }
}

/// Restarts a kubelet that does not connect to the new API server. After a long outage, it tries only once a minute.
pub(super) fn reconnect_kubelet(watch: &Watch) {
    let root = watch.host.root;
    if watch.until(|| is_ready(root))
        && watch.expires(watch.host.time_to_connect, || has_kubelet(root))
    {
        (watch.host.restart_kubelet)();
    }
}

/// Waits until the successor of an API server is ready and the kubelet uses the API, or until that takes too long.
pub(super) fn await_successor(root: Root, server: &Pod) {
    wait::until(Limit::new(TIME_TO_START, PAUSE).uninterrupted(), || {
        let lacks_kubelet = || kubelet::is_running() && !has_kubelet(root);
        !server.is_running() && is_ready(root) && !lacks_kubelet()
    });
}

fn is_ready(root: Root) -> bool {
    Probe::read(root).is_some_and(|probe| probe.is_ready())
}

fn has_kubelet(root: Root) -> bool {
    !kubelets_connections(root).is_empty()
}
