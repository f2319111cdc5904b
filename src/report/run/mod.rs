//! Report about a whole run, from its journal.

mod command;
mod html;
mod junit;
mod markup;
mod moves;
mod nodes;
mod replay;
mod rollback;
#[cfg(test)]
mod tests;
mod text;

use std::collections::{BTreeMap, HashMap, HashSet};
use std::fmt;

use jiff::Timestamp;
use serde::Serialize;
use serde_json::{Map, Value as Json};

use super::cause::Cause;
use crate::events::Status;
use crate::journal::{History, Key, NotedFailure, Record, Start, State, Summary};
use kup_host::module_utils::{Milestone, Part};
use moves::{MovedPod, Moves};
use nodes::Nodes;
use rollback::Rollback;

pub(super) use command::playbook_name;
pub(super) use junit::{Case, Outcome, document as junit_document};
pub(crate) use nodes::{Node, replaced_kubelet};
pub(crate) use replay::events as replay;
pub(crate) use text::{duration, failure_in_log, next_in_log};

/// Report about a run, in the order of its journal.
#[derive(Debug, Default, Serialize)]
pub(crate) struct RunReport {
    pub id: String,
    pub result: State,
    pub exit_code: Option<u8>,
    pub operator: String,
    /// Name by which people know the cluster, and its UID.
    pub cluster: Option<String>,
    pub cluster_uid: Option<String>,
    /// Command line without the name of the program.
    pub command: String,
    pub playbooks: Vec<String>,
    pub inventory: Vec<String>,
    pub started: String,
    pub ended: String,
    /// Time in seconds without the breaks before the run was resumed.
    pub seconds: f64,
    /// Number of times that the run was resumed.
    pub resumed: usize,
    pub kind: Kind,
    /// Versions of the cluster before the run, and that it was to reach.
    pub from: Option<String>,
    pub to: Option<String>,
    /// Version that a rollback restores, if the run has proved that it can.
    pub previous: Option<String>,
    /// Packages that a rollback could not install, by host.
    pub not_restorable: Vec<String>,
    /// Version that an upgrade has restored itself, or tried to, and whether it has.
    pub rolled_back: Option<String>,
    pub is_restored: bool,
    /// Whether the run has begun to upgrade a host.
    #[serde(skip)]
    pub has_begun: bool,
    /// Whether anything was changed, on a host, in the cluster or on this machine.
    pub has_changes: bool,
    /// `None` while the run is active.
    pub progress: Option<RunProgress>,
    /// Commands that make sense now.
    pub next: Vec<NextStep>,
    /// Kind of run by its command, such as `backup`.
    #[serde(skip)]
    noun: &'static str,
    /// The user has not confirmed the plan.
    #[serde(skip)]
    pub is_declined: bool,
    /// Number of nodes in the plan.
    #[serde(skip)]
    planned: usize,
    pub nodes: Vec<Node>,
    /// Number of pods by how often they moved.
    #[serde(skip_serializing_if = "BTreeMap::is_empty")]
    pub moves: BTreeMap<usize, usize>,
    /// Pods that were evicted and replaced, those that moved most often first.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub pods: Vec<MovedPod>,
    /// Seconds for which the API server of a control plane was away, by host.
    #[serde(skip_serializing_if = "BTreeMap::is_empty")]
    pub api_outages: BTreeMap<String, f64>,
    pub backups: Vec<Backup>,
    /// Findings of the precheck that were ignored, by id and object.
    pub ignored: Vec<String>,
    pub phases: Vec<Phase>,
    pub tasks: Vec<Task>,
    pub notes: Vec<String>,
    /// Failures of tasks that the journal has only notes about, since the run was last resumed. They are
    /// also in `tasks`.
    pub unrecorded: Vec<String>,
}

#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize)]
#[serde(rename_all = "snake_case")]
pub(crate) enum Kind {
    Upgrade,
    Rollback,
    #[default]
    Other,
}

/// How far a run got that has ended.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize)]
#[serde(rename_all = "snake_case")]
pub(crate) enum RunProgress {
    /// Hosts, cluster and this machine are as before.
    NothingChanged,
    /// There are backups, but hosts and cluster are as before.
    Prepared,
    HalfDone,
    /// The previous version is restored.
    Restored,
    Complete,
}

/// A command for the state in which a run has left the cluster.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
pub(crate) struct NextStep {
    pub command: String,
    /// Effect of the command, such as `continues`.
    pub effect: String,
}

impl fmt::Display for NextStep {
    /// Formats the command so that it can be copied with its explanation.
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}  # {}", self.command, self.effect)
    }
}

#[derive(Debug, Serialize)]
pub(crate) struct Backup {
    /// Directory on this machine.
    pub directory: String,
    pub sha256: Option<String>,
    pub revision: Option<u64>,
}

/// A play on a batch of hosts.
#[derive(Debug, Serialize)]
pub(crate) struct Phase {
    pub name: String,
    pub hosts: Vec<String>,
    #[serde(flatten)]
    pub span: Span,
}

/// A task on a host.
#[derive(Debug, Serialize)]
pub(crate) struct Task {
    pub host: String,
    pub name: String,
    pub module: String,
    #[serde(skip)]
    pub part: Part,
    /// `file:line:column`.
    pub path: String,
    pub play: String,
    pub status: Status,
    /// The failure was handled by the playbook, or the run was resumed after it.
    pub overcome: bool,
    /// Cause of the failure.
    #[serde(skip_serializing_if = "String::is_empty")]
    pub message: String,
    /// Last lines that a failed command has written.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub output: Vec<String>,
    #[serde(flatten)]
    pub span: Span,
}

/// Seconds since the run began, without breaks.
#[derive(Clone, Copy, Debug, Default, PartialEq, Serialize)]
pub(crate) struct Span {
    pub from: f64,
    pub to: f64,
}

impl Span {
    pub(crate) fn seconds(self) -> f64 {
        self.to - self.from
    }
}

impl Task {
    fn has_failed(&self) -> bool {
        matches!(self.status, Status::Failed | Status::Unreachable) && !self.overcome
    }
}

impl RunReport {
    pub(crate) fn new(run: &Summary, history: &History) -> Self {
        let mut reader = Reader::default();
        for record in history.records() {
            match record {
                Ok(record) => reader.record(&record),
                Err(error) => {
                    reader.report.notes.push(format!("cannot read the journal: {error}"));
                }
            }
        }
        if run.state == State::Running {
            reader.clock.at(&crate::journal::now());
        }
        let mut report = reader.finish();
        report.id.clone_from(&run.id);
        report.result = run.state;
        report.exit_code = history.code;
        if run.state == State::Finished {
            report.tasks.iter_mut().for_each(|task| task.overcome = true);
            // The run has done everything that a new version needs.
            for node in &mut report.nodes {
                node.to = node.installed.take().or(node.to.take());
            }
        }
        report.progress = report.progress();
        report.next = report.next_steps();
        report
    }

    fn progress(&self) -> Option<RunProgress> {
        Some(match self.result {
            State::Running => return None,
            State::Finished => RunProgress::Complete,
            _ if !self.has_changes => RunProgress::NothingChanged,
            _ if self.is_restored => RunProgress::Restored,
            _ if self.kind == Kind::Upgrade && !self.has_begun && self.nodes.is_empty() => {
                RunProgress::Prepared
            }
            _ => RunProgress::HalfDone,
        })
    }

    /// Whether the run concerns the nodes or the data of a cluster.
    pub(crate) fn is_about_cluster(&self) -> bool {
        self.kind != Kind::Other || !self.nodes.is_empty() || !self.backups.is_empty()
    }

    /// Whether the run is an upgrade or a rollback.
    pub(crate) fn changes_versions(&self) -> bool {
        self.kind != Kind::Other
    }

    pub(crate) fn is_upgrade(&self) -> bool {
        self.kind == Kind::Upgrade
    }

    pub(crate) fn failures(&self) -> impl Iterator<Item = &Task> {
        self.tasks.iter().filter(|task| task.has_failed())
    }
}

/// Reads the records in order.
#[derive(Default)]
struct Reader {
    report: RunReport,
    nodes: Nodes,
    moves: Moves,
    rollback: Rollback,
    clock: Clock,
    play: String,
    /// Start and last result of each task that has not finished.
    open: HashMap<Key, Open>,
    /// Tasks that have finished.
    done: HashSet<Key>,
    /// Time of the last record of each host.
    last: HashMap<String, f64>,
    /// Error that has ended the run, other than that of a task.
    error: Option<String>,
}

#[derive(Default)]
struct Open {
    from: Option<f64>,
    name: String,
    module: String,
    part: Part,
    cause: Cause,
}

impl Reader {
    fn record(&mut self, record: &Record) {
        match record {
            Record::Run(start) => self.start(start),
            Record::Resumed { at, .. } => {
                self.clock.resume(at);
                self.report.resumed += 1;
                self.report.tasks.iter_mut().for_each(|task| task.overcome = true);
                self.open.values_mut().for_each(|open| open.cause = Cause::default());
                self.report.unrecorded.clear();
                self.report.is_declined = false;
            }
            Record::Play { at, name, hosts } => {
                let now = self.clock.at(at);
                self.end_phase(now);
                self.play.clone_from(name);
                let span = Span { from: now, to: now };
                self.report.phases.push(Phase { name: name.clone(), hosts: hosts.clone(), span });
            }
            Record::Begun { at, key, name, module, .. } => {
                let from = Some(self.clock.at(at));
                let (name, module) = (name.clone(), module.clone());
                let open = Open { from, name, module, ..Open::default() };
                self.open.insert(without_item(key), open);
            }
            Record::Ended {
                at, key, name, module, part, result, milestones, variables, ..
            } => {
                self.clock.at(at);
                let open = self.open.entry(without_item(key)).or_default();
                open.name.clone_from(name);
                open.module.clone_from(module);
                open.part = *part;
                if result.get("failed") == Some(&Json::Bool(true))
                    || result.contains_key("unreachable")
                {
                    open.cause = Cause::from_result(result);
                } else if *part == Part::Kubernetes && !result.contains_key("skipped") {
                    self.nodes.restarted(&key.host);
                }
                self.report.has_changes |= result.get("changed") == Some(&Json::Bool(true));
                match part {
                    Part::Upgrade => self.report.kind = Kind::Upgrade,
                    Part::Rollback if self.report.kind == Kind::Other => {
                        self.report.kind = Kind::Rollback;
                    }
                    _ => {}
                }
                for milestone in milestones.iter().flatten() {
                    self.nodes.milestone(&key.host, milestone);
                    self.rollback.milestone(&key.host, milestone);
                    if let Milestone::ApiOutage { seconds } = milestone {
                        *self.report.api_outages.entry(key.host.clone()).or_default() += seconds;
                    }
                    self.milestone(milestone);
                }
                if let Some(variables) = variables {
                    self.rollback.variables(variables);
                }
            }
            Record::Task { at, key, name, status, rescued, .. } => {
                let now = self.clock.at(at);
                // With `run_once`, the result belongs to all hosts.
                let shared = Key { host: "*".to_owned(), ..key.clone() };
                let open = self.open.remove(key).or_else(|| self.open.remove(&shared));
                let is_repeated = !self.done.insert(key.clone());
                if open.is_none() && is_repeated {
                    // The run was resumed, and did not run the task again.
                    return;
                }
                let open = open.unwrap_or_default();
                let play = self.report.phases.last().map_or(now, |phase| phase.span.from);
                let from = open.from.unwrap_or_else(|| self.previous_end(&key.host).max(play));
                self.last.insert(key.host.clone(), now);
                self.report.tasks.push(Task {
                    host: self.host(key),
                    name: name.clone(),
                    module: open.module,
                    part: open.part,
                    path: key.task.clone(),
                    play: self.play.clone(),
                    status: *status,
                    overcome: *rescued,
                    message: open.cause.message,
                    output: open.cause.output,
                    span: Span { from, to: now },
                });
            }
            Record::Cordoned { at, node, before, .. } => {
                let now = self.clock.at(at);
                self.report.has_changes = true;
                self.moves.cordoned(at);
                self.nodes.cordoned(node, *before, now, at);
            }
            Record::Uncordoned { at, node, .. } => {
                let now = self.clock.at(at);
                self.nodes.uncordoned(node, now, at);
            }
            Record::Note { at, text, failure } => {
                let now = self.clock.at(at);
                let hosts = self.report.phases.last().map_or(&[][..], |phase| &phase.hosts);
                match failure.clone().or_else(|| NotedFailure::from_text(text, hosts)) {
                    Some(failure) => {
                        self.report.unrecorded.push(failure.to_string());
                        self.report.tasks.push(self.noted_failure(failure, now));
                    }
                    None => self.report.notes.push(text.clone()),
                }
            }
            Record::End { at, error, .. } => {
                let now = self.clock.at(at);
                self.end_phase(now);
                self.error.clone_from(error);
            }
            Record::Locked { at, cluster, .. } => {
                self.clock.at(at);
                if self.report.cluster_uid.is_none() && !cluster.is_empty() {
                    self.report.cluster_uid = Some(cluster.clone());
                }
            }
            Record::Block { at, .. } => {
                self.clock.at(at);
            }
        }
    }

    /// Returns when the previous task of a host has ended. Tasks that run once are those of all hosts.
    fn previous_end(&self, host: &str) -> f64 {
        let last = |host: &str| self.last.get(host).copied().unwrap_or_default();
        match host {
            "*" => self.report.tasks.last().map_or(0.0, |task| task.span.to),
            _ => last(host).max(last("*")),
        }
    }

    /// Returns the host of a task. One that runs once for all hosts runs on the first.
    fn host(&self, key: &Key) -> String {
        let hosts = self.report.phases.last().map_or(&[][..], |phase| &phase.hosts);
        hosts.first().filter(|_| key.host == "*").unwrap_or(&key.host).clone()
    }

    /// Returns a failed task that has no records of its own.
    fn noted_failure(&self, failure: NotedFailure, now: f64) -> Task {
        Task {
            host: failure.host,
            name: failure.task,
            module: String::new(),
            part: Part::Other,
            path: self.report.playbooks.join(" "),
            play: self.play.clone(),
            status: Status::Failed,
            overcome: false,
            message: failure.message,
            output: Vec::new(),
            span: Span { from: now, to: now },
        }
    }

    fn start(&mut self, start: &Start) {
        self.clock.resume(&start.at);
        self.report.operator.clone_from(&start.operator);
        self.report.command = command::command(start);
        self.report.noun = command::noun(start);
        self.report.cluster = Some(start.cluster.clone()).filter(|name| !name.is_empty());
        self.report.started = to_seconds(&start.at);
        self.report.playbooks =
            start.playbooks.iter().map(|path| path.display().to_string()).collect();
        let inventory = start.options.pointer("/common/inventory").and_then(Json::as_array);
        let inventory = inventory.into_iter().flatten().filter_map(Json::as_str);
        self.report.inventory = inventory.map(str::to_owned).collect();
    }

    /// Takes what a milestone says about the whole run.
    fn milestone(&mut self, milestone: &Milestone) {
        let report = &mut self.report;
        match milestone {
            Milestone::Target { current, steps } => {
                report.from = report.from.take().or_else(|| current.clone());
                report.to = steps.last().cloned().or(report.to.take());
            }
            // The upgrade rolls back by itself.
            Milestone::Rollback { version, .. } if report.kind == Kind::Upgrade => {
                report.rolled_back = Some(version.clone());
            }
            Milestone::Rollback { version, .. } => report.to = Some(version.clone()),
            Milestone::Declined => report.is_declined = true,
            Milestone::Plan(plan) => {
                report.planned = plan.steps.iter().map(|step| step.nodes.len()).sum();
                for finding in &plan.ignored {
                    if !report.ignored.contains(finding) {
                        report.ignored.push(finding.clone());
                    }
                }
            }
            Milestone::Begun => report.has_begun = true,
            Milestone::Drained(drained) => self.moves.drained(drained),
            Milestone::Backup { directory, sha256, revision } => {
                // The objects of the cluster are in the same directory as its snapshot.
                let is_same = |known: &&mut Backup| {
                    known.directory == *directory && (known.sha256.is_none() || sha256.is_none())
                };
                let (sha256, revision) = (sha256.clone(), *revision);
                match report.backups.iter_mut().find(is_same) {
                    Some(known) => {
                        known.sha256 = known.sha256.take().or(sha256);
                        known.revision = known.revision.or(revision);
                    }
                    None => {
                        let directory = directory.clone();
                        report.backups.push(Backup { directory, sha256, revision });
                    }
                }
            }
            _ => {}
        }
    }

    /// Ends the current phase. Phases of a resumed run whose tasks had all been done are left out.
    fn end_phase(&mut self, now: f64) {
        let is_idle = self.report.phases.last().is_some_and(|phase| {
            !self.report.tasks.iter().rev().any(|task| task.span.to >= phase.span.from)
        });
        if is_idle {
            self.report.phases.pop();
        } else if let Some(phase) = self.report.phases.last_mut() {
            phase.span.to = now;
        }
    }

    /// Returns the failures that have ended the run before it recorded the status of their tasks.
    fn last_failures(&self) -> Vec<Task> {
        let now = self.clock.now;
        let failed = self.open.iter().filter(|(_, open)| open.cause != Cause::default());
        let task = |(key, open): (&Key, &Open)| Task {
            host: self.host(key),
            name: open.name.clone(),
            module: open.module.clone(),
            part: open.part,
            path: key.task.clone(),
            play: self.play.clone(),
            status: Status::Failed,
            overcome: false,
            message: open.cause.message.clone(),
            output: open.cause.output.clone(),
            span: Span { from: open.from.unwrap_or(now), to: now },
        };
        let mut tasks: Vec<_> = failed.map(task).collect();
        tasks.sort_unstable_by(|a, b| (&a.name, &a.host).cmp(&(&b.name, &b.host)));
        tasks
    }

    fn finish(mut self) -> RunReport {
        let now = self.clock.now;
        self.end_phase(now);
        self.report.seconds = now;
        let ended = self.clock.last.map(|last| last.to_string()).unwrap_or_default();
        self.report.ended = to_seconds(&ended);
        let mut failures = self.last_failures();
        if let Some(message) = self.error.take().filter(|_| failures.is_empty()) {
            let (task, host) = (self.play.clone(), "*".to_owned());
            failures.push(self.noted_failure(NotedFailure { task, host, message }, now));
        }
        self.report.unrecorded.extend(failures.iter().map(text::failure));
        self.report.tasks.extend(failures);
        self.report.nodes = self.nodes.finish(now, &ended);
        self.report.pods = self.moves.finish();
        self.report.moves = moves::count(&self.report.pods);
        // Tasks that were interrupted may have changed something.
        self.report.has_changes |= self.open.values().any(|open| open.from.is_some());
        if let Some((version, missing)) = self.rollback.next() {
            self.report.previous = Some(version).filter(|_| missing.is_empty());
            self.report.not_restorable = missing;
        }
        self.report.is_restored = self.rollback.restored.is_some();
        // The control planes already have the new version if an upgrade was started again.
        if self.report.from == self.report.to {
            self.report.from = self.rollback.oldest().or(self.report.from.take());
        }
        self.report
    }
}

/// Returns a timestamp without fractions of a second.
fn to_seconds(at: &str) -> String {
    let at = at.trim_end_matches('Z');
    format!("{}Z", at.split('.').next().unwrap_or(at))
}

/// Returns the key of a task for all items of its loop.
fn without_item(key: &Key) -> Key {
    Key { item: None, ..key.clone() }
}

fn text(result: &Map<String, Json>, key: &str) -> Option<String> {
    result.get(key)?.as_str().map(str::to_owned)
}

/// Seconds since the run began, without the time between its sessions.
#[derive(Default)]
struct Clock {
    last: Option<Timestamp>,
    now: f64,
}

impl Clock {
    /// Starts a session.
    fn resume(&mut self, at: &str) {
        self.last = at.parse().ok().or(self.last);
    }

    fn at(&mut self, at: &str) -> f64 {
        if let Ok(at) = at.parse::<Timestamp>() {
            // The controller's clock may have been set back.
            let passed = self.last.map_or(0.0, |last| at.duration_since(last).as_secs_f64());
            self.now += passed.max(0.0);
            self.last = Some(at);
        }
        self.now
    }
}
