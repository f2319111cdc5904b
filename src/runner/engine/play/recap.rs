//! Numbers of results by host, and custom statistics, which are printed after each playbook.

use std::sync::{Mutex, PoisonError};

use indexmap::IndexMap;

use super::custom_stats;
use crate::engine::task::TaskOutcome;
use crate::events::{CustomStats, Event, Events, Stats};

#[derive(Default)]
pub(super) struct Recap {
    stats: Mutex<IndexMap<String, Stats>>,
    custom: Mutex<CustomStats>,
}

impl Recap {
    pub(super) fn count(&self, host: &str, change: impl FnOnce(&mut Stats)) {
        let mut stats = self.stats.lock().unwrap_or_else(PoisonError::into_inner);
        change(stats.entry(host.to_owned()).or_default());
    }

    /// Adds the statistics that `set_stats` has set.
    pub(super) fn add_custom_stats(&self, outcome: &TaskOutcome) {
        let mut custom = self.custom.lock().unwrap_or_else(PoisonError::into_inner);
        custom_stats::add_result(&mut custom, &outcome.host, &outcome.result);
    }

    /// Prints the recap at the end of a playbook.
    pub(super) fn emit(&self, events: &Events) {
        let stats = self.stats.lock().unwrap_or_else(PoisonError::into_inner);
        let stats = stats.iter().map(|(host, stats)| (host.clone(), *stats)).collect();
        let custom = self.custom.lock().unwrap_or_else(PoisonError::into_inner).clone();
        events.emit(Event::Recap { stats, custom });
    }
}
