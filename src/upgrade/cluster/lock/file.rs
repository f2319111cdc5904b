//! The lock file on one control plane node.

use super::holding::OBSERVATION;
use crate::actions::call::parse_response;
use crate::actions::{Error, Outcome, Remote};
use crate::kubernetes::lease::{Acquisition, Heartbeat, Holder};
use kup_host::agent::protocol::Request;
use kup_host::module_utils::Call;
use kup_node::cluster_lock::{self, ClusterLock, Status};
use kup_node::last_changes::LastChanges;

/// Location of the lock file.
#[derive(Clone)]
pub(super) struct LockFile {
    remote: Remote,
}

impl LockFile {
    /// Returns the lock file on this host.
    pub(super) fn new(remote: Remote) -> Self {
        Self { remote }
    }

    /// Acquires the lock like [`crate::kubernetes::lease::acquire`].
    pub(super) async fn acquire(
        &self,
        identity: &str,
        can_take_over: impl Fn(&Holder) -> bool,
    ) -> Result<Acquisition, Error> {
        let mut from: Option<Holder> = None;
        loop {
            let name = from.as_ref().map(|holder| holder.identity.clone());
            let status = self.status(ClusterLock::take(identity, name)).await?;
            let Some(holder) = status.holder.map(holder) else {
                return Ok(from.map_or(Acquisition::Yes, Acquisition::From));
            };
            if !can_take_over(&holder) {
                return Ok(Acquisition::No(holder));
            }
            // After a conflict with another run, check the holder again.
            from = Some(holder);
        }
    }

    /// Renews the lock; returns false if another run holds it.
    pub(super) async fn renew(&self, identity: &str) -> Result<bool, Error> {
        Ok(self.status(ClusterLock::renew(identity)).await?.held)
    }

    /// Returns the holder without acquiring the lock.
    pub(super) async fn holder(&self, identity: &str) -> Result<Option<Holder>, Error> {
        Ok(self.status(ClusterLock::renew(identity)).await?.holder.map(holder))
    }

    /// Waits until it is known whether another holder is active: its heartbeat is renewed, or expires.
    pub(super) async fn observe(&self, identity: &str) -> Result<(), Error> {
        let heartbeat = async || {
            let holder = self.status(ClusterLock::renew(identity)).await?.holder;
            Ok::<_, Error>(holder.filter(|holder| holder.alive).map(|holder| holder.heartbeat))
        };
        let first = heartbeat().await?;

        // A heartbeat from the future of the host's clock would not expire.
        for _ in 0..=cluster_lock::DURATION / OBSERVATION.as_secs() {
            if first.is_none() || heartbeat().await? != first {
                break;
            }
            tokio::time::sleep(OBSERVATION).await;
        }
        Ok(())
    }

    pub(super) async fn last_changes(&self, identity: &str) -> Result<LastChanges, Error> {
        Ok(self.status(ClusterLock::renew(identity)).await?.changes)
    }

    pub(super) async fn store(&self, identity: &str, changes: &LastChanges) -> Result<(), Error> {
        self.send(ClusterLock::store(identity, changes.clone())).await.map(drop)
    }

    /// Releases the lock; returns false if `identity` did not hold it.
    pub(super) async fn release(&self, identity: &str) -> Result<bool, Error> {
        Ok(self.send(ClusterLock::release(identity)).await?.changed)
    }

    async fn status(&self, call: Call<Status>) -> Result<Status, Error> {
        parse_response(&self.remote.host, &self.send(call).await?)
    }

    /// Sends a call without the options of a task: the lock outlives the task that has taken it.
    async fn send(&self, call: Call<Status>) -> Result<Outcome, Error> {
        let module = call.module.to_owned();
        let request = Request { module, arguments: call.arguments, ..Request::default() };
        Ok(self.remote.call(request, Vec::new()).await??)
    }
}

fn holder(holder: cluster_lock::Holder) -> Holder {
    let heartbeat = if holder.alive { Heartbeat::Renewed } else { Heartbeat::Expired };
    Holder { identity: holder.identity, since: holder.since, heartbeat }
}
