//! The nodes that a run has completed, and the time that it still needs.

use std::collections::HashSet;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::Instant;

use crate::events::{Event, Status};
use crate::report::{Position, Reporter};
use kup_host::module_utils::{Milestone, PlannedStep};

/// Seconds beyond its expected time after which the end of a step cannot be estimated.
const OVERDUE: u64 = 300;

/// Clones share one state. One of them gets the events, before the reporters that show it.
#[derive(Clone, Debug)]
pub(crate) struct NodeProgress(Arc<Mutex<State>>);

#[derive(Debug, Default)]
struct State {
    /// Steps of the upgrade or rollback.
    steps: Vec<PlannedStep>,
    /// Whether they are those of a rollback, whose control plane follows the last kubelet.
    is_rollback: bool,
    /// Nodes that run the new version and are in service again.
    done: HashSet<String>,
    /// Nodes that have failed or were not drained. They are in service again too, but are not done.
    failed: HashSet<String>,
    /// Start of the current step.
    step_started: Option<Instant>,
    /// End of the last complete step.
    step_ended: Option<Instant>,
    /// Seconds that the batches of workers have taken in this process, and their planned minutes.
    measured: (u64, u64),
}

impl NodeProgress {
    /// Takes the milestones from before a run was resumed.
    pub(crate) fn new(earlier: &[Milestone]) -> Self {
        let mut state = State::default();
        earlier.iter().for_each(|milestone| state.milestone(milestone));
        state.measured = (0, 0);
        Self(Arc::new(Mutex::new(state)))
    }

    /// Returns the planned nodes, and whether they are done.
    pub(super) fn nodes(&self) -> Vec<(String, bool)> {
        let state = self.state();
        let nodes = state.steps.iter().flat_map(|step| &step.nodes);
        nodes.map(|node| (node.clone(), state.done.contains(node))).collect()
    }

    fn state(&self) -> MutexGuard<'_, State> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

impl Reporter for NodeProgress {
    fn event(&mut self, event: &Event) {
        let Event::HostFinished(result) = event else { return };
        let mut state = self.state();
        result.milestones.iter().for_each(|milestone| state.milestone(milestone));
        if matches!(result.status, Status::Failed | Status::Unreachable) && !result.rescued {
            state.failed.insert(result.host.clone());
        }
    }
}

impl Position for NodeProgress {
    fn describe(&self) -> Option<String> {
        self.state().position()
    }
}

impl State {
    fn milestone(&mut self, milestone: &Milestone) {
        match milestone {
            Milestone::Plan(plan) => self.plan(&plan.steps, false),
            Milestone::Rollback { steps, .. } => self.plan(steps, true),
            Milestone::NodeBack { node } if !self.failed.remove(node) => {
                if self.done.insert(node.clone()) {
                    self.measure(node, Instant::now());
                }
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

    fn plan(&mut self, steps: &[PlannedStep], is_rollback: bool) {
        self.steps = steps.to_vec();
        self.is_rollback = is_rollback;
        self.done.clear();
        self.failed.clear();
        self.step_ended = None;
    }

    /// Notes the time of a step if this node has completed it. That of the first one includes the preparation.
    fn measure(&mut self, node: &String, now: Instant) {
        let step = self.steps.iter().find(|step| step.nodes.contains(node));
        let Some(step) = step.filter(|step| step.nodes.iter().all(|node| self.done.contains(node)))
        else {
            return;
        };

        if let Some(began) = self.step_ended.replace(now).filter(|_| !step.is_control_plane) {
            self.measured.0 += now.duration_since(began).as_secs();
            self.measured.1 += step.minutes;
        }
    }

    /// Returns the seconds that a step will take, at the pace of the batches so far.
    fn seconds(&self, step: &PlannedStep) -> u64 {
        let (seconds, minutes) = self.measured;
        let scaled = (step.minutes * seconds).checked_div(minutes);
        scaled.filter(|_| !step.is_control_plane).unwrap_or(step.minutes * 60)
    }

    /// Returns the number of nodes that are done and the expected time, such as
    /// `1 of 3 nodes done; about 2 min left`; None without a plan.
    fn position(&self) -> Option<String> {
        let nodes: Vec<_> = self.steps.iter().flat_map(|step| &step.nodes).collect();
        if nodes.is_empty() {
            return None;
        }
        let done = nodes.iter().filter(|node| self.done.contains(**node)).count();
        let what = if self.is_rollback { "kubelets rolled back" } else { "nodes done" };
        let text = format!("{done} of {} {what}", nodes.len());
        let is_open = |step: &&PlannedStep| !step.nodes.iter().all(|node| self.done.contains(node));
        let open: Vec<_> =
            self.steps.iter().filter(is_open).map(|step| self.seconds(step)).collect();
        let passed = self.step_started.map_or(0, |start| start.elapsed().as_secs());
        Some(text + &estimate(&open, passed).unwrap_or_default())
    }
}

/// Describes the rest of the time, from the seconds of the open steps and those that the first one has taken so far.
fn estimate(open: &[u64], passed: u64) -> Option<String> {
    let current = *open.first()?;
    if passed > current + OVERDUE {
        return Some("; slower than planned".to_owned());
    }
    let minutes = (open.iter().sum::<u64>() - passed.min(current)).div_ceil(60).max(1);
    Some(format!("; about {minutes} min left"))
}

#[cfg(test)]
mod tests {
    use std::sync::Arc;
    use std::time::Duration;

    use serde_json::Map;

    use super::*;
    use crate::events::{HostResult, Status, TaskInfo};
    use crate::report::course::Course;
    use kup_host::module_utils::{Declaration, Drained, Plan};

    fn reached(milestone: Milestone) -> Event {
        let task = TaskInfo {
            name: String::new(),
            module: String::new(),
            declaration: Declaration::EXTERNAL,
            role: None,
            arguments: None,
            handler: false,
            is_bookkeeping: false,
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
        let mut progress = NodeProgress::new(&[Milestone::Plan(Plan { steps, ..Plan::default() })]);
        let Event::HostFinished(result) = reached(Milestone::Begun) else {
            panic!("another event")
        };
        let (host, status) = ("w1".to_owned(), Status::Failed);
        progress.event(&Event::HostFinished(HostResult { host, status, ..result }));
        // The second time, a resumed run has upgraded it.
        for is_done in [false, true] {
            progress.event(&reached(Milestone::NodeBack { node: "w1".to_owned() }));
            assert_eq!(progress.nodes(), [("w1".to_owned(), is_done)]);
        }
    }

    #[test]
    fn rest_is_scaled_by_the_finished_batches() {
        let step = |node: &str| PlannedStep {
            nodes: vec![node.to_owned()],
            minutes: 1,
            ..PlannedStep::default()
        };
        let mut state = State::default();
        state.plan(&["w1", "w2", "w3", "w4"].map(step), false);

        let start = Instant::now();
        for (node, minutes) in [("w1", 0), ("w2", 5)] {
            state.done.insert(node.to_owned());
            state.measure(&node.to_owned(), start + std::time::Duration::from_mins(minutes));
        }

        assert_eq!(state.position().as_deref(), Some("2 of 4 nodes done; about 10 min left"));
    }

    #[test]
    fn overdue_step_has_no_estimate() {
        assert_eq!(estimate(&[180, 60], 200).as_deref(), Some("; about 1 min left"));
        assert_eq!(estimate(&[180, 60], 1800).as_deref(), Some("; slower than planned"));
    }

    #[test]
    fn rollback_counts_kubelets() {
        let node = "cp1".to_owned();
        let steps = vec![PlannedStep { nodes: vec![node.clone()], ..PlannedStep::default() }];
        let plan = Milestone::Rollback { version: "1.32.3".to_owned(), only: Vec::new(), steps };

        let progress = NodeProgress::new(&[plan, Milestone::NodeBack { node }]);

        assert_eq!(progress.describe().as_deref(), Some("1 of 1 kubelets rolled back"));
    }

    #[test]
    fn line_begins_with_nodes_and_time() {
        let step = |nodes: &[&str], minutes| PlannedStep {
            nodes: nodes.iter().map(|node| (*node).to_owned()).collect(),
            minutes,
            ..PlannedStep::default()
        };
        let steps = vec![step(&["cp1"], 3), step(&["w1", "w2"], 1)];
        let mut progress = NodeProgress::new(&[Milestone::Plan(Plan { steps, ..Plan::default() })]);
        let mut course = Course::new(Some(Arc::new(progress.clone())));
        let node = "cp1".to_owned();
        progress.event(&reached(Milestone::Drained(Drained { node, ..Drained::default() })));
        assert_eq!(course.position().as_deref(), Some("0 of 3 nodes done; about 4 min left"));
        let Event::HostFinished(HostResult { task, .. }) =
            reached(Milestone::NodeBack { node: "cp1".to_owned() })
        else {
            panic!("another event")
        };
        progress.event(&reached(Milestone::NodeBack { node: "cp1".to_owned() }));
        let task = Arc::new(TaskInfo { name: "Drain".to_owned(), ..(*task).clone() });
        course.event(&Event::TaskStarted { task: task.clone(), hosts: 1 });
        let host = "w1".to_owned();
        course.event(&Event::HostStarted { task: task.clone(), host: host.clone() });
        assert_eq!(course.next_line(60), "1 of 3 nodes done; about 1 min left; Drain on w1");
        assert_eq!(course.next_line(40), "Drain on w1");

        let message = "1 pod remaining".to_owned();
        course.event(&Event::Progress { host, message, verbosity: 0 });
        assert_eq!(
            course.line(),
            "1 of 3 nodes done; about 1 min left; Drain; [w1] 1 pod remaining"
        );
        assert_eq!(course.next_line(80), course.line());

        // A reason is printed again only when it has changed.
        for (message, end) in [
            ("1 pod remaining", "Drain on w1"),
            ("2 pods remaining", "[w1] 2 pods remaining"),
            ("2 pods remaining", "Drain on w1"),
        ] {
            let (host, message) = ("w1".to_owned(), message.to_owned());
            course.event(&Event::Progress { host, message, verbosity: 1 });
            assert_eq!(course.next_line(60), format!("1 of 3 nodes done; about 1 min left; {end}"));
        }

        course.event(&Event::TaskStarted { task, hosts: 0 });
        let (host, message) = ("cp1".to_owned(), "verifying the cluster".to_owned());
        course.event(&Event::Progress { host, message, verbosity: 1 });
        assert_eq!(course.line(), "1 of 3 nodes done; about 1 min left; verifying the cluster");
    }
}
