//! JUnit's XML, which CI systems show as tests: a test for each task on each host.

use super::{RunReport, Task, playbook_name};
use crate::events::Status;
use crate::journal::State;
use crate::report::junit::{Case, Outcome, document};
use minijinja::Error;
impl RunReport {
    pub(crate) fn junit(&self) -> Result<String, Error> {
        let cases = self.tasks.iter().map(|task| Case {
            name: format!("[{}] {}: {}", task.host, task.play, task.name),
            // Without the column.
            class: playbook_name(task.path.rsplit_once(':').map_or(&*task.path, |(path, _)| path))
                .into_owned(),
            seconds: task.span.seconds(),
            outcome: match task.status {
                _ if task.has_failed() => Outcome::Failed,
                Status::Skipped => Outcome::Skipped,
                _ => Outcome::Passed,
            },
            message: task.message.clone(),
            result: match task.has_failed() {
                true => self.details(task),
                false => String::new(),
            },
        });
        let mut cases: Vec<_> = cases.collect();
        let has_failed = cases.iter().any(|case| case.outcome == Outcome::Failed);
        if !has_failed && !matches!(self.result, State::Finished | State::Running) {
            cases.push(self.unfinished());
        }
        document(&self.id, &cases)
    }

    /// Returns what a person needs who reads a failure: the cause, the end of the command's output, the state of the
    /// cluster and the next commands.
    fn details(&self, task: &Task) -> String {
        let lines = std::iter::once(task.message.clone()).chain(task.output.iter().cloned());
        lines.chain(self.state()).chain(self.command_lines()).collect::<Vec<_>>().join("\n")
    }

    /// Returns the failure of a run that ended without a failed task, for example because it was killed.
    fn unfinished(&self) -> Case {
        Case {
            name: "run".to_owned(),
            class: self.playbooks.join(" "),
            seconds: 0.0,
            outcome: Outcome::Failed,
            message: self.headline(),
            result: String::new(),
        }
    }
}
