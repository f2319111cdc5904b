//! `kup-play doc`: modules and their arguments.

use anyhow::{Context, Result, bail};
use clap::Parser;
use clap_complete::ArgValueCompleter;

use crate::cli::docs::module_docs;
use crate::cli::error::CommandResult;
use crate::cli::options::common;
use crate::cli::options::completers;
use crate::playbook::normalise;
use crate::source::suggest;
use crate::upgrade::MODULES;

/// Explains a module and its arguments.
#[derive(Debug, Parser)]
#[command(name = "kup-play doc", version)]
pub(super) struct Options {
    /// Module to explain
    #[arg(value_name = "MODULE", required_unless_present = "list",
          add = ArgValueCompleter::new(completers::module_names))]
    pub module: Option<String>,

    /// List all modules
    #[arg(short, long)]
    pub list: bool,

    /// Print the arguments as JSON Schema
    #[arg(short, long, conflicts_with = "list")]
    pub json: bool,
}

pub(super) fn run(options: Options) -> CommandResult {
    match &options.module {
        Some(module) if !options.list => print!("{}", explain(module, options.json)?),
        _ => print!("{}", list()),
    }
    Ok(())
}

fn list() -> String {
    let modules = module_docs::all(&MODULES);
    let first =
        |text: &str| text.split_inclusive(". ").next().unwrap_or_default().trim().to_owned();
    modules.map(|module| format!("{:20} {}\n", module.name, first(&module.description))).collect()
}

fn explain(name: &str, json: bool) -> Result<String> {
    // The name of a collection may precede that of the module.
    let short = &*normalise(name.rsplit('.').next().unwrap_or(name));
    let Some(module) = module_docs::find(&MODULES, short) else {
        match suggest(short, MODULES.names()) {
            Some(nearest) => bail!("unknown module '{name}': did you mean '{nearest}'?"),
            None => bail!("unknown module '{name}'; 'kup-play doc --list' lists all"),
        }
    };
    if json {
        let schema = module_docs::schema(short).context("the module has no schema")?;
        return Ok(serde_json::to_string_pretty(&schema)? + "\n");
    }
    let options = textwrap::Options::new(common::columns().clamp(40, 100));
    let mut text =
        format!("{}\n\n{}\n", module.name, textwrap::fill(&module.description, &options));
    let options = options.initial_indent("      ").subsequent_indent("      ");
    for argument in &module.arguments {
        let default = match &argument.default {
            _ if argument.is_required => ", required".to_owned(),
            Some(default) => format!(", default {default}"),
            None => String::new(),
        };
        text += &format!(
            "\n  {} ({}{default})\n",
            argument.names.join(", "),
            argument.kind.replace('`', "")
        );
        if !argument.description.is_empty() {
            text += &textwrap::fill(&argument.description, &options);
            text.push('\n');
        }
    }

    if !module.results.is_empty() {
        text += "\nResults:\n";
    }
    for value in &module.results {
        let description = textwrap::fill(&value.description, &options);
        text += &format!("\n  {} ({})\n{description}\n", value.name, value.kind.replace('`', ""));
    }
    Ok(text)
}
