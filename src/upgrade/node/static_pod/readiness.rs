//! Readiness of an API server on this host.

use std::net::Ipv4Addr;
use std::path::PathBuf;
use std::sync::mpsc::{Receiver, RecvTimeoutError};
use std::thread;
use std::time::{Duration, Instant};

use kup_host::module_utils::Context;
use kup_host::module_utils::http::{self, Request};
use kup_host::module_utils::tasks::stop_requested;

const PORT: u16 = 6443;
/// Time for an answer. Without etcd, an API server does not answer.
const TIMEOUT: Duration = Duration::from_secs(2);
/// Time between two questions while an outage is measured.
const PAUSE: Duration = Duration::from_millis(250);

/// Asks an API server whether it is ready, with the certificate that it uses for kubelets.
pub(crate) struct Probe {
    pub port: u16,
    request: Request,
}

impl Probe {
    /// `flag` returns the value of a flag of the API server.
    pub(crate) fn new<'a>(flag: impl Fn(&str) -> Option<&'a str>) -> Self {
        let port = flag("secure-port").and_then(|port| port.parse().ok()).unwrap_or(PORT);
        let file = |name: &str| flag(name).map(PathBuf::from);
        let request = Request {
            client_cert: file("kubelet-client-certificate"),
            client_key: file("kubelet-client-key"),
            // The certificate of the server has no name for this address.
            validate_certs: false,
            use_proxy: false,
            use_netrc: false,
            timeout: TIMEOUT,
            ..Request::get(&format!("https://{}:{port}/readyz", Ipv4Addr::LOCALHOST))
        };
        Self { port, request }
    }

    pub(crate) fn is_ready(&self) -> bool {
        http::fetch(&self.request, &Context::default()).status == Some(200)
    }

    /// Returns the probe for the API at another URL.
    pub(super) fn at(self, server: &str) -> Self {
        let url = format!("{}/readyz", server.trim_end_matches('/'));
        Self { request: Request { url, ..self.request }, ..self }
    }

    /// Returns whether any API server is ready at a URL. A load balancer may first try one that has just ended.
    pub(super) fn finds_server_at(self, server: &str) -> bool {
        let other = self.at(server);
        let began = Instant::now();
        (0..3).take_while(|_| began.elapsed() < 2 * TIMEOUT).any(|_| other.is_ready())
    }
}

/// Returns for how long a server is not ready, until the channel closes; `None` if it never is ready.
pub(super) fn measure(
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
pub(super) fn wait(
    mut is_ready: impl FnMut() -> bool,
    earliest: Instant,
    latest: Instant,
) -> Duration {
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
    use std::sync::mpsc;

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
        measure(is_ready, was_ready, &end)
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
