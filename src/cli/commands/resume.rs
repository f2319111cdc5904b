//! `kup-play resume`: continues a run that failed, was interrupted or was killed.

use std::io::IsTerminal;

use anyhow::{Context, Result, bail};
use clap::{Parser, ValueEnum, ValueHint};
use clap_complete::ArgValueCompleter;
use serde::Deserialize;

use crate::cli::error::CommandResult;
use crate::cli::journals;
use crate::cli::journals::unfinished_run::{self, Choice};
use crate::cli::options::completers;
use crate::cli::options::extra_vars;
use crate::cli::options::playbook::{LockOptions, Options as PlaybookOptions};
use crate::cli::runner::{journal_start, playbook, resume_variables};
use crate::engine::Prepared;
use crate::journal::{self, History, Progress, Record, Recording, Start, State, Store, Unfinished};
use crate::upgrade::cluster::lock::Resumption;
use crate::upgrade::report::RunReport;
use crate::upgrade::state::pending_restore;
use crate::vars::{Layer, node_of};
use kup_host::hinted;
use kup_host::module_utils::args::Flag;

/// Resumes a run at the hosts and tasks where it stopped.
#[derive(Debug, Parser)]
#[command(name = "kup-play resume", version)]
pub(super) struct Options {
    /// ID of the run, or a prefix of it [default: the latest unfinished run of the inventory]
    #[arg(value_name = "RUN", add = ArgValueCompleter::new(completers::unfinished_runs))]
    pub run: Option<String>,

    /// Continue the latest unfinished run with this inventory; may be repeated
    #[arg(short, long, value_name = "INVENTORY", conflicts_with = "run", value_hint = ValueHint::AnyPath)]
    pub inventory: Vec<String>,

    /// Continue the latest unfinished run without a prompt
    #[arg(short, long)]
    pub yes: bool,

    /// Decision for tasks whose result is unknown and that are unsafe to repeat
    #[arg(long, value_enum, default_value = "ask", value_name = "ACTION")]
    pub in_doubt: InDoubt,

    /// Resume although playbooks or other files have changed since the run began, or the cluster was created again
    #[arg(long)]
    pub changed: bool,

    /// Resume although lines of the journal cannot be read; the tasks that they recorded run again
    #[arg(long)]
    pub damaged: bool,

    /// Extra variables: secrets that the journal does not keep, or new values, which later resumes keep
    #[arg(short, long, value_name = "VARS")]
    pub extra_vars: Vec<String>,

    #[command(flatten)]
    pub lock: LockOptions,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, ValueEnum)]
pub(super) enum InDoubt {
    /// Ask on the terminal; refuse to resume if there is none
    #[value(name = "ask")]
    Prompt,
    /// Run these tasks again
    Run,
    /// Treat these tasks as done
    Skip,
}

pub(super) fn run(options: Options) -> CommandResult {
    let (resumed, recording) = prepare(&options)?;
    playbook::run_with_journal(&resumed, |prepared| {
        continue_recording(recording, prepared, &options).map(Some)
    })
}

fn prepare(options: &Options) -> Result<(PlaybookOptions, Recording)> {
    let Choice { run, question } = match options.run.as_deref() {
        Some(id) => Choice { run: journals::with_id(id)?, question: None },
        None => unfinished_run::find(&options.inventory, options.yes)?,
    };
    let history = run.history?;
    if run.state == State::Finished {
        bail!("cannot resume run {}: it has finished", run.id);
    }
    let id = run.id;
    let report = RunReport::before_end(&history, run.state, None);
    unfinished_run::check_not_outdated(&id, &history, &report)?;
    match history.damage()? {
        Some(damage) if !options.damaged => bail!(hinted!(
            "cannot resume run {id}: {damage}\ntasks that these lines recorded would run again";
            hint: "see what is left with 'kup-play show {id}', then resume with --damaged"
        )),
        damage => journals::warn_about_damage(damage),
    }
    // The journal is locked from here on, so the state read now is final.
    let mut recording =
        Store::find()?.reopen(&id).with_context(|| format!("cannot resume run {id}"))?;
    let start = recording.history.start.clone();
    let start = start
        .with_context(|| format!("cannot resume run {id}: its journal has no first record"))?;
    std::env::set_current_dir(&start.directory)
        .with_context(|| start.directory.display().to_string())?;
    match options.changed {
        true => recording.history.clusters.clear(),
        false => check_files(&start)?,
    }
    let mut resumed = journal_start::options(&start)?;
    let earlier = &recording.history.resumed_with;
    resumed.common.extra_vars.extend(earlier.extra_vars.iter().chain(&options.extra_vars).cloned());
    resumed.lock = options.lock.clone();
    check_extra_vars(&start, options)?;
    resumed.resumption = Some(resumption(&recording.history, &start, &report, options)?);

    if let Some(question) = question {
        unfinished_run::confirm(&question)?;
    }
    for line in resume_variables::describe(earlier, &options.extra_vars)? {
        println!("{line}");
    }
    Ok((resumed, recording))
}

/// Returns what the run compares with the cluster before its first change.
fn resumption(
    history: &History,
    start: &Start,
    report: &RunReport,
    options: &Options,
) -> Result<Resumption> {
    let first = extra_vars::parse_quietly(&start.extra_vars)?;
    let given = extra_vars::parse_quietly(&options.extra_vars)?;
    let restore = pending_restore(history, |name| is_on(&first, name), |name| is_on(&given, name));
    Ok(Resumption {
        since: start.at.parse().context("cannot read the time at which the run began")?,
        fresh_command: report.fresh_start().command,
        restore: restore.context("cannot read the journal of the run")?,
    })
}

/// Returns whether extra variables set a setting to true.
fn is_on(variables: &Layer, setting: &str) -> bool {
    let value = variables.get(setting).and_then(node_of);
    value.is_some_and(|node| matches!(Flag::deserialize(node.to_json()), Ok(Flag(true))))
}

/// Decides on tasks with an unknown result, and records that the run is resumed.
fn continue_recording(
    mut recording: Recording,
    prepared: &Prepared,
    options: &Options,
) -> Result<Recording> {
    let mut progress =
        prepared.progress(&recording.history).context("cannot read the journal of the run")?;
    let decisions = settle_in_doubt(&mut progress, options.in_doubt)?;
    let variables = resume_variables::to_record(&options.extra_vars, prepared)?;
    let (at, operator, version) = (journal::now(), journal::operator(), journal::FORMAT);
    let accepted = recording.history.start.as_ref().filter(|_| options.changed);
    let files = accepted
        .map(|start| start.files.iter().filter_map(|file| journal::hash_of(&file.path)).collect());
    recording.journal.put(&Record::Resumed { at, operator, version, variables, files });
    for decision in &decisions {
        recording.journal.put(decision);
    }
    let (id, done) = (recording.journal.id(), progress.count_done());
    let but = match progress.count_undone() {
        0 => "",
        _ => ", except those in a block that failed",
    };
    println!("Resuming run {id}: {done} completed tasks are not run again{but}");
    recording.progress = progress;
    Ok(recording)
}

/// Fails if a file of the run has changed: tasks are identified by their position in the playbooks,
/// and completed tasks depended on the contents of the files.
fn check_files(start: &Start) -> Result<()> {
    let changed: Vec<_> = start
        .files
        .iter()
        .filter(|file| journal::hash_of(&file.path).as_ref() != Some(*file))
        .map(|file| file.path.display().to_string())
        .collect();
    if changed.is_empty() {
        return Ok(());
    }
    bail!(hinted!(
        "cannot resume: files have changed since the run began: {}\ntasks are identified by their position in the \
         playbooks, and completed tasks used the previous contents", changed.join(", ");
        hint: "resume with --changed if the changes are intended, otherwise run the playbook from the beginning"
    ))
}

fn check_extra_vars(start: &Start, options: &Options) -> Result<()> {
    let variables = extra_vars::parse(&options.extra_vars)?;
    let missing: Vec<_> =
        start.withheld.iter().filter(|name| !variables.contains_key(*name)).cloned().collect();
    if missing.is_empty() {
        return Ok(());
    }
    bail!(hinted!(
        "cannot resume: the journal does not keep secrets";
        hint: "pass these extra variables again with -e: {}", missing.join(", ")
    ))
}

/// Decides on tasks that are unsafe to repeat and whose result is unknown. Returns the records of
/// those that are treated as done.
fn settle_in_doubt(progress: &mut Progress, in_doubt: InDoubt) -> Result<Vec<Record>> {
    let mut decisions = Vec::new();
    for task in progress.in_doubt() {
        let skip = match in_doubt {
            InDoubt::Run => false,
            InDoubt::Skip => true,
            InDoubt::Prompt if std::io::stdin().is_terminal() => confirm_skip(&task)?,
            InDoubt::Prompt => bail!(hinted!(
                "{}", describe(&task);
                hint: "check the host, then resume with --in-doubt run (run the task again) or --in-doubt skip (treat \
                       it as done)"
            )),
        };
        if skip {
            decisions.extend(progress.assume_done(&task.key));
        }
    }
    Ok(decisions)
}

fn describe(task: &Unfinished) -> String {
    let Unfinished { key, name, module, ended, .. } = task;
    let what = if *ended {
        "ended, but its result is secret and was not recorded; running it again may do harm"
    } else {
        "did not complete, so its result is unknown; \
         running it again may do harm"
    };
    format!("'{name}' ({module}, {}) on {} {what}", key.task, key.host)
}

/// Asks whether to skip the task; returns true to treat it as done.
fn confirm_skip(task: &Unfinished) -> Result<bool> {
    let terminal = console::Term::stderr();
    loop {
        let question = format!("{}\nrun it (a)gain, (s)kip it, or s(t)op? ", describe(task));
        let answer = terminal
            .write_str(&crate::terminal::escaped(&question))
            .and_then(|()| terminal.read_line());
        match answer?.trim() {
            "a" | "again" => return Ok(false),
            "s" | "skip" => return Ok(true),
            "t" | "stop" => bail!("stopped"),
            _ => {}
        }
    }
}
