//! The record that a run leaves when it changes a cluster, by which a resumed run learns that its journal is outdated.

use std::time::Duration;

use jiff::Timestamp;
use tokio::time::timeout;

use super::Guard;
use super::holding::{HeldLock, LockParts};
use crate::actions::{Action, ClusterEffect, Declaration};
use crate::journal;
use crate::kubernetes::run_record::{self, RunRecord};
use crate::upgrade::cluster::lock_cluster::LockCluster;
use kup_host::module_utils::Part;
use kup_node::last_changes::{CLUSTER, Change, LastChanges};

/// Time for an answer of the API or of a host.
pub(super) const PATIENCE: Duration = Duration::from_secs(30);

const MAINTENANCE: &str = "maintenance";
/// The repairs that hints and guides put before the resume of another procedure, with their subjects. Two runs with the same
/// subject repeat or undo each other.
const REPAIRS: [(&str, &str); 6] = [
    ("etcd-remove-member", "members"),
    ("etcd-replace-member", "members"),
    ("etcd-defragment", "database"),
    ("renew-certificates", "certificates"),
    ("reconfigure", "settings"),
    (MAINTENANCE, "hosts"),
];

/// Returns the subject of a procedure.
pub(crate) fn subject(procedure: &str) -> &'static str {
    let repair = REPAIRS.iter().find(|(name, _)| *name == procedure);
    repair.map_or(CLUSTER, |(_, subject)| subject)
}

/// Returns the subject under which a run records its change. A maintenance is a repair only for chosen nodes.
fn changed_subject(run: &RunRecord) -> &'static str {
    match run.procedure == MAINTENANCE && run.limit.is_none() {
        true => CLUSTER,
        false => subject(&run.procedure),
    }
}

/// Returns whether a module that takes the lock is about to change the cluster or its hosts. The modules of backups also
/// restore them, but only after other steps.
pub(crate) fn is_change(module: &Declaration) -> bool {
    match module.part {
        Part::Packages => true,
        Part::Backup => false,
        _ => module.cluster != ClusterEffect::None && module.name != LockCluster::DECLARATION.name,
    }
}

impl Guard {
    /// Records that this run changes the cluster. The first call returns only when that is stored, because the run may be killed.
    pub(crate) async fn begin_change(&self) {
        let mut has_begun = self.has_begun_change.lock().await;
        if !std::mem::replace(&mut *has_begun, true) {
            let parts: Vec<_> = self.held().iter().map(HeldLock::parts).collect();
            for parts in parts {
                self.store_change(&parts, PATIENCE).await;
            }
        }
    }

    /// Updates the record, if this run has changed the cluster. A restore of etcd brings back an old one.
    pub(super) async fn update_change(&self, parts: &LockParts, limit: Duration) {
        if *self.has_begun_change.lock().await {
            self.store_change(parts, limit).await;
        }
    }

    /// Writes the record to all places that answer. One copy is enough, so the run does not depend on any of them.
    async fn store_change(&self, parts: &LockParts, limit: Duration) {
        let run = self.run.activity.as_ref().map(|activity| activity.current(&parts.identity));
        let run = run.unwrap_or_default();
        let (mut changes, has_api) = parts.last_changes(limit).await;
        let change = Change {
            run: self.run_id().to_owned(),
            operator: journal::operator(),
            procedure: run.procedure.clone(),
            at: Timestamp::now(),
        };
        changes.add(changed_subject(&run), change);

        let in_api = async {
            if let Some(api) = parts.api.as_ref().filter(|_| has_api)
                && let Ok(Err(error)) =
                    timeout(limit, run_record::store_changes(api, &changes)).await
            {
                tracing::debug!(%error, "cannot record the change in the API");
            }
        };
        tokio::join!(in_api, parts.files.store(&parts.identity, &changes, limit));
    }
}

impl LockParts {
    /// Returns what the API and the hosts have recorded, and whether the API is among those that have answered.
    pub(super) async fn last_changes(&self, limit: Duration) -> (LastChanges, bool) {
        let in_api =
            async { timeout(limit, run_record::last_changes(self.api.as_ref()?)).await.ok()?.ok() };
        let (in_api, on_hosts) =
            tokio::join!(in_api, self.files.last_changes(&self.identity, limit));
        let has_api = in_api.is_some();
        (LastChanges::merged(on_hosts.into_iter().chain(in_api)), has_api)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::upgrade::procedures::Procedure;

    #[test]
    fn each_repair_is_a_procedure() {
        for (name, _) in REPAIRS {
            assert!(Procedure::noun_for(&format!("{name}.yml")).is_some(), "{name}");
        }
    }

    #[test]
    fn maintenance_is_a_repair_only_with_a_limit() {
        let mut run = RunRecord { procedure: MAINTENANCE.to_owned(), ..RunRecord::default() };
        assert_eq!(changed_subject(&run), CLUSTER);

        run.limit = Some("w1".to_owned());
        assert_eq!(changed_subject(&run), subject(MAINTENANCE));
        assert_ne!(subject(MAINTENANCE), CLUSTER);
    }
}
