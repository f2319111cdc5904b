//! Output of the commands for whole clusters, such as `kup-play upgrade`: the plan, a line for each phase and for what
//! happens to a node, and everything that a person has to read. On a terminal, the lines below it show what each
//! node does now.

mod withheld;

use std::collections::HashMap;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError, Weak};
use std::thread;
use std::time::{Duration, Instant};

use serde_json::Value as Json;

use self::withheld::Withheld;
use super::NodeProgress;
use super::cause::Cause;
use super::layout::{clock, cut, wrap};
use super::plan::table::{Extent, table};
use super::run::RETURNED;
use super::run::{playbook_name, replaced_kubelet};
use super::task_result::TaskResult;
use super::unreachable::ERROR;
use crate::events::{Event, HostResult, Status};
use crate::report::colour::Colour;
use crate::report::course::Course;
use crate::report::duration;
use crate::report::screen::Screen;
use crate::report::{Reporter, Settings, dump, json};
use kup_host::module_utils::{Drained, Milestone, Quirks, Repeat, Traffic};

/// Interval at which the lines on a terminal are updated.
const TICK: Duration = Duration::from_secs(1);
/// Time without output after which a line is printed if there is no terminal. CI systems stop silent jobs.
const SILENCE: Duration = Duration::from_secs(30);
/// Number of nodes that have a line of their own on a terminal.
const NODES: usize = 10;
/// Number of lines for what one node waits for.
const LINES_PER_NODE: usize = 3;
/// Last line of a run that was not confirmed. All commands with a question have the option.
const DECLINED: &str = "Nothing was changed: not confirmed; --yes starts without a prompt";

pub(crate) struct OverviewReporter(Arc<Mutex<Overview>>);

impl OverviewReporter {
    /// With `has_summary`, a summary with the failures follows the output.
    pub(crate) fn start(
        settings: &Settings,
        progress: NodeProgress,
        is_rehearsal: bool,
        has_summary: bool,
    ) -> Self {
        let withheld = Withheld::new(has_summary);
        let overview = Overview { is_rehearsal, withheld, ..Overview::new(settings, progress) };
        let overview = Arc::new(Mutex::new(overview));
        let shared = Arc::downgrade(&overview);
        thread::spawn(move || tick(&shared));
        Self(overview)
    }

    fn state(&self) -> MutexGuard<'_, Overview> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

impl Reporter for OverviewReporter {
    fn event(&mut self, event: &Event) {
        self.state().event(event);
    }
}

impl Drop for OverviewReporter {
    fn drop(&mut self) {
        self.state().pause();
    }
}

/// Updates the output until the reporter is dropped.
fn tick(shared: &Weak<Mutex<Overview>>) {
    loop {
        thread::sleep(TICK);
        let Some(overview) = shared.upgrade() else { return };
        overview.lock().unwrap_or_else(PoisonError::into_inner).tick();
    }
}

/// A play on a batch of hosts.
struct Phase {
    title: String,
    at: Duration,
}

struct Overview {
    screen: Screen,
    columns: usize,
    failed_to_stderr: bool,
    course: Course,
    progress: NodeProgress,
    started: Instant,
    is_rehearsal: bool,
    /// Name of the current phase.
    name: String,
    /// The current phase until something happens in it: one with nothing to do is not printed.
    unprinted: Option<Phase>,
    /// Time of the last output.
    last: Instant,
    /// The user is asked something, or the run has ended.
    is_paused: bool,
    /// The run stops on request, which it has said.
    is_stopped: bool,
    /// The plan as playbooks print it.
    plan: Vec<String>,
    /// The plan as a table, until it is printed: after the findings, before the question or the next phase.
    table: Option<String>,
    /// Versions of the kubelets that were installed.
    installed: HashMap<String, String>,
    withheld: Withheld,
}

impl Overview {
    fn new(settings: &Settings, progress: NodeProgress) -> Self {
        let now = Instant::now();
        Self {
            screen: Screen::new(settings),
            columns: settings.columns,
            failed_to_stderr: settings.output.failed_to_stderr,
            course: Course::new(settings.position.clone()),
            progress,
            started: now,
            is_rehearsal: false,
            name: String::new(),
            unprinted: None,
            last: now,
            is_paused: false,
            is_stopped: false,
            plan: Vec::new(),
            table: None,
            installed: HashMap::new(),
            withheld: Withheld::default(),
        }
    }

    fn event(&mut self, event: &Event) {
        self.course.event(event);
        match event {
            Event::PlayStarted { name, hosts, .. } if !hosts.is_empty() => {
                name.trim().clone_into(&mut self.name);
                if self.is_rehearsal && !name.contains("rehearsal") {
                    self.name += " (rehearsal)";
                }
                let hosts = match hosts.len() {
                    1..=3 => hosts.join(", "),
                    hosts => format!("{hosts} hosts"),
                };
                let title = format!("{}: {hosts}", self.name);
                self.unprinted = Some(Phase { title, at: self.started.elapsed() });
            }
            Event::HostStarted { .. } => self.is_paused = false,
            Event::AlreadyDone => return self.withheld.pass_completed_task(),
            Event::ItemFinished(result) if result.task.declaration.quirks.displays => {
                self.displayed(result);
            }
            Event::HostFinished(result) if result.milestones.contains(&Milestone::Stopped) => {
                self.is_stopped = true;
            }
            Event::Interrupted if self.is_stopped => return,
            Event::HostFinished(result) => self.finished(result),
            Event::Asked { .. } | Event::Question { .. } => {
                self.pause();
                self.print_phase();
                self.print_plan();
                self.screen.notice(event);
                if let Event::Question { text } = event {
                    self.screen.line(Colour::Plain, text);
                }
                return;
            }
            Event::WarningIfContinued { text } if self.withheld.keep_warning(text) => {}
            Event::Warning { .. }
            | Event::WarningIfContinued { .. }
            | Event::Error { .. }
            | Event::Interrupted => {
                self.screen.notice(event);
                self.last = Instant::now();
            }
            Event::Message { text } => self.print(Colour::Plain, "", text),
            Event::Recap { .. } => {
                let unreachable = self.withheld.end();
                self.print_withheld();
                self.print_plan();
                for text in unreachable.describe(ERROR) {
                    self.screen.err(Colour::Error, &text);
                }
                return self.pause();
            }
            _ => return,
        }
        self.show();
    }

    /// Removes the lines that change until a task starts.
    fn pause(&mut self) {
        self.is_paused = true;
        self.screen.live(&[]);
    }

    fn tick(&mut self) {
        if !self.screen.is_live() && !self.is_paused && self.last.elapsed() >= SILENCE {
            self.print_phase();
            let at = self.started.elapsed();
            // Next to the time and the spaces around it.
            let room = self.columns.saturating_sub(clock(at).len() + 4);
            let line = self.course.next_line(room);
            self.print_at(at, Colour::Plain, "  ", &line);
        }
        self.show();
    }

    fn finished(&mut self, result: &HostResult) {
        self.is_paused = false;
        if !self.failed_to_stderr && self.withheld.keep_cause(result) {
            self.table = None;
            return;
        }

        let declaration = result.task.declaration;
        // Variables and facts of the run are not worth a line, nor is a task that was not needed.
        let Quirks { gathers_facts, sets_variables, is_routine, .. } = declaration.quirks;
        let is_work = declaration.repeat != Repeat::InRun && !gathers_facts && !sets_variables;
        let was_needed =
            result.status != Status::Skipped && !(is_routine && result.status == Status::Ok);
        if is_work && was_needed && !self.withheld.expects_end() {
            self.print_phase();
        }
        for milestone in &result.milestones {
            // With --check, no node is drained or comes back.
            if !result.task.check || matches!(milestone, Milestone::Plan(_)) {
                self.milestone(result, milestone);
            }
        }
        let changes = self.screen.diff(result);
        if !changes.is_empty() {
            self.print(Colour::Plain, "  ", &format!("{}: {}", result.host, result.task.name));
            self.screen.painted(&changes);
        }
        match result.status {
            Status::Failed if result.milestones.contains(&Milestone::Declined) => {
                // Without a terminal, no question has printed it.
                self.print_plan();
                self.screen.line(Colour::Plain, DECLINED);
            }
            Status::Failed
            | Status::FailedIgnored
            | Status::Unreachable
            | Status::UnreachableIgnored => self.failed(result),
            Status::Changed if result.task.check => {
                let text = format!("{} would change: {}", result.host, result.task.name);
                self.print(Colour::Changed, "  ", &text);
            }
            Status::Ok | Status::Changed if declaration.quirks.displays && !result.task.looped => {
                self.displayed(result);
            }
            _ => {}
        }
        self.screen.warnings(&result.result);
    }

    fn milestone(&mut self, result: &HostResult, milestone: &Milestone) {
        match milestone {
            Milestone::Plan(plan) => {
                self.plan.clone_from(&plan.lines);
                if result.status != Status::Failed {
                    self.table = Some(table(plan, Extent::Brief, self.columns));
                }
            }
            Milestone::Package { .. } => {
                if let Some((_, Some(version))) = replaced_kubelet(milestone) {
                    self.installed.insert(result.host.clone(), version.to_owned());
                }
            }
            Milestone::Kubelet { version } => {
                if let Some(installed) = self.installed.get_mut(&result.host) {
                    installed.clone_from(version);
                }
            }
            Milestone::Drained(drained) => self.drained(drained),
            Milestone::Traffic(Traffic::Switched { to, .. }) => {
                self.print(Colour::Ok, "  ", &format!("the traffic goes to {to}"));
            }
            Milestone::NodeBack { node } => {
                let version = self.installed.remove(node);
                let version = version.map(|version| format!(" with {version}")).unwrap_or_default();
                let position = self.course.position().map(|text| format!("; {text}"));
                let text = format!("{node} is in service{version}{}", position.unwrap_or_default());
                self.print(Colour::Ok, "  ", &text);
            }
            _ => {}
        }
    }

    fn drained(&mut self, drained: &Drained) {
        let Drained {
            node, evicted, blocked, waited, replaced, unreplaced, deleted, returned, ..
        } = drained;
        let moved: Vec<_> = evicted.iter().filter(|pod| !deleted.contains(pod)).collect();
        let mut pods = match moved.as_slice() {
            [] => "no pod moved".to_owned(),
            [pod] => format!("{pod} moved"),
            all => format!("{} pods moved", all.len()),
        };
        if !deleted.is_empty() {
            pods += &format!(", {} deleted", deleted.len());
        }
        let state = if blocked.is_empty() { "is drained" } else { "is not drained" };
        self.print(Colour::Plain, "  ", &format!("{node} {state}: {pods}"));
        for pod in replaced {
            self.print(Colour::Plain, "    ", &format!("{pod} was replaced before its eviction"));
        }
        for (pod, reason) in blocked.iter().chain(unreplaced) {
            self.print(Colour::Warning, "    ", &format!("{pod} {reason}"));
        }
        for pod in returned {
            self.print(Colour::Warning, "    ", &format!("{pod} {RETURNED}"));
        }
        for (budget, seconds) in waited.iter().filter(|(_, seconds)| **seconds > 0) {
            let time = duration(*seconds as f64);
            self.print(Colour::Plain, "    ", &format!("budget {budget} delayed it for {time}"));
        }
    }

    /// Prints a failure with its cause, completely.
    fn failed(&mut self, result: &HostResult) {
        let (word, colour) = match result.status {
            Status::Unreachable | Status::UnreachableIgnored => {
                ("is unreachable", Colour::Unreachable)
            }
            _ => ("failed", Colour::Error),
        };
        let note = match result.status {
            Status::FailedIgnored | Status::UnreachableIgnored => " (ignored)",
            _ if result.rescued => " (handled by the playbook)",
            _ => "",
        };
        self.table = None;
        let Cause { message, output, .. } = Cause::new(&TaskResult::new(&result.result));
        let mut text = format!("{} {word}: {}{note}\n{message}", result.host, result.task.name);
        for line in &output {
            text += &format!("\n  {line}");
        }
        let path = playbook_name(&result.task.path);
        text += &format!("\nin {path}");
        if self.failed_to_stderr {
            self.print_phase();
            self.screen.err(colour, &wrap(&text, "", self.columns));
        } else {
            self.print(colour, "  ", &text);
        }
    }

    /// Prints what a task shows, unless it repeats the plan.
    fn displayed(&mut self, result: &HostResult) {
        for (name, value) in dump::visible(result, 0) {
            let text = match &value {
                Json::String(text) => text.clone(),
                Json::Array(lines) if lines.iter().all(Json::is_string) => {
                    let lines: Vec<_> = lines.iter().filter_map(Json::as_str).collect();
                    if !lines.is_empty() && lines == self.plan {
                        continue;
                    }
                    lines.join("\n")
                }
                other => json::pretty(other),
            };
            let text = if name == "msg" { text } else { format!("{name}: {text}") };
            if !self.withheld.keep_message(&text) {
                self.print(Colour::Plain, "  ", &text);
            }
        }
    }

    fn print_plan(&mut self) {
        if let Some(table) = self.table.take() {
            self.screen.line(Colour::Plain, &format!("\n{table}\n"));
            self.last = Instant::now();
        }
    }

    /// Prints what has to precede the next output.
    fn print_phase(&mut self) {
        self.print_withheld();
        self.print_title();
    }

    fn print_withheld(&mut self) {
        for text in self.withheld.take_warnings() {
            self.screen.warning(&text);
        }
        for text in self.withheld.take_unreachable().describe("") {
            self.print_title();
            self.print_at(self.started.elapsed(), Colour::Unreachable, "  ", &text);
        }
        for text in self.withheld.take_messages() {
            self.print_title();
            self.print_at(self.started.elapsed(), Colour::Plain, "  ", &text);
        }
    }

    fn print_title(&mut self) {
        if let Some(Phase { title, at }) = self.unprinted.take() {
            self.print_plan();
            self.print_at(at, Colour::Plain, "", &title);
        }
    }

    /// Prints text with the time, after the phase to which it belongs.
    fn print(&mut self, colour: Colour, indent: &str, text: &str) {
        self.print_phase();
        self.print_at(self.started.elapsed(), colour, indent, text);
    }

    fn print_at(&mut self, at: Duration, colour: Colour, indent: &str, text: &str) {
        let prefix = format!("{}  {indent}", clock(at));
        self.screen.line(colour, &wrap(text, &prefix, self.columns));
        self.last = Instant::now();
    }

    /// Shows what happens now below the output, if it is a terminal.
    fn show(&self) {
        if self.screen.is_live() && !self.is_paused {
            self.screen.live(&self.lines());
        }
    }

    /// Returns the position in the run, and what each node does: those that work first.
    fn lines(&self) -> Vec<String> {
        // The spinner is in front of the first line.
        let columns = self.columns.saturating_sub(2);
        let time = clock(self.started.elapsed()).trim().to_owned();
        let parts = [Some(time), self.course.position(), Some(self.name.clone())];
        let parts: Vec<_> = parts.into_iter().flatten().collect();
        let mut lines = vec![cut(&parts.join("  "), columns)];
        let working = self.course.working();
        let idle: Vec<_> = self
            .progress
            .nodes()
            .into_iter()
            .filter(|(node, _)| !working.contains_key(node))
            .collect();
        let names =
            working.keys().map(String::as_str).chain(idle.iter().map(|(node, _)| node.as_str()));
        let width = names.map(|name| name.chars().count()).max().unwrap_or(0);
        for (host, work) in working.iter().take(NODES) {
            let time = duration(work.since.elapsed().as_secs_f64());
            let note = if work.note.is_empty() { "" } else { ": " };
            let text = format!("{}, {time}{note}{}", work.task, work.note);
            let text = wrap(&text, &format!("  {host:width$}  "), columns);
            let all: Vec<_> = text.lines().collect();
            lines.extend(all.iter().take(LINES_PER_NODE).map(|line| cut(line, columns)));
            if all.len() > LINES_PER_NODE
                && let Some(last) = lines.last_mut()
            {
                *last = cut(&format!("{last} …"), columns);
            }
        }
        let (shown, room) = (working.len().min(NODES), NODES.saturating_sub(working.len()));
        for (node, is_done) in idle.iter().take(room) {
            let state = if *is_done { "done" } else { "waits for its turn" };
            lines.push(cut(&format!("  {node:width$}  {state}"), columns));
        }
        let more = working.len() + idle.len() - shown - idle.len().min(room);
        if more > 0 {
            lines.push(format!("  and {more} more nodes"));
        }
        lines
    }
}
