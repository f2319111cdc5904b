//! Finds out from a journal whether its run has yet to replace the data of etcd.

use std::collections::{BTreeMap, BTreeSet};
use std::io;

use serde::Deserialize;

use super::Change;
use crate::journal::{History, Record};
use crate::upgrade::cluster::lock::PendingRestore;
use crate::upgrade::procedures::{RECOVER, RESTORE_ETCD, ROLLBACK};

const RESTORE_CONSENT: &str = "restore_confirm";
const RECOVERY_CONSENT: &str = "recover_confirm";
const ROLLBACK_CONSENT: &str = "rollback_may_restore";
/// Between the plan of a restore and its end, this module only stops components.
const STOPPING_MODULE: &str = "static_pods";
const RESTORING_MODULE: &str = "etcd_snapshot";

/// The result of a task.
#[derive(Default, Deserialize)]
#[serde(default)]
struct Ended {
    failed: bool,
    unreachable: bool,
    skipped: bool,
    /// Only the result of a restored snapshot has it.
    bumped: Option<bool>,
}

#[derive(Default)]
struct Reader {
    /// The setting that accepts the loss, if the run leads to a restore.
    consent: Option<&'static str>,
    /// Whether the command line of a rollback has accepted a restore, whatever its plans will be.
    accepts_any_plan: bool,
    /// Whether the run is past the prompt for its plan.
    is_confirmed: bool,
    has_snapshot: bool,
    stopped: BTreeMap<String, bool>,
    restored: BTreeSet<String>,
}

/// Returns the restore that a resumed run has before it. `was_set` and `is_set` tell whether the first command line and that
/// of the resume switch a setting on.
pub(crate) fn pending_restore(
    history: &History,
    was_set: impl Fn(&str) -> bool,
    is_set: impl Fn(&str) -> bool,
) -> io::Result<Option<PendingRestore>> {
    let playbook = history.start.as_ref().and_then(|start| start.playbooks.first()?.file_stem());
    let is_run_of = |name: &str| playbook.is_some_and(|playbook| playbook == name);
    let accepts_any_plan = is_run_of(ROLLBACK.name) && was_set(ROLLBACK_CONSENT);
    // A run that has ended before its plan still has the consent of its command line.
    let unplanned = [
        (is_run_of(RESTORE_ETCD.name), RESTORE_CONSENT),
        (is_run_of(RECOVER.name), RECOVERY_CONSENT),
        (accepts_any_plan, ROLLBACK_CONSENT),
    ];
    let consent = unplanned.into_iter().find_map(|(applies, setting)| applies.then_some(setting));

    let mut reader = Reader { consent, accepts_any_plan, ..Reader::default() };
    for record in history.records() {
        reader.take(&record?)?;
    }

    let Reader { consent, is_confirmed, stopped, restored, .. } = reader;
    // Without any consent so far, the resumed run comes to its own prompt.
    let has_consent = is_confirmed
        || !stopped.is_empty()
        || consent.is_some_and(&was_set)
        || ROLLBACK.confirmation.is_some_and(&was_set);
    let is_done = !restored.is_empty() && stopped.keys().all(|host| restored.contains(host));
    let consent = consent.filter(|_| has_consent && !is_done);
    Ok(consent.map(|consent| PendingRestore { consent, is_renewed: is_set(consent), stopped }))
}

impl Reader {
    fn take(&mut self, record: &Record) -> io::Result<()> {
        let Record::Ended { key, module, result, state, .. } = record else { return Ok(()) };
        // A change with a withheld secret cannot be read, and its task runs again.
        for change in state.iter().filter_map(|change| Change::deserialize(change).ok()) {
            self.apply(&change);
        }
        if ![STOPPING_MODULE, RESTORING_MODULE].contains(&module.as_str()) {
            return Ok(());
        }

        let ended = Ended::deserialize(result)?;
        if ended.failed || ended.unreachable || ended.skipped {
            return Ok(());
        }
        if module == STOPPING_MODULE {
            self.stopped.insert(key.host.clone(), self.has_snapshot);
        } else if ended.bumped.is_some() {
            self.restored.insert(key.host.clone());
        }
        Ok(())
    }

    fn apply(&mut self, change: &Change) {
        match change {
            // A rollback has a plan for each minor version.
            Change::Rollback(rollback) => {
                let Self { accepts_any_plan, .. } = *self;
                let may_restore =
                    rollback.plan.phases.etcd || accepts_any_plan && !rollback.plan.then.is_empty();
                let consent = may_restore.then_some(ROLLBACK_CONSENT);
                *self = Self { consent, accepts_any_plan, ..Self::default() };
            }
            Change::Recovery(_) => self.consent = Some(RECOVERY_CONSENT),
            Change::Restore(_) => self.consent = self.consent.or(Some(RESTORE_CONSENT)),
            Change::Confirmed(_) => self.is_confirmed = true,
            Change::SnapshotChecked(_) => self.has_snapshot = true,
            _ => {}
        }
    }
}
