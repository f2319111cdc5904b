//! The protections of a run. A step that depends on one runs only if the protection is done, waived
//! by the user, or impossible for a known reason. One that was skipped in any other way stops the run.

use std::collections::{BTreeMap, BTreeSet};

use serde::{Deserialize, Serialize};

use crate::engine::Omission;
use crate::playbook::Task;
use crate::source::Node;
use crate::vars::TaskScope;
use kup_host::module_utils::protection::Status;
use kup_host::module_utils::{Protection, Provider, Unprotected};

/// Reason for a protection that the user has removed from the playbooks.
pub(super) const NO_STEP: &str = "not a step of the playbooks that ran";

/// Returns the protection that a task provides.
fn provided_by(task: &Task) -> Option<Protection> {
    let (protection, provider) = task.declaration.provides?;
    let argument = |name| task.arguments.as_ref()?.get(name);
    let provides = match provider {
        Provider::Always => true,
        Provider::State(states) => {
            argument("state").and_then(Node::as_str).is_some_and(|state| states.contains(&state))
        }
        Provider::Without(names) => names.iter().all(|name| argument(name).is_none()),
        Provider::Unless(name, value) => argument(name).and_then(Node::as_str) != Some(value),
    };
    provides.then_some(protection)
}

/// Returns whether a protection covers only the steps of its own play.
fn is_of_play(protection: Protection) -> bool {
    matches!(protection, Protection::Gate | Protection::NodeTest | Protection::Drain)
}

#[derive(Clone, Debug, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
enum Hosts {
    All,
    Some(Vec<String>),
}

/// The status that a task's result gives a protection.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub(super) struct Evidence {
    step: Protection,
    hosts: Hosts,
    status: Status,
}

impl Evidence {
    pub(super) fn new(step: Protection, status: Status, scope: &TaskScope) -> Self {
        let hosts = match step {
            Protection::Snapshot
            | Protection::CheckedBackup
            | Protection::Baseline
            | Protection::Trial
            | Protection::Record => Hosts::All,
            Protection::Edits => Hosts::Some(scope.batch().play_hosts.to_vec()),
            Protection::Gate => Hosts::Some(scope.batch().batch.to_vec()),
            Protection::SavedState | Protection::NodeTest | Protection::Drain => {
                Hosts::Some(vec![scope.host().to_owned()])
            }
        };
        Self { step, hosts, status }
    }
}

/// The protections of one round of the playbooks.
#[derive(Debug, Default)]
pub(super) struct Protections {
    /// Steps of the plays so far, each with the reason if the user has left it out.
    steps: BTreeMap<Protection, Option<Omission>>,
    /// Status by step and host; without a host for the whole cluster.
    statuses: BTreeMap<(Protection, Option<String>), Status>,
    /// Hosts that are in the backup of an earlier run.
    pub backed_up: BTreeSet<String>,
}

impl Protections {
    pub(super) fn begin_play(&mut self, tasks: &[(&Task, Option<Omission>)]) {
        self.steps.retain(|step, _| !is_of_play(*step));
        self.statuses.retain(|(step, _), _| !is_of_play(*step));

        for (task, omission) in tasks {
            if let Some(step) = provided_by(task) {
                // A look at the health after a node is not a baseline.
                if step == Protection::Baseline && self.steps.contains_key(&Protection::Gate) {
                    continue;
                }
                // One task that is selected makes the step due.
                let known = self.steps.entry(step).or_insert(*omission);
                *known = known.and(*omission);
            }
        }
    }

    pub(super) fn record(&mut self, evidence: &Evidence) {
        let Evidence { step, hosts, status } = evidence;
        let hosts = match hosts {
            Hosts::All => vec![None],
            Hosts::Some(hosts) => hosts.iter().cloned().map(Some).collect(),
        };
        self.statuses.extend(hosts.into_iter().map(|host| ((*step, host), status.clone())));
    }

    /// Checks the protections that a step on a host depends on, and returns those that it does
    /// without. `excuse` returns the status that the settings or the procedure give one.
    pub(super) fn check(
        &self,
        required: &[Protection],
        host: &str,
        excuse: impl Fn(Protection) -> Option<Status>,
    ) -> Result<Vec<Unprotected>, Missing> {
        let mut unprotected = Vec::new();
        let mut has_backup = true;
        for step in required.iter().copied() {
            let status = self.recorded(step, host).or_else(|| excuse(step));
            let (is_waived, reason) = match status.or_else(|| self.waiver(step, host)) {
                Some(Status::Done) => continue,
                Some(Status::Waived(reason)) => (true, reason),
                Some(Status::Impossible(reason)) => (false, reason),
                Some(Status::Undone) | None => return Err(Missing(step.name())),
            };

            // Without a backup, its parts need no line of their own.
            if has_backup || !Protection::BACKUP.contains(&step) {
                unprotected.push(Unprotected {
                    protection: step.name().to_owned(),
                    is_waived,
                    reason,
                });
            }
            has_backup &= step != Protection::SavedState;
        }
        Ok(unprotected)
    }

    fn recorded(&self, step: Protection, host: &str) -> Option<Status> {
        let of_host = self.statuses.get(&(step, Some(host.to_owned())));
        let status = of_host.or_else(|| self.statuses.get(&(step, None)))?;
        (*status != Status::Undone).then(|| status.clone())
    }

    /// Returns the way in which the user has left a step out, unless an earlier run has done it.
    fn waiver(&self, step: Protection, host: &str) -> Option<Status> {
        let reason = match self.steps.get(&step) {
            None => NO_STEP,
            Some(Some(Omission::Tags)) => "skipped by --tags or --skip-tags",
            Some(Some(Omission::Limit)) => "its host is excluded by --limit",
            Some(Some(Omission::Start)) => "skipped by --start-at-task",
            Some(None) => return None,
        };
        let is_done = Protection::BACKUP.contains(&step) && self.backed_up.contains(host);
        Some(if is_done { Status::Done } else { Status::Waived(reason.to_owned()) })
    }
}

/// A protection that is due and not done.
#[derive(Debug, PartialEq, thiserror::Error)]
#[error(
    "the {0} was not done, although the playbooks have a task for it\n\
     hint: run with -v to see why that task was skipped or has failed; to do without it, leave it \
     out with --skip-tags, or remove it from your copy of the playbooks"
)]
pub(super) struct Missing(&'static str);

#[cfg(test)]
mod tests {
    use std::path::Path;
    use std::sync::Arc;

    use super::*;
    use crate::source::load_str;
    use crate::upgrade::MODULES;

    fn task(module: &str, arguments: &str) -> Task {
        let arguments = load_str(arguments, Path::new("test.yml")).expect("valid YAML");
        let task =
            Task::new(module, MODULES.declaration(module), Arc::default(), arguments.span.clone());
        Task { arguments: Some(arguments), ..task }
    }

    fn reasons(protections: &Protections, required: &[Protection]) -> Result<Vec<String>, Missing> {
        let unprotected = protections.check(required, "w1", |_| None)?;
        Ok(unprotected.iter().map(|one| format!("{}: {}", one.protection, one.reason)).collect())
    }

    fn done(step: Protection, host: &str) -> Evidence {
        Evidence { step, hosts: Hosts::Some(vec![host.to_owned()]), status: Status::Done }
    }

    #[test]
    fn selected_step_has_to_be_done_on_the_host() {
        let mut protections = Protections::default();
        protections.begin_play(&[(&task("host_state", "state: saved"), None)]);
        protections.record(&done(Protection::SavedState, "w2"));
        assert_eq!(reasons(&protections, &[Protection::SavedState]), Err(Missing("backup")));

        protections.record(&done(Protection::SavedState, "w1"));
        assert_eq!(reasons(&protections, &[Protection::SavedState]), Ok(Vec::new()));
    }

    #[test]
    fn step_that_the_user_leaves_out_is_waived_and_listed() {
        let mut protections = Protections::default();
        let saved = task("host_state", "state: saved");
        protections.begin_play(&[(&saved, Some(Omission::Tags))]);

        let listed =
            reasons(&protections, &[&Protection::BACKUP[..], &[Protection::Trial]].concat());

        let expected = [
            "backup: skipped by --tags or --skip-tags",
            "trial: not a step of the playbooks that ran",
        ];
        assert_eq!(listed.expect("waivers"), expected);
    }

    #[test]
    fn one_selected_task_makes_a_step_due() {
        let trial = task("trial", "{}");
        for omissions in [[None, Some(Omission::Tags)], [Some(Omission::Tags), None]] {
            let mut protections = Protections::default();
            for omission in omissions {
                protections.begin_play(&[(&trial, omission)]);
            }
            assert_eq!(reasons(&protections, &[Protection::Trial]), Err(Missing("trial")));
        }
    }

    #[test]
    fn gate_of_an_earlier_play_does_not_count() {
        let mut protections = Protections::default();
        let gate = task("upgrade_guard", "{}");
        protections.begin_play(&[(&gate, None)]);
        protections.record(&done(Protection::Gate, "w1"));

        protections.begin_play(&[(&gate, None)]);

        assert_eq!(reasons(&protections, &[Protection::Gate]), Err(Missing("gate")));
    }

    #[test]
    fn drain_ends_with_the_uncordon() {
        let mut protections = Protections::default();
        protections.begin_play(&[(&task("kubectl_drain", "state: drained"), None)]);
        protections.record(&done(Protection::Drain, "w1"));

        protections.record(&Evidence { status: Status::Undone, ..done(Protection::Drain, "w1") });

        assert_eq!(reasons(&protections, &[Protection::Drain]), Err(Missing("drain")));
    }
}
