//! Measures for how long the API server of this host, and the endpoint of its cluster, are not ready.

use std::sync::mpsc::{self, Receiver, RecvTimeoutError};
use std::thread;
use std::time::{Duration, Instant};

use super::endpoint;
use super::readiness::{Probe, TIME_TO_START};
use crate::layout::Root;
use kup_host::module_utils::Milestone;
use kup_host::module_utils::tasks::stop_requested;

/// Time between two questions while an outage is measured.
const PAUSE: Duration = Duration::from_millis(250);

/// Runs a function, and also returns how long the API server was away.
pub(crate) fn measure<T>(work: impl FnOnce() -> T) -> (T, Option<Milestone>) {
    let (own, endpoint) = (Probe::read(Root::HOST), endpoint::probe(Root::HOST));
    let has_server = own.is_some();
    thread::scope(|scope| {
        let watches = [own, endpoint].map(|probe| {
            let (is_working, end) = mpsc::channel();
            let is_ready = probe.as_ref().is_some_and(Probe::is_ready);
            let watch =
                move || probe.and_then(|probe| time_not_ready(|| probe.is_ready(), is_ready, &end));
            (is_working, scope.spawn(watch))
        });
        let result = work();

        let [own, endpoint] = watches.map(|(is_working, watch)| {
            drop(is_working);
            watch.join().ok().flatten()
        });
        (result, milestone(own, endpoint).filter(|_| has_server))
    })
}

/// Waits until the API server of this host is ready after a time in which a new kubelet can restart it, or until that takes
/// too long. Returns how long it was away.
pub(crate) fn await_api_server(time: Duration) -> Option<Milestone> {
    let probe = Probe::read(Root::HOST)?;
    let earliest = Instant::now() + time;
    milestone(Some(wait(|| probe.is_ready(), earliest, earliest + TIME_TO_START)), None)
}

/// `own` is None if the API server of this host has never answered its probe.
pub(super) fn milestone(own: Option<Duration>, endpoint: Option<Duration>) -> Option<Milestone> {
    let has_news = own != Some(Duration::ZERO) || endpoint.is_some_and(|outage| !outage.is_zero());
    has_news.then(|| Milestone::ApiOutage {
        seconds: own.unwrap_or_default().as_secs_f64(),
        endpoint: endpoint.as_ref().map(Duration::as_secs_f64),
        is_unmeasured: own.is_none(),
    })
}

/// Returns for how long a server is not ready, until the channel closes; `None` if it never is ready.
fn time_not_ready(
    mut is_ready: impl FnMut() -> bool,
    mut was_ready: bool,
    end: &Receiver<()>,
) -> Option<Duration> {
    let elapsed = |since: Option<Instant>| since.map_or(Duration::ZERO, |since| since.elapsed());
    let (mut total, mut since) = (Duration::ZERO, None);
    while end.recv_timeout(PAUSE) == Err(RecvTimeoutError::Timeout) {
        let asked = Instant::now();
        if is_ready() {
            total += elapsed(since.take());
            was_ready = true;
        } else if was_ready {
            since.get_or_insert(asked);
        }
    }

    // Work that waits for the server can end before this loop has seen it again.
    was_ready.then(|| total + elapsed(since))
}

/// Waits until a server is ready at `earliest` or later, but not beyond `latest`. Returns for how long it was not ready. Does not
/// wait for one that is not ready at first, because it may not listen on this address.
fn wait(mut is_ready: impl FnMut() -> bool, earliest: Instant, latest: Instant) -> Duration {
    let mut outage = Duration::ZERO;
    if !is_ready() {
        return outage;
    }
    loop {
        let (asked, is_ready) = (Instant::now(), is_ready());
        if is_ready && asked >= earliest || asked >= latest || stop_requested() {
            return outage;
        }
        thread::sleep(PAUSE);
        if !is_ready {
            outage += asked.elapsed();
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Returns the outage, and the number of answers that were not asked for.
    fn waited(answers: &[bool], earliest: Duration, latest: Duration) -> (Duration, usize) {
        let (mut answers, now) = (answers.iter(), Instant::now());
        let outage = wait(|| *answers.next().unwrap_or(&true), now + earliest, now + latest);
        (outage, answers.len())
    }

    /// Returns the outage during work that ends with the last answer.
    fn measured(was_ready: bool, answers: &[bool]) -> Option<Duration> {
        let (stop, end) = mpsc::channel();
        let mut answers = answers.iter();
        let is_ready = || {
            if answers.len() == 1 {
                stop.send(()).expect("a receiver");
            }
            *answers.next().expect("an answer")
        };
        time_not_ready(is_ready, was_ready, &end)
    }

    #[test]
    fn outage_that_lasts_until_the_end_of_the_work_is_counted() {
        assert!(measured(true, &[false, true, false, false]) >= Some(2 * PAUSE));
        assert!(measured(true, &[false, false]) >= Some(PAUSE));
    }

    #[test]
    fn server_has_no_outage_before_it_was_ready() {
        assert_eq!(measured(false, &[false, true]), Some(Duration::ZERO));
        assert_eq!(measured(false, &[false]), None);
    }

    #[test]
    fn wait_ends_when_the_server_is_back() {
        let long = Duration::from_secs(600);
        let (outage, left) = waited(&[true, false, false, true, false], Duration::ZERO, long);
        assert!(outage >= 2 * PAUSE && left == 1, "{outage:?} {left}");
        let began = Instant::now();
        assert_eq!(waited(&[], 2 * PAUSE, long).0, Duration::ZERO);
        assert!(began.elapsed() >= 2 * PAUSE, "the server may still be restarted");
    }

    #[test]
    fn wait_gives_up_on_a_server_that_does_not_answer() {
        let long = Duration::from_secs(600);
        assert_eq!(waited(&[false, false], long, long), (Duration::ZERO, 1));
        assert_eq!(waited(&[true, false, false], Duration::ZERO, Duration::ZERO).1, 1);
    }
}
