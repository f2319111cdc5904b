//! The pace and the time limit of a wait that checks something repeatedly. It uses tokio's clock, which tests can pause.

use std::time::Duration;

use tokio::time::{Instant, sleep_until};

use kup_host::deadline;

/// A wait that begins when it is created. The caller checks once more at its end.
#[derive(Clone, Copy, Debug)]
pub struct Poll {
    began: Instant,
    limit: Duration,
    pause: Duration,
    /// Whether the pause grows with the time, up to `pause`.
    has_backoff: bool,
}

impl Poll {
    pub fn new(limit: Duration, pause: Duration) -> Self {
        let limit = limit.min(deadline::LONGEST);
        Self { began: Instant::now(), limit, pause, has_backoff: false }
    }

    /// Creates a wait whose limit a user has given in seconds. A negative one counts as 0.
    pub fn from_seconds(seconds: i64, pause: Duration) -> Self {
        Self::new(Duration::from_secs(seconds.try_into().unwrap_or(0)), pause)
    }

    /// Creates a wait whose end the caller decides, such as with a [`crate::patience::Patience`].
    pub fn unlimited(pause: Duration) -> Self {
        Self::new(Duration::MAX, pause)
    }

    /// Begins with shorter pauses, because most waits are short.
    pub fn with_backoff(self) -> Self {
        Self { has_backoff: true, ..self }
    }

    pub fn elapsed(&self) -> Duration {
        self.began.elapsed()
    }

    pub fn end(&self) -> std::time::Instant {
        (self.began + self.limit).into_std()
    }

    pub fn has_expired(&self) -> bool {
        self.elapsed() >= self.limit
    }

    /// Sleeps until the next check.
    pub async fn pause(&self) {
        self.pause_before(self.end()).await;
    }

    /// Sleeps until the next check, but not beyond another end.
    pub async fn pause_before(&self, end: std::time::Instant) {
        let pause = match self.has_backoff {
            true => deadline::backoff(self.elapsed(), self.pause),
            false => self.pause,
        };
        sleep_until((Instant::now() + pause).min(end.into())).await;
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Returns the times of all checks in milliseconds.
    async fn checks(poll: Poll) -> Vec<u128> {
        let mut times = vec![0];
        while !poll.has_expired() {
            poll.pause().await;
            times.push(poll.elapsed().as_millis());
        }
        times
    }

    #[tokio::test(start_paused = true)]
    async fn last_check_is_at_the_limit() {
        let pause = Duration::from_secs(5);

        assert_eq!(checks(Poll::from_seconds(12, pause)).await, [0, 5000, 10_000, 12_000]);
        assert_eq!(checks(Poll::from_seconds(-1, pause)).await, [0]);
    }

    #[tokio::test(start_paused = true)]
    async fn backoff_grows_to_the_pause() {
        let times = checks(Poll::from_seconds(120, Duration::from_secs(3)).with_backoff()).await;

        let pauses: Vec<_> = times.windows(2).map(|pair| pair[1] - pair[0]).collect();
        assert_eq!((pauses[0], pauses.iter().max()), (500, Some(&3000)));
    }
}
