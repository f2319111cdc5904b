//! The table of commands, and the help that is made from it.

mod bluegreen;
mod clean;
pub(super) mod completions;
mod config;
mod deprecations;
mod doc;
mod etcd;
mod examples;
mod habits;
mod help;
mod init;
mod inventory;
mod man;
mod operator;
mod plan;
mod precheck;
pub(super) mod procedure;
mod reconfigure;
mod recover;
mod replay;
mod report;
mod resume;
mod rollback;
mod run;
mod runs;
mod schema;
mod short_help;
mod status;
mod trial;
mod upgrade;
mod vault;
mod versions;
mod watch;

use std::ffi::OsString;
use std::fmt::Write;
use std::process::ExitCode;

use clap::error::ErrorKind;
use clap::{ArgMatches, CommandFactory, FromArgMatches};

use super::options::playbook::Options;
use super::options::{asks_for_json, common, is_ansible};
use super::runner::playbook;
use crate::cli::error::{CommandError, CommandResult, Reason};
use crate::exit_code;
use crate::upgrade::path::TargetVersion;
use crate::upgrade::procedures::{PROCEDURES, Procedure, Section};
use kup_host::hinted;

const USAGE: &str = "kup-play COMMAND [OPTIONS]\n       kup-play [OPTIONS] PLAYBOOK...";

/// Runs a command with its parsed arguments.
type Run<'a> = &'a dyn Fn(&ArgMatches) -> Result<CommandResult, clap::Error>;

/// A command and its place in the help.
#[derive(Clone, Copy)]
pub(super) struct Command {
    pub name: &'static str,
    section: Section,
    kind: Kind,
}

#[derive(Clone, Copy)]
enum Kind {
    /// A command with a file of its own: its options, and the function that runs it.
    Own(fn() -> clap::Command, Run<'static>),
    Procedure(&'static Procedure),
}

impl Command {
    pub(super) fn definition(&self) -> clap::Command {
        let definition = match self.kind {
            Kind::Own(definition, _) => definition(),
            Kind::Procedure(procedure) => procedure::definition(procedure),
        };
        let own = definition.get_after_help().map(|text| format!("{text}\n\n")).unwrap_or_default();
        definition.after_help(format!("{own}Example:\n  kup-play {}", examples::find(self.name)))
    }

    /// Runs the command with all arguments of the program.
    pub(super) fn run(&self, mut arguments: Vec<OsString>) -> ExitCode {
        let definition = self.definition();
        // The help names the program as the user calls it.
        arguments.splice(..2, [definition.get_name().into()]);
        if !is_ansible() && asks_for_help(&definition, &arguments) {
            print!("{}", short_help::command(&definition, &arguments));
            return ExitCode::SUCCESS;
        }

        execute(definition, arguments, &|matches| match self.kind {
            Kind::Own(_, run) => run(matches),
            Kind::Procedure(procedure) => Ok(procedure::parse(procedure, matches)?.run()),
        })
    }
}

macro_rules! commands {
    ($($section:ident { $($name:literal $options:ty => $run:path;)* })*) => {
        &[$($(Command {
            name: $name,
            section: Section::$section,
            kind: Kind::Own(<$options as CommandFactory>::command, &|matches| {
                <$options>::from_arg_matches(matches).map($run)
            }),
        }),*),*]
    };
}

/// The commands that have a file of their own.
const COMMANDS: &[Command] = commands![
    Main {
        "status" status::Options => status::run;
        "precheck" precheck::Options => precheck::run;
        "upgrade" upgrade::Options => upgrade::run;
        "resume" resume::Options => resume::run;
        "rollback" rollback::Options => rollback::run;
    }
    Prepare {
        "init" init::Options => init::run;
        "plan" plan::Options => plan::run;
        "trial" trial::Options => trial::run;
        "deprecations" deprecations::Options => deprecations::run;
        "versions" versions::Options => versions::run;
    }
    Operate {
        "reconfigure" reconfigure::Options => reconfigure::run;
        "bluegreen" bluegreen::Options => bluegreen::run;
        "operator" operator::Options => operator::run;
    }
    Repair {
        "recover" recover::Options => recover::run;
        "etcd" etcd::Options => etcd::run;
    }
    Runs {
        "watch" watch::Options => watch::run;
        "runs" runs::ListOptions => runs::list;
        "report" report::Options => report::run;
        "replay" replay::Options => replay::run;
        "show" runs::ShowOptions => runs::show;
        "clean" clean::Options => clean::run;
    }
    Ansible {
        "run" run::Options => run::run;
        "inventory" inventory::Options => inventory::run;
        "vault" vault::Options => vault::run;
        "config" config::Options => config::run;
    }
    Help {
        "help" help::Options => help::run;
        "doc" doc::Options => doc::run;
        "schema" schema::Options => schema::run;
        "completions" completions::Options => completions::run;
        "man" man::Options => man::run;
    }
];

/// Commands that take precedence over a playbook with their name, which is then given as `./config`.
/// The others run only if no such file exists.
const RESERVED: &[&str] = &[
    "backup",
    "clean",
    "config",
    "inventory",
    "precheck",
    "resume",
    "rollback",
    "run",
    "runs",
    "show",
    "upgrade",
    "vault",
    "verify",
];

/// Returns all commands, in the order of the help.
pub(super) fn all() -> Vec<Command> {
    with_procedures(PROCEDURES)
}

/// Returns the commands with these procedures, which come last in their sections.
pub(super) fn with_procedures(procedures: &'static [Procedure]) -> Vec<Command> {
    let procedures = procedures.iter().map(|procedure| Command {
        name: procedure.name,
        section: procedure.section,
        kind: Kind::Procedure(procedure),
    });
    let mut commands: Vec<_> = COMMANDS.iter().copied().chain(procedures).collect();
    commands.sort_by_key(|command| command.section);
    commands
}

fn names() -> impl Iterator<Item = &'static str> {
    all().into_iter().map(|command| command.name)
}

/// Returns the command that the first argument names.
pub(super) fn find(name: &str) -> Option<Command> {
    let command = all().into_iter().find(|command| command.name == name)?;
    let is_playbook = !RESERVED.contains(&name) && std::path::Path::new(name).is_file();
    (!is_playbook).then_some(command)
}

/// Runs the playbooks that the arguments name.
pub(super) fn run_playbooks(arguments: Vec<OsString>) -> ExitCode {
    match &arguments[..] {
        _ if is_ansible() => {}
        [_] => {
            eprint!("{}", short_help::program(&all()));
            return ExitCode::from(exit_code::FAILED);
        }
        [_, word] if is_help(word) => {
            print!("{}", short_help::program(&all()));
            return ExitCode::SUCCESS;
        }
        _ => {}
    }

    // The list of commands is expensive, compared with the start of the program.
    let wants_help = arguments.iter().any(is_help);
    let definition = if wants_help { playbooks(&all()) } else { options() };
    execute(definition, arguments, &|matches| {
        let options = Options::from_arg_matches(matches)?;
        Ok(playbook::run(Options { commands: names().collect(), ..options }))
    })
}

/// Returns whether the arguments have the option for help, and not only a value that looks like it.
fn asks_for_help(definition: &clap::Command, arguments: &[OsString]) -> bool {
    let parse = || definition.clone().try_get_matches_from(arguments);
    arguments.iter().any(is_help)
        && parse().is_err_and(|error| error.kind() == ErrorKind::DisplayHelp)
}

fn is_help(word: &OsString) -> bool {
    word == "-h" || word == "--help"
}

/// Returns the options for running playbooks.
fn options() -> clap::Command {
    Options::command().override_usage(USAGE)
}

fn execute(mut definition: clap::Command, arguments: Vec<OsString>, run: Run) -> ExitCode {
    let word = arguments.get(1).and_then(|word| word.to_str()).unwrap_or_default().to_owned();
    let is_version_mistaken = is_version_mistaken(&arguments);
    let as_json = asks_for_json(&arguments);

    let result = definition
        .try_get_matches_from_mut(arguments)
        .and_then(|matches| run(&matches).map_err(|error| error.format(&mut definition)));
    let error = match result {
        Ok(Ok(())) => return ExitCode::SUCCESS,
        Ok(Err(error)) => error,
        Err(error) if error.kind() == ErrorKind::DisplayVersion && is_version_mistaken => {
            let has_target =
                definition.get_arguments().any(|option| option.get_long() == Some("to"));
            let hint =
                if has_target { "choose the version of Kubernetes with --to" } else { "remove it" };
            let failure = hinted!(
                "cannot use --version for a run: it only prints the version of kup-play";
                hint: "{hint}"
            );
            eprintln!("ERROR! {failure}");
            CommandError::from_printed(exit_code::FAILED, failure.into())
        }
        Err(error) if error.use_stderr() => print_mistake(&definition, &word, &error),
        // The help and the version go to standard output.
        Err(text) => {
            drop(text.print());
            return ExitCode::SUCCESS;
        }
    };
    error.conclude(as_json).into()
}

/// Prints the error of an invalid command line, whose first word is `word`.
fn print_mistake(definition: &clap::Command, word: &str, error: &clap::Error) -> CommandError {
    let cause = if let Some(name) = misspelt_command(word) {
        let cause = format!("there is no command '{word}': did you mean '{name}'?");
        eprintln!("ERROR! {cause}");
        cause
    } else {
        drop(error.print());
        // The paragraphs after the first one are about the usage.
        let text = error.to_string();
        text.split("\n\n").next().unwrap_or_default().trim_start_matches("error: ").to_owned()
    };

    let hint = habits::hint(definition, error);
    if let Some(hint) = &hint {
        eprintln!("hint: {hint}");
    }
    CommandError::from_printed(exit_code::FAILED, Reason { error: cause, hint })
}

/// Returns whether the user expects more than a line with the version. Other arguments may be those of a wrapper.
fn is_version_mistaken(arguments: &[OsString]) -> bool {
    let mut from_option = arguments.iter().skip_while(|word| *word != "--version" && *word != "-V");
    let has_value =
        from_option.nth(1).and_then(|word| TargetVersion::parse(word.to_str()?)).is_some();
    let is_for_run = arguments.iter().any(|word| word == "--yes" || word == "-y" || word == "--to");
    has_value || is_for_run
}

/// Returns the command that the user may have meant with the first word, whose options are unknown then.
fn misspelt_command(word: &str) -> Option<&'static str> {
    let is_other = word.starts_with('-') || std::path::Path::new(word).exists();
    if is_other || names().any(|name| name == word) {
        None
    } else {
        playbook::similar_command(word, names())
    }
}

/// Returns the options for running playbooks, with a help that lists the commands.
pub(super) fn playbooks(commands: &[Command]) -> clap::Command {
    let width = commands.iter().map(|command| command.name.len()).max().unwrap_or(0);
    let indent = " ".repeat(width + 4);

    let mut list = String::new();
    for section in commands.chunk_by(|one, next| one.section == next.section) {
        // Writing to a String cannot fail, here and below.
        let _ = writeln!(list, "\n{:?}:", section[0].section);
        for command in section {
            let name = format!("  {:width$}  ", command.name);
            let about = command.definition().get_about().map(ToString::to_string);
            let layout = text_layout().initial_indent(&name).subsequent_indent(&indent);
            let _ = writeln!(list, "{}", textwrap::fill(&about.unwrap_or_default(), layout));
        }
    }

    options().help_template(format!(
        "{{about}}\n\n{{usage-heading}} {{usage}}\n\nExample:\n  \
             kup-play upgrade --to minor -i inventory.yml\n{list}\n{{all-args}}"
    ))
}

/// Returns the layout of text in the help: as wide as the terminal, but at most 100 columns.
fn text_layout<'a>() -> textwrap::Options<'a> {
    textwrap::Options::new(common::columns().clamp(40, 100))
}

/// Returns the program with all its commands, for completions and manual pages.
pub(super) fn program(commands: &[Command]) -> clap::Command {
    let definitions = commands.iter().map(|command| command.definition().name(command.name));
    playbooks(commands)
        .args_conflicts_with_subcommands(true)
        .subcommand_negates_reqs(true)
        .disable_help_subcommand(true)
        .subcommands(definitions)
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Returns a command, followed by its subcommands.
    fn with_subcommands(command: &clap::Command) -> Vec<clap::Command> {
        let below = command.get_subcommands().flat_map(with_subcommands);
        std::iter::once(command.clone()).chain(below).collect()
    }

    #[test]
    fn help_of_each_command_fits_100_columns() {
        for command in with_subcommands(&program(&all())) {
            let mut command = command.term_width(100);
            let help = format!("{}{}", command.render_long_help(), command.render_help());
            let long: Vec<_> = help.lines().filter(|line| line.chars().count() > 100).collect();
            assert_eq!(long, [""; 0], "in the help of {command}");
        }
    }

    #[test]
    fn only_options_for_passwords_have_their_heading() {
        for command in with_subcommands(&program(&all())) {
            for option in command.get_arguments() {
                let name = option.get_id().as_str();
                let is_about_passwords = name.contains("pass") || name.contains("vault");
                let has_heading = option.get_help_heading() == Some("Passwords");
                assert!(is_about_passwords || !has_heading, "{name} of {command}");
            }
        }
    }
}
