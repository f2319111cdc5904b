//! Deadlines of waits.

use std::time::{Duration, Instant};

/// Upper limit of a wait, longer than any run. A larger value from the user could overflow the
/// clock.
pub const LONGEST: Duration = Duration::from_secs(10 * 365 * 24 * 3600);

/// Returns the instant at the given distance from now.
pub fn after(time: Duration) -> Instant {
    Instant::now() + time.min(LONGEST)
}

/// Returns the pause before the next check. Most waits are short, so it grows with the time since the first one.
pub fn pause(began: Instant, longest: Duration) -> Duration {
    backoff(began.elapsed(), longest)
}

/// Returns the pause of a wait that has lasted for some time.
pub fn backoff(elapsed: Duration, longest: Duration) -> Duration {
    (elapsed / 10).max(Duration::from_millis(500)).min(longest)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn deadline_does_not_overflow() {
        let soon = after(Duration::from_secs(1));
        assert!(after(Duration::MAX) > soon);
        assert!(soon > Instant::now());
    }
}
