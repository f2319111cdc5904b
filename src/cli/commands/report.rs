//! `kup-play report`: what a run did, from its journal.

use anyhow::Result;
use clap::{Parser, ValueEnum};

use crate::cli::error::CommandResult;
use crate::cli::journals;
use crate::upgrade::report::RunReport;

/// Reports what a run did: versions, nodes, time out of service, failures, backup.
#[derive(Debug, Parser)]
#[command(name = "kup-play report", version)]
pub(super) struct Options {
    #[command(flatten)]
    pub selection: journals::Selection,

    /// Output format
    #[arg(long, value_enum, default_value_t = Format::Text)]
    pub format: Format,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, ValueEnum)]
pub(super) enum Format {
    Text,
    Json,
    /// One page without references to other files
    Html,
    /// JUnit's XML, a test for each task on each host
    Junit,
}

pub(super) fn run(options: Options) -> CommandResult {
    println!("{}", text(&options)?.trim_end());
    Ok(())
}

fn text(options: &Options) -> Result<String> {
    let run = options.selection.find()?;
    let report = match &run.history {
        Ok(history) => RunReport::new(&run, history),
        Err(newer) => return Err(newer.clone().into()),
    };
    journals::warn_about_damage(report.damage.as_ref());
    Ok(match options.format {
        Format::Text => report.text(),
        Format::Json => serde_json::to_string_pretty(&report)?,
        Format::Html => report.html()?,
        Format::Junit => report.junit()?,
    })
}
