//! The help that fits one screen: of the program, and of each command. `kup-play help` has everything.

use std::ffi::OsString;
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
const ANY_SETTING: ShortOption = ("extra-vars", "Change a setting, as NAME=VALUE");
const FORMAT: ShortOption = ("format", "Print text or json");
const USER: ShortOption = ("user", "Connect as this user");
const PASSWORD: ShortOption = ("ask-become-pass", "Ask for the sudo password");
const VAULT_FILE: ShortOption = ("vault-password-file", "Read the password from this file");
const VAULT_ID: ShortOption = ("vault-id", "Password source, as ID@SOURCE");
const OUTPUT: ShortOption = ("output", "Write to this file");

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

/// The options of a command for hosts that has no list of its own, as far as it has them.
const USUAL: &[ShortOption] = &[INVENTORY, CHECK, YES, ANY_SETTING, FORMAT, USER, PASSWORD];

/// The most used options of the other commands that have too many for one screen.
const OTHER_COMMANDS: &[(&str, &[ShortOption])] = &[
    (
        "plan",
        &[
            TO,
            KUBECONFIG,
            CONTEXT,
            INVENTORY,
            LIMIT,
            ("format", "Print text, json, markdown or html"),
            ANY_SETTING,
            USER,
            PASSWORD,
        ],
    ),
    (
        "trial",
        &[
            TO,
            INVENTORY,
            ("keep", "Keep the copy running until Ctrl-C"),
            IGNORE,
            FORMAT,
            ANY_SETTING,
            USER,
            PASSWORD,
        ],
    ),
    ("versions", &[KUBECONFIG, CONTEXT, INVENTORY, FORMAT, USER, PASSWORD]),
    (
        "rehearse",
        &[("to", "Version to upgrade to"), INVENTORY, CHECK, YES, ANY_SETTING, USER, PASSWORD],
    ),
    (
        "reconfigure",
        &[
            ("export", "Write the current settings to FILE"),
            INVENTORY,
            CHECK,
            YES,
            IGNORE,
            ANY_SETTING,
            USER,
            PASSWORD,
        ],
    ),
    (
        "bluegreen",
        &[
            ("inventory", "File that lists the hosts of both clusters"),
            ("back", "Switch back at once, without a prompt"),
            CHECK,
            YES,
            ANY_SETTING,
            USER,
            PASSWORD,
        ],
    ),
    (
        "operator",
        &[
            ("listen", "Address for /metrics and /healthz"),
            ("namespace", "Namespace of the ClusterUpgrade objects"),
            ("image", "Image of kup-play for the Jobs"),
        ],
    ),
    ("verify", &[("to", "Version to expect"), INVENTORY, ANY_SETTING, FORMAT, USER, PASSWORD]),
    (
        "maintenance",
        &[
            INVENTORY,
            CHECK,
            YES,
            ("ask-before-batch", "Ask before each batch of nodes"),
            LIMIT,
            IGNORE,
            ANY_SETTING,
            USER,
            PASSWORD,
        ],
    ),
    (
        "recover",
        &[
            INVENTORY,
            ("trial", "Only test that the backup can be restored"),
            ("gone", "Host or etcd member that never returns"),
            ("from", "Data to restore: backup, or a node's name"),
            CHECK,
            YES,
            ANY_SETTING,
            USER,
            PASSWORD,
        ],
    ),
    ("etcd status", &[INVENTORY, FORMAT, USER, PASSWORD]),
    (
        "watch",
        &[
            KUBECONFIG,
            CONTEXT,
            INVENTORY,
            ("interval", "Seconds between two views [default: 2]"),
            ("once", "Print one view and exit"),
            USER,
            PASSWORD,
        ],
    ),
    (
        "clean",
        &[
            INVENTORY,
            ("older-than", "Age of the journals to delete [default: 90]"),
            ("backups", "Also delete what a rollback needs"),
            YES,
            LIMIT,
            USER,
            PASSWORD,
        ],
    ),
    ("stop", &[INVENTORY, USER, PASSWORD]),
    (
        "run",
        &[
            ("module-name", "Module to run [default: command]"),
            ("args", "Arguments of the module"),
            ("inventory", "File that lists the hosts"),
            ("become", "Run the task as root"),
            CHECK,
            ("one-line", "Print one line per host"),
            USER,
            PASSWORD,
        ],
    ),
    (
        "inventory",
        &[
            ("inventory", "File that lists the hosts"),
            ("list", "Show all hosts and groups"),
            ("host", "Show the variables of one host"),
            ("graph", "Show the groups as a tree"),
            ("vars", "Include variables in the tree"),
            ("yaml", "Use YAML instead of JSON"),
            ("limit", "Show only the hosts that match"),
        ],
    ),
    (
        "vault rekey",
        &[
            ("vault-password-file", "File with the old password"),
            ("new-vault-password-file", "File with the new password"),
            ("vault-id", "Old password source, as ID@SOURCE"),
            ("new-vault-id", "New password source, as ID@SOURCE"),
        ],
    ),
    ("vault encrypt", &[VAULT_FILE, VAULT_ID, OUTPUT]),
    (
        "vault encrypt-string",
        &[
            ("name", "Name of the variable"),
            ("prompt", "Ask for the string on the terminal"),
            VAULT_FILE,
            VAULT_ID,
            OUTPUT,
        ],
    ),
    ("vault decrypt", &[VAULT_FILE, VAULT_ID, OUTPUT]),
    ("vault view", &[VAULT_FILE, VAULT_ID]),
    ("vault edit", &[VAULT_FILE, VAULT_ID]),
    ("vault create", &[VAULT_FILE, VAULT_ID]),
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

/// Returns the help of the command, or of the subcommand that the arguments select.
pub(super) fn command(definition: &clap::Command, arguments: &[OsString]) -> String {
    let name = definition.get_name().trim_start_matches("kup-play ");
    let mut before_help = arguments.iter().take_while(|word| !super::is_help(word));
    match before_help.find_map(|word| definition.find_subcommand(word)) {
        Some(subcommand) => render(subcommand, &format!("{name} {}", subcommand.get_name())),
        None => render(definition, name),
    }
}

/// Returns the most used options of a command, or `None` if it has so few that all are shown.
fn selection(definition: &clap::Command, name: &str) -> Option<&'static [ShortOption]> {
    let main = MAIN_COMMANDS.iter().map(|main| (main.name, main.options));
    let own = main.chain(OTHER_COMMANDS.iter().copied()).find(|(listed, _)| *listed == name);
    let contacts_hosts = definition.get_arguments().any(|option| option.get_long() == Some(USER.0));
    own.map(|(_, options)| options).or(contacts_hosts.then_some(USUAL))
}

/// Formats the help of a command, whose `name` is that after the program's.
fn render(definition: &clap::Command, name: &str) -> String {
    let mut shortened = definition.clone().bin_name(format!("kup-play {name}"));
    let mut omitted = "details";
    if let Some(options) = selection(definition, name) {
        shortened = shortened.mut_args(|option| shorten(option, options));
        omitted = "all options";
    }

    let help = shortened.disable_help_flag(true).disable_version_flag(true).render_help();
    format!("{help}\nRun 'kup-play help {name}' for {omitted}.\n")
}

/// Gives an option its short description, or hides it if it has none.
fn shorten(option: clap::Arg, shown: &[ShortOption]) -> clap::Arg {
    match shown.iter().position(|(long, _)| option.get_long() == Some(*long)) {
        Some(position) => option
            .help(shown[position].1)
            .long_help(None::<&str>)
            .help_heading(None::<&str>)
            .visible_alias(None::<&str>)
            .hide_possible_values(true)
            .hide_default_value(true)
            .hide_env(true)
            .display_order(position),
        None if option.is_positional() => option,
        None => option.hide(true),
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::cli::commands::all;

    fn fits_one_screen(help: &str) -> bool {
        help.lines().count() < 24 && help.lines().all(|line| line.chars().count() < 80)
    }

    #[test]
    fn overview_names_each_command_on_one_screen() {
        let help = program(&all());

        assert!(fits_one_screen(&help), "{help}");
        let words: Vec<_> = help.split([' ', ',', '\n']).collect();
        for command in all() {
            assert!(words.contains(&command.name), "{} is not in:\n{help}", command.name);
        }
    }

    #[test]
    fn each_command_shows_its_options_on_one_screen() {
        let commands = all();
        let listed = commands.iter().filter(|command| command.section == Section::Main);
        assert!(listed.map(|command| command.name).eq(MAIN_COMMANDS.iter().map(|main| main.name)));

        let mut definitions = Vec::new();
        for command in commands {
            let definition = command.definition();
            definitions.extend(
                definition
                    .get_subcommands()
                    .map(|below| (format!("{} {}", command.name, below.get_name()), below.clone())),
            );
            definitions.push((command.name.to_owned(), definition));
        }
        for (name, _) in OTHER_COMMANDS {
            assert!(definitions.iter().any(|(known, _)| known == name), "{name} is not a command");
        }

        let mut wrong = String::new();
        for (name, definition) in definitions {
            let options = selection(&definition, &name).filter(|options| *options != USUAL);
            let help = render(&definition.term_width(79), &name);

            let is_shown = |(long, description): &ShortOption| {
                help.lines().any(|line| line.contains(long) && line.ends_with(description))
            };
            if !fits_one_screen(&help) || !options.unwrap_or_default().iter().all(is_shown) {
                wrong += &help;
            }
        }
        assert!(wrong.is_empty(), "too long, or without one of its options:\n{wrong}");
    }
}
