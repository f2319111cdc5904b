//! Records the results of a run in its journal, and reuses them when the run is resumed.

mod effects;
mod recorder;
mod stored;

pub(super) use effects::recorded_effects;
pub(super) use recorder::{Ended, Recorder, Repetition, Subject, scrubbed};
