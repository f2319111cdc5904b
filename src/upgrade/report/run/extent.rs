//! The part of an upgrade that a run has done. Tags and single playbooks select only some of it.

use std::collections::BTreeSet;

use super::{Kind, NextStep, RunReport};
use crate::events::Status;
use crate::journal::State;
use crate::upgrade::options::quoted;
use kup_host::module_utils::{Part, Topic};

const CONTROL_PLANE: &str = "upgrade-cp";
const WORKERS: &str = "upgrade-worker";

/// The planned hosts, and those that the run has worked on.
#[derive(Debug, Default)]
pub(super) struct Work {
    pub control_planes: Vec<String>,
    pub workers: Vec<String>,
    pub touched: BTreeSet<String>,
}

/// The way in which the user has chosen phases.
#[derive(Debug, Default)]
pub(super) enum Selection {
    #[default]
    All,
    /// Holds the command without its tags, and the tags to run.
    Tags { command: String, tags: Vec<String> },
    /// Holds the directory as it was typed, and the name without its extension.
    Playbook { directory: String, name: String },
}

#[derive(Clone, Copy, Debug, PartialEq)]
pub(super) enum Extent {
    Whole,
    ControlPlane,
    Workers,
    /// Updates of the hosts, without a new version.
    Hosts,
    Preparation,
    Backup,
    Verification,
    Checks,
}

impl Extent {
    pub(super) fn noun(self) -> &'static str {
        match self {
            Self::Whole => "upgrade",
            Self::ControlPlane => "upgrade of the control plane",
            Self::Workers => "upgrade of the workers",
            Self::Hosts => "update of the hosts",
            Self::Preparation => "preparation",
            Self::Backup => "backup",
            Self::Verification => "verification",
            Self::Checks => "check",
        }
    }

    pub(super) fn changes_versions(self) -> bool {
        matches!(self, Self::Whole | Self::ControlPlane | Self::Workers)
    }
}

impl Work {
    fn has_left_out(&self, hosts: &[String]) -> bool {
        !hosts.is_empty() && !hosts.iter().any(|host| self.touched.contains(host))
    }
}

impl Selection {
    fn may_upgrade(&self) -> bool {
        match self {
            Self::Tags { tags, .. } => {
                tags.is_empty()
                    || tags.iter().any(|tag| ["all", CONTROL_PLANE, WORKERS].contains(&&**tag))
            }
            _ => true,
        }
    }
}

impl RunReport {
    pub(super) fn extent(&self) -> Extent {
        let is_upgrade =
            self.kind == Kind::Upgrade || self.kind == Kind::Other && self.noun == "upgrade";
        if !is_upgrade || self.result != State::Finished && self.selection.may_upgrade() {
            return Extent::Whole;
        }

        let work = &self.work;
        let lacks_workers = self.emulates.is_none() && work.has_left_out(&work.workers);
        let is_incomplete = lacks_workers
            || work.has_left_out(&work.control_planes)
            || !self.selection.may_upgrade();
        if work.touched.is_empty() && is_incomplete {
            return self.extent_without_nodes();
        }

        let has_new_version =
            self.from != self.to || self.nodes.iter().any(|node| node.to.is_some());
        match self.selection {
            _ if !has_new_version && self.evidence.has(Topic::Updates) => Extent::Hosts,
            Selection::All => Extent::Whole,
            _ if lacks_workers => Extent::ControlPlane,
            _ if work.workers.iter().any(|host| work.touched.contains(host))
                && !work.control_planes.iter().any(|host| work.touched.contains(host)) =>
            {
                Extent::Workers
            }
            _ => Extent::Whole,
        }
    }

    fn extent_without_nodes(&self) -> Extent {
        let has_run = |part| {
            self.tasks.iter().any(|task| task.part == part && task.status != Status::Skipped)
        };
        if has_run(Part::Packages) {
            Extent::Preparation
        } else if has_run(Part::Backup) {
            Extent::Backup
        } else if self.evidence.has(Topic::Versions) {
            Extent::Verification
        } else {
            Extent::Checks
        }
    }

    /// Returns the phase after those that the user has chosen.
    pub(super) fn next_phase(&self) -> Option<NextStep> {
        let work = &self.work;
        let name = if let Selection::Playbook { name, .. } = &self.selection { name } else { "" };
        let is_verified = self.evidence.has(Topic::Versions);
        let is_prepared =
            matches!(self.extent(), Extent::Backup | Extent::Preparation) && self.from != self.to;
        let (phase, effect) = match name {
            "rollback" => ("verify", "also tests each node"),
            "verify" => ("backup", "saves this state"),
            _ if self.extent() == Extent::Checks
                && self.earlier_backup.is_none()
                && work.has_left_out(&work.control_planes) =>
            {
                ("backup", "saves what a rollback needs")
            }
            _ if work.touched.is_empty() && work.has_left_out(&work.control_planes) => {
                (CONTROL_PLANE, "upgrades the control plane")
            }
            _ if work.has_left_out(&work.workers) => (WORKERS, "upgrades the workers"),
            _ if name == "backup"
                || is_prepared
                || self.extent() == Extent::Backup && self.to.is_none() =>
            {
                (CONTROL_PLANE, "upgrades the control plane")
            }
            _ if self.kind == Kind::Upgrade && !is_verified && self.extent().changes_versions() => {
                ("verify", "checks the cluster")
            }
            _ => return None,
        };

        let version = self.to.as_deref().or(self.requested.as_deref()).unwrap_or("minor");
        let variable = format!(" -e kube_version={version}");
        let words = match &self.selection {
            Selection::All => return None,
            Selection::Tags { command, .. } if command == "upgrade" => {
                format!("upgrade --to {version} --tags {phase}")
            }
            Selection::Tags { command, .. } => format!("{command} --tags {phase}{variable}"),
            Selection::Playbook { directory, .. } => {
                quoted(&format!("{directory}{phase}.yml"))
                    + if phase == "backup" { "" } else { &variable }
            }
        };
        Some(self.step(&(words + &self.part_options), effect))
    }
}
