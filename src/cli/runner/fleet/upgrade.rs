//! `kup-play upgrade --clusters`: the plan, one prompt, the waves, and a table of the results.

use std::collections::BTreeMap;
use std::fs::File;
use std::io::{self, IsTerminal, Write};
use std::path::{Path, PathBuf};
use std::process::Stdio;
use std::sync::mpsc::{RecvTimeoutError, channel};
use std::sync::{Mutex, PoisonError};
use std::thread;
use std::time::Duration;

use anyhow::{Context, Result};
use jiff::{SignedDuration, Timestamp};
use serde_json::json;

use super::children::Children;
use super::plan::{Member, Plan};
use super::table::{cell, table};
use super::upgrade_log::{self, Report};
use super::{
    PARALLEL, arguments_without, clusters, code, in_parallel, plan_option, position, precheck,
};
use crate::cli::error::{CommandError, CommandResult, exit_with};
use crate::exit_code;
use crate::kubernetes::health::FleetPlan;
use crate::kubernetes::run_result::{End, Work};
use crate::report::duration;
use crate::terminal::is_yes;
use crate::upgrade::options::{quoted, repeated_options};
use crate::upgrade::path::TargetVersion;
use crate::upgrade::waves::position::State;
use crate::upgrade::waves::{self, Earlier, Obstacle, Versions};
use kup_host::private_directory::{self, Own, pattern_for};
use kup_host::version::Version;

/// Interval at which the position of each upgrade is printed.
const INTERVAL: Duration = Duration::from_secs(30);
/// Number of looks at an earlier wave that is not healthy, and the pause between them: a pod can be restarting.
const LOOKS: usize = 4;
const PAUSE: Duration = Duration::from_secs(5);

/// The options that concern the whole fleet.
#[derive(Default)]
pub(crate) struct Request {
    /// `None` for the second of two steps.
    pub target: Option<TargetVersion>,
    pub is_soak: bool,
    pub is_check: bool,
    pub is_confirmed: bool,
    /// False if the tags leave the installation out. No cluster then waits for another.
    pub installs: bool,
    /// False if the tags leave the precheck out.
    pub has_precheck: bool,
    /// Values of `-e`.
    pub variables: Vec<String>,
}

impl Request {
    /// Returns the version of the parts that this upgrade changes.
    pub(super) fn reached(&self, versions: Versions) -> Version {
        if self.is_soak { versions.control_plane } else { versions.oldest }
    }
}

/// The result of a cluster's upgrade.
struct Ended {
    code: u8,
    report: Report,
}

struct Fleet<'a> {
    plan: &'a Plan,
    request: &'a Request,
    record: FleetPlan,
    logs: PathBuf,
    children: Children,
    /// By the name of the cluster.
    ended: BTreeMap<String, Ended>,
}

/// Upgrades all clusters of a directory in waves. Starts no more after a failure.
pub(crate) fn upgrade(directory: &Path, request: &Request) -> CommandResult {
    let plan = Plan::read(clusters(directory)?, request)?;
    print!("{}", plan.text());
    if plan.members().all(|(_, member)| member.is_ahead()) {
        return Err(CommandError::from_options(
            "cannot upgrade: all clusters have a later version",
        )
        .with_hint("check --to"));
    }
    if !request.is_confirmed && !request.is_check {
        confirm(&plan, request)?;
    }

    // A check keeps the logs of the last upgrade.
    let logs = directory.join(if request.is_check { "logs/check" } else { "logs" });
    let names = plan.members().map(|(_, member)| pattern_for(&log_name(&member.cluster.name)));
    let names: Vec<_> = names.collect();
    let patterns: Vec<_> = names.iter().map(String::as_str).collect();
    private_directory::create(&logs, Own::Files(&patterns))
        .with_context(|| format!("cannot create {}", logs.display()))?;
    let children = Children::new().context("cannot handle signals")?;
    let mut fleet = Fleet {
        plan: &plan,
        request,
        record: plan.record(),
        logs,
        children,
        ended: BTreeMap::new(),
    };
    let code = fleet.run();

    print!("\n{}", fleet.results());
    let code = code?;
    if code != 0 && !request.is_check {
        println!("next: {}  # continues, once the cause is fixed", repetition(&plan, request));
    }
    exit_with(code)
}

/// Returns the command that continues the upgrade, with the exact version if all clusters get the same.
fn repetition(plan: &Plan, request: &Request) -> String {
    let version = plan.common_version().filter(|_| request.target.is_some());
    let variables = repeated_options(&json!({"extra_vars": request.variables}));
    let words = arguments_without(|name| {
        ["-e", "--extra-vars"].contains(&name) || name == "--to" && version.is_some()
    });

    // Other variables than those in `variables` can be secrets.
    let words =
        words.iter().map(|word| word.to_string_lossy()).filter(|word| !word.starts_with("-e"));
    let words: Vec<_> = words.map(|word| quoted(&word)).collect();
    let to = version.map(|version| format!(" --to {version}")).unwrap_or_default();
    format!("kup-play {}{to}{variables}", words.join(" "))
}

fn log_name(cluster: &str) -> String {
    format!("{cluster}.log")
}

fn confirm(plan: &Plan, request: &Request) -> CommandResult {
    if !io::stdin().is_terminal() {
        return Err(CommandError::from_options(
            "cannot ask about several clusters without a terminal: add --yes",
        ));
    }
    if request.installs && request.has_precheck {
        println!("checking the clusters");
        println!("{}", precheck::preview(plan, request));
    }

    print!("The clusters will be upgraded in this order. Type yes to continue: ");
    let mut answer = String::new();
    io::stdout()
        .flush()
        .and_then(|()| io::stdin().read_line(&mut answer))
        .context("cannot read from the terminal")?;
    if is_yes(&answer) {
        return Ok(());
    }
    println!("Nothing was changed: not confirmed");
    Err(CommandError::exit(exit_code::FAILED))
}

impl<'a> Fleet<'a> {
    /// Returns the exit code.
    fn run(&mut self) -> Result<u8> {
        for index in 0..self.plan.waves.len() {
            let starts = self.await_earlier(index);
            if self.children.is_stopped() {
                return Ok(exit_code::INTERRUPTED);
            }
            let starts = match starts {
                Ok(starts) => starts,
                Err(obstacle) => {
                    eprintln!(
                        "ERROR! cannot start wave {}: {obstacle}",
                        self.plan.wave_name(index)
                    );
                    if let Obstacle::Unhealthy { .. } = obstacle {
                        eprintln!(
                            "hint: repair it, or list the objects in its health_ignore, and run the command again"
                        );
                    }
                    return Ok(exit_code::FAILED);
                }
            };

            for batch in starts.chunks(PARALLEL) {
                match self.run_batch(batch)? {
                    0 if self.children.is_stopped() => return Ok(exit_code::INTERRUPTED),
                    0 => {}
                    code => return Ok(code),
                }
            }
        }
        Ok(0)
    }

    /// Waits until a wave can start. Returns its clusters with their versions, or the reason why it cannot.
    fn await_earlier(&self, index: usize) -> Result<Vec<(&'a Member, Option<Version>)>, Obstacle> {
        let wave: Vec<_> =
            self.plan.waves[index].iter().filter(|member| !member.is_ahead()).collect();
        let waiting: Vec<_> =
            wave.iter().filter(|member| !member.is_current(self.request)).collect();
        if index == 0 || waiting.is_empty() || self.request.is_check || !self.request.installs {
            return Ok(wave.iter().map(|member| (*member, member.version)).collect());
        }

        let before: Vec<_> = self.plan.waves[..index].iter().flatten().collect();
        let choose = |earlier: &[Earlier]| -> Result<Vec<_>, Obstacle> {
            wave.iter().map(|member| Ok((*member, self.choose(member, earlier)?))).collect()
        };
        let delay = SignedDuration::from_secs(
            waiting.iter().map(|member| member.position.delay).max().unwrap_or(0),
        );
        if !self.plan.has_waves && delay.is_zero() {
            return choose(&[]);
        }

        let earlier = self.read_healthy(&before)?;
        let starts = choose(&earlier)?;
        let Some(end) = waves::end_of_delay(&earlier, delay).filter(|end| *end > Timestamp::now())
        else {
            return Ok(starts);
        };
        println!("wave {} starts at {}", self.plan.wave_name(index), end.strftime("%F %T UTC"));
        while Timestamp::now() < end && !self.children.is_stopped() {
            self.children.sleep(end.duration_since(Timestamp::now()).unsigned_abs().min(INTERVAL));
        }
        if self.children.is_stopped() { Ok(starts) } else { choose(&self.read_healthy(&before)?) }
    }

    /// Applies the rule of waves to what the earlier ones run now.
    fn choose(&self, member: &Member, earlier: &[Earlier]) -> Result<Option<Version>, Obstacle> {
        if !self.plan.has_waves || member.is_current(self.request) {
            return Ok(member.version);
        }
        let own = match member.versions() {
            Some(own) => own,
            None => self.read(member)?.versions,
        };
        let target = member.version.map(TargetVersion::Exact).or(self.request.target);
        waves::choose(target.unwrap_or(TargetVersion::Exact(own.newest)), own, earlier)
    }

    fn read_healthy(&self, members: &[&Member]) -> Result<Vec<Earlier>, Obstacle> {
        in_parallel(members, |member| {
            let mut state = self.read(member)?;
            for _ in 1..LOOKS {
                if !state.problems.is_empty() && !self.children.is_stopped() {
                    self.children.sleep(PAUSE);
                    state = self.read(member)?;
                }
            }
            let name = member.cluster.name.clone();
            if !state.problems.is_empty() {
                return Err(Obstacle::Unhealthy { cluster: name, problems: state.problems });
            }

            Ok(Earlier {
                name,
                version: self.request.reached(state.versions),
                since: state.since.unwrap_or_else(Timestamp::now),
            })
        })
        .into_iter()
        .collect()
    }

    fn read(&self, member: &Member) -> Result<State, Obstacle> {
        let position = position::read(&member.cluster, Some(&self.record))
            .map_err(|reason| super::marked(reason).error);
        position
            .and_then(|position| position.state)
            .map_err(|reason| Obstacle::Unknown { cluster: member.cluster.name.clone(), reason })
    }

    /// Upgrades some clusters at the same time, and prints what happens to each. Returns the highest exit code.
    fn run_batch(&mut self, batch: &[(&Member, Option<Version>)]) -> Result<u8> {
        let names: Vec<_> = batch.iter().map(|(member, _)| member.cluster.name.clone()).collect();
        let doing = match self.request {
            Request { is_check: true, .. } => "checking",
            Request { installs: true, .. } => "upgrading",
            Request { .. } => "working on",
        };
        println!("{doing} {}", names.join(", "));

        let running = Mutex::new(names.clone());
        let running = || running.lock().unwrap_or_else(PoisonError::into_inner);
        let (end, has_ended) = channel::<()>();
        let fleet = &*self;
        let results = thread::scope(|scope| {
            scope.spawn(move || {
                while has_ended.recv_timeout(INTERVAL) == Err(RecvTimeoutError::Timeout) {
                    for name in running().iter() {
                        println!("{name}: {}", upgrade_log::position(&fleet.log(name)));
                    }
                }
            });
            let results = in_parallel(batch, |(member, version)| {
                let result = fleet.run_cluster(member, *version);
                running().retain(|name| *name != member.cluster.name);
                result
            });
            drop(end);
            results
        });

        for (name, result) in names.into_iter().zip(results) {
            self.ended.extend(result?.map(|ended| (name, ended)));
        }
        Ok(self.ended.values().map(|ended| ended.code).max().unwrap_or(0))
    }

    /// Runs the command for a cluster with its output in a log file. Returns `None` if a signal came first.
    fn run_cluster(&self, member: &Member, version: Option<Version>) -> Result<Option<Ended>> {
        let name = &member.cluster.name;
        let version =
            version.filter(|_| self.request.target.is_some()).map(|version| version.to_string());
        let options: Vec<_> = version
            .iter()
            .map(|version| ("--to", version.as_str()))
            .chain([("--format", "json")])
            .collect();
        let mut command = member.cluster.command(&options)?;
        command.arg(plan_option(&self.record));
        if !self.request.is_confirmed {
            command.args(["--yes", "--fleet-attended"]);
        }

        let path = self.log(name);
        let log =
            File::create(&path).with_context(|| format!("cannot write {}", path.display()))?;
        let Some(output) = self.children.run(command.stdout(Stdio::piped()).stderr(log))? else {
            return Ok(None);
        };
        let report: Report = serde_json::from_slice(&output.stdout).unwrap_or_default();
        let ended = Ended { code: code(output.status), report };
        match output.status.success() {
            true => println!("{name} is {}", self.word_for(&ended)),
            false => println!("{name} failed ({}): {}", output.status, ended.report.failure(&path)),
        }
        Ok(Some(ended))
    }

    fn log(&self, cluster: &str) -> PathBuf {
        self.logs.join(log_name(cluster))
    }

    fn word_for(&self, ended: &Ended) -> &'static str {
        // A check has no result, and neither has a run that has not begun.
        let Some(result) = &ended.report.outcome else {
            return match ended.code {
                0 if self.request.is_check => "checked",
                0 => "finished",
                exit_code::INTERRUPTED => "interrupted",
                _ => "failed",
            };
        };
        match result.end {
            End::Complete => match result.work {
                Work::Upgrade | Work::ControlPlane | Work::Workers => "upgraded",
                Work::Hosts => "updated",
                Work::Preparation => "prepared",
                Work::Backup => "backed up",
                Work::Verification => "verified",
                Work::Checks => "checked",
                Work::Rollback | Work::Other => "finished",
            },
            End::NothingToDo if result.left.is_empty() => "already upgraded",
            End::Part | End::NothingToDo => "partly upgraded",
            End::Soaking => "soaking",
            End::Stopped => "stopped",
            End::Interrupted => "interrupted",
            End::Declined | End::Failed(_) => "failed",
            End::RolledBack(_) => "rolled back",
        }
    }

    fn results(&self) -> String {
        let mut left = Vec::new();
        let rows = self.plan.members().map(|(wave, member)| {
            let name = &member.cluster.name;
            let rest = match self.ended.get(name) {
                Some(ended @ Ended { report, .. }) => {
                    vec![
                        cell(report.version().or(member.version)),
                        self.word_for(ended).to_owned(),
                        duration(report.seconds),
                        report.outages(),
                    ]
                }
                None if member.is_ahead() => vec![cell(None::<Version>), "left out".to_owned()],
                None => {
                    left.push(name.as_str());
                    vec![cell(member.version), "not started".to_owned()]
                }
            };
            [vec![wave, name.clone(), cell(member.versions().map(|own| own.oldest))], rest].concat()
        });

        let table =
            table(&["wave", "cluster", "from", "to", "result", "time", "longest outage"], rows);
        if left.is_empty() { table } else { format!("{table}not started: {}\n", left.join(", ")) }
    }
}
