//! Control planes whose kubelet has just started.
//!
//! A new version of the kubelet can restart all pods of its node, also etcd and the API server. It does so
//! some seconds after it has reported the node as Ready.

use std::collections::BTreeSet;

use futures::future::join_all;

use crate::actions::{Context, Error};
use kup_node::kubelet_status::KubeletStatus;
use kup_node::kubelet_status::SETTLED;

/// Seconds during which the restarted pods may not be ready yet.
const RECENT: u64 = 120;
/// Seconds during which the restarted controller manager and scheduler may be waiting for their Leases.
const ELECTING: u64 = 60;

/// Control planes with a new kubelet.
#[derive(Debug, Default, PartialEq)]
pub(super) struct NewKubelets {
    /// Their pods may still be restarted.
    pub unsettled: Vec<String>,
    /// Their pods may have been restarted.
    pub recent: BTreeSet<String>,
    /// The controller manager and the scheduler may be without a leader.
    pub may_be_electing: bool,
}

impl NewKubelets {
    /// Asks all control planes that can be reached. Other checks report the others.
    pub(super) async fn find(context: &Context, planes: &[String]) -> Self {
        let asked = planes.iter().map(|host| async move {
            let seconds = seconds(context, host).await.ok().flatten()?;
            Some((host.clone(), seconds))
        });
        Self::new(join_all(asked).await.into_iter().flatten())
    }

    fn new(ages: impl IntoIterator<Item = (String, u64)>) -> Self {
        let mut kubelets = Self::default();
        for (host, seconds) in ages {
            if seconds < SETTLED {
                kubelets.unsettled.push(host.clone());
            }
            kubelets.may_be_electing |= seconds < ELECTING;
            if seconds < RECENT {
                kubelets.recent.insert(host);
            }
        }
        kubelets
    }

    /// Returns the reasons why no other node may be taken down yet.
    pub(super) fn reasons(&self) -> impl Iterator<Item = String> {
        self.unsettled.iter().map(|host| {
            format!("the kubelet on {host} has just started, and may restart the control plane")
        })
    }
}

async fn seconds(context: &Context, host: &str) -> Result<Option<u64>, Error> {
    let age = context.call(host, KubeletStatus::call()).await?;
    Ok(age.seconds.map(|seconds| seconds.max(0.0) as u64))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn new_kubelets_are_waited_for() {
        let ages = [("cp1", 3), ("cp2", 60), ("cp3", 4000)];
        let kubelets = NewKubelets::new(ages.map(|(host, age)| (host.to_owned(), age)));
        assert_eq!(kubelets.unsettled, ["cp1"]);
        assert_eq!(kubelets.recent, BTreeSet::from(["cp1", "cp2"].map(str::to_owned)));
        assert!(kubelets.reasons().all(|reason| reason.contains("on cp1 has just started")));
        assert!(kubelets.may_be_electing);
        assert!(!NewKubelets::new([("cp1".to_owned(), ELECTING)]).may_be_electing);
    }
}
