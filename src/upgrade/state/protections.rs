//! The protections of a run. A step that depends on one runs only if the protection is done, waived
//! by the user, or impossible for a known reason. One that was skipped in any other way stops the run.

use std::collections::BTreeMap;

use serde::{Deserialize, Serialize};
use serde_json::Value as Json;

use super::RunState;
use super::node::{NodeState, is_control_plane};
use crate::engine::{Call, Omission};
use crate::playbook::Task;
use crate::source::Node;
use kup_host::module_utils::Unprotected;

const BACKUP: [Step; 3] = [Step::SavedState, Step::Snapshot, Step::CheckedBackup];

/// A step of the playbooks that protects later ones.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub(super) enum Step {
    SavedState,
    Snapshot,
    CheckedBackup,
    Trial,
    Edits,
    Record,
    Gate,
    Drain,
}

impl Step {
    /// Returns the step that a module takes with this argument `state`.
    pub(super) fn from_module(module: &str, state: Option<&str>) -> Option<Self> {
        Some(match (module, state) {
            ("host_state", Some("saved")) => Self::SavedState,
            ("etcd_snapshot", Some("copied")) => Self::Snapshot,
            ("backup_check", _) => Self::CheckedBackup,
            ("trial", _) => Self::Trial,
            ("keep_edits", _) => Self::Edits,
            ("cluster_changes", Some("begun")) => Self::Record,
            ("upgrade_guard", _) => Self::Gate,
            ("kubectl_drain", Some("drained" | "drain")) => Self::Drain,
            _ => return None,
        })
    }

    fn from_task(task: &Task) -> Option<Self> {
        let argument = |name| task.arguments.as_ref()?.get(name).and_then(Node::as_str);
        // The wait for databases after a node is not a gate.
        let step = Self::from_module(&task.module, argument("state"));
        step.filter(|_| argument("conditions") != Some("data"))
    }

    fn name(self) -> &'static str {
        match self {
            Self::SavedState => "backup",
            Self::Snapshot => "snapshot of etcd",
            Self::CheckedBackup => "check of the backup",
            Self::Trial => "trial",
            Self::Edits => "comparison of edits",
            Self::Record => "record for a rollback",
            Self::Gate => "gate",
            Self::Drain => "drain",
        }
    }

    /// Returns whether it protects only the steps of its own play.
    fn is_of_play(self) -> bool {
        matches!(self, Self::Gate | Self::Drain)
    }
}

#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub(super) enum Status {
    Done,
    Waived(String),
    Impossible(String),
    /// It was done and has ended, as a drain does with the uncordon.
    Undone,
}

#[derive(Clone, Debug, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub(super) enum Hosts {
    All,
    Some(Vec<String>),
}

/// The status that a task's result gives a protection.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub(super) struct Evidence {
    step: Step,
    hosts: Hosts,
    status: Status,
}

impl Evidence {
    pub(super) fn new(step: Step, hosts: Hosts, status: Status) -> Self {
        Self { step, hosts, status }
    }
}

/// The protections of one round of the playbooks.
#[derive(Debug, Default)]
pub(super) struct Protections {
    /// Steps of the plays so far, each with the reason if the user has left it out.
    steps: BTreeMap<Step, Option<Omission>>,
    /// Status by step and host; without a host for the whole cluster.
    statuses: BTreeMap<(Step, Option<String>), Status>,
}

impl Protections {
    pub(super) fn begin_play(&mut self, tasks: &[(&Task, Option<Omission>)]) {
        self.steps.retain(|step, _| !step.is_of_play());
        self.statuses.retain(|(step, _), _| !step.is_of_play());

        for (task, omission) in tasks {
            if let Some(step) = Step::from_task(task) {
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
        required: &[Step],
        host: &str,
        excuse: impl Fn(Step) -> Option<Status>,
    ) -> Result<Vec<Unprotected>, Missing> {
        let mut unprotected = Vec::new();
        let mut has_backup = true;
        for step in required.iter().copied() {
            let status = self.recorded(step, host).or_else(|| excuse(step));
            let (is_waived, reason) = match status.or_else(|| self.waiver(step)) {
                Some(Status::Done) => continue,
                Some(Status::Waived(reason)) => (true, reason),
                Some(Status::Impossible(reason)) => (false, reason),
                Some(Status::Undone) | None => return Err(Missing(step.name())),
            };

            // Without a backup, its parts need no line of their own.
            if has_backup || !BACKUP.contains(&step) {
                unprotected.push(Unprotected {
                    protection: step.name().to_owned(),
                    is_waived,
                    reason,
                });
            }
            has_backup &= step != Step::SavedState;
        }
        Ok(unprotected)
    }

    fn recorded(&self, step: Step, host: &str) -> Option<Status> {
        let of_host = self.statuses.get(&(step, Some(host.to_owned())));
        let status = of_host.or_else(|| self.statuses.get(&(step, None)))?;
        (*status != Status::Undone).then(|| status.clone())
    }

    /// Returns the way in which the user has left a step out.
    fn waiver(&self, step: Step) -> Option<Status> {
        let reason = match self.steps.get(&step) {
            None => "the playbooks do not have it",
            Some(Some(Omission::Tags)) => "the tags leave it out",
            Some(Some(Omission::Limit)) => "--limit leaves its host out",
            Some(Some(Omission::Start)) => "--start-at-task leaves it out",
            Some(None) => return None,
        };
        Some(Status::Waived(reason.to_owned()))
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

/// Returns whether a module can depend on a protection.
pub(super) fn is_protected(module: &str) -> bool {
    let modules = [
        "host_reboot",
        "host_state",
        "host_updates",
        "keep_edits",
        "kube_packages",
        "kubeadm",
        "kubectl_drain",
        "reboot",
    ];
    modules.contains(&module)
}

/// Returns the protections that a call depends on.
pub(super) fn required(call: &Call<'_>, state: &RunState, node: &NodeState) -> Vec<Step> {
    let text = |argument: &str| call.arguments.get(argument).and_then(Json::as_str);
    let lists = |argument: &str, item: &str| match call.arguments.get(argument) {
        Some(Json::Array(items)) => items.iter().any(|own| own == item),
        own => own.is_some_and(|own| own == item),
    };
    let is_rollback = state.rollback.is_some();
    let backup: &[Step] = if state.plan.is_some() && !is_rollback { &BACKUP } else { &[] };

    match (call.module, text("state").or(text("command"))) {
        ("kubeadm", Some("apply" | "node")) if is_control_plane(call.scope) => {
            [&BACKUP[..], &[Step::Trial, Step::Edits, Step::Record, Step::Gate]].concat()
        }
        ("kubeadm", Some("node")) => [&BACKUP[..], &[Step::Edits]].concat(),
        ("kubeadm", Some("kubeconfig")) => vec![Step::Gate, Step::Drain],
        ("kube_packages", None | Some("installed")) => {
            // A rollback also installs the kubelet that a host has already.
            let replaces_kubelet = lists("packages", "kubelet")
                && if is_rollback { node.needs_drain } else { state.plan.is_some() };
            let drain: &[Step] = if replaces_kubelet { &[Step::Gate, Step::Drain] } else { &[] };
            [backup, drain].concat()
        }
        ("keep_edits", _) => backup.to_vec(),
        ("host_updates", Some("installed")) | ("reboot" | "host_reboot", _)
            if node.procedure.is_some() =>
        {
            vec![Step::Gate, Step::Drain]
        }
        // A restore of etcd has stopped the control plane.
        ("host_state", Some("restored"))
            if lists("parts", "manifests") && !call.arguments.contains_key("snapshot") =>
        {
            vec![Step::Gate]
        }
        ("kubectl_drain", Some("drained" | "drain")) => vec![Step::Gate],
        _ => Vec::new(),
    }
}

#[cfg(test)]
mod tests {
    use std::path::Path;
    use std::sync::Arc;

    use super::*;
    use crate::source::load_str;
    use kup_host::module_utils::Declaration;

    fn task(module: &str, arguments: &str) -> Task {
        let arguments = load_str(arguments, Path::new("test.yml")).expect("valid YAML");
        let task = Task::new(module, Declaration::EXTERNAL, Arc::default(), arguments.span.clone());
        Task { arguments: Some(arguments), ..task }
    }

    fn reasons(protections: &Protections, required: &[Step]) -> Result<Vec<String>, Missing> {
        let unprotected = protections.check(required, "w1", |_| None)?;
        Ok(unprotected.iter().map(|one| format!("{}: {}", one.protection, one.reason)).collect())
    }

    fn done(step: Step, host: &str) -> Evidence {
        Evidence::new(step, Hosts::Some(vec![host.to_owned()]), Status::Done)
    }

    #[test]
    fn selected_step_has_to_be_done_on_the_host() {
        let mut protections = Protections::default();
        protections.begin_play(&[(&task("host_state", "state: saved"), None)]);
        protections.record(&done(Step::SavedState, "w2"));
        assert_eq!(reasons(&protections, &[Step::SavedState]), Err(Missing("backup")));

        protections.record(&done(Step::SavedState, "w1"));
        assert_eq!(reasons(&protections, &[Step::SavedState]), Ok(Vec::new()));
    }

    #[test]
    fn step_that_the_user_leaves_out_is_waived_and_listed() {
        let mut protections = Protections::default();
        let saved = task("host_state", "state: saved");
        protections.begin_play(&[(&saved, Some(Omission::Tags))]);

        let listed = reasons(&protections, &[&BACKUP[..], &[Step::Trial]].concat());

        let expected = ["backup: the tags leave it out", "trial: the playbooks do not have it"];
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
            assert_eq!(reasons(&protections, &[Step::Trial]), Err(Missing("trial")));
        }
    }

    #[test]
    fn gate_of_an_earlier_play_does_not_count() {
        let mut protections = Protections::default();
        let gate = task("upgrade_guard", "{}");
        protections.begin_play(&[(&gate, None)]);
        protections.record(&done(Step::Gate, "w1"));

        protections.begin_play(&[(&gate, None)]);

        assert_eq!(reasons(&protections, &[Step::Gate]), Err(Missing("gate")));
    }

    #[test]
    fn drain_ends_with_the_uncordon() {
        let mut protections = Protections::default();
        protections.begin_play(&[(&task("kubectl_drain", "state: drained"), None)]);
        protections.record(&done(Step::Drain, "w1"));

        protections.record(&Evidence { status: Status::Undone, ..done(Step::Drain, "w1") });

        assert_eq!(reasons(&protections, &[Step::Drain]), Err(Missing("drain")));
    }
}
