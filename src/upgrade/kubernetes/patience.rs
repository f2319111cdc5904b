//! Time limits of waits that continue while there is progress.

use std::collections::HashSet;
use std::time::{Duration, Instant};

use kup_host::deadline;

/// Time without progress for databases and storage: their recovery can take long, and often does not show how far it is.
const SLOW: Duration = Duration::from_hours(1);

/// The time limit of a wait.
#[derive(Debug)]
pub struct Patience {
    limit: Duration,
    /// Whether the limit counts from the last progress instead of the start.
    extends: bool,
    since: Instant,
    /// States that were seen. One that returns is not progress, so a pod that keeps crashing ends the wait.
    seen: HashSet<String>,
    is_slow: bool,
    /// Beginning of the work that has prolonged the wait since the last progress.
    busy_since: Option<Instant>,
}

impl Patience {
    pub fn new(limit: Duration, extends: bool) -> Self {
        Self {
            limit,
            extends,
            since: Instant::now(),
            seen: HashSet::new(),
            is_slow: false,
            busy_since: None,
        }
    }

    /// Records progress.
    pub fn advance(&mut self) {
        if self.extends {
            self.since = Instant::now();
            self.busy_since = None;
        }
    }

    /// Records work that does not show how far it is, such as the pull of an image. It counts as progress for an hour.
    pub fn prolong(&mut self) {
        if self.extends && self.busy_since.get_or_insert_with(Instant::now).elapsed() < SLOW {
            self.since = Instant::now();
        }
    }

    /// Records progress if one of these states is new.
    pub fn observe(&mut self, states: impl IntoIterator<Item = String>) {
        let known = self.seen.len();
        self.seen.extend(states);
        if self.seen.len() > known {
            self.advance();
        }
    }

    /// Sets whether the wait is for a database or storage.
    pub fn set_slow(&mut self, is_slow: bool) {
        if std::mem::replace(&mut self.is_slow, is_slow) && !is_slow {
            self.advance();
        }
    }

    fn limit(&self) -> Duration {
        if self.extends && self.is_slow { self.limit.max(SLOW) } else { self.limit }
    }

    /// Returns the time at which the wait ends, unless there is progress before.
    pub fn deadline(&self) -> Instant {
        deadline::after(self.limit().saturating_sub(self.since.elapsed()))
    }

    pub fn has_expired(&self) -> bool {
        self.since.elapsed() >= self.limit()
    }

    /// Describes the limit, such as `300 seconds without progress`.
    pub fn describe(&self) -> String {
        let kind = if self.extends { " without progress" } else { "" };
        format!("{} seconds{kind}", self.limit().as_secs())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Returns a wait that has seen the state `1`, and has used up its time.
    fn expired(extends: bool) -> Patience {
        let mut patience = Patience::new(Duration::from_secs(5), extends);
        patience.observe(["1".to_owned()]);
        patience.since = Instant::now().checked_sub(Duration::from_secs(6)).expect("a time");
        patience
    }

    #[test]
    fn only_new_state_extends_the_limit() {
        let mut patience = expired(true);
        patience.observe(["1".to_owned()]);
        assert!(patience.has_expired());
        patience.observe(["2".to_owned()]);
        assert!(!patience.has_expired());
        assert_eq!(patience.describe(), "5 seconds without progress");
    }

    #[test]
    fn hard_limit_ignores_progress_and_slow_waits() {
        let mut patience = expired(false);
        patience.observe(["2".to_owned()]);
        patience.set_slow(true);
        assert!(patience.has_expired());
        let mut patience = expired(true);
        patience.set_slow(true);
        assert!(!patience.has_expired());
    }
}
