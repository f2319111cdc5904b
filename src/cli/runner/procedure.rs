//! Runs the playbook of a command, with the settings that the command's options stand for.

use std::path::PathBuf;

use serde::Serialize;
use serde_json::{Map, Value as Json, json};

use super::{document, playbook};
use crate::cli::error::{CommandError, CommandResult};
use crate::cli::options::common::Common;
use crate::cli::options::playbook::{LockOptions, Options};
use crate::cli::options::repair::RepairOptions;
use crate::cli::options::target::IgnoreOptions;
use crate::cli::options::{Format, extra_vars};
use crate::source::Node;
use crate::upgrade::declarations;
use crate::upgrade::procedures::Procedure;
use crate::vars::node_of;

/// A playbook that a command runs.
pub(crate) struct Invocation {
    pub options: Options,
    pub assignments: Vec<Assignment>,
    format: Format,
    /// Part of `kup` that the JSON has as the plan.
    plan: Option<&'static str>,
    /// A file that the run reads.
    input: Option<PathBuf>,
}

/// A setting that an option sets.
pub(crate) struct Assignment {
    option: &'static str,
    setting: &'static str,
    value: Json,
}

impl Assignment {
    pub(crate) fn new(option: &'static str, setting: &'static str, value: impl Serialize) -> Self {
        Self { option, setting, value: json!(value) }
    }
}

impl RepairOptions {
    /// Returns the run of a repair with these options.
    pub(crate) fn invocation(self, procedure: &Procedure) -> Invocation {
        let Self { yes, output, common, lock } = self;
        let invocation = Invocation::from_procedure(procedure, None, yes, common, lock);
        invocation.with_format(output.format, procedure.plan)
    }
}

impl Invocation {
    pub(crate) fn new(options: Options, assignments: Vec<Assignment>) -> Self {
        Self { options, assignments, format: Format::Text, plan: None, input: None }
    }

    pub(crate) fn from_procedure(
        procedure: &Procedure,
        to: Option<&str>,
        yes: bool,
        common: Common,
        lock: LockOptions,
    ) -> Self {
        let to = to.map(number);
        let target = procedure.target.zip(to);
        let target =
            target.map(|((setting, _), version)| Assignment::new("--to", setting, version));
        let yes = procedure.confirmation.map(|setting| Assignment::new("--yes", setting, yes));
        let options = Options {
            noun: Some(procedure.noun.to_owned()),
            to: to.map(str::to_owned),
            ..Options::new(procedure.playbook().into(), common, lock)
        };
        Self::new(options, target.into_iter().chain(yes).collect())
    }

    pub(crate) fn with_format(self, format: Format, plan: Option<&'static str>) -> Self {
        Self { format, plan, ..self }
    }

    /// Adds the findings of `--ignore`.
    pub(crate) fn ignoring(mut self, findings: &IgnoreOptions) -> Self {
        self.assignments.extend(
            findings.variable().map(|(name, value)| Assignment::new("--ignore", name, value)),
        );
        self
    }

    /// Sets the command for reports, such as `etcd defragment`, if it is not the name of the playbook.
    pub(crate) fn with_words(mut self, words: impl Into<String>) -> Self {
        self.options.words = Some(words.into());
        self
    }

    /// Sets a setting to the absolute path of a file or directory. The run does not begin if that does not exist.
    pub(crate) fn with_input(
        mut self,
        option: &'static str,
        setting: &'static str,
        path: PathBuf,
    ) -> Self {
        let path = std::path::absolute(&path).unwrap_or(path);
        self.assignments.push(Assignment::new(option, setting, &path));
        Self { input: Some(path), ..self }
    }

    /// Runs the playbook.
    pub(crate) fn run(self) -> CommandResult {
        let (check, plan) = (self.options.common.check, self.plan);
        match self.format {
            Format::Text => playbook::run(self.into_options()?),
            Format::Json => document::print(check, |output| output.run(self.into_options()?, plan)),
        }
    }

    /// Returns the options with the assignments as variables. These take precedence over variables in files
    /// (`-e @FILE`). A variable on the command line must not contradict an option.
    fn into_options(self) -> CommandResult<Options> {
        let Self { mut options, assignments, input, .. } = self;
        if let Some(path) = input.filter(|_| !options.is_listing()) {
            path.metadata().map_err(|error| format!("cannot read {}: {error}", path.display()))?;
        }

        let variables = &mut options.common.extra_vars;
        let typed = variables.iter().filter(|text| !text.starts_with('@')).cloned();
        // An invalid argument is reported when the playbook is loaded.
        let typed = extra_vars::parse_quietly(&typed.collect::<Vec<_>>()).unwrap_or_default();
        let mut chosen = Map::new();
        for Assignment { option, setting, value } in assignments {
            let Some(given) = typed.get(setting).and_then(node_of) else {
                chosen.insert(setting.to_owned(), value);
                continue;
            };
            // Without --yes, a variable can answer the question.
            if value != json!(false) && !is_same(setting, &value, &given) {
                let message = format!(
                    "cannot use {option} and -e {setting} together: they contradict each other"
                );
                return Err(CommandError::from_options(message).with_hint("remove one of them"));
            }
        }
        if !chosen.is_empty() {
            variables.push(Json::Object(chosen).to_string());
        }
        Ok(options)
    }
}

/// Returns a version without its `v`.
pub(crate) fn number(version: &str) -> &str {
    version.trim().trim_start_matches(['v', 'V'])
}

/// Returns whether an option and a variable have the same value.
fn is_same(name: &str, value: &Json, given: &Node) -> bool {
    let setting = declarations::get().setting(name);
    let converted = setting.and_then(|setting| setting.convert(name, given).ok().flatten());
    let given = converted.map_or_else(|| given.to_json(), |node| node.to_json());
    let plain =
        |value: &Json| value.as_str().map_or_else(|| value.clone(), |text| json!(number(text)));
    plain(value) == plain(&given)
}
