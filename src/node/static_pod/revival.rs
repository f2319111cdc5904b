//! Brings the previous API server back after kubeadm has failed, and has restored its manifest.
//!
//! A kubelet that was restarted while the API was unavailable does not start that pod again until its next restart.

use std::fs;
use std::time::Duration;

use super::Manifest;
use super::outage::TIME_TO_START;
use super::readiness::Probe;
use crate::kubelet;
use crate::layout::{self, API_SERVER};
use crate::wait::{self, Limit};
use kup_host::module_utils::{Failure, connections};

const PAUSE: Duration = Duration::from_millis(500);

/// Runs an upgrade. If it fails and leaves this host without its API server, restarts the kubelet, and adds the result to
/// the message.
pub(crate) fn after_failure<T>(upgrade: impl FnOnce() -> Result<T, Failure>) -> Result<T, Failure> {
    let Ok(text) = fs::read_to_string(layout::manifest(API_SERVER)) else { return upgrade() };
    let manifest = Manifest::parse(API_SERVER, &text);
    let probe = Probe::new(|name| manifest.flag(name));

    // The probe does not reach an API server that is bound to one address.
    let can_probe = probe.is_ready();
    let answers =
        || if can_probe { probe.is_ready() } else { connections::is_listening(probe.port) };
    upgrade().map_err(|failure| revive(failure, answers, kubelet::restart, TIME_TO_START))
}

fn revive(
    failure: Failure,
    answers: impl Fn() -> bool,
    restart_kubelet: impl Fn(),
    limit: Duration,
) -> Failure {
    if answers() {
        return failure;
    }

    restart_kubelet();
    let state = match wait::until(Limit::new(limit, PAUSE), answers) {
        true => "The API server of this host answers again.",
        false => {
            "The API server of this host is still down: restart the kubelet, and read its log."
        }
    };

    // A summary shows only the first lines.
    let mut lines: Vec<_> = failure.msg.split('\n').collect();
    lines.insert(1, state);
    Failure { msg: lines.join("\n"), ..failure }
}

#[cfg(test)]
mod tests {
    use std::cell::Cell;

    use super::*;

    /// Returns the message and the number of restarts, for an API server that needs this many.
    fn revived(needed: u32) -> (String, u32) {
        let restarts = Cell::new(0);
        let answers = || restarts.get() >= needed;
        let failure = revive(
            Failure::new("failed\nlog"),
            answers,
            || restarts.set(restarts.get() + 1),
            Duration::ZERO,
        );
        (failure.msg, restarts.get())
    }

    #[test]
    fn kubelet_is_restarted_only_without_an_api_server() {
        assert_eq!(revived(0), ("failed\nlog".to_owned(), 0));
        assert_eq!(
            revived(1),
            ("failed\nThe API server of this host answers again.\nlog".to_owned(), 1)
        );
        assert!(revived(2).0.contains("is still down"));
    }
}
