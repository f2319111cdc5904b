//! Live progress at the bottom of a terminal: the nodes that are done, the task, the hosts that are waited for and
//! elapsed time.

use std::sync::Arc;
use std::time::Duration;

use indicatif::{ProgressBar, ProgressDrawTarget, ProgressStyle};

use super::course::{Course, Position};
use crate::events::Event;
use crate::terminal;
/// Interval at which the spinner moves.
const TICK: Duration = Duration::from_millis(120);

/// The progress line, shared by all reporters that write above it.
#[derive(Clone, Debug)]
pub struct Live(ProgressBar);

impl Live {
    pub fn start() -> Self {
        let bar = ProgressBar::new_spinner();
        // The template is a constant; if it were invalid, only the style would be lost.
        if let Ok(style) = ProgressStyle::with_template("{spinner} {wide_msg} {elapsed}") {
            bar.set_style(style);
        }
        bar.enable_steady_tick(TICK);
        Self(bar)
    }
}

/// State of the progress line, which is redrawn in place below the output.
pub(super) struct Progress {
    bar: ProgressBar,
    course: Course,
}

impl Progress {
    pub(super) fn new(live: Live, position: Option<Arc<dyn Position>>) -> Self {
        Self { bar: live.0, course: Course::new(position) }
    }

    /// Shows these lines instead of the progress line.
    pub(super) fn lines(&self, lines: &[String]) {
        if let Ok(style) = ProgressStyle::with_template("{spinner} {msg}") {
            self.bar.set_style(style);
        }
        if self.bar.is_finished() {
            self.bar.reset();
            self.bar.enable_steady_tick(TICK);
        }
        self.bar.set_message(lines.join("\n"));
    }

    /// Removes the progress until it is shown again.
    pub(super) fn hide(&self) {
        self.bar.finish_and_clear();
    }

    /// Hides the line while `print` writes.
    pub(super) fn above(&self, print: impl FnOnce()) {
        self.bar.suspend(print);
    }

    pub(super) fn event(&mut self, event: &Event) {
        self.course.event(event);
        match event {
            // The line was finished by the recap of the previous playbook.
            Event::TaskStarted { .. } => self.bar.reset(),
            Event::Asked { .. } | Event::Question { .. } => {
                // Do not draw over the user's input.
                self.bar.set_draw_target(ProgressDrawTarget::hidden());
                // Errors do not matter, because a terminal that cannot be written to shows no line
                // either.
                let _ = console::Term::stderr().clear_line();
                return;
            }
            Event::Answered { .. }
            | Event::HostStarted { .. }
            | Event::HostFinished(_)
            | Event::ItemFinished(_)
            | Event::Progress { .. } => {}
            Event::Recap { .. } | Event::Interrupted => {
                self.bar.finish_and_clear();
                return;
            }
            _ => return,
        }
        if self.bar.is_hidden() {
            self.bar.set_draw_target(ProgressDrawTarget::stderr());
        }
        self.bar.set_message(terminal::on_one_line(&self.course.line()).into_owned());
    }
}
