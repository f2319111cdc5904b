//! Several clusters: `--clusters DIR` of `precheck` and `upgrade`. Each cluster has an inventory of its own
//! and a process of its own, so that no cluster sees the variables of another.

use std::fs::{self, File};
use std::io;
use std::os::unix::process::CommandExt;
use std::path::{Path, PathBuf};
use std::process::{Command, ExitStatus, Stdio};
use std::sync::mpsc::{RecvTimeoutError, channel};
use std::sync::{Arc, Mutex, PoisonError};
use std::thread;
use std::time::Duration;

use anyhow::{Context, Result, bail};
use clap::Args;
use rustix::process::{Pid, Signal, kill_process};
use serde_json::{Value as Json, json};
use tokio::runtime::Runtime;
use tokio::signal::unix::{SignalKind, signal};

use crate::cli::error::{CommandError, CommandResult, exit_with};
use crate::exit_code;
use crate::inventory::DirectoryEntry;
use crate::upgrade::inventory::cluster_name;
use crate::upgrade::precheck::Report;
use crate::upgrade::report::{failure_in_log, next_in_log};

/// Number of clusters that are checked or upgraded at the same time.
const PARALLEL: usize = 4;

/// Interval at which the position of each upgrade is printed.
const INTERVAL: Duration = Duration::from_secs(30);

/// Selection of several clusters.
#[derive(Clone, Debug, Default, Args)]
pub(crate) struct FleetOptions {
    /// Directory with an inventory for each cluster, used instead of --inventory
    #[arg(long, value_name = "DIR", conflicts_with = "inventory")]
    pub clusters: Option<PathBuf>,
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

/// Options that are set for each cluster.
const REPLACED: [&str; 2] = ["--clusters", "--format"];

/// Returns the arguments of this process for one cluster.
fn arguments(cluster: &Cluster, additional: &[&str]) -> Vec<std::ffi::OsString> {
    let mut arguments = Vec::new();
    let mut words = std::env::args_os().skip(1);
    while let Some(word) = words.next() {
        let text = word.to_string_lossy();
        if REPLACED.contains(&&*text) {
            words.next();
        } else if !text.split_once('=').is_some_and(|(name, _)| REPLACED.contains(&name)) {
            arguments.push(word);
        }
    }
    arguments.extend(["-i".into(), cluster.inventory.clone().into()]);
    arguments.extend(additional.iter().map(Into::into));
    arguments
}

fn command(cluster: &Cluster, additional: &[&str]) -> io::Result<Command> {
    let mut command = Command::new(std::env::current_exe()?);
    command.args(arguments(cluster, additional)).stdin(Stdio::null());
    Ok(command)
}

/// Runs a function for all clusters of a wave, a few at a time; returns the results in their order.
fn in_parallel<T: Send>(clusters: &[Cluster], run: impl Fn(&Cluster) -> T + Sync) -> Vec<T> {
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
        Ok(code(command(cluster, &[])?.status()?).max(highest))
    });
    exit_with(highest?)
}

fn code(status: ExitStatus) -> u8 {
    status.code().map_or(exit_code::FAILED, |code| code as u8)
}

/// Checks all clusters of a directory and prints one table, or one JSON document.
pub(crate) fn precheck(directory: &Path, as_json: bool) -> CommandResult {
    let clusters = clusters(directory)?;
    let reports = in_parallel(&clusters, |cluster| -> Result<Report> {
        let output = command(cluster, &["--format", "json"])?.stderr(Stdio::piped()).output()?;
        serde_json::from_slice(&output.stdout).map_err(|_| {
            let text = String::from_utf8_lossy(&output.stderr);
            let error = text.lines().find(|line| line.starts_with("ERROR!"));
            let error = error.or_else(|| text.lines().next());
            anyhow::anyhow!("{}", error.unwrap_or("the check failed without a message"))
        })
    });
    let failed =
        reports.iter().any(|report| !report.as_ref().is_ok_and(|report| report.errors == 0));
    if as_json {
        let entry = |(cluster, report): (&Cluster, &Result<Report>)| match report {
            Ok(report) => json!({"cluster": cluster.name, "report": report}),
            Err(error) => json!({"cluster": cluster.name, "error": error.to_string()}),
        };
        println!("{:#}", clusters.iter().zip(&reports).map(entry).collect::<Json>());
    } else {
        print!("{}", table(&clusters, &reports));
    }
    if failed { Err(CommandError::FINDINGS) } else { Ok(()) }
}

fn table(clusters: &[Cluster], reports: &[Result<Report>]) -> String {
    let width =
        clusters.iter().map(|cluster| cluster.name.chars().count()).max().unwrap_or(0).max(7);
    let mut text = format!(
        "{:width$}  {:10} {:10} {:>5} {:>6} {:>8}  first error\n",
        "cluster", "from", "to", "hosts", "errors", "warnings"
    );
    for (cluster, report) in clusters.iter().zip(reports) {
        let line = match report {
            Ok(report) => {
                let first = report.findings.iter().find(|finding| finding.stops());
                let first = first.map(|finding| format!("{}: {}", finding.id, finding.object));
                format!(
                    "{:width$}  {:10} v{:9} {:>5} {:>6} {:>8}  {}",
                    cluster.name,
                    report.version.as_deref().unwrap_or("unknown"),
                    report.target,
                    report.hosts.len(),
                    report.errors,
                    report.warnings,
                    first.unwrap_or_default()
                )
            }
            Err(error) => format!("{:width$}  {error}", cluster.name),
        };
        text += line.trim_end();
        text.push('\n');
    }
    text
}

/// Upgrades all clusters of a directory in waves: the first one, then several at a time. Stops after a wave
/// with a failure.
pub(crate) fn upgrade(directory: &Path, is_check: bool) -> CommandResult {
    exit_with(waves(directory, is_check)?)
}

fn waves(directory: &Path, is_check: bool) -> Result<u8> {
    let clusters = clusters(directory)?;
    // A check keeps the logs of the last upgrade.
    let logs = directory.join(if is_check { "logs/check" } else { "logs" });
    fs::create_dir_all(&logs).with_context(|| format!("cannot create {}", logs.display()))?;
    let children = Children::new()?;
    let (first, others) = clusters.split_at(1);
    for wave in std::iter::once(first).chain(others.chunks(PARALLEL)) {
        let names: Vec<_> = wave.iter().map(|cluster| cluster.name.as_str()).collect();
        println!("{} {}", if is_check { "checking" } else { "upgrading" }, names.join(", "));
        let code = run_wave(wave, &logs, &children, is_check)?;
        if code != 0 {
            let left = clusters
                .iter()
                .skip_while(|cluster| cluster.name != names[names.len() - 1])
                .skip(1);
            let left: Vec<_> = left.map(|cluster| cluster.name.as_str()).collect();
            if !left.is_empty() {
                println!("not started: {}", left.join(", "));
            }
            return Ok(code);
        }
    }
    Ok(0)
}

/// Upgrades some clusters at the same time, and prints what happens to each; returns the highest exit code.
fn run_wave(wave: &[Cluster], logs: &Path, children: &Children, is_check: bool) -> Result<u8> {
    let running = Mutex::new(wave.iter().collect::<Vec<_>>());
    let running = || running.lock().unwrap_or_else(PoisonError::into_inner);
    let (end, ended) = channel::<()>();
    let results = thread::scope(|scope| {
        scope.spawn(move || {
            while ended.recv_timeout(INTERVAL) == Err(RecvTimeoutError::Timeout) {
                for cluster in running().iter() {
                    println!("{}: {}", cluster.name, position(&cluster.log(logs)));
                }
            }
        });
        let results = in_parallel(wave, |cluster| {
            let result = run_logged(cluster, logs, children);
            running().retain(|other| other.name != cluster.name);
            if let Ok(status) = &result {
                println!("{}", cluster.result(*status, logs, is_check));
            }
            result
        });
        drop(end);
        results
    });
    results.into_iter().try_fold(0, |highest, status| Ok(code(status?).max(highest)))
}

/// Returns the last line with a time in the log of an upgrade: what it does, or did last.
fn position(log: &Path) -> String {
    let text = fs::read_to_string(log).unwrap_or_default();
    let has_time = |line: &&str| {
        let time = line.split_whitespace().next().unwrap_or_default();
        time.contains(':') && time.chars().all(|c| c == ':' || c.is_ascii_digit())
    };
    let line = text.lines().rfind(has_time).unwrap_or("starting");
    line.split_whitespace().collect::<Vec<_>>().join(" ")
}

impl Cluster {
    fn log(&self, logs: &Path) -> PathBuf {
        logs.join(format!("{}.log", self.name))
    }

    /// Describes the result of an upgrade, with the reason of a failure.
    fn result(&self, status: ExitStatus, logs: &Path, is_check: bool) -> String {
        if status.success() {
            return format!("{} is {}", self.name, if is_check { "checked" } else { "upgraded" });
        }
        let log = self.log(logs);
        let text = fs::read_to_string(&log).unwrap_or_default();
        let reason = failure_in_log(&text).unwrap_or_else(|| "the log is empty".to_owned());
        let next: String =
            next_in_log(&text).iter().map(|line| format!("  {}\n", line.trim_start())).collect();
        format!("{} failed ({status}): {reason}\n{next}  log: {}", self.name, log.display())
    }
}

/// Processes of the clusters that are being upgraded. Signals to this process are passed on to them, so that they
/// finish their running tasks.
struct Children {
    running: Arc<Mutex<Vec<Pid>>>,
    _runtime: Runtime,
}

impl Children {
    fn new() -> io::Result<Self> {
        let running = Arc::new(Mutex::new(Vec::new()));
        let runtime =
            tokio::runtime::Builder::new_multi_thread().worker_threads(1).enable_all().build()?;
        let guard = runtime.enter();
        for kind in [SignalKind::interrupt(), SignalKind::terminate(), SignalKind::hangup()] {
            let mut signals = signal(kind)?;
            let running: Arc<Mutex<Vec<Pid>>> = running.clone();
            runtime.spawn(async move {
                while signals.recv().await.is_some() {
                    println!("stopping after the running tasks; another Ctrl-C stops at once");
                    for child in running.lock().unwrap_or_else(PoisonError::into_inner).iter() {
                        // A process that has just ended needs no signal.
                        let _ = kill_process(*child, Signal::INT);
                    }
                }
            });
        }
        drop(guard);
        Ok(Self { running, _runtime: runtime })
    }

    /// Runs a command to its end.
    fn run(&self, command: &mut Command) -> io::Result<ExitStatus> {
        let running = || self.running.lock().unwrap_or_else(PoisonError::into_inner);
        // In a group of its own, the process does not get the terminal's signals twice.
        let mut child = command.process_group(0).spawn()?;
        let pid = Pid::from_child(&child);
        running().push(pid);
        let ended = child.wait();
        running().retain(|known| *known != pid);
        ended
    }
}

/// Runs the command for a cluster with its output in a log file.
fn run_logged(cluster: &Cluster, logs: &Path, children: &Children) -> Result<ExitStatus> {
    let path = cluster.log(logs);
    let log = File::create(&path).with_context(|| format!("cannot write {}", path.display()))?;
    let mut command = command(cluster, &[])?;
    Ok(children.run(command.stdout(log.try_clone()?).stderr(log))?)
}
