//! `kup-play runs` and `kup-play show`: reports from the journals.

use std::fmt::Write;
use std::io::IsTerminal;

use anyhow::Result;
use clap::Parser;
use serde_json::{Value as Json, json};

use crate::cli::error::{CommandError, CommandResult, Reason, exit_with};
use crate::cli::journals::Selection;
use crate::cli::journals::{absolute, has_inventory, none_with, warn_about_damage};
use crate::cli::options::Format;
use crate::journal::{History, Record, Store, Summary};
use crate::kubernetes::availability::Observation;
use crate::terminal::on_one_line;
use crate::upgrade::report::RunReport;

/// Lists the runs that have a journal, latest last.
#[derive(Debug, Parser)]
#[command(name = "kup-play runs", version)]
pub(super) struct ListOptions {
    /// Output format
    #[arg(long, value_enum, default_value_t = Format::Text)]
    pub format: Format,

    /// List only the runs with this inventory
    #[arg(short, long, value_name = "INVENTORY")]
    pub inventory: Vec<String>,
}

/// Shows the journal of a run.
#[derive(Debug, Parser)]
#[command(name = "kup-play show", version)]
pub(super) struct ShowOptions {
    #[command(flatten)]
    pub selection: Selection,
}

pub(super) fn list(options: ListOptions) -> CommandResult {
    exit_with(print_list(options.format, &absolute(&options.inventory)?)?)
}

/// Prints each run as soon as it is read, because there can be thousands.
fn print_list(format: Format, sources: &[String]) -> Result<u8> {
    let mut code = 0;
    let mut all = Vec::new();
    let mut is_empty = true;
    for run in Store::find()?.runs()? {
        let run = run?;
        if !sources.is_empty() && !has_inventory(&run, sources) {
            continue;
        }
        is_empty = false;
        let report = match &run.history {
            Ok(history) => Some((RunReport::new(&run, history), history)),
            Err(newer) => {
                code = CommandError::new(newer).report();
                None
            }
        };
        warn_about_damage(report.as_ref().and_then(|(report, _)| report.damage.as_ref()));
        match format {
            Format::Text => print!("{}", entry(&run, report.as_ref())),
            Format::Json => all.push(document(&run, report.as_ref())),
        }
    }
    if format == Format::Json {
        println!("{:#}", Json::Array(all));
    }
    if is_empty {
        eprintln!("{}", none_with(sources));
    }
    Ok(code)
}

/// Formats a run for the list. On a terminal, the cause of a failure is on a line of its own; programs get a line for
/// each run.
fn entry(run: &Summary, report: Option<&(RunReport, &History)>) -> String {
    let Some((report, history)) = report else {
        return format!("{}  {}\n", run.id, run.state.word());
    };
    let mut out = format!("{}  {:<11}  {}", run.id, run.state.word(), on_one_line(&report.line()));
    let nodes: Vec<_> = history.cordons.keys().map(|(_, node)| node.as_str()).collect();
    if !nodes.is_empty() {
        // Writing to a String cannot fail, here and below.
        let _ = write!(out, "  (still cordoned: {})", nodes.join(", "));
    }
    out.push('\n');
    if let Some(cause) = report.first_failure()
        && std::io::stdout().is_terminal()
    {
        let _ = writeln!(out, "    {}", on_one_line(&cause));
    }
    out
}

/// Returns a run for programs; `kup-play report --format json` has all of it.
fn document(run: &Summary, report: Option<&(RunReport, &History)>) -> Json {
    let Some((report, history)) = report else {
        let Reason { error, hint } =
            Reason::new(run.history.as_ref().err().map(ToString::to_string).unwrap_or_default());
        return json!({"id": run.id, "result": run.state, "error": error, "hint": hint});
    };
    let nodes: Vec<_> = history.cordons.keys().map(|(_, node)| node).collect();
    json!({
        "id": run.id, "result": run.state, "exit_code": report.exit_code, "progress": report.progress,
        "command": report.command, "kind": report.kind, "cluster": report.cluster, "operator": report.operator,
        "started": report.started, "ended": report.ended, "seconds": report.seconds,
        "from": report.from, "to": report.to, "failure": report.first_failure(), "still_cordoned": nodes,
        "next": report.next, "undo": report.undo,
    })
}

pub(super) fn show(options: ShowOptions) -> CommandResult {
    print!("{}", report(&options.selection)?);
    Ok(())
}

/// Returns the report about a run, or about the latest one.
fn report(selection: &Selection) -> Result<String> {
    let run = selection.find()?;
    let history = run.history?;
    let mut out = format!("run {}: {}\n", run.id, run.state.word());
    let mut records = history.records();
    for record in records.by_ref() {
        line(&mut out, &record?);
    }
    warn_about_damage(records.into_damage());
    for (_, node) in history.cordons.keys() {
        // Writing to a String cannot fail.
        let _ = writeln!(out, "node {node} is still cordoned by this run");
    }
    Ok(out)
}

fn line(out: &mut String, record: &Record) {
    let _ = match record {
        Record::Run(start) => {
            let playbooks: Vec<_> =
                start.playbooks.iter().map(|path| path.display().to_string()).collect();
            let cluster = match start.cluster.as_str() {
                "" => String::new(),
                name => format!(", cluster {}", on_one_line(name)),
            };
            writeln!(
                out,
                "{}  started by {} in {}: {}{cluster}",
                start.at,
                start.operator,
                on_one_line(&start.directory.display().to_string()),
                on_one_line(&playbooks.join(" "))
            )
        }
        Record::Resumed { at, operator, .. } => writeln!(out, "{at}  resumed by {operator}"),
        Record::Play { at, name, hosts } => {
            writeln!(out, "{at}  play '{}' on {}", on_one_line(name), hosts.join(", "))
        }
        Record::Begun { at, key, name, .. } => {
            let item = key.item.map(|item| format!(", item {}", item + 1)).unwrap_or_default();
            writeln!(out, "{at}    {}: '{}'{item} started", key.host, on_one_line(name))
        }
        Record::Task { at, key, name, status, .. } => {
            let status = serde_json::to_value(status).unwrap_or_default();
            let status = status.as_str().unwrap_or_default().replace('_', " ");
            writeln!(out, "{at}    {}: '{}' {status}", key.host, on_one_line(name))
        }
        Record::Cordoned { at, node, before, .. } => {
            let before = if *before { " (it already was)" } else { "" };
            writeln!(out, "{at}    cordoned node {node}{before}")
        }
        Record::Uncordoned { at, node, .. } => {
            writeln!(out, "{at}    restored the scheduling state of node {node}")
        }
        Record::Locked { at, cluster, .. } if cluster.is_empty() => {
            writeln!(out, "{at}    locked the cluster")
        }
        Record::Locked { at, cluster, .. } => {
            writeln!(out, "{at}    locked the cluster with the UID {cluster}")
        }
        Record::Note { at, text, .. } => writeln!(out, "{at}  {text}"),
        Record::End { at, code, error, .. } => {
            let error = error.as_ref().map(|text| format!(": {}", on_one_line(text)));
            writeln!(out, "{at}  finished with exit code {code}{}", error.unwrap_or_default())
        }
        Record::Services { at, observation } => {
            match serde::Deserialize::deserialize(observation) {
                Ok(Observation::Down { service }) => {
                    writeln!(out, "{at}    Service {service} has no ready pod")
                }
                Ok(Observation::AlreadyDown { service }) => {
                    writeln!(out, "{at}    Service {service} had no ready pod at the start")
                }
                Ok(Observation::Up { service }) => {
                    writeln!(out, "{at}    Service {service} has a ready pod again")
                }
                _ => Ok(()),
            }
        }
        Record::Ended { .. } | Record::Block { .. } => Ok(()),
    };
}
