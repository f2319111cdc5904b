//! Locks of a resumed run. The run acquires them again, even if the task that did so before is
//! already done: the remaining tasks may also change the cluster, and a Lease that could not be
//! released when the run ended is released by no other run.

use std::sync::Arc;

use tokio::time::timeout;

use super::holding::RELEASE;
use super::{Guard, enter_for, enter_or_lock_file};
use crate::actions::{Context, Failure};
use crate::journal::Access;
use crate::upgrade::cluster::ClusterContext;

/// Locks that the run held before it was resumed.
#[derive(Default)]
pub(super) struct PreviousLocks {
    /// Locks that have not been acquired again yet.
    left: Vec<Access>,
    /// Locks whose API did not respond, with the context for another attempt.
    silent: Vec<(Access, Arc<Context>)>,
}

impl PreviousLocks {
    pub(super) fn new(mut left: Vec<Access>) -> Self {
        // The journal has no credentials, so such a cluster is locked again by the next task that needs it.
        left.retain(|access| access.server.is_none());
        Self { left, silent: Vec::new() }
    }
}

impl Guard {
    /// Returns true if a lock from before the resumption has not been acquired again.
    pub(crate) async fn has_lock_to_retake(&self) -> bool {
        !self.had.lock().await.left.is_empty()
    }
}

/// Acquires the previous locks again, with the privileges of the task that first acquired them. The
/// only error is a lock held by another run.
pub(crate) async fn enter_again(context: Context) -> Result<(), Failure> {
    let context = Arc::new(context);
    let guard = &context.clusters().guard;
    // Held until the locks are acquired, so that no other host continues before that.
    let mut had = guard.had.lock().await;
    for access in std::mem::take(&mut had.left) {
        if !guard.has_entered(&access).await && !enter_or_lock_file(&context, &access).await? {
            had.silent.push((access, context.clone()));
        }
    }
    Ok(())
}

/// Acquires and releases, at the end of the run, the remaining Leases of clusters whose API did not
/// respond before.
pub(super) async fn settle(guard: &Guard) {
    let silent = std::mem::take(&mut guard.had.lock().await.silent);
    for (access, context) in silent {
        if guard.refused().is_none() && !guard.has_entered(&access).await {
            // If the API still does not respond, the Lease remains.
            let _ = timeout(RELEASE, enter_for(&context, &access)).await;
        }
    }
}
