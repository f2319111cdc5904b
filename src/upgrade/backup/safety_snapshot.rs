//! Module `safety_snapshot`: the snapshot before a change of the control plane that has to work without one too.

use schemars::JsonSchema;
use serde::Deserialize;

use super::etcd_snapshot::EtcdSnapshot;
use crate::actions::{
    Action, ClusterEffect, Context, Declaration, Error, Locking, Milestone, Outcome, Repeat,
};
use crate::upgrade::cluster;
use kup_host::module_utils::Protection;
use kup_host::module_utils::args::Number;
use kup_node::etcd_status::EtcdStatus;

/// Takes a snapshot of etcd on the first control plane node of the play that can, and leaves it there. If none can, the summary
/// says so. Does nothing in check mode.
#[derive(Debug, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub(crate) struct SafetySnapshot {
    /// Number of snapshots to keep on that host. Default: all.
    keep: Option<Number>,
}

impl Action for SafetySnapshot {
    const DECLARATION: Declaration =
        Declaration::new("safety_snapshot", Repeat::Converges, Locking::Takes, ClusterEffect::None)
            .step();
    const ONCE: bool = true;

    async fn run(self, context: &Context) -> Result<Outcome, Error> {
        if context.check {
            return Ok(Outcome::default());
        }

        let selected = cluster::hosts_in(context, "ansible_play_hosts");
        let mut reason = None;
        for host in
            cluster::control_plane_names(context).iter().filter(|host| selected.contains(host))
        {
            match self.take(context, host).await {
                Ok(path) => {
                    context.message(format!(
                        "As a precaution, a snapshot of etcd was saved as {path} on {host}."
                    ));
                    return Ok(Outcome::default());
                }
                Err(error) => {
                    reason = Some(format!(
                        "{host}: {}",
                        error.message().lines().next().unwrap_or_default()
                    ));
                }
            }
        }
        Ok(Outcome::default()
            .with_milestones(reason.map(|reason| Milestone::without(Protection::Snapshot, reason))))
    }
}

impl SafetySnapshot {
    async fn take(&self, context: &Context, host: &str) -> Result<String, Error> {
        // A snapshot would wait for a member that is down.
        let etcd = context.call(host, EtcdStatus::call()).await?.etcd;
        if etcd.is_none_or(|etcd| etcd.error.is_some()) {
            return Err(Error::failed("etcd does not answer"));
        }
        Ok(EtcdSnapshot::save_on(context, host, self.keep.map(|keep| keep.0)).await?.path)
    }
}
