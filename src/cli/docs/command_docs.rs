//! The reference of the commands, from their definitions.

use clap::{Arg, Command};
use indexmap::IndexMap;

use crate::cli::commands;

/// An option that at least this many commands have is described once, at the end.
const SHARED_BY: usize = 6;
const HEADER: &str = "| Option | Description |\n|---|---|\n";

/// An option or a positional argument, as Markdown.
#[derive(Clone, PartialEq, Eq, Hash)]
struct Row {
    /// Its long name, such as `--inventory`.
    name: String,
    syntax: String,
    description: String,
}

/// Returns a section for each command and subcommand, followed by their shared options.
pub(crate) fn page() -> String {
    let mut program = commands::program(&commands::all());
    program.build();
    let commands = with_subcommands(&program, "kup-play");

    let shared = shared_options(commands.iter().map(|(_, command)| *command));

    // The program itself runs playbooks, which most readers look for last.
    let (playbooks, named) = commands.split_first().expect("the program");
    let mut text = String::new();
    for (name, command) in named {
        text += &section(name, command, &shared);
    }
    text += &section("kup-play PLAYBOOK", playbooks.1, &shared);
    format!("{text}## Shared options\n\n{}", table(&shared))
}

fn with_subcommands<'a>(command: &'a Command, name: &str) -> Vec<(String, &'a Command)> {
    let below = command
        .get_subcommands()
        .filter(|subcommand| !subcommand.is_hide_set() && subcommand.get_name() != "help")
        .flat_map(|subcommand| {
            with_subcommands(subcommand, &format!("{name} {}", subcommand.get_name()))
        });
    std::iter::once((name.to_owned(), command)).chain(below).collect()
}

/// Returns the options that many commands have. A name with several meanings counts only with its most frequent one.
fn shared_options<'a>(commands: impl Iterator<Item = &'a Command>) -> Vec<Row> {
    let mut counts = IndexMap::<Row, usize>::new();
    for row in commands.flat_map(rows).filter(|row| row.name.starts_with('-')) {
        *counts.entry(row).or_default() += 1;
    }

    let most_frequent = |name: &str| {
        let meanings = counts.iter().filter(|(row, _)| row.name == name);
        meanings.max_by_key(|(_, count)| **count).map(|(row, _)| row)
    };
    counts
        .iter()
        .filter(|(row, count)| **count >= SHARED_BY && most_frequent(&row.name) == Some(*row))
        .map(|(row, _)| row.clone())
        .collect()
}

fn section(title: &str, command: &Command, shared: &[Row]) -> String {
    let about = command.get_about().map(ToString::to_string).unwrap_or_default();
    let mut text = format!("## {title}\n\n{}.\n\n", about.trim_end_matches('.'));
    let after_help = command.get_after_help().map(ToString::to_string).unwrap_or_default();
    if let Some((_, example)) = after_help.rsplit_once("Example:") {
        text += &format!("```sh\n{}\n```\n\n", example.trim());
    }

    let (common, own): (Vec<_>, Vec<_>) = rows(command).partition(|row| shared.contains(row));
    if !own.is_empty() {
        text += &format!("{}\n", table(&own));
    }
    if !common.is_empty() {
        let names: Vec<_> = common.iter().map(|row| format!("`{}`", row.name)).collect();
        text += &format!("[Shared options](#shared-options): {}\n\n", names.join(", "));
    }
    text
}

fn table(rows: &[Row]) -> String {
    let lines = rows.iter().map(|row| format!("| {} | {} |\n", row.syntax, row.description));
    std::iter::once(HEADER.to_owned()).chain(lines).collect()
}

/// Returns the positional arguments, followed by the options in the order of the help.
fn rows(command: &Command) -> impl Iterator<Item = Row> {
    let mut options: Vec<_> = command
        .get_arguments()
        .filter(|option| !option.is_hide_set())
        .filter(|option| !matches!(option.get_long(), Some("help" | "version")))
        .collect();
    options.sort_by_key(|option| (!option.is_positional(), option.get_display_order()));
    options.into_iter().map(row)
}

fn row(option: &Arg) -> Row {
    let has_value = option.get_action().takes_values();
    let short = option.get_short().map(|short| format!("-{short}"));
    let long = option.get_long().map(|long| format!("--{long}"));
    let names: Vec<_> = short.into_iter().chain(long).collect();
    let value = option.get_value_names().filter(|_| has_value).map(|names| names.join(" "));
    let syntax = format!("{} {}", names.join(", "), value.unwrap_or_default()).trim().to_owned();

    let mut description = option.get_help().map(ToString::to_string).unwrap_or_default();
    if has_value && !option.is_hide_possible_values_set() {
        let values = option.get_possible_values();
        let choices: Vec<_> =
            values.iter().map(|value| format!("`{}`", value.get_name())).collect();
        if !choices.is_empty() {
            description += &format!(" [values: {}]", choices.join(", "));
        }
    }
    if let (true, [default]) = (has_value, option.get_default_values()) {
        description += &format!(" [default: `{}`]", default.to_string_lossy());
    }

    Row {
        name: names.last().unwrap_or(&syntax).clone(),
        syntax: format!("`{syntax}`").replace('|', "\\|"),
        description: description.replace('|', "\\|").replace('\n', " "),
    }
}
