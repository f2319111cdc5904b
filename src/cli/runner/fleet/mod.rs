//! Several clusters: `--clusters DIR`. Each cluster has an inventory of its own and a process of its own, so that no cluster sees
//! the variables of another.

mod children;
mod plan;
mod position;
mod precheck;
mod status;
mod table;
mod unfinished;
mod upgrade;
mod upgrade_log;

use std::ffi::OsString;
use std::path::{Path, PathBuf};
use std::process::{Command, ExitStatus, Output, Stdio};
use std::sync::{Mutex, PoisonError};
use std::{fs, io, thread};

use anyhow::{Context, Result, bail};
use clap::Args;
use serde::de::DeserializeOwned;

pub(crate) use self::position::print as print_position;
pub(crate) use self::precheck::precheck;
pub(crate) use self::status::status;
pub(crate) use self::upgrade::{Request, upgrade};
use crate::cli::error::{CommandResult, ErrorDocument, Reason, exit_with};
use crate::exit_code;
use crate::inventory::DirectoryEntry;
use crate::kubernetes::health::FleetPlan;
use crate::upgrade::inventory::cluster_name;

/// Number of clusters that are checked or upgraded at the same time.
const PARALLEL: usize = 4;

/// Selection of several clusters.
#[derive(Clone, Debug, Default, Args)]
pub(crate) struct FleetOptions {
    /// Directory with an inventory for each cluster, used instead of --inventory
    #[arg(long, value_name = "DIR", conflicts_with = "inventory")]
    pub clusters: Option<PathBuf>,

    /// Answer the process that works on all clusters
    #[arg(long, hide = true)]
    pub in_fleet: bool,

    /// Answer it with the precheck
    #[arg(long, hide = true)]
    pub fleet_precheck: bool,

    /// The plan of that process, as JSON
    #[arg(long, hide = true, value_parser = |text: &str| serde_json::from_str::<FleetPlan>(text))]
    pub fleet_plan: Option<FleetPlan>,

    /// A person has confirmed that plan
    #[arg(long, hide = true)]
    pub fleet_attended: bool,
}

fn plan_option(plan: &FleetPlan) -> String {
    format!("--fleet-plan={}", serde_json::json!(plan))
}

/// A cluster and the command for it.
struct Cluster {
    name: String,
    inventory: PathBuf,
}

/// Returns the clusters of a directory, sorted by name: each inventory file, and each directory. Warns about what it
/// leaves out.
fn clusters(directory: &Path) -> Result<Vec<Cluster>> {
    let failed = || format!("cannot read the clusters in {}", directory.display());
    let mut found = Vec::new();
    let paths = fs::read_dir(directory).with_context(failed)?.map(|entry| Ok(entry?.path()));
    let mut paths = paths.collect::<io::Result<Vec<_>>>().with_context(failed)?;
    paths.sort();
    for path in paths {
        let file = path.file_name().unwrap_or_default().to_string_lossy().into_owned();
        let name = match DirectoryEntry::from_path(&path) {
            DirectoryEntry::Inventory => {
                cluster_name(&[path.display().to_string()]).unwrap_or(file)
            }
            DirectoryEntry::DottedInventory => file,
            DirectoryEntry::Support => continue,
            DirectoryEntry::LeftOut(reason) => {
                eprintln!("[WARNING]: {} is left out: {reason}", path.display());
                continue;
            }
        };
        found.push(Cluster { name, inventory: path });
    }
    if found.is_empty() {
        bail!("no inventory found in {}", directory.display());
    }
    // Each cluster has a log with its name.
    let names: Vec<_> = found.iter().map(|cluster| cluster.name.clone()).collect();
    for cluster in &mut found {
        if names.iter().filter(|name| **name == cluster.name).count() > 1 {
            let file = cluster.inventory.file_name().unwrap_or_default();
            cluster.name = file.to_string_lossy().into_owned();
        }
    }
    found.sort_by(|a, b| a.name.cmp(&b.name));
    Ok(found)
}

impl Cluster {
    /// Returns the command of this process for the cluster. `options` replace those of the same name.
    fn command(&self, options: &[(&str, &str)]) -> io::Result<Command> {
        let is_replaced =
            |name: &str| name == "--clusters" || options.iter().any(|(own, _)| *own == name);
        let arguments = arguments_without(is_replaced);

        let mut command = Command::new(std::env::current_exe()?);
        command.args(arguments).arg("-i").arg(&self.inventory).stdin(Stdio::null());
        command.args(options.iter().flat_map(|(name, value)| [name, value]));
        Ok(command)
    }

    /// Runs the command for the cluster with these further arguments, and reads the JSON that it prints. The error has
    /// one line, for a table.
    fn ask<T: DeserializeOwned>(
        &self,
        options: &[(&str, &str)],
        arguments: &[&str],
    ) -> Result<T, Reason> {
        let command = self.command(&[options, &[("--format", "json")]].concat());
        let output = command.and_then(|mut command| command.args(arguments).output());
        let Output { stdout, stderr, .. } = output.map_err(Reason::new)?;

        if let Ok(ErrorDocument { reason, .. }) = serde_json::from_slice(&stdout) {
            let error = reason.error.lines().next().unwrap_or_default().to_owned();
            return Err(Reason { error, ..reason });
        }
        serde_json::from_slice(&stdout).map_err(|_| {
            let text = String::from_utf8_lossy(&stderr);
            Reason::new(text.lines().next().unwrap_or("it failed without a message"))
        })
    }
}

/// Returns the arguments of this process without some options that have a value.
fn arguments_without(is_left_out: impl Fn(&str) -> bool) -> Vec<OsString> {
    let mut arguments = Vec::new();
    let mut words = std::env::args_os().skip(1);
    while let Some(word) = words.next() {
        let text = word.to_string_lossy();
        if is_left_out(&text) {
            words.next();
        } else if !text.split_once('=').is_some_and(|(name, _)| is_left_out(name)) {
            arguments.push(word);
        }
    }
    arguments
}

/// Marks the reason of a cluster as an error, for a list in which other clusters have their results.
fn marked(reason: Reason) -> Reason {
    Reason { error: format!("ERROR! {}", reason.error), ..reason }
}

/// Runs a function for all clusters, a few at a time; returns the results in their order.
fn in_parallel<C: Sync, T: Send>(clusters: &[C], run: impl Fn(&C) -> T + Sync) -> Vec<T> {
    let next = Mutex::new(0);
    let results = Mutex::new(Vec::new());
    thread::scope(|scope| {
        for _ in 0..PARALLEL.min(clusters.len()) {
            scope.spawn(|| {
                loop {
                    let index = {
                        let mut next = next.lock().unwrap_or_else(PoisonError::into_inner);
                        *next += 1;
                        *next - 1
                    };
                    let Some(cluster) = clusters.get(index) else { return };
                    let result = run(cluster);
                    results.lock().unwrap_or_else(PoisonError::into_inner).push((index, result));
                }
            });
        }
    });
    let mut results = results.into_inner().unwrap_or_else(PoisonError::into_inner);
    results.sort_by_key(|(index, _)| *index);
    results.into_iter().map(|(_, result)| result).collect()
}

/// Passes an option that only lists or checks to each cluster of a directory, and ends with the highest exit code.
pub(crate) fn list(directory: &Path) -> CommandResult {
    let highest = clusters(directory)?.iter().try_fold(0, |highest, cluster| -> Result<u8> {
        println!("cluster {}", cluster.name);
        Ok(code(cluster.command(&[])?.status()?).max(highest))
    });
    exit_with(highest?)
}

fn code(status: ExitStatus) -> u8 {
    status.code().map_or(exit_code::FAILED, |code| code as u8)
}
