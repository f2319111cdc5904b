//! The run as its steps see it: the procedure that it follows, and the facts that they share.
//!
//! Only what the journal records alters it, so a resumed run has the same facts.

pub(crate) mod node_step;
pub(crate) mod settings;
pub(crate) mod verification;

use std::collections::{BTreeMap, BTreeSet};
use std::sync::{Arc, Mutex, PoisonError};

use jiff::Timestamp;
use serde::{Deserialize, Serialize};

use self::verification::GivenSettings;
use crate::kubernetes::health::{Baseline, Demands, Health, Reach};
use kup_host::version::Version;
use kup_node::roster_host::Roster;

#[derive(Clone, Debug, Default)]
pub(crate) struct Run {
    /// False if the playbooks are the user's own, or the command only answers a question.
    pub is_procedure: bool,
    pub procedure: ProcedureKind,
    /// Whether the API did not answer when a rollback last asked it.
    pub lacks_api: bool,
    /// Whether `rollback_automatically` has decided to roll back.
    pub is_rolling_back: bool,
    /// Whether the API is ready again after a restore of etcd.
    pub is_restored: bool,
    /// Whether a blue-green switch is planned.
    pub has_switch_plan: bool,
    /// The health from before the first change.
    pub start: Option<Arc<Health>>,
    /// None until a restore of etcd is planned.
    pub before_restore: Option<Arc<BeforeRestore>>,
    /// The cluster's baseline at the start of a repair.
    pub stored_baseline: Option<Arc<StoredBaseline>>,
    /// The baseline of an upgrade that release 0.4.0 has begun.
    pub adopted_baseline: Option<Arc<Baseline>>,
    /// Patterns that tasks have been told to ignore.
    pub ignored: BTreeSet<String>,
    /// Patterns of objects that may stay broken from an earlier run.
    pub accepted: BTreeSet<String>,
    /// The nodes that the run has changed, each with the time at which it was back in service.
    pub changed: BTreeMap<String, Timestamp>,
    /// Whether a task has compared the health with that at the start.
    pub has_compared: bool,
    /// Whether such a task has demanded the repair of earlier damage.
    pub has_verified: bool,
    /// Whether the gate has let a node be drained.
    pub has_drained: bool,
    pub verification: GivenSettings,
}

/// The procedure of a run. The task that plans the work names it, so it does not depend on the name of a playbook.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(crate) enum ProcedureKind {
    /// No work is planned, and the run has not recorded the health before a change.
    #[default]
    Verification,
    Upgrade {
        /// The last version on its way, once there is a plan.
        target: Option<Version>,
        upgrades_kubelets: bool,
    },
    Maintenance,
    Rollback,
    /// A restore of etcd on its own.
    Restore,
    Recovery,
    /// A backup, a repair, or a procedure of the user.
    Other,
}

/// The observations of a run from before its restore of etcd.
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
#[serde(default)]
pub(crate) struct BeforeRestore {
    /// The Nodes; none if the API has not answered.
    pub roster: Option<Roster>,
    /// The lookups, connections and kubelets that worked.
    pub reach: Reach,
}

/// The result of a successful read of the cluster's baseline.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub(crate) struct StoredBaseline {
    pub baseline: Option<Baseline>,
}

/// Something that a step has established, as the journal stores it.
#[derive(Debug, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub(crate) enum Fact {
    /// Whether the API has answered.
    Api(bool),
    Restored,
    BeforeRestore(BeforeRestore),
    StoredBaseline(Box<StoredBaseline>),
    AdoptedBaseline(Box<Baseline>),
    Exceptions {
        ignored: Vec<String>,
        accepted: Vec<String>,
    },
    Compared {
        demands_repairs: bool,
    },
    Drained,
    Verification(GivenSettings),
}

impl Run {
    pub(crate) fn apply(&mut self, fact: Fact) {
        match fact {
            Fact::Api(is_ready) => self.lacks_api = !is_ready,
            Fact::Restored => self.is_restored = true,
            Fact::BeforeRestore(before) => self.before_restore = Some(Arc::new(before)),
            Fact::StoredBaseline(stored) => self.stored_baseline = Some(stored.into()),
            Fact::AdoptedBaseline(baseline) => self.adopted_baseline = Some(baseline.into()),
            Fact::Exceptions { ignored, accepted } => {
                self.ignored.extend(ignored);
                self.accepted.extend(accepted);
            }
            Fact::Compared { demands_repairs } => {
                self.has_compared = true;
                self.has_verified |= demands_repairs;
            }
            Fact::Drained => self.has_drained = true,
            Fact::Verification(given) => self.verification.0.extend(given.0),
        }
    }

    /// Names the procedure, unless the work is a part of the one that the run follows already.
    pub(crate) fn name(&mut self, procedure: ProcedureKind) {
        if procedure.rank() >= self.procedure.rank() {
            self.procedure = procedure;
        }
    }

    /// Forgets what belongs to one minor version. A rollback compares its end with its start.
    pub(crate) fn begin_round(&mut self) {
        if self.procedure != ProcedureKind::Rollback {
            (self.procedure, self.start) = (ProcedureKind::Verification, None);
        }
        (self.lacks_api, self.is_rolling_back, self.is_restored) = (false, false, false);
        self.before_restore = None;
    }

    /// Returns what the run demands of a cluster that has this baseline.
    pub(crate) fn demands(&self, stored: Option<Baseline>) -> Demands {
        Demands {
            start: self.start.as_deref().cloned(),
            stored,
            target: self.procedure.target(),
            ignored: self.ignored.iter().cloned().collect(),
            accepted: self.accepted.iter().cloned().collect(),
            changed: self.changed.clone(),
        }
    }
}

impl ProcedureKind {
    /// Returns whether the run fails for the damage of earlier runs. A maintenance can be the repair, so it stops only before its
    /// second node.
    pub(crate) fn demands_repairs(self) -> bool {
        matches!(self, Self::Upgrade { .. } | Self::Verification)
    }

    /// Returns whether the run has to work on a broken cluster, and only lists earlier damage.
    pub(crate) fn tolerates_damage(self) -> bool {
        !self.demands_repairs() && self != Self::Maintenance
    }

    pub(crate) fn is_upgrade(self) -> bool {
        matches!(self, Self::Upgrade { .. })
    }

    pub(crate) fn target(self) -> Option<Version> {
        if let Self::Upgrade { target, .. } = self { target } else { None }
    }

    /// A procedure can contain the work of those with a lower rank: an upgrade updates hosts, and a rollback restores etcd.
    fn rank(self) -> u8 {
        match self {
            Self::Verification => 0,
            Self::Other => 1,
            Self::Maintenance => 2,
            Self::Upgrade { .. } => 3,
            Self::Restore => 4,
            Self::Recovery => 5,
            Self::Rollback => 6,
        }
    }
}

/// The run, shared between its steps and the code that follows the journal.
#[derive(Clone, Debug, Default)]
pub(crate) struct SharedRun(Arc<Mutex<Arc<Run>>>);

impl SharedRun {
    pub(crate) fn get(&self) -> Arc<Run> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner).clone()
    }

    /// Applies something that the journal has recorded. Actions record a [`Fact`] instead, which `tests/lint` checks.
    pub(crate) fn alter(&self, change: impl FnOnce(&mut Run)) {
        change(Arc::make_mut(&mut self.0.lock().unwrap_or_else(PoisonError::into_inner)));
    }
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    fn named(procedures: &[ProcedureKind]) -> Run {
        let mut run = Run::default();
        procedures.iter().for_each(|procedure| run.name(*procedure));
        run
    }

    #[test]
    fn part_of_a_procedure_does_not_rename_it() {
        use ProcedureKind::{Maintenance, Other, Recovery, Restore, Rollback, Upgrade};
        let upgrade = Upgrade { target: Version::parse("1.34.3"), upgrades_kubelets: true };

        assert_eq!(named(&[upgrade, Maintenance, Other]).procedure, upgrade);
        assert_eq!(named(&[Other, Maintenance]).procedure, Maintenance);
        assert_eq!(named(&[Recovery, Restore, Other]).procedure, Recovery);
        assert_eq!(named(&[upgrade, Rollback, Restore, Other]).procedure, Rollback);
    }

    #[test]
    fn changes_in_the_journals_of_0_6_0_are_facts() {
        let mut run = Run::default();
        for change in [json!({"api": false}), json!("restored"), json!({"before_restore": {}})] {
            run.apply(serde_json::from_value(change).expect("a fact"));
        }

        assert!(run.lacks_api && run.is_restored && run.before_restore.is_some());
    }
}
