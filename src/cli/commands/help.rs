//! `kup-play help`: the complete help of the program or of a command.

use clap::Parser;
use clap::builder::PossibleValuesParser;

use crate::cli::error::{CommandError, CommandResult};

/// Shows all options of the program or of a command.
#[derive(Debug, Parser)]
#[command(name = "kup-play help", version)]
pub(super) struct Options {
    /// Command to explain [default: the program]
    #[arg(value_name = "COMMAND", hide_possible_values = true,
          value_parser = PossibleValuesParser::new(super::names()))]
    pub command: Option<String>,

    /// Its subcommand, as in 'kup-play help etcd restore'
    #[arg(value_name = "SUBCOMMAND")]
    pub subcommand: Option<String>,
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

    if let Some(name) = options.subcommand {
        // This gives each subcommand its whole name.
        definition.build();
        let command = options.command.unwrap_or_default();
        definition = definition.find_subcommand(&name).cloned().ok_or_else(|| {
            CommandError::new(format!("there is no command '{command} {name}'"))
                .with_hint(format!("run 'kup-play help {command}'"))
        })?;
    }
    print!("{}", definition.render_long_help());
    Ok(())
}
