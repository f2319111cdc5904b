//! Journal of a run. The start and end of each task are written to disk before the run relies on
//! them, so that a killed run can be resumed where it stopped.

mod damage;
mod earlier;
mod history;
mod identity;
mod options;
mod progress;
mod record;
mod scrub;
mod store;
#[cfg(test)]
pub(crate) mod testing;
mod writer;

pub(crate) use history::History;
pub(crate) use identity::absolute_sources;
pub(crate) use options::{ignoring_checks, quoted, repeated_options};
pub(crate) use progress::{Done, Progress};
pub(crate) use record::{
    Access, FORMAT, Interruption, Key, NotedFailure, Record, Start, Unfinished, now,
};
pub(crate) use scrub::{scrub, scrubbed_variables};
pub(crate) use store::{
    State, Store, Summary, hash_of, operator, playbooks_directory, state_directory, unwritable,
};
pub(crate) use writer::Journal;

/// Journal of the current run, and the state of the sessions that it continues.
pub struct Recording {
    pub journal: Journal,
    pub history: History,
    /// Tasks that do not need to run again.
    pub progress: Progress,
}
