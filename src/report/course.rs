//! Position in a run, for people who wait for it: phase, task, the hosts that still work, and the nodes
//! that are done.

use std::collections::HashSet;
use std::time::Instant;

use console::measure_text_width;
use indexmap::IndexMap;

use crate::events::{Event, Status};
use kup_host::module_utils::{Milestone, PlannedStep};

/// Number of hosts that are named.
const NAMED: usize = 3;

#[derive(Debug, Default)]
pub(super) struct Course {
    task: String,
    /// Number of hosts of the task, and of those that have finished it.
    hosts: usize,
    finished: usize,
    /// Hosts that work on a task.
    working: IndexMap<String, Work>,
    /// Steps of the upgrade or rollback.
    steps: Vec<PlannedStep>,
    /// Nodes that run the new version and are in service again.
    done: HashSet<String>,
    /// Nodes that have failed or were not drained. They are in service again too, but are not done.
    failed: HashSet<String>,
    /// Start of the current step.
    step_started: Option<Instant>,
}

/// Work of a host.
#[derive(Debug)]
pub(super) struct Work {
    pub task: String,
    /// Last message about the task, such as the pods that it waits for.
    pub note: String,
    pub since: Instant,
}

impl Course {
    /// Creates the position of a run that is continued, from the milestones before.
    pub(super) fn new(earlier: &[Milestone]) -> Self {
        let mut course = Self::default();
        earlier.iter().for_each(|milestone| course.milestone(milestone));
        course
    }

    pub(super) fn event(&mut self, event: &Event) {
        match event {
            Event::TaskStarted { task, hosts } => {
                self.task.clone_from(&task.name);
                (self.hosts, self.finished) = (*hosts, 0);
                self.working.clear();
            }
            Event::HostStarted { task, host } => {
                let (task, note, since) = (task.name.clone(), String::new(), Instant::now());
                self.working.insert(host.clone(), Work { task, note, since });
            }
            Event::HostFinished(result) => {
                self.finished += 1;
                self.working.shift_remove(&result.host);
                result.milestones.iter().for_each(|milestone| self.milestone(milestone));
                if matches!(result.status, Status::Failed | Status::Unreachable) && !result.rescued
                {
                    self.failed.insert(result.host.clone());
                }
            }
            Event::Progress { host, message, verbosity: ..3 } => self.note(host, message.clone()),
            Event::Retrying { host, left, .. } => self.note(host, format!("{left} retries left")),
            _ => {}
        }
    }

    fn note(&mut self, host: &str, text: String) {
        if let Some(work) = self.working.get_mut(host) {
            work.note = text;
        }
    }

    fn milestone(&mut self, milestone: &Milestone) {
        match milestone {
            Milestone::Plan(plan) => self.plan(&plan.steps),
            Milestone::Rollback { steps, .. } => self.plan(steps),
            Milestone::NodeBack { node } if !self.failed.remove(node) => {
                self.done.insert(node.clone());
            }
            Milestone::Drained(drained) if !drained.blocked.is_empty() => {
                self.failed.insert(drained.node.clone());
                return;
            }
            // It has been back after an earlier failure.
            Milestone::Drained(drained) => {
                self.done.remove(&drained.node);
                return;
            }
            _ => return,
        }
        self.step_started = Some(Instant::now());
    }

    fn plan(&mut self, steps: &[PlannedStep]) {
        self.steps = steps.to_vec();
        self.done.clear();
        self.failed.clear();
    }

    /// Returns the planned nodes, and whether they are done.
    pub(super) fn nodes(&self) -> impl Iterator<Item = (&str, bool)> {
        let nodes = self.steps.iter().flat_map(|step| &step.nodes);
        nodes.map(|node| (node.as_str(), self.done.contains(node)))
    }

    /// Returns the hosts that work on a task.
    pub(super) fn working(&self) -> &IndexMap<String, Work> {
        &self.working
    }

    /// Returns the number of nodes that are done and the expected time, such as
    /// `1 of 3 nodes done; about 2 min left`; None without a plan.
    pub(super) fn position(&self) -> Option<String> {
        let nodes: Vec<_> = self.steps.iter().flat_map(|step| &step.nodes).collect();
        if nodes.is_empty() {
            return None;
        }
        let done = nodes.iter().filter(|node| self.done.contains(**node)).count();
        let text = format!("{done} of {} nodes done", nodes.len());
        let is_open = |step: &&PlannedStep| !step.nodes.iter().all(|node| self.done.contains(node));
        let open: Vec<_> = self.steps.iter().filter(is_open).map(|step| step.minutes).collect();
        Some(match open.first() {
            None => text,
            Some(current) => {
                let passed = self.step_started.map_or(0, |start| start.elapsed().as_secs() / 60);
                let minutes = open.iter().sum::<u64>() - passed.min(current.saturating_sub(1));
                format!("{text}; about {minutes} min left")
            }
        })
    }

    /// Returns the task, with the hosts that still work on it unless one of them gives a reason.
    pub(super) fn task(&self) -> String {
        let mut text = self.task.clone();
        if self.reason().is_none() && !self.working.is_empty() {
            let named: Vec<_> = self.working.keys().take(NAMED).map(String::as_str).collect();
            text += &format!(" on {}", named.join(", "));
            if self.working.len() > NAMED {
                text += &format!(" and {} more", self.working.len() - NAMED);
            }
        }
        if self.hosts > 1 {
            text += &format!(" ({}/{} hosts)", self.finished, self.hosts);
        }
        text
    }

    /// Returns what a host has last said that it waits for.
    pub(super) fn reason(&self) -> Option<String> {
        let (host, work) = self.working.iter().rfind(|(_, work)| !work.note.is_empty())?;
        Some(format!("[{host}] {}", work.note))
    }

    /// Describes the position on one line. What matters most comes first, because a narrow terminal cuts
    /// the end.
    pub(super) fn line(&self) -> String {
        let parts = [self.position(), Some(self.task()), self.reason()];
        parts.into_iter().flatten().collect::<Vec<_>>().join("; ")
    }

    /// Describes the position in as much detail as fits on one line. It always says what the run waits for.
    pub(super) fn short_line(&self, columns: usize) -> String {
        let awaited = self.reason().unwrap_or_else(|| self.task());
        let with_position = self.position().map(|position| format!("{position}; {awaited}"));
        let mut lines = [Some(self.line()), with_position].into_iter().flatten();
        lines.find(|line| measure_text_width(line) <= columns).unwrap_or(awaited)
    }
}

#[cfg(test)]
mod tests {
    use std::sync::Arc;
    use std::time::Duration;

    use serde_json::Map;

    use super::*;
    use crate::events::{HostResult, Status, TaskInfo};
    use kup_host::module_utils::{Declaration, Drained, Plan};

    fn reached(milestone: Milestone) -> Event {
        let task = TaskInfo {
            name: String::new(),
            module: String::new(),
            declaration: Declaration::EXTERNAL,
            role: None,
            arguments: None,
            handler: false,
            path: String::new(),
            no_log: false,
            looped: false,
            check: false,
            diff: false,
        };
        Event::HostFinished(HostResult {
            task: Arc::new(task),
            host: "cp1".to_owned(),
            delegated_to: None,
            status: Status::Ok,
            item: None,
            rescued: false,
            result: Map::new(),
            milestones: vec![milestone],
            duration: Duration::ZERO,
        })
    }

    #[test]
    fn node_that_failed_is_not_done() {
        let steps = vec![PlannedStep { nodes: vec!["w1".to_owned()], ..PlannedStep::default() }];
        let mut course = Course::new(&[Milestone::Plan(Plan { steps, ..Plan::default() })]);
        let Event::HostFinished(result) = reached(Milestone::Begun) else {
            panic!("another event")
        };
        let (host, status) = ("w1".to_owned(), Status::Failed);
        course.event(&Event::HostFinished(HostResult { host, status, ..result }));
        // The second time, a resumed run has upgraded it.
        for is_done in [false, true] {
            course.event(&reached(Milestone::NodeBack { node: "w1".to_owned() }));
            assert_eq!(course.nodes().collect::<Vec<_>>(), [("w1", is_done)]);
        }
    }

    #[test]
    fn line_begins_with_nodes_and_time() {
        let step = |nodes: &[&str], minutes| PlannedStep {
            nodes: nodes.iter().map(|node| (*node).to_owned()).collect(),
            minutes,
            ..PlannedStep::default()
        };
        let steps = vec![step(&["cp1"], 3), step(&["w1", "w2"], 1)];
        let mut course = Course::new(&[Milestone::Plan(Plan { steps, ..Plan::default() })]);
        let node = "cp1".to_owned();
        course.event(&reached(Milestone::Drained(Drained { node, ..Drained::default() })));
        assert_eq!(course.position().as_deref(), Some("0 of 3 nodes done; about 4 min left"));
        let Event::HostFinished(HostResult { task, .. }) =
            reached(Milestone::NodeBack { node: "cp1".to_owned() })
        else {
            panic!("another event")
        };
        course.event(&reached(Milestone::NodeBack { node: "cp1".to_owned() }));
        let task = Arc::new(TaskInfo { name: "Drain".to_owned(), ..(*task).clone() });
        course.event(&Event::TaskStarted { task: task.clone(), hosts: 1 });
        let host = "w1".to_owned();
        course.event(&Event::HostStarted { task, host: host.clone() });
        assert_eq!(course.short_line(60), "1 of 3 nodes done; about 1 min left; Drain on w1");
        assert_eq!(course.short_line(40), "Drain on w1");

        let message = "1 pod remaining".to_owned();
        course.event(&Event::Progress { host, message, verbosity: 0 });
        assert_eq!(
            course.line(),
            "1 of 3 nodes done; about 1 min left; Drain; [w1] 1 pod remaining"
        );
        assert_eq!(course.short_line(80), course.line());
        assert_eq!(
            course.short_line(60),
            "1 of 3 nodes done; about 1 min left; [w1] 1 pod remaining"
        );
    }
}
