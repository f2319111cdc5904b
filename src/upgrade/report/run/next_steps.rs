//! The commands that make sense after a run.

use super::facts::Remedy;
use super::{Kind, NextStep, RunReport};
use crate::events::Status;
use crate::journal::State;
use crate::upgrade::lists::few;
use crate::upgrade::options::{ignoring_checks, quoted};

impl RunReport {
    /// Returns the commands for a message, each with its label.
    pub(crate) fn command_lines(&self) -> impl Iterator<Item = String> {
        let next = self.next.iter().map(|step| format!("next: {step}"));
        next.chain(self.undo.iter().map(|step| format!("to undo: {step}")))
    }

    /// Returns the commands that continue the work. People copy them, so none takes the run back.
    pub(super) fn next_steps(&self) -> Vec<NextStep> {
        match self.result {
            State::Finished if self.is_rehearsal() || self.invocation.is_of_operator => Vec::new(),
            State::Finished if !self.left.is_empty() => vec![self.next_part()],
            State::Finished if self.emulation().is_some() => {
                vec![self.step("upgrade --finish", "ends the emulation, and upgrades the nodes")]
            }
            State::Finished => Vec::from_iter(self.next_phase().or_else(|| self.step_for_joined())),
            State::Running => Vec::new(),
            // The operator continues its runs itself.
            _ if self.invocation.is_of_operator => Vec::new(),
            _ if self.facts.outdated.is_some() => vec![self.fresh_start()],
            // The run has begun to switch back itself.
            _ if self.has_switched_back() => Vec::from_iter(self.switch_back_step()),
            _ if self.has_left_nothing() => Vec::new(),
            // A resumed run would continue the upgrade.
            _ if self.rolled_back.is_some() && self.is_rehearsal() => Vec::new(),
            _ if self.rolled_back.is_some() => {
                vec![self.step("rollback", "completes the rollback")]
            }
            _ => [self.continuations(), self.removals()].concat(),
        }
    }

    /// Returns whether an unfinished run has nothing to be continued.
    fn has_left_nothing(&self) -> bool {
        !self.has_changes || self.is_restored || self.has_taken_back()
    }

    /// Returns the command for a control plane node that the run has lost. All other commands need that node.
    fn removals(&self) -> Vec<NextStep> {
        let planes = &self.facts.coverage.control_planes;
        let is_lost = |host: &&String| {
            self.failures().any(|task| task.status == Status::Unreachable && task.host == **host)
        };
        match planes.iter().filter(is_lost).collect::<Vec<_>>()[..] {
            // The other members have to have a quorum.
            [host] if planes.len() >= 3 => vec![self.step(
                &format!("etcd remove-member {host}"),
                "if it is gone for good; then take it out of the inventory, and resume with --changed",
            )],
            _ => Vec::new(),
        }
    }

    /// Returns the command that does the work of the run without its journal.
    pub(crate) fn fresh_start(&self) -> NextStep {
        let is_rolling_back =
            self.rolled_back.is_some() && !self.is_restored && !self.is_rehearsal();
        let words = if is_rolling_back { "rollback" } else { &self.invocation.repetition };
        self.step(words, "starts afresh; add its other options")
    }

    /// Returns the command that takes the run back. A rollback of a rehearsal would have the hooks of the original.
    pub(super) fn undo_step(&self) -> Option<NextStep> {
        let back = || {
            self.switch_back_step()
                .or_else(|| self.rollback_step().filter(|_| !self.is_rehearsal()))
        };
        match self.result {
            State::Finished => self.settings_step().or_else(back),
            State::Running => None,
            _ if self.facts.leaves_node => None,
            _ if self.invocation.is_of_operator => back(),
            _ if self.facts.outdated.is_some() || self.has_switched_back() => None,
            _ if self.has_taken_back() && self.has_reconfigured_others() => self.settings_step(),
            _ if self.has_left_nothing() || self.rolled_back.is_some() => None,
            _ => back(),
        }
    }

    fn rollback_step(&self) -> Option<NextStep> {
        let is_left = self.is_upgraded()
            || self.emulation().is_some()
            || self.kind == Kind::Upgrade && !self.facts.changes.repositories.is_empty();
        let previous = self.previous.as_ref().filter(|_| is_left);
        previous.map(|version| self.step("rollback", &format!("restores {version}")))
    }

    /// Returns the command that undoes a change of settings.
    fn settings_step(&self) -> Option<NextStep> {
        let words = format!("reconfigure {}", quoted(self.facts.previous_settings.as_ref()?));
        Some(self.step(&words, "restores the previous settings"))
    }

    /// Returns the command for the nodes that a part has left out.
    fn next_part(&self) -> NextStep {
        let mut words = match &self.to {
            Some(version) if !self.invocation.part_options.contains("--finish") => {
                format!("upgrade --to {version}")
            }
            _ => "upgrade".to_owned(),
        };
        words += &self.invocation.part_options;

        let unlisted = self.unlisted_nodes();
        if self.left.iter().all(|node| unlisted.contains(node)) {
            return self.step(
                &words,
                &format!("upgrades {}, which the inventory has to list", few(unlisted)),
            );
        }
        if self.facts.absent.len() == self.left.len() {
            return self.step(&words, "upgrades the rest, once it is Ready again");
        }
        if !self.facts.absent.is_empty() {
            let limit: Vec<_> = self.facts.absent.iter().map(|host| format!("!{host}")).collect();
            words += &format!(" --limit {}", quoted(&limit.join(",")));
        }
        self.step(&words, "upgrades the rest; --limit selects some of them")
    }

    /// Returns the commands that continue a run that has not finished.
    fn continuations(&self) -> Vec<NextStep> {
        if !self.facts.missed.is_empty() {
            let effect =
                format!("starts anew, once {} can be reached", self.facts.missed.join(", "));
            return vec![self.step(&self.invocation.repetition, &effect)];
        }

        let resume = |options: &str, effect: &str| NextStep {
            command: format!("kup-play resume {}{options}", self.id),
            effect: effect.to_owned(),
        };
        match &self.facts.remedy {
            Remedy::Resume => vec![resume("", "continues")],
            Remedy::IgnoreChecks(names) => vec![
                resume("", "continues once the cause is fixed"),
                resume(&format!(" {}", ignoring_checks(names)), "ignores the failed checks"),
            ],
            Remedy::NewRun => {
                vec![
                    self.step(
                        &self.invocation.repetition,
                        "compares the files again, and continues",
                    ),
                ]
            }
        }
    }

    pub(super) fn step(&self, words: &str, effect: &str) -> NextStep {
        NextStep {
            command: format!("kup-play {words}{}", self.invocation.options),
            effect: effect.to_owned(),
        }
    }
}
