//! The help that fits one screen: of the program, and of its main commands. `kup-play help` has everything.

use std::fmt::Write;

use super::Command;
use crate::upgrade::procedures::Section;

/// An option by its long name, and its description in a few words.
type ShortOption = (&'static str, &'static str);

const TO: ShortOption = ("to", "Version: minor, patch, 1.36 or 1.36.3");
const INVENTORY: ShortOption = ("inventory", "File that lists the cluster's hosts");
const KUBECONFIG: ShortOption = ("kubeconfig", "Use this kubeconfig instead of an inventory");
const CONTEXT: ShortOption = ("context", "Use this context instead of an inventory");
const CHECK: ShortOption = ("check", "Show what would happen, and change nothing");
const YES: ShortOption = ("yes", "Start without a prompt");
const LIMIT: ShortOption = ("limit", "Work only on the hosts that match");
const IGNORE: ShortOption = ("ignore", "Accept a finding of the precheck");
const SETTING: ShortOption = ("extra-vars", "Change a setting, such as worker_serial=1");
const FORMAT: ShortOption = ("format", "Print text or json");
const USER: ShortOption = ("user", "Connect as this user");
const PASSWORD: ShortOption = ("ask-become-pass", "Ask for the sudo password");

/// A command that most users need.
struct MainCommand {
    name: &'static str,
    summary: &'static str,
    options: &'static [ShortOption],
}

const MAIN_COMMANDS: [MainCommand; 5] = [
    MainCommand {
        name: "status",
        summary: "Show the cluster's version and what to do next",
        options: &[KUBECONFIG, CONTEXT, INVENTORY, FORMAT, USER, PASSWORD],
    },
    MainCommand {
        name: "precheck",
        summary: "Find problems that would block an upgrade",
        options: &[TO, KUBECONFIG, CONTEXT, INVENTORY, IGNORE, FORMAT, SETTING, USER, PASSWORD],
    },
    MainCommand {
        name: "upgrade",
        summary: "Show the plan, ask, back up, and upgrade",
        options: &[TO, INVENTORY, CHECK, YES, LIMIT, IGNORE, SETTING, USER, PASSWORD],
    },
    MainCommand {
        name: "resume",
        summary: "Continue a run that failed or was interrupted",
        options: &[
            ("inventory", "Continue the last run with this inventory"),
            YES,
            SETTING,
            ("changed", "Continue even if playbooks have changed"),
        ],
    },
    MainCommand {
        name: "rollback",
        summary: "Return to the previous version",
        options: &[
            INVENTORY,
            ("to", "Version [default: before the last upgrade]"),
            CHECK,
            ("trial", "Try it on a copy, and list what is lost"),
            YES,
            LIMIT,
            SETTING,
            USER,
            PASSWORD,
        ],
    },
];

/// Returns the overview of the program.
pub(super) fn program(commands: &[Command]) -> String {
    let mut text = "Upgrades kubeadm clusters over SSH, and runs Ansible playbooks\n\n".to_owned();
    // Writing to a String cannot fail, here and below.
    let _ = writeln!(text, "Usage: {}\n", super::USAGE);
    for MainCommand { name, summary, .. } in &MAIN_COMMANDS {
        let _ = writeln!(text, "  {name:10}{summary}");
    }

    text += "\n";
    let sections = commands.chunk_by(|one, next| one.section == next.section);
    for section in sections.filter(|section| section[0].section != Section::Main) {
        let names: Vec<_> = section.iter().map(|command| command.name).collect();
        let title = format!("{:?}", section[0].section);
        let _ = writeln!(text, "  {title:10}{}", names.join(", "));
    }

    text + "
Get started:
  kup-play precheck                             # needs only a kubeconfig
  kup-play upgrade --to minor -i inventory.yml

Run 'kup-play help [COMMAND]' for descriptions and all options.
"
}

/// Returns the help of a main command with its most used options, or nothing for another command.
pub(super) fn command(definition: &clap::Command) -> Option<String> {
    let name = definition.get_name().strip_prefix("kup-play ")?;
    let main = MAIN_COMMANDS.iter().find(|main| main.name == name)?;

    let shortened = definition.clone().mut_args(|option| {
        let position = main.options.iter().position(|(long, _)| option.get_long() == Some(*long));
        match position {
            Some(position) => option
                .help(main.options[position].1)
                .long_help(None::<&str>)
                .help_heading(None::<&str>)
                .visible_alias(None::<&str>)
                .hide_possible_values(true)
                .hide_default_value(true)
                .display_order(position),
            None if option.is_positional() => option,
            None => option.hide(true),
        }
    });
    let help = shortened.disable_help_flag(true).disable_version_flag(true).render_help();
    Some(format!("{help}\nRun 'kup-play help {name}' for all options.\n"))
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::cli::commands::all;

    #[track_caller]
    fn assert_fits_one_screen(help: &str) {
        assert!(help.lines().count() < 24, "{help}");
        assert!(help.lines().all(|line| line.chars().count() < 80), "{help}");
    }

    #[test]
    fn overview_names_each_command_on_one_screen() {
        let help = program(&all());

        assert_fits_one_screen(&help);
        let words: Vec<_> = help.split([' ', ',', '\n']).collect();
        for command in all() {
            assert!(words.contains(&command.name), "{} is not in:\n{help}", command.name);
        }
    }

    #[test]
    fn main_commands_show_their_options_on_one_screen() {
        let commands = all();
        let listed = commands.iter().filter(|command| command.section == Section::Main);
        assert!(listed.map(|command| command.name).eq(MAIN_COMMANDS.iter().map(|main| main.name)));

        for (main, listed) in MAIN_COMMANDS.iter().zip(&commands) {
            let help = command(&listed.definition().term_width(79)).expect("a short help");

            assert_fits_one_screen(&help);
            for (long, description) in main.options {
                let is_shown = |line: &str| line.contains(long) && line.ends_with(description);
                assert!(help.lines().any(is_shown), "--{long} is not in:\n{help}");
            }
        }
    }
}
