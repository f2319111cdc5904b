//! `--step`: asks before each task.

use std::sync::atomic::{AtomicBool, Ordering};

use super::debugger::read_line;
use super::run::Stop;
use crate::events::{Event, Events, TaskInfo};

/// True with `--step`, until the user answers `c`.
#[derive(Debug)]
pub(super) struct Stepping(AtomicBool);

/// Decision about a task with `--step`.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Step {
    Run,
    Skip,
    /// Standard input has ended.
    End,
}

impl Stepping {
    pub(super) fn new(step: bool) -> Self {
        Self(AtomicBool::new(step))
    }

    /// Asks whether to run this task.
    pub(super) async fn ask(&self, events: &Events, task: &TaskInfo) -> Result<Step, Stop> {
        if !self.0.load(Ordering::Relaxed) {
            return Ok(Step::Run);
        }
        let kind = if task.handler { "HANDLER" } else { "TASK" };
        let text = format!("Perform task: {kind}: {} (N)o/(y)es/(c)ontinue:", task.name);
        events.emit(Event::Asked { text: format!("{text} ") });
        let Some(answer) = read_line().await? else {
            return Ok(Step::End);
        };
        events.emit(Event::Answered { text });
        Ok(match answer.trim().to_lowercase().as_str() {
            "y" | "yes" => Step::Run,
            "c" | "continue" => {
                self.0.store(false, Ordering::Relaxed);
                Step::Run
            }
            _ => Step::Skip,
        })
    }
}
