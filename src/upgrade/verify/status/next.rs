//! The command that makes sense now, on any machine. The versions in the cluster outrank the records of runs, which a
//! restore of etcd can bring back.

use std::path::Path;

use serde::{Deserialize, Serialize};

use super::Status;
use crate::kubernetes::run_record::{End, RunRecord};
use crate::kubernetes::run_result::{self, Work};
use crate::upgrade::cluster::lock;
use crate::upgrade::options::quoted;
use kup_host::version::Version;

#[derive(Serialize, Deserialize)]
pub(super) struct Next {
    pub command: String,
    pub effect: String,
    /// ID of the run that has left this work.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub run: Option<String>,
}

impl Status {
    /// `options` are those of this command. Without `has_inventory`, they lack the settings that a run needs.
    pub(super) fn next(&self, options: &str, has_inventory: bool) -> Option<Next> {
        let next = |words: String, effect: &str| {
            Some(Next {
                command: format!("kup-play {words}"),
                effect: effect.to_owned(),
                run: None,
            })
        };
        let look = match options {
            _ if has_inventory => options.to_owned(),
            // Without an inventory, kubectl's cluster is the default.
            " -i cluster:" => " --no-hosts".to_owned(),
            _ => format!("{options} --no-hosts"),
        };
        if self.run.as_ref().is_some_and(|run| !run.is_unresponsive) {
            return next(format!("watch{look}"), "follows the run");
        }

        let records = self.run.iter().map(|run| &run.record).chain(&self.last_run);
        let mut records: Vec<_> = records.chain(&self.last_upgrade).collect();
        // An upgrade replaces an earlier rollback, also if it was killed before it announced its version.
        if self.run.as_ref().is_some_and(|run| run.record.procedure == "upgrade") {
            records.retain(|record| record.procedure != "rollback");
        }
        let continued = records
            .iter()
            .filter(|record| is_unfinished(record))
            .find_map(|record| self.continuation(record).map(|work| (*record, work)));
        let cause = continued.as_ref().map(|(record, _)| *record);
        let is_current = |record: &&RunRecord| !self.is_outdated(record);
        let run = cause.or(self.last_upgrade.as_ref()).filter(is_current);
        let run = run.and_then(run_id).map(str::to_owned);
        let record = cause.or(records.first().copied());
        let unfinished = record.filter(|record| is_unfinished(record)).filter(is_current);

        let work = continued.map(|(_, work)| work).or_else(|| self.rest());
        let Some((mut words, effect)) = work else {
            return match unfinished.filter(|record| record.target.is_none()).and_then(run_id) {
                Some(id) => {
                    next(format!("resume {}", quoted(id)), "continues it, on its own machine")
                        .map(|next| Next { run: Some(id.to_owned()), ..next })
                }
                None => next(format!("precheck{look}"), "checks the next minor version"),
            };
        };

        if self.run.is_some() {
            words += " --break-lock";
        }
        match record.filter(|_| !has_inventory) {
            Some(record)
                if !record.inventory.iter().all(|source| source.starts_with("cluster:")) =>
            {
                for source in &record.inventory {
                    words += &format!(
                        " -i {}",
                        if Path::new(source).exists() {
                            quoted(source)
                        } else {
                            "INVENTORY".to_owned()
                        }
                    );
                }
            }
            _ => words += options,
        }
        next(words, effect).map(|next| Next { run, ..next })
    }

    /// Replaces the next command by the one in the summary of the run that has left the work. `of_summary` returns that command and its
    /// effect for the ID of a run, if this machine has the journal.
    pub(crate) fn follow_summary(&mut self, of_summary: impl Fn(&str) -> Option<(String, String)>) {
        if let Some(next) = &mut self.next
            && let Some(step) = next.run.as_deref().and_then(of_summary)
        {
            (next.command, next.effect) = step;
        }
    }

    /// Returns whether another run has changed the cluster since a run has ended, so that it cannot be resumed.
    fn is_outdated(&self, record: &RunRecord) -> bool {
        let ended = record.ended.as_deref().and_then(|ended| ended.parse().ok());
        run_id(record).zip(ended).is_some_and(|(id, ended)| {
            self.last_changes.outdating(id, lock::subject(&record.procedure), ended).is_some()
        })
    }

    /// Returns the command that completes a run without its journal.
    fn continuation(&self, record: &RunRecord) -> Option<(String, &'static str)> {
        let target = record
            .target
            .as_deref()
            .and_then(Version::parse)
            .filter(|target| Some(*target) >= self.version);
        // A backup with the tags of an upgrade has a target too.
        let work = record.result.as_ref().map(|result| result.work);
        let target =
            target.filter(|_| work.is_none_or(|work| work.is_upgrade() || work == Work::Hosts));
        let words = match (record.procedure.as_str(), target) {
            (name @ ("rollback" | "maintenance"), _) => name.to_owned(),
            (_, Some(target)) if record.is_soak => format!("upgrade --to {target} --soak"),
            (_, Some(target)) if self.emulates.is_none() => format!("upgrade --to {target}"),
            _ => return None,
        };
        let limit = record.limit.as_ref().map(|limit| format!(" --limit {}", quoted(limit)));
        Some((words + &limit.unwrap_or_default(), "completes the run; add its other options"))
    }

    /// Returns the command for the nodes that have another version than the control plane.
    fn rest(&self) -> Option<(String, &'static str)> {
        if self.emulates.is_some() {
            return Some(("upgrade --finish".to_owned(), "ends the soak, and upgrades the nodes"));
        }
        let (version, newest) = (self.version?, *self.nodes.left.values().flatten().max()?);
        Some(
            if newest > version
                && self.last_upgrade.as_ref().is_some_and(|last| last.procedure == "rollback")
            {
                ("rollback".to_owned(), "rolls back the rest")
            } else {
                (format!("upgrade --to {}", version.max(newest)), "upgrades the rest")
            },
        )
    }
}

fn run_id(record: &RunRecord) -> Option<&str> {
    record.holder.split(' ').nth(1).filter(|id| !id.starts_with('('))
}

/// Returns whether a run has left work that it was asked to do.
fn is_unfinished(record: &RunRecord) -> bool {
    use run_result::End::{
        Complete, Declined, Failed, Interrupted, NothingToDo, Part, RolledBack, Soaking, Stopped,
    };

    match record.result.as_ref().map(|result| &result.end) {
        Some(Complete | Part | Soaking | NothingToDo | Declined | RolledBack(_)) => false,
        Some(Stopped | Interrupted | Failed(_)) => true,
        None => record.end != Some(End::Finished),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn command(target: &str, end: End, change: impl Fn(&mut Status)) -> String {
        let last = RunRecord {
            procedure: "upgrade".to_owned(),
            target: Some(target.to_owned()),
            end: Some(end),
            ..RunRecord::default()
        };
        let mut status =
            Status { version: Version::parse("1.33.4"), last_run: Some(last), ..Status::default() };
        change(&mut status);
        status.next("", true).expect("a command").command
    }

    #[test]
    fn next_command_names_only_another_cluster_than_the_default() {
        let command = |options| Status::default().next(options, false).expect("a command").command;

        assert_eq!(command(" -i cluster:"), "kup-play precheck --no-hosts");
        assert_eq!(command(" -i cluster:prod"), "kup-play precheck -i cluster:prod --no-hosts");
    }

    #[test]
    fn versions_outrank_the_record() {
        assert_eq!(command("1.32.3", End::Unfinished, |_| ()), "kup-play precheck");
        assert_eq!(command("1.34.1", End::Stopped, |_| ()), "kup-play upgrade --to 1.34.1");
        let has_old_node = |status: &mut Status| {
            status.nodes.left = [("w1".to_owned(), Version::parse("1.32.3"))].into();
        };
        assert_eq!(command("1.34.1", End::Finished, has_old_node), "kup-play upgrade --to 1.33.4");
        let soaks = |status: &mut Status| status.emulates = Some("1.32".to_owned());
        assert_eq!(command("1.33.4", End::Finished, soaks), "kup-play upgrade --finish");
    }
}
