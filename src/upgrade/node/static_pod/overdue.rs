//! Reports an API server that stays away for longer than the plan has announced, with the cause.

use std::sync::mpsc::{self, Receiver, RecvTimeoutError};
use std::thread;
use std::time::{Duration, Instant, SystemTime};

use super::{Component, Probe, chain};
use crate::layout::Root;
use kup_host::module_utils::Progress;

/// The outage that the finding `single-control-plane` announces. It is also the time between two reports.
const ANNOUNCED: Duration = Duration::from_secs(60);
const PAUSE: Duration = Duration::from_secs(2);

/// Runs work that restarts the API server of this host, or its etcd. A server that is not ready at first is not watched: it may
/// refuse the probe's certificate.
pub(crate) fn follow<T>(progress: &Progress, work: impl FnOnce() -> T) -> T {
    let Some(probe) = Probe::read(Root::HOST).filter(Probe::is_ready) else {
        return work();
    };

    let began = SystemTime::now();
    let report = |minutes| {
        progress.report(&format!(
            "the API server has been down for {minutes} min, longer than announced: {}",
            cause(Root::HOST, began)
        ));
    };
    thread::scope(|scope| {
        let (is_working, end) = mpsc::channel();
        scope.spawn(move || watch(|| probe.is_ready(), report, (PAUSE, ANNOUNCED), &end));
        let result = work();
        drop(is_working);
        result
    })
}

/// Reports the number of each whole period of an outage, until the channel closes.
fn watch(
    mut is_ready: impl FnMut() -> bool,
    mut report: impl FnMut(u32),
    (pause, period): (Duration, Duration),
    end: &Receiver<()>,
) {
    let mut last_ready = Instant::now();
    let mut reported = 0;
    while end.recv_timeout(pause) == Err(RecvTimeoutError::Timeout) {
        if is_ready() {
            (last_ready, reported) = (Instant::now(), 0);
        } else if last_ready.elapsed() >= period * (reported + 1) {
            reported += 1;
            report(reported);
        }
    }
}

/// Describes the first component that does not work. etcd comes before the API server, which needs it.
fn cause(root: Root, began: SystemTime) -> String {
    let broken = Component::all(root).into_iter().find_map(|component| {
        // A process from before the work can be the one that is not ready.
        let since = if component.process().is_some() { SystemTime::UNIX_EPOCH } else { began };
        Some(format!("{}: {}", component.name, chain::broken_container(&component, since)?.line))
    });
    broken.unwrap_or_else(|| "its components run; read journalctl -u kubelet".to_owned())
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::layout::API_SERVER;
    use crate::layout::ETCD;
    use crate::testing::FakeNode;

    #[test]
    fn each_outage_is_counted_from_its_beginning() {
        let (stop, end) = mpsc::channel();
        let mut answers = [true, false, false, true, false].into_iter();
        let is_ready = || {
            if answers.len() == 1 {
                stop.send(()).expect("a receiver");
            }
            answers.next().expect("an answer")
        };
        let mut reports = Vec::new();

        watch(is_ready, |number| reports.push(number), (Duration::ZERO, Duration::ZERO), &end);

        assert_eq!(reports, [1, 2, 1]);
    }

    #[test]
    fn cause_is_the_first_component_without_a_process() {
        let node = FakeNode::new();
        node.write_manifest(ETCD, "1", &[]);
        node.write_manifest(API_SERVER, "1", &[]);

        assert!(cause(node.root(), SystemTime::now()).starts_with("etcd: "));

        let mut etcd = node.start(ETCD);
        let cause = cause(node.root(), SystemTime::now());
        etcd.wait().expect("a status");
        assert!(cause.starts_with("kube-apiserver: "), "{cause}");
    }
}
