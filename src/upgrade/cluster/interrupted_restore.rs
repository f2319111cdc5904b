//! A restore of etcd that has stopped the control plane and not started it again, as the marks on the hosts show it.

use std::fmt::{self, Display};

use crate::actions::Context;
use crate::upgrade::lists::few;
use kup_node::cluster_lock::{ClusterLock, Holder};
use kup_node::host_state::HostState;
use kup_node::layout::{MANIFESTS, STOPPED_MANIFESTS};

pub(crate) struct InterruptedRestore {
    hosts: Vec<String>,
    /// The run in the lock file, unless it has released that.
    holder: Option<Holder>,
}

impl InterruptedRestore {
    /// Looks for the mark on control plane nodes that answer.
    pub(crate) async fn find(context: &Context, hosts: Vec<String>) -> Option<Self> {
        let calls = hosts.into_iter().map(|host| (host, HostState::list(None)));
        let mut answers = context.call_all(calls.collect()).await;
        answers.retain(|(_, answer)| {
            answer.as_ref().is_ok_and(|listed| listed.now.restoring.is_some())
        });
        let hosts: Vec<_> = answers.into_iter().map(|(host, _)| host).collect();

        // No run has this identity, so nothing is renewed.
        let lock = context.call(hosts.first()?, ClusterLock::renew("")).await;
        Some(Self { hosts, holder: lock.ok().and_then(|lock| lock.holder) })
    }

    fn is_active(&self) -> bool {
        self.holder.as_ref().is_some_and(|holder| holder.alive)
    }

    /// Returns the command that completes it, and the conditions.
    pub(crate) fn next(&self, options: &str) -> (String, String) {
        if self.is_active() {
            return (
                format!("kup-play status{options}"),
                "shows whether that run still works".to_owned(),
            );
        }
        let unlock = if self.holder.is_some() { " --break-lock" } else { "" };
        let effect = format!(
            "completes it, like a repetition of the rollback or recovery that has begun it; if it has replaced no data yet, \
             you can instead move the manifests from {STOPPED_MANIFESTS} back to {MANIFESTS}"
        );
        (format!("kup-play etcd restore FILE{unlock}{options}"), effect)
    }
}

impl Display for InterruptedRestore {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        let state = if self.is_active() { "is under way" } else { "was interrupted" };
        write!(
            formatter,
            "a restore of etcd {state}, and has stopped the control plane of {}",
            few(&self.hosts)
        )?;
        self.holder.iter().try_for_each(|Holder { identity, since, .. }| {
            write!(formatter, "; {identity} has held the lock since {since}")
        })
    }
}
