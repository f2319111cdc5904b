//! Evictions that nobody notices go first, on all nodes of a batch: a replacement may need a pod that cannot be replaced, such
//! as its database, in order to start.

use std::collections::BTreeMap;
use std::sync::{Mutex, PoisonError};

use tokio::sync::watch;

/// The effect of an eviction, in the order of a drain.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Stage {
    Moves,
    /// A budget refuses a pod that is not ready, so its pods go before any outage that could make them so.
    StaysUnderBudget,
    OutageUnderBudget,
    MovesWithOutage,
    /// The pod is a primary, which fails over once if its peers have moved.
    AfterPeers,
    /// The pod cannot leave its node.
    Stays,
    StaysWithOutage,
}

/// The number of evictions in each stage.
#[derive(Debug, Default)]
pub struct Precedence(watch::Sender<BTreeMap<Stage, usize>>);

/// The place of an eviction. Later stages wait until it is left or dropped.
#[derive(Debug)]
pub struct Place<'a> {
    all: &'a Precedence,
    stage: Mutex<Option<Stage>>,
}

impl Precedence {
    /// Returns a place in the first stage.
    pub fn enter(&self) -> Place<'_> {
        let place = Place { all: self, stage: Mutex::default() };
        place.set(Some(Stage::Moves));
        place
    }

    pub(super) fn is_due(&self, stage: Stage) -> bool {
        is_due(&self.0.borrow(), stage)
    }

    /// Waits until the stages before this one are empty.
    pub(super) async fn wait_for(&self, stage: Stage) {
        // The sender outlives this future.
        let _ = self.0.subscribe().wait_for(|counts| is_due(counts, stage)).await;
    }
}

fn is_due(counts: &BTreeMap<Stage, usize>, stage: Stage) -> bool {
    counts.range(..stage).all(|(_, count)| *count == 0)
}

impl Place<'_> {
    /// Changes the stage, unless the place was left.
    pub(super) fn move_to(&self, stage: Stage) {
        let is_taken = self.stage.lock().unwrap_or_else(PoisonError::into_inner).is_some();
        self.set(is_taken.then_some(stage));
    }

    pub(super) fn leave(&self) {
        self.set(None);
    }

    fn set(&self, stage: Option<Stage>) {
        let mut own = self.stage.lock().unwrap_or_else(PoisonError::into_inner);
        self.all.0.send_modify(|counts| {
            if let Some(previous) = std::mem::replace(&mut *own, stage) {
                counts.entry(previous).and_modify(|count| *count -= 1);
            }
            if let Some(stage) = stage {
                *counts.entry(stage).or_default() += 1;
            }
        });
    }
}

impl Drop for Place<'_> {
    fn drop(&mut self) {
        self.leave();
    }
}
