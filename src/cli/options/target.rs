//! Options that name the target of an upgrade.

use std::ffi::OsStr;

use clap::builder::{EnumValueParser, PossibleValue, TypedValueParser};
use clap::{Arg, Args, Command, ValueEnum};
use serde_json::{Value as Json, json};

use super::trimmed_parser::TrimmedParser;
use crate::upgrade::path::TargetVersion;
use crate::upgrade::precheck::{Id, Ignore};

/// Target of an upgrade.
#[derive(Clone, Debug, Args)]
pub(crate) struct TargetOptions {
    /// Kubernetes version to upgrade to: 1.34.9, 1.34 for its newest patch version, or patch or minor
    /// for the newest patch version of the current or the next minor version
    #[arg(long, value_name = "VERSION", value_parser = version)]
    pub to: String,

    /// Findings to ignore, by id, or as ID:OBJECT for some objects (comma-separated; may be repeated)
    #[arg(long, value_name = "ID", value_delimiter = ',', hide_possible_values = true,
          value_parser = TrimmedParser(IgnoreParser))]
    pub ignore: Vec<Ignore>,
}

impl TargetOptions {
    /// Returns the variables of the playbooks.
    pub(crate) fn variables(&self) -> Vec<(&'static str, Json)> {
        let version = self.to.trim().trim_start_matches(['v', 'V']);
        let mut variables = vec![("kube_version", json!(version))];
        if !self.ignore.is_empty() {
            variables.push(("precheck_ignore", json!(self.ignore)));
        }
        variables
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
            None => {
                EnumValueParser::<Id>::new().parse_ref(command, argument, value).map(Ignore::from)
            }
        }
    }

    fn possible_values(&self) -> Option<Box<dyn Iterator<Item = PossibleValue> + '_>> {
        Some(Box::new(Id::value_variants().iter().filter_map(ValueEnum::to_possible_value)))
    }
}

fn version(text: &str) -> Result<String, String> {
    match TargetVersion::parse(text) {
        Some(_) => Ok(text.to_owned()),
        None => Err("expected a version such as 1.34.9 or 1.34, or patch or minor".to_owned()),
    }
}
