//! Output that is held back until the next events show whether the user would read it twice.

use crate::events::{HostResult, Status};
use crate::upgrade::report::cause::Cause;
use crate::upgrade::report::run::SHOWN;
use crate::upgrade::report::task_result::TaskResult;
use crate::upgrade::report::unreachable::Unreachable;

#[derive(Default)]
pub(super) struct Withheld {
    /// Whether a summary with the failures follows the output.
    has_summary: bool,
    /// Whether the run has changed something or was resumed. From then on, it matters in which task a host is lost.
    is_under_way: bool,
    /// Whether a task has failed, so that the summary is not only about unreachable hosts.
    has_failure: bool,
    unreachable: Unreachable,
    /// Warnings that are of no use if the run ends because of the unreachable hosts.
    warnings: Vec<String>,
    /// Messages since the last task that a resumed run has passed over; `None` once the run works again.
    messages: Option<Vec<String>>,
}

impl Withheld {
    pub(super) fn new(has_summary: bool) -> Self {
        Self { has_summary, ..Self::default() }
    }

    /// Discards the messages before a task that an earlier attempt has completed: that attempt has printed them.
    pub(super) fn pass_completed_task(&mut self) {
        self.is_under_way = true;
        self.messages = Some(Vec::new());
    }

    /// Keeps the message of a task if an earlier attempt may have printed it. Returns whether it was kept.
    pub(super) fn keep_message(&mut self, text: &str) -> bool {
        let Some(messages) = &mut self.messages else { return false };
        messages.push(text.to_owned());
        true
    }

    pub(super) fn take_messages(&mut self) -> Vec<String> {
        self.messages.take().unwrap_or_default()
    }

    /// Keeps a warning that matters only if the run continues, unless it is under way. Returns whether it was kept.
    pub(super) fn keep_warning(&mut self, text: &str) -> bool {
        if !self.is_under_way {
            self.warnings.push(text.to_owned());
        }
        !self.is_under_way
    }

    /// Returns whether the run is likely to end before its first change, because a host did not answer.
    pub(super) fn expects_end(&self) -> bool {
        !self.warnings.is_empty() && !self.is_under_way
    }

    pub(super) fn take_warnings(&mut self) -> Vec<String> {
        std::mem::take(&mut self.warnings)
    }

    /// Keeps the cause if the result's host is unreachable before the run's first change. Returns whether it was kept.
    pub(super) fn keep_cause(&mut self, result: &HostResult) -> bool {
        self.is_under_way |= result.status == Status::Changed;
        self.has_failure |= result.status == Status::Failed;
        if result.status != Status::Unreachable
            || self.is_under_way
            || result.delegated_to.is_some()
        {
            return false;
        }

        let cause = Cause::new(&TaskResult::new(&result.result)).message;
        self.unreachable.add(&result.host, &cause);
        true
    }

    pub(super) fn take_unreachable(&mut self) -> Unreachable {
        std::mem::take(&mut self.unreachable)
    }

    /// Returns the unreachable hosts at the end of the run, unless its summary has room for all of them.
    pub(super) fn end(&mut self) -> Unreachable {
        let hosts = self.take_unreachable();
        if hosts.count_causes() > 0 && !self.is_under_way {
            self.warnings.clear();
        }

        let has_room = hosts.count_causes() <= SHOWN || !(self.has_failure || self.is_under_way);
        if self.has_summary && has_room { Unreachable::default() } else { hosts }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn message_is_printed_unless_a_completed_task_follows_it() {
        let mut withheld = Withheld::default();
        assert!(!withheld.keep_message("in a new run"));

        withheld.pass_completed_task();
        assert!(withheld.keep_message("old findings"));
        withheld.pass_completed_task();
        assert!(withheld.keep_message("the plan before its prompt"));

        assert_eq!(withheld.take_messages(), ["the plan before its prompt"]);
        assert!(!withheld.keep_message("after new work"));
    }
}
