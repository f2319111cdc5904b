//! Choice of the run that `kup-play resume` continues if the user names none.

use std::collections::BTreeSet;
use std::io::IsTerminal;

use anyhow::{Result, anyhow, bail};
use serde_json::Value as Json;

use crate::cli::journals;
use crate::cli::options::common;
use crate::exit_code;
use crate::journal::{History, State, Store, Summary};
use crate::settings::Config;
use crate::terminal::{is_yes, on_one_line};
use crate::upgrade::procedures::Procedure;
use crate::upgrade::report::RunReport;
use kup_host::hinted;

/// A run to resume.
pub(crate) struct Choice {
    pub run: Summary,
    /// Description of the run, if the user has yet to confirm the choice.
    pub question: Option<String>,
}

/// Returns the latest unfinished run with this inventory. Without one, takes those with the default inventory, or else
/// all, if they belong to one cluster.
pub(crate) fn find(inventory: &[String], yes: bool) -> Result<Choice> {
    let (mut all, mut running, mut replaced) = (Vec::new(), None, None);
    let mut last_finished = None;
    for run in Store::find()?.runs()? {
        let run = run?;
        last_finished = (run.state == State::Finished).then(|| run.id.clone());
        journals::warn_if_unidentified(&run);
        match run.state {
            State::Running => running = Some(run.id),
            State::Finished => {
                let old = all.extract_if(.., |old| replaces(&run, old)).last();
                replaced = old.map(|old| (old, run.id)).or(replaced);
            }
            _ if is_read_only(&run) => {}
            _ => all.push(run),
        }
    }
    if let Some(id) = running.filter(|_| all.is_empty()) {
        bail!("nothing to resume: run {id} has not ended yet");
    }
    // A run that was refused, by a check or by the lock of another run, is not what the user wants to continue.
    if !all.iter().all(was_refused) {
        all.retain(|run| !was_refused(run));
    }
    let absolute = journals::absolute(inventory)?;
    let has = |run: &Summary| journals::has_inventory(run, &absolute);
    let mut found = match inventory {
        [] => with_default_inventory(all)?,
        _ => {
            all.retain(has);
            all
        }
    };
    let Some(latest) = found.pop() else {
        return Err(match (replaced, last_finished) {
            (Some((old, later)), _) if inventory.is_empty() || has(&old) => anyhow!(hinted!(
                "nothing to resume: run {later} has since completed what run {} began", old.id;
                hint: "name the run to continue it anyway"
            )),
            (_, Some(id)) if inventory.is_empty() => {
                anyhow!("your last run, {id}, has finished; {}", journals::none_with(inventory))
            }
            _ => journals::none_with(inventory),
        });
    };
    let Ok(history) = &latest.history else {
        // The error says which version can read it.
        return Ok(Choice { run: latest, question: None });
    };
    let is_other =
        |run: &Summary| run.history.as_ref().is_ok_and(|other| !history.is_of_same_cluster(other));
    let asks = std::io::stdin().is_terminal() && !yes;
    if found.iter().any(is_other) {
        found.push(latest);
        return choose(found, asks).map(|run| Choice { run, question: None });
    }
    let described = describe(&latest, history);
    if !asks {
        println!("{described}");
    }
    Ok(Choice { run: latest, question: asks.then_some(described) })
}

/// Fails unless the user confirms the run with this description.
pub(crate) fn confirm(described: &str) -> Result<()> {
    if !is_yes(&prompt(&format!("{described}\nType yes to continue it: "))?) {
        bail!(hinted!(
            "nothing was changed: not confirmed";
            hint: "name the run, or add --yes"
        ));
    }
    Ok(())
}

/// Returns whether a run is that of a command which leaves nothing to continue, such as `verify`.
fn is_read_only(run: &Summary) -> bool {
    let start = run.history.as_ref().ok().and_then(|history| history.start.as_ref());
    let playbook = start
        .filter(|start| start.options["of_command"] == true)
        .and_then(|start| start.playbooks.first());
    playbook.and_then(|path| path.file_name()?.to_str()).is_some_and(Procedure::is_read_only)
}

/// Fails if the journals of this machine show that the results of a run's tasks do not hold any more. That needs neither a
/// prompt nor a host; the resumed run asks the cluster before it takes the lock.
pub(crate) fn check_not_outdated(id: &str, history: &History, report: &RunReport) -> Result<()> {
    let fresh_command = report.fresh_start().command;
    if let Some(outdated) = report.facts.outdated.as_ref().filter(|outdated| outdated.is_final()) {
        bail!(
            hinted!("cannot resume run {id}: {outdated}"; hint: "{}", outdated.hint(&fresh_command))
        );
    }

    let store = Store::find()?;
    let is_rollback = |later: &Summary| {
        later.history.as_ref().is_ok_and(|other| {
            other.is_of_same_cluster(history) && RunReport::new(later, other).is_complete_rollback()
        })
    };

    let later = store.ids()?.into_iter().skip_while(|other| other != id).skip(1);
    match later.filter_map(|id| store.run(id).ok()).find(is_rollback) {
        Some(rollback) if report.is_upgrade() => bail!(hinted!(
            "cannot resume run {id}: run {} has rolled it back since", rollback.id;
            hint: "start a new upgrade: {fresh_command}"
        )),
        _ => Ok(()),
    }
}

/// Returns whether a finished run has done what an earlier one left undone: the same command, or an upgrade or rollback of
/// the whole cluster.
fn replaces(later: &Summary, earlier: &Summary) -> bool {
    let (Ok(done), Ok(undone)) = (&later.history, &earlier.history) else {
        return false;
    };
    let (Some(end), Some(start)) = (&done.start, &undone.start) else {
        return false;
    };
    if !done.is_of_same_cluster(undone) {
        return false;
    }
    let is_same = end.playbooks == start.playbooks
        && end.options == start.options
        && end.extra_vars == start.extra_vars;
    let moves = |run, history| RunReport::new(run, history).changes_versions();
    is_same || !is_partial(&end.options) && moves(earlier, undone) && moves(later, done)
}

/// Returns whether the options of a run select some of its hosts or tasks.
fn is_partial(options: &Json) -> bool {
    ["/common/limit", "/tags", "/skip_tags", "/start_at_task"].iter().any(|option| {
        let value = options.pointer(option);
        value.is_some_and(|value| {
            !value.is_null() && value.as_array().is_none_or(|list| !list.is_empty())
        })
    })
}

/// Returns whether a run has changed nothing, and has failed or could not lock its cluster.
fn was_refused(run: &Summary) -> bool {
    run.history.as_ref().is_ok_and(|history| {
        let is_locked_out = history.code == Some(exit_code::PARSE) && history.clusters.is_empty();
        let report = RunReport::new(run, history);
        let has_failed = history.code == Some(exit_code::FAILED) && report.changes_versions();
        (is_locked_out || has_failed) && !report.has_changes
    })
}

/// Returns the runs with the default inventory, or all if none has it.
fn with_default_inventory(all: Vec<Summary>) -> Result<Vec<Summary>> {
    let config = Config::load().map_err(|error| anyhow::anyhow!("{error}"))?;
    let sources = common::sources(&[], &config);
    let absolute = journals::absolute(&sources)?;
    let has = |run: &Summary| journals::has_inventory(run, &absolute);
    if !all.iter().any(has) {
        return Ok(all);
    }
    Ok(all.into_iter().filter(has).collect())
}

/// Asks which of the runs of several clusters or inventories to continue.
fn choose(found: Vec<Summary>, asks: bool) -> Result<Summary> {
    let list: String = found
        .iter()
        .filter_map(|run| Some(format!("  {}\n", describe(run, run.history.as_ref().ok()?))))
        .collect();
    // The cluster of a run that has not reached the API is unknown.
    let uids: BTreeSet<_> =
        found.iter().filter_map(|run| run.history.as_ref().ok()?.cluster_uid()).collect();
    let owners = if uids.len() > 1 { "clusters" } else { "inventories" };
    if !asks {
        bail!(hinted!(
            "cannot choose a run: several {owners} have unfinished ones:\n{}", list.trim_end();
            hint: "name the run, or its inventory with -i"
        ));
    }
    let answer = prompt(&format!(
        "{list}Several {owners} have unfinished runs. ID of the run to continue: "
    ))?;
    match answer.trim() {
        "" => bail!("nothing was changed: no run was chosen"),
        wanted => {
            let id = journals::one_of(found.iter().map(|run| run.id.clone()).collect(), wanted)?;
            found.into_iter().find(|run| run.id == id).ok_or_else(|| journals::none_with(&[]))
        }
    }
}

/// Returns the kind, the cluster and the ID of a run.
fn describe(run: &Summary, history: &History) -> String {
    let report = RunReport::new(run, history);
    let subject = match report.is_about_cluster() {
        true => report.subject(),
        false => format!("{}: {}", report.subject(), report.command),
    };
    let text =
        format!("{subject}, run {}, started {}, {}", run.id, report.started, report.result.word());
    on_one_line(&text).into_owned()
}

fn prompt(question: &str) -> Result<String> {
    let terminal = console::Term::stderr();
    terminal.write_str(&crate::terminal::escaped(question))?;
    Ok(terminal.read_line()?)
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;
    use crate::cli::options::playbook::Options;

    #[test]
    fn limit_and_tags_select_a_part_of_a_run() {
        use clap::Parser;
        let options = |arguments: &[&str]| {
            let words = ["kup-play", "upgrade.yml"].iter().chain(arguments);
            json!(Options::try_parse_from(words).expect("valid options"))
        };
        assert!(!is_partial(&options(&["-v"])));
        for part in
            [["--limit", "w1"], ["--tags", "a"], ["--skip-tags", "a"], ["--start-at-task", "a"]]
        {
            assert!(is_partial(&options(&part)), "{part:?}");
        }
    }
}
