//! Lock files on the control plane nodes, which protect the cluster while its API is unavailable. A run takes the file of each node
//! that answers, so two runs meet in whatever order their inventories list the nodes.

use std::time::Duration;

use futures::future::join_all;
use tokio::time::timeout;

use super::file::LockFile;
use crate::actions::{Context, Error};
use crate::journal::Access;
use crate::kubernetes::lease::{Acquisition, Heartbeat, Holder};
use crate::upgrade::cluster::{self, ClusterContext};
use kup_node::cluster_lock::NEWER;
use kup_node::last_changes::LastChanges;

/// The files of one cluster.
#[derive(Clone, Default)]
pub(super) struct LockFiles(Vec<LockFile>);

impl LockFiles {
    /// Returns the files on the control plane nodes that answer. If none does, returns the first node's, whose error says why.
    pub(super) async fn find(context: &Context, access: &Access) -> Self {
        let Ok(mut planes) = cluster::control_planes_of(context, access.kubeconfig.as_deref())
        else {
            return Self::default();
        };
        let connections = planes.iter().map(|remote| async { remote.agent().await.map(drop) });
        let answers: Vec<_> =
            join_all(connections).await.into_iter().map(|one| one.map_err(Error::from)).collect();

        // The search for a node that works then skips those before the first that has answered.
        for (remote, answer) in planes.iter().zip(&answers) {
            context.clusters().silent_hosts.record(&remote.host, answer);
            if answer.is_ok() {
                break;
            }
        }
        if answers.iter().any(Result::is_ok) {
            let mut answers = answers.iter();
            planes.retain(|_| answers.next().is_some_and(Result::is_ok));
        } else {
            planes.truncate(1);
        }

        // With the same order, one of two simultaneous runs gets all files.
        planes.sort_by(|a, b| a.host.cmp(&b.host));
        Self(planes.into_iter().map(LockFile::new).collect())
    }

    pub(super) fn is_empty(&self) -> bool {
        self.0.is_empty()
    }

    /// Acquires each file that can be written, unless one has a holder that stays. Returns the files that are held now.
    /// `has_free_lease` tells that this run has found the Lease without a holder.
    pub(super) async fn acquire(
        &self,
        identity: &str,
        has_free_lease: bool,
        can_take_over: impl Fn(&Holder) -> bool,
    ) -> Result<(Acquisition, Self), Error> {
        // A run that is refused on one node must not have displaced the holder on another.
        let holders = if self.0.len() > 1 { self.holders(identity).await } else { Vec::new() };
        // A node that was off at the end of a run keeps its file.
        let is_released = has_free_lease && holders.contains(&None);
        let is_left_over = |holder: &Holder| is_released && holder.heartbeat == Heartbeat::Expired;
        let yields = |holder: &Holder| {
            holder.identity == identity || is_left_over(holder) || can_take_over(holder)
        };
        if let Some(holder) = holders.iter().flatten().find(|holder| !yields(holder)) {
            return Ok((Acquisition::No(holder.clone()), Self::default()));
        }

        let (mut held, mut taken, mut first_error) = (Vec::new(), Acquisition::Yes, None);
        for file in &self.0 {
            match file.acquire(identity, yields).await {
                Ok(Acquisition::No(holder)) => return Ok((Acquisition::No(holder), Self(held))),
                Ok(Acquisition::From(holder)) if !is_left_over(&holder) => {
                    taken = Acquisition::From(holder);
                    held.push(file.clone());
                }
                Ok(_) => held.push(file.clone()),
                Err(Error::Failed(failure)) if failure.result.contains_key(NEWER) => {
                    // If this fails, the files expire.
                    let _ = Self(held).release(identity, super::holding::RELEASE).await;
                    return Err(failure.into());
                }
                Err(error) => first_error = first_error.or(Some(error)),
            }
        }
        match first_error.filter(|_| held.is_empty()) {
            Some(error) => Err(error),
            None => Ok((taken, Self(held))),
        }
    }

    /// Returns the holder of each file that can be read, or None if it is free.
    pub(super) async fn holders(&self, identity: &str) -> Vec<Option<Holder>> {
        let answers = join_all(self.0.iter().map(|file| file.holder(identity))).await;
        answers.into_iter().flatten().collect()
    }

    /// Waits until it is known whether the holders are active. The acquisition reports a file that cannot be read.
    pub(super) async fn observe(&self, identity: &str) {
        join_all(self.0.iter().map(|file| file.observe(identity))).await;
    }

    /// Renews the files. Returns false if this run has lost one, and None if no node has answered in time.
    pub(super) async fn renew(&self, identity: &str, limit: Duration) -> Option<bool> {
        let renewals = self.0.iter().map(|file| timeout(limit, file.renew(identity)));
        join_all(renewals).await.into_iter().flatten().flatten().reduce(|all, one| all && one)
    }

    /// Releases the files. Returns false if this run has held none, and fails only if no node has answered.
    pub(super) async fn release(&self, identity: &str, limit: Duration) -> Result<bool, Error> {
        let releases = self.0.iter().map(|file| async {
            let late = |_| Error::failed(format!("no response within {} seconds", limit.as_secs()));
            timeout(limit, file.release(identity)).await.map_err(late)?
        });
        let answers = join_all(releases).await.into_iter();
        let combined = answers.reduce(|all, one| match (all, one) {
            (Ok(all), Ok(one)) => Ok(all || one),
            (Err(_), Ok(one)) => Ok(one),
            (all, Err(_)) => all,
        });
        combined.unwrap_or(Ok(false))
    }

    /// Returns the records of the nodes that answer in time.
    pub(super) async fn last_changes(&self, identity: &str, limit: Duration) -> Vec<LastChanges> {
        let reads = self.0.iter().map(|file| timeout(limit, file.last_changes(identity)));
        join_all(reads).await.into_iter().flatten().flatten().collect()
    }

    /// Writes the record on the nodes that answer in time.
    pub(super) async fn store(&self, identity: &str, changes: &LastChanges, limit: Duration) {
        let writes = self.0.iter().map(|file| timeout(limit, file.store(identity, changes)));
        for error in join_all(writes).await.into_iter().flatten().filter_map(Result::err) {
            tracing::debug!(error = error.message(), "cannot record the change on a host");
        }
    }
}
