//! The commands of procedures, such as `kup-play backup`: each runs the playbook of its name.

use clap::{Arg, ArgAction, ArgMatches, Args, FromArgMatches};

use crate::cli::options::common::Common;
use crate::cli::options::playbook::LockOptions;
use crate::cli::options::repair::FormatOptions;
use crate::cli::options::target::IgnoreOptions;
use crate::cli::runner::procedure::{Assignment, Invocation};
use crate::upgrade::options::BARE;
use crate::upgrade::procedures::Procedure;

const TO: &str = "to";
const YES: &str = "yes";
const ASK: &str = "ask-before-batch";

/// Returns the options of a procedure's command.
pub(super) fn definition(procedure: &Procedure) -> clap::Command {
    let command = clap::Command::new(format!("kup-play {}", procedure.name));
    let command = with_options(command, procedure);
    command.version(env!("CARGO_PKG_VERSION")).about(procedure.about).long_about(None)
}

fn with_options(command: clap::Command, procedure: &Procedure) -> clap::Command {
    let to =
        procedure.target.map(|(_, help)| Arg::new(TO).long(TO).value_name("VERSION").help(help));
    let yes = procedure.confirmation.map(|_| {
        Arg::new(YES).short('y').long(YES).action(ArgAction::SetTrue).help("Start without a prompt")
    });
    let command = FormatOptions::augment_args(command.args(to).args(yes));
    let command =
        if procedure.has_findings { IgnoreOptions::augment_args(command) } else { command };
    let command = Common::augment_args(if procedure.has_drains {
        let help = "Ask before each control plane node and each batch of workers";
        command.arg(Arg::new(ASK).long(ASK).action(ArgAction::SetTrue).help(help))
    } else {
        command
    });
    if procedure.locks { LockOptions::augment_args(command) } else { command }
}

/// Reads the options of a procedure's command.
pub(crate) fn parse(
    procedure: &Procedure,
    matches: &ArgMatches,
) -> Result<Invocation, clap::Error> {
    let to = procedure.target.and_then(|_| matches.get_one::<String>(TO));
    let yes = procedure.confirmation.is_some() && matches.get_flag(YES);
    let lock = match procedure.locks {
        true => LockOptions::from_arg_matches(matches)?,
        false => LockOptions::default(),
    };
    let common = Common::from_arg_matches(matches)?;
    let mut invocation =
        Invocation::from_procedure(procedure, to.map(String::as_str), yes, common, lock)
            .with_format(FormatOptions::from_arg_matches(matches)?.format, procedure.plan);
    if procedure.confirmation.is_some() && !procedure.prompts {
        invocation.assignments.push(Assignment::new(procedure.name, BARE, true));
    }
    if procedure.has_drains && matches.get_flag(ASK) {
        invocation.assignments.push(Assignment::new(
            "--ask-before-batch",
            "ask_before_batch",
            true,
        ));
    }
    Ok(match procedure.has_findings {
        true => invocation.ignoring(&IgnoreOptions::from_arg_matches(matches)?),
        false => invocation,
    })
}
