//! `kup-play clean`: removes what runs have left on this machine and on the hosts.

use std::path::PathBuf;

use anyhow::Result;
use clap::Parser;

use crate::cli::error::{CommandError, CommandResult};
use crate::cli::journals;
use crate::cli::options::common::Common;
use crate::cli::options::playbook::{self, LockOptions};
use crate::cli::runner::procedure::{Assignment, Invocation};
use crate::journal::{History, State, Store};
use crate::upgrade::playbooks::builtin;

/// Removes the agents and downloaded binaries from hosts, and old journals from this machine.
#[derive(Debug, Parser)]
#[command(name = "kup-play clean", version, args_override_self = false)]
pub(super) struct Options {
    /// Delete the journals of runs that finished more than this many days ago
    #[arg(long, value_name = "DAYS", default_value_t = 90)]
    pub older_than: u32,

    /// Also delete the saved states and snapshots on the hosts, which a rollback needs
    #[arg(long)]
    pub backups: bool,

    /// Delete saved states and snapshots without a prompt
    #[arg(short, long, requires = "backups")]
    pub yes: bool,

    #[command(flatten)]
    pub common: Common,
}

pub(super) fn run(options: Options) -> CommandResult {
    if options.backups && options.common.inventory.is_empty() {
        let error = CommandError::from_options(
            "cannot delete the backups on the hosts: no inventory is given",
        );
        return Err(error.with_hint("add -i INVENTORY; clean does not take the one in ansible.cfg"));
    }
    if !options.common.is_listing() {
        clean_here(options.older_than, options.common.check)?;
    }
    // Without an inventory, only this machine is cleaned.
    if options.common.inventory.is_empty() {
        return Ok(());
    }
    let assignments = vec![
        Assignment::new("--backups", "clean_backups", options.backups),
        Assignment::new("--yes", "clean_confirm", options.yes),
    ];
    let options =
        playbook::Options::new("clean.yml".into(), options.common, LockOptions::default());
    Invocation::new(options, assignments).run()
}

fn clean_here(days: u32, check: bool) -> Result<()> {
    let store = Store::find()?;
    let limit = jiff::Timestamp::now() - jiff::SignedDuration::from_hours(24 * i64::from(days));
    let (mut deleted, mut used) = (0, Vec::new());
    for run in store.runs()? {
        let run = run?;
        journals::warn_if_unidentified(&run);
        let Ok(history) = &run.history else { continue };
        let is_old = history.begun_at().is_some_and(|begun| begun < limit);
        if run.state == State::Finished && is_old {
            deleted += 1;
            if !check {
                store.delete(&run.id)?;
            }
        } else {
            used.extend(playbooks(history));
        }
    }
    let copies = builtin::delete_unused(&used, check)?;
    let word = if check { "would delete" } else { "deleted" };
    println!("{word} {deleted} journals and {copies} old copies of the built-in playbooks");
    Ok(())
}

/// Returns the playbooks of a run, which `resume` may need.
fn playbooks(history: &History) -> Vec<PathBuf> {
    history.start.iter().flat_map(|start| start.playbooks.clone()).collect()
}
