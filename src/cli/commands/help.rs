//! `kup-play help`: the help of the program or of a command.

use clap::Parser;
use clap::builder::PossibleValuesParser;

use crate::cli::error::CommandResult;

/// Shows the help of a command.
#[derive(Debug, Parser)]
#[command(name = "kup-play help", version)]
pub(super) struct Options {
    /// Command to explain [default: the program]
    #[arg(value_name = "COMMAND", hide_possible_values = true,
          value_parser = PossibleValuesParser::new(super::names()))]
    pub command: Option<String>,
}

pub(super) fn run(options: Options) -> CommandResult {
    let commands = super::all();
    let found = options
        .command
        .as_deref()
        .and_then(|name| commands.iter().find(|command| command.name == name));
    let mut definition = match found {
        Some(command) => command.definition(),
        None => super::playbooks(&commands),
    };
    print!("{}", definition.render_long_help());
    Ok(())
}
