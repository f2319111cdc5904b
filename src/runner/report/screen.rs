//! Output of the reporters to stdout and stderr, above the live progress line if there is one.

use std::collections::BTreeSet;
use std::io::{self, IsTerminal, Write};
use std::sync::{Mutex, PoisonError};

use serde_json::{Map, Value as Json};

use super::Settings;
use super::colour::{Colour, Palette};
use super::diff;
use super::log::{Level, Log};
use super::progress::Progress;
use crate::events::{Event, HostResult};
use crate::terminal;

/// The terminal, or the files to which the output is redirected.
pub struct Screen {
    pub(crate) palette: Palette,
    /// Number of context lines around each change in a diff.
    diff_context: usize,
    columns: usize,
    progress: Option<Progress>,
    log: Option<Log>,
    /// Warnings that have already been printed.
    printed: Mutex<BTreeSet<String>>,
}

impl Screen {
    pub fn new(settings: &Settings) -> Self {
        Self {
            palette: Palette {
                colours: settings.colour.then(|| settings.output.colours.clone()),
                is_terminal: io::stdout().is_terminal(),
            },
            diff_context: settings.output.diff_context,
            columns: settings.columns,
            progress: settings
                .live
                .clone()
                .map(|live| Progress::new(live, settings.position.clone())),
            log: settings.log.clone(),
            printed: Mutex::default(),
        }
    }

    /// Formats the diff of a result, if the task shows diffs.
    pub fn diff(&self, outcome: &HostResult) -> String {
        diff::format(outcome, self.diff_context, &self.palette)
    }

    /// Returns true if there is a live progress line.
    pub fn is_live(&self) -> bool {
        self.progress.is_some()
    }

    /// Shows lines below the output, or none, if it is a terminal.
    pub fn live(&self, lines: &[String]) {
        match &self.progress {
            Some(progress) if lines.is_empty() => progress.hide(),
            Some(progress) => progress.lines(lines),
            None => {}
        }
    }

    /// Updates the live progress line.
    pub fn event(&mut self, event: &Event) {
        if let Some(progress) = &mut self.progress {
            progress.event(event);
        }
    }

    pub(super) fn out(&self, text: &str) {
        self.painted(&self.palette.paint(Colour::Plain, text));
    }

    /// Prints text that the palette has already prepared.
    pub fn painted(&self, text: &str) {
        self.log(Level::Info, text);
        self.above(|| terminal::report(text));
    }

    /// Prints an error message to stderr.
    pub fn err(&self, colour: Colour, text: &str) {
        self.print_to_stderr(Level::Error, colour, text);
    }

    /// Writes a detail that is not printed to the log, if that asks for its level.
    pub(super) fn log_detail(&self, verbosity: u8, text: &str) {
        if self.log.as_ref().is_some_and(|log| log.verbosity >= verbosity) {
            self.log(Level::Info, text);
        }
    }

    fn log(&self, level: Level, text: &str) {
        if let Some(log) = &self.log {
            log.write(level, text);
        }
    }

    fn print_to_stderr(&self, level: Level, colour: Colour, text: &str) {
        self.log(level, text);
        let text = self.palette.paint(colour, &terminal::shown_on(&io::stderr(), text));
        self.above(|| {
            let _ = writeln!(io::stderr(), "{text}");
        });
    }

    /// Prints a line; text that already ends with a newline gets no second one.
    pub fn line(&self, colour: Colour, text: &str) {
        let text = text.strip_suffix('\n').unwrap_or(text);
        self.painted(&(self.palette.paint(colour, text) + "\n"));
    }

    /// Prints a header such as `TASK [x] ****` after an empty line, filled up to the width with at
    /// least three asterisks.
    pub(super) fn banner(&self, text: &str) {
        // Newlines in a task's arguments have no width.
        let width = console::measure_text_width(&text.replace('\n', ""));
        let stars = self.columns.saturating_sub(width).max(3);
        self.out(&format!("\n{text} {}\n", "*".repeat(stars)));
    }

    /// Handles events that every reporter prints in the same way; returns true for such an event.
    pub fn notice(&self, event: &Event) -> bool {
        match event {
            Event::Warning { text } | Event::WarningIfContinued { text } => self.warning(text),
            Event::Asked { text } => self.out(text),
            Event::Error { text } => self.err(Colour::Error, &format!("ERROR! {text}")),
            Event::Interrupted => self.err(Colour::Error, "[ERROR]: User interrupted execution"),
            _ => return false,
        }
        true
    }

    /// Prints a warning, once per run.
    pub fn warning(&self, text: &str) {
        let mut printed = self.printed.lock().unwrap_or_else(PoisonError::into_inner);
        if !printed.insert(text.to_owned()) {
            return;
        }
        drop(printed);
        self.print_to_stderr(Level::Warning, Colour::Warning, &warning(text, self.columns));
    }

    /// Prints the warnings of a module.
    pub fn warnings(&self, result: &Map<String, Json>) {
        let warnings = result.get("warnings").and_then(Json::as_array).into_iter().flatten();
        warnings.filter_map(Json::as_str).for_each(|text| self.warning(text));
    }

    fn above(&self, print: impl FnOnce()) {
        match &self.progress {
            Some(progress) => progress.above(print),
            None => print(),
        }
    }
}

/// Formats a warning. A single line is wrapped, as in Ansible; text with several lines, which shows
/// a source location, is not.
pub fn warning(text: &str, columns: usize) -> String {
    let text = format!("[WARNING]: {text}");
    if text.contains('\n') {
        return text;
    }
    let options = textwrap::Options::new(columns)
        .word_separator(textwrap::WordSeparator::AsciiSpace)
        .wrap_algorithm(textwrap::WrapAlgorithm::FirstFit);
    textwrap::fill(&text, options)
}
