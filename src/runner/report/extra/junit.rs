//! Callback `junit`: writes a file with a test for each task on each host.

use std::fs;
use std::path::PathBuf;

use serde_json::Value as Json;

use crate::events::{Event, HostResult, Status};
use crate::report::junit::{self, Case, Outcome};
use crate::report::{Reporter, json};

/// Parts of a task's name that turn its result around.
const TOGGLES: [&str; 2] = ["EXPECTED FAILURE", "TOGGLE RESULT"];

#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(crate) struct JunitOptions {
    pub directory: PathBuf,
    pub fail_on_change: bool,
    pub fail_on_ignore: bool,
    /// One class for each file, not for each task.
    pub class_per_file: bool,
    /// Omits the tasks that gather facts.
    pub without_setup: bool,
    /// Only tasks whose names begin with this are tests.
    pub prefix: String,
}

pub(super) struct JunitReporter {
    options: JunitOptions,
    playbook: String,
    play: String,
    cases: Vec<Case>,
}

impl JunitReporter {
    pub(super) fn start(options: JunitOptions) -> Self {
        Self { options, playbook: String::new(), play: String::new(), cases: Vec::new() }
    }

    fn finished(&mut self, result: &HostResult) {
        let (task, options) = (&result.task, &self.options);
        let outcome = outcome(options, result);
        let is_setup = task.declaration.quirks.gathers_facts;
        let is_test = task.name.starts_with(&options.prefix) || outcome == Outcome::Failed;
        if !is_test || is_setup && options.without_setup {
            return;
        }
        let text = |key: &str| {
            result.result.get(key).and_then(Json::as_str).unwrap_or_default().to_owned()
        };
        let path = match options.class_per_file {
            true => task.path.rsplit_once(':').map_or(&*task.path, |(path, _)| path),
            false => &task.path,
        };
        self.cases.push(Case {
            name: format!("[{}] {}: {}", result.host, self.play, task.name),
            class: path.to_owned(),
            seconds: result.duration.as_secs_f64(),
            outcome,
            message: if outcome == Outcome::Skipped { text("skip_reason") } else { text("msg") },
            result: json::pretty(&Json::Object(result.result.clone())),
        });
    }

    fn write(&self) -> Result<(), String> {
        let directory = &self.options.directory;
        let time = jiff::Timestamp::now().as_duration().as_secs_f64();
        let path = directory.join(format!("{}-{time:.6}.xml", self.playbook));
        let text =
            junit::document(&self.playbook, &self.cases).map_err(|error| error.to_string())?;
        fs::create_dir_all(directory)
            .and_then(|()| fs::write(&path, text))
            .map_err(|error| format!("cannot write {}: {error}", path.display()))
    }
}

fn outcome(options: &JunitOptions, result: &HostResult) -> Outcome {
    let is_good = match result.status {
        Status::Skipped => return Outcome::Skipped,
        Status::Changed => !options.fail_on_change,
        Status::Ok => true,
        Status::FailedIgnored | Status::UnreachableIgnored => !options.fail_on_ignore,
        Status::Failed | Status::Unreachable => false,
    };
    let is_toggled = TOGGLES.iter().any(|toggle| result.task.name.contains(toggle));
    if is_good == is_toggled { Outcome::Failed } else { Outcome::Passed }
}

impl Reporter for JunitReporter {
    fn event(&mut self, event: &Event) {
        match event {
            Event::PlaybookStarted { path, .. } => {
                let name = std::path::Path::new(path).file_stem().unwrap_or_default();
                self.playbook = name.to_string_lossy().into_owned();
            }
            Event::PlayStarted { name, .. } => self.play.clone_from(name),
            Event::HostFinished(result) => self.finished(result),
            Event::Recap { .. } => {
                if let Err(error) = self.write() {
                    eprintln!("[WARNING]: {error}");
                }
                self.cases.clear();
            }
            _ => {}
        }
    }
}
