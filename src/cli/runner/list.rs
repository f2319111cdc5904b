//! `--list-hosts`, `--list-tasks`, `--list-tags` and `--syntax-check`.

use std::collections::BTreeSet;
use std::fmt::Write;

use indexmap::IndexSet;

use crate::cli::error::{CommandError, CommandResult, exit_with};
use crate::cli::options::common::Common;
use crate::cli::options::playbook::Options;
use crate::engine::{LoadError, Prepared, play_hosts, play_title, required_hosts};
use crate::exit_code;
use crate::playbook::Play;
use crate::report;
use crate::source::Node;

/// Prints the requested lists.
pub(crate) fn print(prepared: &mut Prepared, options: &Options) -> CommandResult {
    let mut out = String::new();
    let mut all_warnings: IndexSet<String> = prepared.warnings.iter().cloned().collect();
    let mut idle = Vec::new();
    // The plays of a command are not the user's.
    let is_brief = options.of_command && options.common.list_hosts && !options.common.syntax_check;
    let mut selected = IndexSet::new();
    for (path, plays) in &prepared.playbooks {
        // Writing to a String cannot fail, here and below.
        let _ = writeln!(out, "\nplaybook: {}", path.display());
        let mut any = false;
        for (index, play) in plays.iter().enumerate() {
            if let Ok((hosts, warnings)) = play_hosts(prepared, play) {
                any |= !hosts.is_empty();
                all_warnings.extend(warnings);
                selected.extend(hosts);
            }
            let lists = options.common.list_hosts || options.list_tasks || options.list_tags;
            if !lists || is_brief || options.common.syntax_check {
                continue;
            }
            list_play(&mut out, prepared, options, index, play)?;
        }
        if !any {
            idle.extend(required_hosts(&prepared.manager, plays).err());
        }
    }
    for text in all_warnings {
        eprintln!("{}", report::warning(&text, options.common.columns()));
    }
    if options.common.syntax_check {
        let problems = std::mem::take(&mut prepared.problems).all();
        if !problems.is_empty() {
            for problem in &problems {
                CommandError::new(problem).report();
            }
            return exit_with(exit_code::PARSE);
        }
    }
    if is_brief {
        let known = prepared.manager.inventory().host_names();
        print_names(&selected.into_iter().filter(|host| known.contains(host)).collect::<Vec<_>>());
    } else {
        print!("{out}");
    }
    match idle.first().filter(|_| options.common.list_hosts) {
        Some(error) => Err(CommandError::new(error)),
        None => Ok(()),
    }
}

fn list_play(
    out: &mut String,
    prepared: &Prepared,
    options: &Options,
    index: usize,
    play: &Play,
) -> Result<(), LoadError> {
    let (name, pattern) = play_title(prepared, play);
    let _ = writeln!(
        out,
        "\n  play #{} ({}): {name}\tTAGS: [{}]",
        index + 1,
        pattern.join(","),
        play.keywords.tags.join(",")
    );
    if options.common.list_hosts {
        let hosts: BTreeSet<_> = play_hosts(prepared, play)?.0.into_iter().collect();
        let shown: Vec<_> = pattern.iter().map(|part| format!("'{part}'")).collect();
        let _ = writeln!(out, "    pattern: [{}]", shown.join(", "));
        let _ = writeln!(out, "    hosts ({}):", hosts.len());
        for host in hosts {
            let _ = writeln!(out, "      {host}");
        }
    }
    let tasks = prepared.listed_tasks(play);
    if options.list_tasks {
        let _ = writeln!(out, "    tasks:");
        for (task, tags) in &tasks {
            let name = match task.name.as_ref().and_then(Node::as_str) {
                Some(name) => task.title(Some(name)),
                None => task.written_module.clone(),
            };
            let _ = writeln!(out, "      {name}\tTAGS: [{}]", tags.join(", "));
        }
    }
    if options.list_tags {
        let of_tasks = tasks.iter().flat_map(|(_, tags)| tags.iter());
        let tags = of_tasks.chain(&play.keywords.tags).map(String::as_str);
        let tags: BTreeSet<&str> = tags.collect();
        let tags: Vec<_> = tags.into_iter().collect();
        let _ = writeln!(out, "      TASK TAGS: [{}]", tags.join(", "));
    }
    Ok(())
}

/// Handles `--list-hosts` and `--syntax-check`, which end the command.
pub(crate) fn print_hosts(prepared: &Prepared, common: &Common) -> CommandResult {
    if common.list_hosts {
        let (hosts, warnings) = first_hosts(prepared)?;
        for text in prepared.warnings.iter().chain(&warnings) {
            eprintln!("{}", report::warning(text, common.columns()));
        }
        print_names(&hosts);
    }
    if common.list_hosts || common.syntax_check { Err(CommandError::exit(0)) } else { Ok(()) }
}

fn print_names(hosts: &[String]) {
    println!("  hosts ({}):", hosts.len());
    hosts.iter().for_each(|host| println!("    {host}"));
}

/// Returns the hosts of the first play, and warnings about its pattern.
pub(crate) fn first_hosts(prepared: &Prepared) -> Result<(Vec<String>, Vec<String>), LoadError> {
    prepared.plays().next().map_or(Ok(Default::default()), |play| play_hosts(prepared, play))
}
