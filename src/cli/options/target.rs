//! Options that name the target of an upgrade.

use std::ffi::OsStr;

use clap::builder::{EnumValueParser, PossibleValue, TypedValueParser};
use clap::error::{ContextKind, ContextValue};
use clap::{Arg, Args, Command, ValueEnum};
use serde_json::{Value as Json, json};

use super::trimmed_parser::TrimmedParser;
use crate::upgrade::options::IGNORED;
use crate::upgrade::path::TargetVersion;
use crate::upgrade::precheck::{Id, Ignore};
use kup_node::emulation::Step;

/// Target of an upgrade.
#[derive(Clone, Debug, Args)]
pub(crate) struct TargetOptions {
    /// Kubernetes version to upgrade to: 1.34.9, 1.34 for its newest patch version, or patch or minor
    /// for the newest patch version of the current or the next minor version
    #[arg(long, value_name = "VERSION", value_parser = version)]
    pub to: Option<String>,

    /// First of two steps: upgrade only the control plane's components, which emulate the current version; no node is drained
    #[arg(long)]
    pub soak: bool,

    /// Second of two steps: end the emulation, and upgrade everything else to the version of the API servers
    #[arg(long, conflicts_with_all = ["to", "soak"])]
    pub finish: bool,

    #[command(flatten)]
    pub ignore: IgnoreOptions,
}

/// Work on the hosts during an upgrade.
#[derive(Clone, Debug, Args)]
pub(crate) struct HostOptions {
    /// Also update each node's operating system while it is drained, and reboot it if necessary
    #[arg(long, conflicts_with = "soak")]
    pub update_hosts: bool,
}

#[derive(Clone, Debug, Args)]
pub(crate) struct IgnoreOptions {
    /// Findings to ignore, by id, or as ID:OBJECT for some objects (comma-separated; may be repeated)
    #[arg(long, value_name = "ID", value_delimiter = ',', hide_possible_values = true,
          value_parser = TrimmedParser(IgnoreParser))]
    pub ignore: Vec<Ignore>,
}

/// Makes `--to` required. Only the commands that change nothing have a default.
pub(crate) fn required(to: Arg) -> Arg {
    to.required_unless_present("finish")
}

/// Describes `--update-hosts` for a command that installs nothing.
pub(crate) fn only_checked(update_hosts: Arg) -> Arg {
    update_hosts.help(
        "Include the operating system updates that 'upgrade --update-hosts' would install; this only refreshes package lists",
    )
}

impl TargetOptions {
    pub(crate) fn is_given(&self) -> bool {
        self.to.is_some() || self.finish
    }

    /// Returns the variables of the playbooks.
    pub(crate) fn variables(&self) -> Vec<(&'static str, Json)> {
        let version = self
            .to
            .iter()
            .map(|to| ("kube_version", json!(to.trim().trim_start_matches(['v', 'V']))));
        let step = self.step().map(|(_, step)| ("upgrade_step", json!(step)));
        version.chain(step).chain(self.ignore.variable()).collect()
    }

    /// Returns the option that chooses one of two steps, and that step.
    pub(crate) fn step(&self) -> Option<(&'static str, Step)> {
        let soak = self.soak.then_some(("--soak", Step::Soak));
        soak.or(self.finish.then_some(("--finish", Step::Finish)))
    }
}

impl HostOptions {
    pub(crate) fn variable(&self) -> Option<(&'static str, Json)> {
        self.update_hosts.then(|| ("update_hosts", json!(true)))
    }
}

impl IgnoreOptions {
    pub(crate) fn variable(&self) -> Option<(&'static str, Json)> {
        (!self.ignore.is_empty()).then(|| (IGNORED, json!(self.ignore)))
    }
}

/// Parser of findings to ignore, with clap's suggestions and completion for their ids.
#[derive(Clone)]
struct IgnoreParser;

impl TypedValueParser for IgnoreParser {
    type Value = Ignore;

    fn parse_ref(
        &self,
        command: &Command,
        argument: Option<&Arg>,
        value: &OsStr,
    ) -> Result<Ignore, clap::Error> {
        match value.to_str().and_then(Ignore::from_name) {
            Some(ignore) => Ok(ignore),
            None => EnumValueParser::<Id>::new()
                .parse_ref(command, argument, value)
                .map(Ignore::from)
                .map_err(without_ids),
        }
    }

    fn possible_values(&self) -> Option<Box<dyn Iterator<Item = PossibleValue> + '_>> {
        // Their descriptions are too long for completion.
        let ids = Id::value_variants().iter().filter_map(ValueEnum::to_possible_value);
        Some(Box::new(ids.map(|id| id.help(None::<&str>))))
    }
}

/// Replaces the list of all ids in an error with the command that prints them.
fn without_ids(mut error: clap::Error) -> clap::Error {
    let tip = "'kup-play doc --list --type finding' lists the ids";
    error.insert(ContextKind::ValidValue, ContextValue::Strings(Vec::new()));
    error.insert(ContextKind::Suggested, ContextValue::StyledStrs(vec![tip.into()]));
    error
}

fn version(text: &str) -> Result<String, String> {
    match TargetVersion::parse(text) {
        Some(_) => Ok(text.to_owned()),
        None => Err("expected a version such as 1.34.9 or 1.34, or patch or minor".to_owned()),
    }
}
