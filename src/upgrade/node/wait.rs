//! Repeats an attempt until it succeeds, or until its limit is reached. There is always one attempt.

use std::thread;
use std::time::{Duration, Instant};

use kup_host::deadline;
use kup_host::module_utils::tasks::stop_requested;

/// The end of a wait, and the pause between its attempts. A wait also ends when its task is stopped.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Limit {
    time: Duration,
    attempts: usize,
    pause: Duration,
    /// Whether the pause grows with the time, up to `pause`.
    has_backoff: bool,
    is_interruptible: bool,
}

impl Limit {
    pub(crate) const fn new(time: Duration, pause: Duration) -> Self {
        Self { time, attempts: usize::MAX, pause, has_backoff: false, is_interruptible: true }
    }

    pub(crate) const fn from_attempts(attempts: usize, pause: Duration) -> Self {
        Self { attempts, ..Self::unlimited(pause) }
    }

    pub(crate) const fn unlimited(pause: Duration) -> Self {
        Self::new(Duration::MAX, pause)
    }

    /// Begins with shorter pauses.
    pub(crate) const fn with_backoff(self) -> Self {
        Self { has_backoff: true, ..self }
    }

    /// Lets the wait continue when its task is stopped.
    pub(crate) const fn uninterrupted(self) -> Self {
        Self { is_interruptible: false, ..self }
    }
}

/// The result of an attempt.
pub(crate) enum Attempt<T> {
    /// A success, or a failure for which waiting does not help.
    Final(T),
    /// The result in case the limit is reached.
    Pending(T),
}

/// Returns the first final result, or else the last pending one.
pub(crate) fn poll<T>(limit: Limit, mut attempt: impl FnMut() -> Attempt<T>) -> T {
    let began = Instant::now();
    let mut attempts = 0;
    loop {
        let pending = match attempt() {
            Attempt::Final(result) => return result,
            Attempt::Pending(result) => result,
        };
        attempts += 1;

        let is_reached = began.elapsed() >= limit.time || attempts >= limit.attempts;
        if is_reached || limit.is_interruptible && stop_requested() {
            return pending;
        }
        thread::sleep(if limit.has_backoff {
            deadline::pause(began, limit.pause)
        } else {
            limit.pause
        });
    }
}

/// Returns the first success, or else the last error.
pub(crate) fn retry<T, E>(limit: Limit, mut attempt: impl FnMut() -> Result<T, E>) -> Result<T, E> {
    poll(limit, || match attempt() {
        Ok(value) => Attempt::Final(Ok(value)),
        Err(error) => Attempt::Pending(Err(error)),
    })
}

/// Returns whether a condition has become true.
pub(crate) fn until(limit: Limit, mut condition: impl FnMut() -> bool) -> bool {
    retry(limit, || condition().then_some(()).ok_or(())).is_ok()
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Returns the number of attempts, of which the fifth is final.
    fn attempts(limit: Limit) -> usize {
        let mut count = 0;
        poll(limit, || {
            count += 1;
            if count == 5 { Attempt::Final(count) } else { Attempt::Pending(count) }
        })
    }

    #[test]
    fn poll_ends_with_a_final_result_or_its_limit() {
        assert_eq!(attempts(Limit::unlimited(Duration::ZERO)), 5);
        assert_eq!(attempts(Limit::from_attempts(3, Duration::ZERO)), 3);
        assert_eq!(attempts(Limit::new(Duration::ZERO, Duration::ZERO)), 1);
    }

    #[test]
    fn until_fails_only_after_its_time() {
        let time = Duration::from_millis(20);
        let began = Instant::now();

        assert!(!until(Limit::new(time, Duration::from_millis(1)), || false));

        assert!(began.elapsed() >= time);
    }
}
