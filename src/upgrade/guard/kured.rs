//! The lock of kured, which a run holds from its first gate on, so that only one of them takes nodes down.

use std::time::Duration;

use super::reason::Reason;
use crate::actions::Context;
use crate::kubernetes::kured::{self, Lock};
use crate::kubernetes::{Api, ApiError, node};
use crate::upgrade::cluster::{self, lock};

/// Time for which a repair tries to take the lock.
const ATTEMPT: Duration = Duration::from_secs(5);

/// Takes the lock of each installation; returns the reasons to wait for those that kured holds.
pub(super) async fn take(context: &Context, api: &Api) -> Result<Vec<Reason>, ApiError> {
    let locks = kured::find(api).await?;
    if locks.is_empty() {
        return Ok(Vec::new());
    }
    if let Ok(lasting) = cluster::persistent_api(context).await {
        lock::release_kured_at_end(&lasting, context);
    }

    let nodes = node::all(api).await?;
    let mut reasons = Vec::new();
    for lock in &locks {
        let holders = lock.take(api, &nodes).await?;
        reasons.extend((!holders.is_empty()).then(|| reason(lock, &holders)));
    }
    Ok(reasons)
}

/// Tries the same once, for a repair, which does not wait for kured. Returns warnings.
pub(super) async fn try_take(context: &Context, api: &Api) -> Vec<String> {
    match take(context, &api.clone().with_patience(ATTEMPT)).await {
        Ok(reasons) => reasons.into_iter().map(|reason| reason.text).collect(),
        Err(error) => {
            vec![format!("cannot find out whether kured is about to reboot a node: {error}")]
        }
    }
}

fn reason(lock: &Lock, holders: &[String]) -> Reason {
    let Lock { name, annotation, .. } = lock;
    let text = format!(
        "kured holds its lock for {} (the annotation {annotation} of DaemonSet {name})",
        holders.join(", ")
    );
    Reason { state: Some(text.clone()), ..Reason::safety(text) }
}
