//! `kup-play replay`: prints a run again, from its journal.

use anyhow::{Result, anyhow};
use clap::{ArgAction, Parser};

use crate::cli::error::CommandResult;
use crate::cli::journals;
use crate::cli::options::common;
use crate::cli::runner::start;
use crate::report::{self, OutputOptions};
use crate::settings::Config;
use crate::upgrade::MODULES;
use crate::upgrade::report::replay;

/// Prints the results of a run again.
#[derive(Debug, Parser)]
#[command(name = "kup-play replay", version)]
pub(super) struct Options {
    #[command(flatten)]
    pub selection: journals::Selection,

    /// Show results (-v) or task paths (-vv)
    #[arg(short, long, action = ArgAction::Count)]
    pub verbose: u8,
}

pub(super) fn run(options: Options) -> CommandResult {
    Ok(print(&options)?)
}

fn print(options: &Options) -> Result<()> {
    let run = options.selection.find()?;
    let history = run.history?;
    journals::warn_about_damage(history.damage()?);
    let config = Config::load()?;
    let output = OutputOptions::from_config(&config).map_err(|error| anyhow!(error))?;
    let verbosity = common::verbosity(options.verbose, &config);
    let settings = report::Settings {
        live: None,
        ..start::report_settings(verbosity, false, &config, output)
    };
    let mut reporters = report::reporters(settings);
    for event in replay(&history, |name| MODULES.declaration(name))? {
        reporters.iter_mut().for_each(|reporter| reporter.event(&event));
    }
    Ok(())
}
