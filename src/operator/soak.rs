//! Stages of a run in two steps: the first step, checks during the soak, and then the finish or a rollback.

use jiff::{SignedDuration, Timestamp};

use super::resource::{Stage, UpgradeRun, UpgradeStatus};
use crate::kubernetes::run_result::{End, RunResult};
use crate::upgrade::precheck::few;

/// Number of checks during a soak.
const CHECKS: i32 = 12;
/// Shortest time between two of them.
const INTERVAL: SignedDuration = SignedDuration::from_mins(5);

impl UpgradeRun {
    /// Returns the ID of the current stage's journal.
    pub(super) fn journal(&self) -> String {
        match self.stage_job {
            0 => self.id.clone(),
            job => format!("{}-{job}", self.id),
        }
    }

    fn begin(&mut self, stage: Stage) {
        self.job += 1;
        (self.phase, self.batch) = (None, Vec::new());
        (self.stage, self.stage_job, self.node, self.avoid) = (Some(stage), self.job, None, None);
    }

    /// Returns the end of the soak.
    pub(super) fn soak_end(&self, soak: SignedDuration) -> Option<Timestamp> {
        self.soak_started?.checked_add(soak).ok()
    }

    /// Begins a check if one is due; otherwise returns the time until then.
    pub(super) fn check_if_due(
        &mut self,
        soak: SignedDuration,
        now: Timestamp,
    ) -> Option<SignedDuration> {
        let next =
            self.checked.and_then(|checked| checked.checked_add(INTERVAL.max(soak / CHECKS)).ok());
        let left = next.min(self.soak_end(soak)).map(|next| next.duration_since(now));
        if !left.is_some_and(|left| left.is_positive()) {
            self.checked = Some(now);
            self.begin(Stage::Check);
            return None;
        }
        left
    }
}

/// Continues a run after its Job has ended, with the reason of a failure, or ends it.
pub(super) fn after_job(
    status: &mut UpgradeStatus,
    result: Result<Option<RunResult>, String>,
    soak: SignedDuration,
    now: Timestamp,
) {
    let Some(run) = &mut status.run else { return };
    match (run.stage, result) {
        (Some(Stage::FirstStep), Ok(_)) => {
            (run.stage, run.soak_started, run.checked) = (Some(Stage::Soak), Some(now), Some(now));
        }
        (Some(Stage::Check), Ok(_)) if run.checked < run.soak_end(soak) => {
            run.stage = Some(Stage::Soak);
        }
        (Some(Stage::Check), Ok(_)) => run.begin(Stage::Finish),
        (Some(Stage::Check), Err(reason)) => {
            run.message = format!("a check during the soak failed: {reason}");
            run.begin(Stage::Rollback);
        }
        (Some(Stage::Rollback), result) => {
            let rollback = result.map_or_else(
                |reason| format!("the rollback failed too: {reason}"),
                |_| "rolled back".to_owned(),
            );
            let message = format!("{}; {rollback}", run.message);
            status.end_run(false, message, now);
        }
        (_, Ok(result)) => {
            let had_it = status.version.is_some() && run.from == status.version;
            let message = success(result, status.version.as_deref(), had_it);
            status.end_run(true, message, now);
        }
        (_, Err(reason)) => status.end_run(false, reason, now),
    }
}

/// Describes a run that has succeeded. Without its result, only the version that the operator has seen tells.
fn success(result: Option<RunResult>, seen: Option<&str>, had_it: bool) -> String {
    let wanted =
        result.as_ref().and_then(|result| result.wanted).map(|version| version.to_string());
    let to = wanted.as_deref().or(seen).map(|version| format!(" to {version}")).unwrap_or_default();
    match result {
        Some(result) if !result.left.is_empty() => {
            format!("upgraded{to}, except {}", few(&result.left))
        }
        Some(result) if result.end == End::NothingToDo => format!("already upgraded{to}"),
        None if had_it => format!("already upgraded{to}"),
        Some(_) | None => format!("upgraded{to}"),
    }
}
