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

/// Result of one look at something that is awaited.
#[derive(Debug, PartialEq)]
pub enum Check<T, W = String> {
    Done(T),
    /// It is worth waiting, for this reason.
    Waiting(W),
}

impl<S> Check<S, S> {
    pub fn new(is_done: bool, state: S) -> Self {
        if is_done { Self::Done(state) } else { Self::Waiting(state) }
    }

    /// Returns the last state, whether the wait has succeeded or not.
    pub fn into_state(self) -> S {
        let (Self::Done(state) | Self::Waiting(state)) = self;
        state
    }
}

impl Poll {
    pub fn new(limit: Duration, pause: Duration) -> Self {
        let limit = limit.min(deadline::LONGEST);
        Self { began: Instant::now(), limit, pause, has_backoff: false }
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

    /// Repeats a check until it is done, fails, or the time is up, and returns its last result. `progress` gets each reason to wait.
    pub async fn until<T, W, E, F>(
        &self,
        mut check: impl FnMut() -> F,
        progress: impl Fn(&W),
    ) -> Result<Check<T, W>, E>
    where
        F: Future<Output = Result<Check<T, W>, E>>,
    {
        loop {
            match check().await? {
                Check::Waiting(reason) if !self.has_expired() => progress(&reason),
                last => return Ok(last),
            }
            self.pause().await;
        }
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

        assert_eq!(
            checks(Poll::new(Duration::from_secs(12), pause)).await,
            [0, 5000, 10_000, 12_000]
        );
        assert_eq!(checks(Poll::new(Duration::ZERO, pause)).await, [0]);
    }

    #[tokio::test(start_paused = true)]
    async fn backoff_grows_to_the_pause() {
        let times =
            checks(Poll::new(Duration::from_secs(120), Duration::from_secs(3)).with_backoff())
                .await;

        let pauses: Vec<_> = times.windows(2).map(|pair| pair[1] - pair[0]).collect();
        assert_eq!((pauses[0], pauses.iter().max()), (500, Some(&3000)));
    }
}
