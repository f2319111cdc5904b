//! Reads the records of a journal into a report.

mod clock;
mod milestones;

use std::collections::{HashMap, HashSet};

use serde::Deserialize;
use serde_json::Value as Json;

use self::clock::Clock;
use super::facts::Remedy;
use super::moves::{self, Moves};
use super::nodes::Nodes;
use super::rollback::Rollback;
use super::{Kind, Phase, RunReport, Span, Task, command, text};
use crate::events::Status;
use crate::events::UNHEALTHY;
use crate::journal::{self, History, Interruption, Key, NotedFailure, Record, Start, State};
use crate::kubernetes::availability::Observation;
use crate::kubernetes::run_result::{End, Verdict};
use crate::upgrade::cluster::lock::Outdated;
use crate::upgrade::cluster::membership::Fact;
use crate::upgrade::report::cause::Cause;
use crate::upgrade::report::earlier;
use crate::upgrade::report::task_result::TaskResult;
use kup_host::module_utils::{Milestone, Part, Topic};
use kup_node::kubeadm::phases;

/// Key that only the result of a restored snapshot has.
const BUMPED: &str = "bumped";
/// Name of the trial's phase, and of the built-in play for it.
const TRIAL: &str = "Try the new version";
/// Name of the phase after the last play.
const FINAL_VERIFICATION: &str = "Verify the cluster at the end";

/// Returns what the records say about a run in this state. `error` is that of an end that the journal does not have yet.
pub(super) fn read(history: &History, state: State, error: Option<&str>) -> RunReport {
    let mut reader = Reader::default();
    let mut records = history.records();
    for record in records.by_ref() {
        match record {
            Ok(record) => reader.record(&earlier::complete(record)),
            Err(error) => {
                reader.report.notes.push(format!("cannot read the journal: {error}"));
            }
        }
    }
    reader.report.damage = records.into_damage().map(|damage| damage.to_string());
    reader.report.notes.extend(reader.report.damage.clone());
    if state == State::Running {
        reader.clock.at(&journal::now());
    }
    reader.error = error.map(str::to_owned).or(reader.error);

    let mut report = reader.finish();
    if let Some(start) = &history.start {
        let chosen = report.to.as_deref().filter(|_| report.is_upgrade() && !report.is_rehearsal());
        report.invocation.repetition = command::repetition(start, chosen);
    }
    report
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
    /// Time up to which the outages of the API are counted.
    measured_until: f64,
    /// Error that has ended the run, other than that of a task.
    error: Option<String>,
    /// Whether the last session has ended with a verification, which is not a part of its last play.
    has_verified: bool,
}

#[derive(Default)]
struct Open {
    from: Option<f64>,
    name: String,
    module: String,
    part: Part,
    cause: Cause,
    phases: Vec<phases::Phase>,
    /// Whether its last attempt has a result.
    has_ended: bool,
    /// Whether an attempt was killed, and has left no measurements.
    has_lost_attempt: bool,
}

impl Reader {
    fn record(&mut self, record: &Record) {
        match record {
            Record::Run(start) => self.start(start),
            Record::Resumed { at, variables, .. } => {
                let common = serde_json::json!({"extra_vars": variables.extra_vars});
                let options = crate::upgrade::options::repeated_options(&common);
                if !self.report.invocation.is_of_operator
                    && !self.report.invocation.options.contains(&options)
                {
                    self.report.invocation.options += &options;
                }
                if let Some(services) = &mut self.report.services {
                    services.end_watch(self.clock.now);
                    let unmeasured =
                        services.unknown.iter().filter(|span| span.from >= self.measured_until);
                    if let Some(seconds) =
                        unmeasured.map(|span| span.seconds()).reduce(|sum, next| sum + next)
                    {
                        *self.report.earlier_api_outage.get_or_insert_default() += seconds;
                    }
                }
                self.measured_until = self.clock.now;
                self.clock.resume(at);
                self.report.resumed += 1;
                self.has_verified = false;
                (self.report.outcome, self.error) = (None, None);
                self.report.tasks.iter_mut().for_each(|task| task.overcome = true);
                self.open.values_mut().for_each(|open| open.cause = Cause::default());
                self.report.unrecorded.clear();
                self.report.facts.is_declined = false;
                // The reason of a stop, and its advice, have expired.
                if self.report.facts.is_stopped {
                    self.report.notes.pop();
                }
                (self.report.facts.is_stopped, self.report.facts.leaves_node) = (false, false);
                self.report.api_down = None;
                self.report.facts.remedy = Remedy::Resume;
                self.report.facts.outdated = None;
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
                let earlier = self.open.get(&without_item(key));
                let has_lost_attempt =
                    earlier.is_some_and(|open| open.has_lost_attempt || !open.has_ended);
                let open = Open { from, name, module, has_lost_attempt, ..Open::default() };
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
                open.has_ended = true;
                let has_lost_attempt = open.has_lost_attempt;
                let span = Span { from: open.from.unwrap_or(self.clock.now), to: self.clock.now };
                let keys = TaskResult::new(result);
                if keys.has_failed() {
                    open.cause = Cause::new(&keys);
                } else if *part == Part::Kubernetes && !keys.skipped {
                    open.phases = Vec::deserialize(&keys.phases).unwrap_or_default();
                    self.nodes.restarted(&key.host);
                    self.report.facts.coverage.touched.insert(key.host.clone());
                }
                self.report.has_changes |= keys.changed;
                if *part == Part::Backup && result.contains_key(BUMPED) {
                    self.report.etcd_restore.add_member(&key.host, result);
                    if let Some(services) = &mut self.report.services {
                        services.is_etcd_restored = true;
                    }
                }
                if let Some(lines) = result.get(UNHEALTHY).and_then(Json::as_array) {
                    self.report.unhealthy =
                        lines.iter().filter_map(Json::as_str).map(str::to_owned).collect();
                }
                match part {
                    Part::Upgrade => self.report.kind = Kind::Upgrade,
                    Part::Rollback if self.report.kind == Kind::Other => {
                        self.report.kind = Kind::Rollback;
                    }
                    _ => {}
                }
                if let Ok(verdicts) = Deserialize::deserialize(&keys.verdicts) {
                    self.report.facts.node_tests.add(&key.host, verdicts);
                }
                for milestone in milestones.iter().flatten() {
                    self.report.facts.changes.add(&key.host, milestone, keys.changed);
                    self.nodes.milestone(&key.host, milestone);
                    self.rollback.milestone(&key.host, milestone);
                    if let Milestone::ApiOutage { seconds, endpoint, is_unmeasured } = milestone {
                        if !is_unmeasured {
                            self.measured_until = self.clock.now;
                            *self.report.api_outages.entry(key.host.clone()).or_default() +=
                                seconds;
                        }
                        if *is_unmeasured || has_lost_attempt {
                            self.report.api_unmeasured.insert(key.host.clone());
                        }
                        if let Some(seconds) = endpoint {
                            *self.report.endpoint_outage.get_or_insert_default() += seconds;
                        }
                    }
                    if matches!(milestone, Milestone::Evidence { topic: Topic::Findings, .. }) {
                        self.report.facts.findings =
                            Vec::deserialize(&keys.findings).unwrap_or_default();
                    }
                    self.inspection(key, milestone, span);
                    self.milestone(&key.host, milestone);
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
                    phases: open.phases,
                    is_command: open.cause.is_command,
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
            Record::Note { at, data: data @ Some(_), .. } => {
                if let Some(outdated) = Outdated::from_note(data.as_ref()) {
                    self.report.facts.outdated = Some(outdated);
                }
                let now = self.clock.at(at);
                match Fact::from_note(data.as_ref()) {
                    Some(Fact::Departure(departure)) => {
                        self.nodes.departed(&departure.node, now, at);
                        self.report.departures.push(departure);
                    }
                    Some(Fact::Unlisted(unlisted)) => self.report.unlisted = Some(unlisted),
                    Some(Fact::Members(_)) | None => {}
                }
            }
            Record::Note { at, text, failure, .. } => {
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
            Record::End { at, error, result, .. } => {
                let now = self.clock.at(at);
                self.error.clone_from(error);
                self.report.outcome =
                    result.as_ref().and_then(|result| serde::Deserialize::deserialize(result).ok());
                self.end_plays(now);
            }
            Record::Locked { at, cluster, .. } => {
                self.clock.at(at);
                if self.report.cluster_uid.is_none() && !cluster.is_empty() {
                    self.report.cluster_uid = Some(cluster.clone());
                }
            }
            Record::Services { at, observation } => {
                let now = self.clock.at(at);
                match serde::Deserialize::deserialize(observation) {
                    Ok(Observation::LookupsBegun) => {
                        self.report.lookups.get_or_insert_default();
                    }
                    Ok(Observation::Lookups { node, succeeded, has_failed }) => {
                        self.report.lookups.get_or_insert_default().add(
                            &node,
                            succeeded,
                            has_failed.then_some(now),
                        );
                    }
                    Ok(observation) => {
                        self.report.services.get_or_insert_default().observed(&observation, now);
                    }
                    Err(_) => {}
                }
            }
            Record::Block { at, .. } => {
                self.clock.at(at);
            }
        }
    }

    /// Takes a trial or a verification as a phase. The trial usually runs within the play of the downloads.
    fn inspection(&mut self, key: &Key, milestone: &Milestone, span: Span) {
        match milestone {
            Milestone::Evidence { topic: Topic::Trial, .. } if self.play != TRIAL => {
                let hosts = vec![self.host(key)];
                self.report.facts.inspections.push(Phase { name: TRIAL.to_owned(), hosts, span });
            }
            Milestone::Evidence { topic: Topic::Trial | Topic::Versions, .. } => {
                self.report.facts.proving_plays.insert(self.play.clone());
            }
            _ => {}
        }
    }

    /// Ends the last play. If the run has verified the cluster, it did so after its last task.
    fn end_plays(&mut self, now: f64) {
        if *self.report.health() == Verdict::NotVerified {
            return self.end_phase(now);
        }

        let from = self.report.tasks.last().map_or(now, |task| task.span.to);
        let from = self.report.phases.last().map_or(from, |phase| phase.span.from.max(from));
        self.end_phase(from);
        self.has_verified = true;
        let span = Span { from, to: now };
        self.report.facts.inspections.push(Phase {
            name: FINAL_VERIFICATION.to_owned(),
            hosts: Vec::new(),
            span,
        });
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
            phases: Vec::new(),
            is_command: false,
            span: Span { from: now, to: now },
        }
    }

    fn start(&mut self, start: &Start) {
        self.clock.resume(&start.at);
        self.report.operator.clone_from(&start.operator);
        self.report.release.clone_from(&start.release);
        self.report.command = command::command(start);
        self.report.invocation.part_options = command::part_options(start);
        self.report.invocation.selection = command::selection(start);
        self.report.invocation.requested = command::target(start);
        self.report.invocation.noun = command::noun(start);
        self.report.cluster = Some(start.cluster.clone()).filter(|name| !name.is_empty());
        self.report.started = to_seconds(&start.at);
        self.report.playbooks =
            start.playbooks.iter().map(|path| path.display().to_string()).collect();
        // The journal has the variables apart from the other options, without secrets.
        let mut common = start.options["common"].as_object().cloned().unwrap_or_default();
        common.insert("extra_vars".to_owned(), start.extra_vars.clone().into());
        self.report.invocation.options = crate::upgrade::options::repeated_options(&common.into());
        self.report.invocation.is_of_operator = command::is_of_operator(start);
        if self.report.invocation.is_of_operator {
            " -i INVENTORY -e backup_root=VOLUME/backups"
                .clone_into(&mut self.report.invocation.options);
        }
        let options = command::options(start);
        self.report.inventory = options.common.inventory;
        self.report.own_files = options.overlay.map(|overlay| overlay.files).unwrap_or_default();
    }

    /// Ends the current phase. One whose tasks were all skipped, or done before the run was resumed, is left out.
    fn end_phase(&mut self, now: f64) {
        let is_idle = self.report.phases.last().is_some_and(|phase| {
            let mut tasks =
                self.report.tasks.iter().rev().take_while(|task| task.span.to >= phase.span.from);
            !tasks.any(|task| task.play == phase.name && task.status != Status::Skipped)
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
            phases: Vec::new(),
            is_command: open.cause.is_command,
            span: Span { from: open.from.unwrap_or(now), to: now },
        };
        let mut tasks: Vec<_> = failed.map(task).collect();
        tasks.sort_unstable_by(|a, b| (&a.name, &a.host).cmp(&(&b.name, &b.host)));
        tasks
    }

    fn finish(mut self) -> RunReport {
        let now = self.clock.now;
        if !self.has_verified {
            self.end_phase(now);
        }
        self.report.seconds = now;
        let ended = self.clock.last.map(|last| last.to_string()).unwrap_or_default();
        self.report.ended = to_seconds(&ended);
        let mut failures = self.last_failures();
        if let Some(message) = self.error.take().filter(|_| failures.is_empty()) {
            // Only the verification at the end fails a run with its own words as the cause.
            let cause = End::Failed(message.lines().next().unwrap_or_default().to_owned());
            let is_last = self.report.outcome.as_ref().is_some_and(|result| result.end == cause);
            let task = if is_last { "Verify the cluster".to_owned() } else { self.play.clone() };
            let host = "*".to_owned();
            failures.push(self.noted_failure(NotedFailure { task, host, message }, now));
        }
        if self.report.facts.is_stopped {
            let has_stopped = |task: &Task| task.message == Interruption::User.to_string();
            failures.retain(|task| !has_stopped(task));
            self.report.tasks.retain(|task| !has_stopped(task));
        }
        self.report.unrecorded.extend(failures.iter().map(text::failure));
        self.report.tasks.extend(failures);
        self.report.nodes = self.nodes.finish(now, &ended);
        if let Some(services) = &mut self.report.services {
            services.finish(now, &self.report.nodes, &self.report.phases);
        }
        for (host, lines) in self.report.facts.node_tests.lines() {
            self.report.evidence.add(Topic::NodeTest, host, &lines);
        }
        self.report.pods = self.moves.finish();
        self.report.moves = moves::count(&self.report.pods);
        // Tasks that were interrupted may have changed something.
        self.report.has_changes |= self.open.values().any(|open| open.from.is_some());
        let modules =
            self.open.values().filter_map(|open| crate::upgrade::MODULES.find(&open.module));
        let ran = self.report.tasks.iter().filter(|task| task.status != Status::Skipped);
        let mut parts =
            modules.map(|module| module.declaration.part).chain(ran.map(|task| task.part));
        self.report.facts.changes.may_have_components = parts.any(|part| part == Part::Kubernetes);
        if let Some((version, missing)) = self.rollback.next() {
            self.report.previous = Some(version).filter(|_| missing.is_empty());
            self.report.not_restorable = missing;
        }
        self.report.is_restored = self.rollback.restored.is_some();
        self.report.api_down.take_if(|_| self.report.is_restored);
        // The control planes already have the new version if an upgrade was started again.
        if self.report.from == self.report.to {
            self.report.from = self
                .rollback
                .oldest()
                .or_else(|| self.report.nodes.iter().find_map(|node| node.from.clone()))
                .or(self.report.from.take());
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
