//! The time within a run.

use jiff::Timestamp;

/// Seconds since the run began, without the time between its sessions.
#[derive(Default)]
pub(super) struct Clock {
    pub last: Option<Timestamp>,
    pub now: f64,
}

impl Clock {
    /// Starts a session.
    pub(super) fn resume(&mut self, at: &str) {
        self.last = at.parse().ok().or(self.last);
    }

    pub(super) fn at(&mut self, at: &str) -> f64 {
        if let Ok(at) = at.parse::<Timestamp>() {
            // The controller's clock may have been set back.
            let passed = self.last.map_or(0.0, |last| at.duration_since(last).as_secs_f64());
            self.now += passed.max(0.0);
            self.last = Some(at);
        }
        self.now
    }
}
