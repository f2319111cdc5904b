//! Follows a run for the record that it keeps in the cluster.

use std::sync::{Arc, Mutex, MutexGuard, PoisonError};

use crate::events::Event;
use crate::kubernetes::run_record::{End, RunRecord};
use crate::kubernetes::run_result::RunResult;
use crate::report::Reporter;
use kup_host::module_utils::Milestone;

/// Number of the hosts of a phase that the record has.
const NAMED: usize = 10;

/// Clones share one record.
#[derive(Clone, Debug)]
pub(crate) struct Activity(Arc<Mutex<RunRecord>>);

impl Activity {
    /// Takes the milestones from before a run was resumed.
    pub(crate) fn new(mut record: RunRecord, earlier: &[Milestone]) -> Self {
        for milestone in earlier {
            add(&mut record, milestone);
        }
        Self(Arc::new(Mutex::new(record)))
    }

    pub(super) fn current(&self, holder: &str) -> RunRecord {
        RunRecord { holder: holder.to_owned(), ..self.record().clone() }
    }

    pub(super) fn stop(&self) {
        self.record().end = Some(End::Stopped);
    }

    pub(crate) fn conclude(&self, result: RunResult) {
        self.record().result = Some(result);
    }

    pub(super) fn ended(&self, holder: &str, has_succeeded: bool) -> RunRecord {
        let record = self.current(holder);
        let end = if has_succeeded { End::Finished } else { record.end.unwrap_or(End::Unfinished) };
        RunRecord { end: Some(end), ended: Some(jiff::Timestamp::now().to_string()), ..record }
    }

    fn record(&self) -> MutexGuard<'_, RunRecord> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

impl Reporter for Activity {
    fn event(&mut self, event: &Event) {
        let mut record = self.record();
        match event {
            Event::PlayStarted { name, hosts, .. } if !hosts.is_empty() => {
                record.phase.clone_from(name);
                record.batch = hosts.iter().take(NAMED).cloned().collect();
            }
            Event::TaskStarted { task, .. } => record.step.clone_from(&task.name),
            Event::Progress { host, message, verbosity: ..=1 } => {
                record.step = format!("{host}: {message:.200}");
            }
            Event::HostFinished(result) => {
                for milestone in &result.milestones {
                    add(&mut record, milestone);
                }
            }
            _ => {}
        }
    }
}

fn add(record: &mut RunRecord, milestone: &Milestone) {
    match milestone {
        Milestone::Target { steps, emulates, .. } => {
            (record.target, record.is_soak) = (steps.last().cloned(), emulates.is_some());
        }
        Milestone::Backup { directory, .. } | Milestone::EarlierBackup { directory, .. } => {
            record.backup.get_or_insert_with(|| directory.clone());
        }
        _ => {}
    }
}
