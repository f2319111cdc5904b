//! Waits for the previous control plane after kubeadm has failed and has restored its manifests, and reports the result.

use std::fs;
use std::os::unix::fs::MetadataExt;
use std::time::{Duration, Instant, SystemTime};

use super::readiness::Probe;
use super::readiness::TIME_TO_START;
use super::{Component, Manifest, downtime, overdue};
use crate::kubectl::Kubectl;
use crate::kubelet;
use crate::layout::{self, API_SERVER, ETCD, Root};
use crate::wait::{self, Limit};
use kup_host::module_utils::{Failure, Milestone, Progress, connections};

const PAUSE: Duration = Duration::from_millis(500);
/// Time in which the kubelet stops a pod whose manifest has changed.
const TIME_TO_STOP: Duration = Duration::from_secs(45);
/// Time in which the controllers take over. After a long outage, they ask the API only once a minute.
const TIME_TO_LEAD: Duration = Duration::from_secs(100);

/// Runs an upgrade. If it fails, waits until the API server of this host answers, and adds the result to the message.
pub(crate) fn after_failure<T>(
    progress: &Progress,
    kubectl: &Kubectl,
    upgrade: impl FnOnce() -> Result<T, Failure>,
) -> Result<T, Failure> {
    let Ok(text) = fs::read_to_string(layout::manifest(API_SERVER)) else { return upgrade() };
    let manifest = Manifest::parse(API_SERVER, &text);
    let probe = Probe::new(|name| manifest.flag(name));
    // An API server can refuse the probe's certificate.
    let can_probe = probe.is_ready();
    let answers =
        || if can_probe { probe.is_ready() } else { connections::is_listening(probe.port) };

    let began = SystemTime::now();
    let revive = |failure| {
        wait::until(Limit::new(TIME_TO_STOP, PAUSE), || !is_stopping(began));
        let failure = revive(failure, answers, kubelet::restart, TIME_TO_START);
        if failure.changed && answers() {
            wait_for_leaders(kubectl);
        }
        failure
    };
    overdue::follow(progress, || upgrade().map_err(revive))
}

/// Waits until the scheduler and the controller manager renew their leases. kubeadm's next health check needs both.
fn wait_for_leaders(kubectl: &Kubectl) {
    let renewals = || {
        let format = "--output=jsonpath={.items[*].spec.renewTime}";
        kubectl.must(&["get", "leases", "kube-scheduler", "kube-controller-manager", format], None)
    };
    // Without leader election, there are no leases.
    let Ok(before) = renewals() else { return };
    wait::until(Limit::new(TIME_TO_LEAD, PAUSE * 4), || {
        renewals().is_ok_and(|now| now.split_whitespace().all(|time| !before.contains(time)))
    });
}

/// Returns whether a new etcd or API server still runs, although its previous manifest is back.
fn is_stopping(began: SystemTime) -> bool {
    let components = Component::all(Root::HOST).into_iter();
    components.filter(|component| [ETCD, API_SERVER].contains(&component.name)).any(|component| {
        // kubeadm moves the file, which keeps its time of modification.
        let seconds =
            fs::metadata(layout::manifest(component.name)).map_or(0, |metadata| metadata.ctime());
        let moved = SystemTime::UNIX_EPOCH + Duration::from_secs(seconds.unsigned_abs());
        component.process_before(moved).is_some() && component.process_before(began).is_none()
    })
}

fn revive(
    mut failure: Failure,
    answers: impl Fn() -> bool,
    restart_kubelet: impl Fn(),
    limit: Duration,
) -> Failure {
    if !failure.changed && answers() {
        return failure;
    }

    let down_since = (!answers()).then(Instant::now);
    let mut state = "The API server of this host answers again.";
    if !wait::until(Limit::new(limit / 2, PAUSE).uninterrupted(), &answers) {
        // That also ends the pause between the starts of an API server that has exited without its etcd.
        restart_kubelet();
        state = "The API server of this host answers again, after a restart of the kubelet.";
        if !wait::until(Limit::new(limit, PAUSE), &answers) {
            state =
                "The API server of this host is still down: restart the kubelet, and read its log.";
            failure = failure.with_milestones([Milestone::ApiDown]);
        }
    }

    let outage = down_since.and_then(|since| downtime::milestone(Some(since.elapsed()), None));
    let failure = failure.with_milestones(outage);

    // A summary shows only the first lines.
    let mut lines: Vec<_> = failure.msg.split('\n').collect();
    lines.insert(1, state);
    Failure { msg: lines.join("\n"), ..failure }
}

#[cfg(test)]
mod tests {
    use std::cell::Cell;

    use super::*;

    #[test]
    fn kubelet_is_restarted_only_without_an_api_server() {
        for (needed, state) in [(0, "answers again."), (1, "after a restart"), (2, "is still down")]
        {
            let restarts = Cell::new(0);
            let failure = Failure { changed: true, ..Failure::new("failed\nlog") };

            let failure = revive(
                failure,
                || restarts.get() >= needed,
                || restarts.set(restarts.get() + 1),
                Duration::ZERO,
            );

            assert!(
                failure.msg.lines().nth(1).is_some_and(|line| line.contains(state)),
                "{failure:?}"
            );
            assert_eq!(restarts.get(), needed.min(1));
            assert_eq!(failure.milestones.contains(&Milestone::ApiDown), needed == 2);
        }
    }
}
