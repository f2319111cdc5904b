//! The part of an upgrade that a run has done. Tags and single playbooks select only some of it.

use std::collections::BTreeSet;

use super::{Kind, NextStep, RunReport};
use crate::events::Status;
use crate::journal::State;
use crate::kubernetes::run_result::Work;
use crate::upgrade::options::{CONTROL_PLANE_TAG, WORKERS_TAG, quoted, selects_installation};
use kup_host::module_utils::{Part, Topic};

/// The planned hosts, and those that the run has worked on.
#[derive(Debug, Default)]
pub(super) struct Coverage {
    pub control_planes: Vec<String>,
    pub workers: Vec<String>,
    pub touched: BTreeSet<String>,
}

/// The way in which the user has chosen phases.
#[derive(Debug, Default)]
pub(super) enum Selection {
    #[default]
    All,
    /// Holds the command without its tags, the tags to run, and those to skip.
    Tags { command: String, tags: Vec<String>, skipped: Vec<String> },
    /// Holds the directory as it was typed, and the name without its extension.
    Playbook { directory: String, name: String },
}

impl Coverage {
    fn has_left_out(&self, hosts: &[String]) -> bool {
        !hosts.is_empty() && !hosts.iter().any(|host| self.touched.contains(host))
    }
}

impl Selection {
    fn may_upgrade(&self) -> bool {
        match self {
            Self::Tags { tags, skipped, .. } => selects_installation(tags, skipped),
            _ => true,
        }
    }
}

impl RunReport {
    pub(crate) fn work(&self) -> Work {
        if let Some(result) = &self.outcome {
            return result.work;
        }
        match self.kind {
            Kind::Rollback => return Work::Rollback,
            Kind::Other if self.invocation.noun != "upgrade" => return Work::Other,
            Kind::Upgrade | Kind::Other => {}
        }
        if self.result != State::Finished && self.invocation.selection.may_upgrade() {
            return Work::Upgrade;
        }

        let work = &self.facts.coverage;
        let lacks_workers = self.emulates.is_none() && work.has_left_out(&work.workers);
        let is_incomplete = lacks_workers
            || work.has_left_out(&work.control_planes)
            || !self.invocation.selection.may_upgrade();
        if work.touched.is_empty() && is_incomplete {
            return self.work_without_nodes();
        }

        let has_new_version =
            self.from != self.to || self.nodes.iter().any(|node| node.to.is_some());
        match self.invocation.selection {
            _ if !has_new_version && self.evidence.has(Topic::Updates) => Work::Hosts,
            Selection::All => Work::Upgrade,
            _ if lacks_workers => Work::ControlPlane,
            _ if work.workers.iter().any(|host| work.touched.contains(host))
                && !work.control_planes.iter().any(|host| work.touched.contains(host)) =>
            {
                Work::Workers
            }
            _ => Work::Upgrade,
        }
    }

    fn work_without_nodes(&self) -> Work {
        let has_run = |part| {
            self.tasks.iter().any(|task| task.part == part && task.status != Status::Skipped)
        };
        if has_run(Part::Packages) {
            Work::Preparation
        } else if has_run(Part::Backup) {
            Work::Backup
        } else if self.evidence.has(Topic::Versions) {
            Work::Verification
        } else {
            Work::Checks
        }
    }

    /// Returns the phase after those that the user has chosen.
    pub(super) fn next_phase(&self) -> Option<NextStep> {
        let work = &self.facts.coverage;
        let name = if let Selection::Playbook { name, .. } = &self.invocation.selection {
            name
        } else {
            ""
        };
        let is_verified = self.evidence.has(Topic::Versions);
        let is_prepared =
            matches!(self.work(), Work::Backup | Work::Preparation) && self.from != self.to;
        let (phase, effect) = match name {
            "rollback" => ("verify", "also tests each node"),
            "verify" => ("backup", "saves this state"),
            _ if self.work() == Work::Checks
                && self.earlier_backup.is_none()
                && work.has_left_out(&work.control_planes) =>
            {
                ("backup", "saves what a rollback needs")
            }
            _ if work.touched.is_empty() && work.has_left_out(&work.control_planes) => {
                (CONTROL_PLANE_TAG, "upgrades the control plane")
            }
            _ if work.has_left_out(&work.workers) => (WORKERS_TAG, "upgrades the workers"),
            _ if name == "backup"
                || is_prepared
                || self.work() == Work::Backup && self.to.is_none() =>
            {
                (CONTROL_PLANE_TAG, "upgrades the control plane")
            }
            _ if self.kind == Kind::Upgrade && !is_verified && self.work().is_upgrade() => {
                ("verify", "checks the cluster")
            }
            _ => return None,
        };

        let version = self.to.as_deref().or(self.invocation.requested.as_deref());
        let [to, variable] = [" --to ", " -e kube_version="]
            .map(|option| version.map_or_else(String::new, |version| format!("{option}{version}")));
        // That phase has neither a precheck nor a prompt.
        let is_unchecked = phase == CONTROL_PLANE_TAG && !self.evidence.has(Topic::Findings);
        let words = match &self.invocation.selection {
            Selection::All => return None,
            _ if is_unchecked => {
                let words = format!("precheck{to}");
                return Some(self.step(&words, "checks whether the cluster can be upgraded"));
            }
            Selection::Tags { command, .. } if command == "upgrade" => {
                format!("upgrade{to} --tags {phase}")
            }
            Selection::Tags { command, .. } => format!("{command} --tags {phase}{variable}"),
            Selection::Playbook { directory, .. } => {
                quoted(&format!("{directory}{phase}.yml"))
                    + if phase == "backup" { "" } else { &variable }
            }
        };
        Some(self.step(&(words + &self.invocation.part_options), effect))
    }
}
