//! Output that is held back until the next events show whether the user would read it twice.

use indexmap::IndexMap;

use crate::events::{HostResult, Status};
use crate::upgrade::lists::few;
use crate::upgrade::report::cause::Cause;
use crate::upgrade::report::run::SHOWN;
use crate::upgrade::report::task_result::TaskResult;

#[derive(Default)]
pub(super) struct Withheld {
    /// Whether a summary with the failures follows the output.
    has_summary: bool,
    /// Whether the run has changed something or was resumed. From then on, it matters in which task a host is lost.
    is_under_way: bool,
    /// Unreachable hosts, by the cause.
    causes: IndexMap<String, Vec<String>>,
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

    /// Keeps the cause if the result's host is unreachable before the run's first change. Returns whether it was kept.
    pub(super) fn keep_cause(&mut self, result: &HostResult) -> bool {
        self.is_under_way |= result.status == Status::Changed;
        if result.status != Status::Unreachable
            || self.is_under_way
            || result.delegated_to.is_some()
        {
            return false;
        }

        let cause = Cause::new(&TaskResult::new(&result.result)).message;
        self.causes.entry(cause).or_default().push(result.host.clone());
        true
    }

    /// Discards the causes at the end of the run, if its summary has room for all of them.
    pub(super) fn leave_causes_to_summary(&mut self) {
        if self.has_summary && self.causes.len() <= SHOWN {
            self.causes.clear();
        }
    }

    /// Returns each cause once, with its hosts.
    pub(super) fn take_causes(&mut self) -> Vec<String> {
        self.causes.drain(..).map(|(cause, hosts)| format!("{}: {cause}", few(hosts))).collect()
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
