//! The time for which a pod waits for another one. It counts from the end of that one's pull or startup probe.

use std::time::{Duration, Instant};

use crate::patience::Patience;
use crate::startup::{self, Startup};
use crate::{Api, ApiError, Query};

/// Interval between two looks for a pod that is starting.
const PAUSE: Duration = Duration::from_secs(2);

pub(super) struct Allowance {
    namespace: String,
    patience: Patience,
    /// Longest wait for a startup probe, which may wait for a lock of the old pod.
    probe_limit: Option<Duration>,
    limit: Duration,
    began: Instant,
    looked: Instant,
    startup: Option<Startup>,
}

impl Allowance {
    pub(super) fn new(namespace: &str, limit: Duration, probe_limit: Option<Duration>) -> Self {
        let began = Instant::now();
        let patience = Patience::new(limit, true);
        Self {
            namespace: namespace.to_owned(),
            patience,
            probe_limit,
            limit,
            began,
            looked: began,
            startup: None,
        }
    }

    /// Extends the time if one of the selected pods is starting.
    pub(super) async fn update(&mut self, api: &Api, pods: &Query) -> Result<(), ApiError> {
        if self.looked.elapsed() >= PAUSE || self.has_expired() {
            self.startup = startup::find(api, &self.namespace, pods, |_| true).await?;
            self.looked = Instant::now();
        }
        if self.startup.is_some() {
            self.patience.prolong();
            self.limit = self.patience.deadline().duration_since(self.began);
        }
        Ok(())
    }

    /// Returns the whole time, with its extensions so far.
    pub(super) fn limit(&self) -> Duration {
        self.limit
    }

    pub(super) fn has_expired(&self) -> bool {
        let is_probing = self.startup.as_ref().is_some_and(|startup| startup.image.is_none());
        self.patience.has_expired()
            || is_probing && self.probe_limit.is_some_and(|limit| self.began.elapsed() >= limit)
    }

    /// Adds to the description of a wait why it takes long.
    pub(super) fn explain(&self, wait: &str) -> String {
        self.startup
            .as_ref()
            .map_or_else(|| wait.to_owned(), |startup| format!("{wait}: {startup}"))
    }
}
