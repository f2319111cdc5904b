//! `kup-play completions`: the shell's script, and the answers to it.

use std::path::PathBuf;

use clap::{Parser, ValueEnum};
use clap_complete::CompleteEnv;
use clap_complete::env::Shells;

use crate::cli::error::{CommandError, CommandResult};
use crate::cli::options::completers::{self, Typed};

/// Variable in which the shell asks for completions.
const VARIABLE: &str = "KUP_PLAY_COMPLETE";

/// Prints the completion script of a shell.
#[derive(Debug, Parser)]
#[command(
    name = "kup-play completions",
    version,
    after_help = "\
Add one of these lines to the configuration of your shell:
  bash  source <(kup-play completions bash)
  zsh   source <(kup-play completions zsh)
  fish  kup-play completions fish | source"
)]
pub(super) struct Options {
    #[arg(value_name = "SHELL", value_enum)]
    shell: Shell,
}

#[derive(Clone, Copy, Debug, ValueEnum)]
enum Shell {
    Bash,
    Zsh,
    Fish,
}

pub(super) fn run(options: Options) -> CommandResult {
    let name = match options.shell {
        Shell::Bash => "bash",
        Shell::Zsh => "zsh",
        Shell::Fish => "fish",
    };
    let mut script = Vec::new();
    let written = Shells::builtins().completer(name).map(|shell| {
        shell.write_registration(VARIABLE, "kup-play", "kup-play", "kup-play", &mut script)
    });
    written.transpose().map_err(CommandError::new)?;
    print!("{}", String::from_utf8_lossy(&script));
    Ok(())
}

/// Answers a shell that asks for completions, and exits.
pub(crate) fn answer() {
    let program = || {
        completers::set_typed(typed());
        super::program(&super::all())
    };
    CompleteEnv::with_factory(program).var(VARIABLE).complete();
}

/// Reads the arguments that are typed so far.
fn typed() -> Typed {
    let words = std::env::args_os().skip_while(|word| word != "--").skip(1);
    let matches = super::program(&super::all()).ignore_errors(true).try_get_matches_from(words);
    let Ok(matches) = matches else { return Typed::default() };
    let matches = matches.subcommand().map_or(&matches, |(_, matches)| matches);
    let inventory = matches.try_get_many::<String>("inventory").ok().flatten();
    let playbooks = matches.try_get_many::<PathBuf>("playbooks").ok().flatten();
    Typed {
        playbooks: playbooks.into_iter().flatten().cloned().collect(),
        inventory: inventory.into_iter().flatten().cloned().collect(),
    }
}
