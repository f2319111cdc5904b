//! `kup-play schema`: JSON Schemas, with which editors complete and check files.

mod playbook;
mod values;

use clap::{Parser, ValueEnum};
use serde_json::{Map, Value as Json, json};

use crate::cli::error::CommandResult;
use crate::upgrade::declarations;
use crate::vars::{Argument, CONNECTION_VARIABLES, Kind};
use values::{boolean, integer, list, or_template, seconds, text};

/// Prints the JSON Schema of playbooks, inventories or variables, for editors.
#[derive(Debug, Parser)]
#[command(
    name = "kup-play schema",
    version,
    after_help = "\
For yaml-language-server, write the schema to a file and name it in the first line of a playbook:
  kup-play schema playbook >playbook.schema.json
  # yaml-language-server: $schema=playbook.schema.json"
)]
pub(super) struct Options {
    #[arg(value_name = "KIND", value_enum)]
    kind: File,
}

#[derive(Clone, Copy, Debug, ValueEnum)]
pub(super) enum File {
    Playbook,
    /// Files of tasks, for include_tasks and roles
    Tasks,
    Inventory,
    /// Files in group_vars/ and host_vars/
    Vars,
}

impl File {
    pub(super) fn schema(self) -> Json {
        match self {
            Self::Playbook => playbook::playbook(),
            Self::Tasks => playbook::tasks(),
            Self::Inventory => inventory(),
            Self::Vars => {
                json!({"$schema": DIALECT, "type": ["object", "null"], "properties": variables()})
            }
        }
    }
}

pub(super) fn run(options: Options) -> CommandResult {
    println!("{:#}", options.kind.schema());
    Ok(())
}

const DIALECT: &str = "https://json-schema.org/draft/2020-12/schema";

fn inventory() -> Json {
    let mut variables = variables();
    for name in CONNECTION_VARIABLES {
        variables.entry((*name).to_owned()).or_insert_with(|| json!({}));
    }
    let variables = json!({"type": ["object", "null"], "properties": variables});
    let groups =
        json!({"type": ["object", "null"], "additionalProperties": {"$ref": "#/$defs/group"}});
    let group = json!({
        "type": ["object", "null"],
        "properties": {
            "hosts": {"type": ["object", "null"], "additionalProperties": {"$ref": "#/$defs/variables"}},
            "vars": {"$ref": "#/$defs/variables"},
            "children": groups,
        },
        "additionalProperties": false,
    });
    json!({
        "$schema": DIALECT,
        "type": "object",
        "additionalProperties": {"$ref": "#/$defs/group"},
        "$defs": {"group": group, "variables": variables},
    })
}

/// Returns the schemas of the built-in playbooks' settings.
fn variables() -> Map<String, Json> {
    let settings = declarations::get().settings();
    settings.map(|(name, setting)| (name.to_owned(), setting_schema(setting))).collect()
}

fn setting_schema(setting: &Argument) -> Json {
    let mut schema = value_schema(setting, setting.kind);
    schema["description"] = json!(setting.description);
    if !setting.default.is_null() {
        schema["default"] = setting.default.clone();
    }
    schema
}

/// Returns the schema of the values that have a type or can be converted to it.
fn value_schema(setting: &Argument, kind: Kind) -> Json {
    match kind {
        Kind::Raw => json!({}),
        Kind::Str | Kind::Path if !setting.choices.is_empty() => {
            or_template(json!({"enum": setting.choices}))
        }
        Kind::Str | Kind::Path => text(),
        Kind::Int => integer(),
        Kind::Seconds => seconds(),
        Kind::Bool => boolean(),
        Kind::List => list(value_schema(setting, setting.elements.unwrap_or(Kind::Raw))),
        Kind::Dict if setting.is_dict_of_dicts() => {
            let values = mapping_schema(setting);
            json!({"type": ["object", "string", "null"], "additionalProperties": values})
        }
        Kind::Dict => mapping_schema(setting),
    }
}

fn mapping_schema(setting: &Argument) -> Json {
    let options = setting.options.iter();
    let properties: Map<_, _> =
        options.map(|(name, option)| (name.clone(), setting_schema(option))).collect();
    json!({
        "type": ["object", "string", "null"],
        "properties": properties,
        "additionalProperties": false,
    })
}
