//! Module `etcd_cluster`: etcd as all control plane nodes see it, and whether some work on it is safe.

mod defragmentation;
mod hosts;
mod removal;
mod replacement;
mod standalone;
mod table;
#[cfg(test)]
mod tests;
mod upgrade;

use std::time::Duration;

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use self::hosts::Hosts;
use self::upgrade::Refusal;
use super::proving;
use crate::actions::{
    Action, ClusterEffect, Context, Declaration, Error, Locking, Outcome, Repeat,
};
use crate::kubernetes::poll::Poll;
use crate::upgrade::cluster;
use kup_host::module_utils::args::Text;
use kup_host::module_utils::{SchemaOf, schema_of};
use kup_node::etcd_status::{Alarm, Member};

/// Time for members to become healthy in a verification.
const SETTLING: Duration = Duration::from_secs(15);
const PAUSE: Duration = Duration::from_secs(2);

/// Returns the `members` and `alarms` of etcd, `lines` that describe them, and a healthy host as `source`. It needs no API.
#[derive(Debug, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub(crate) struct EtcdCluster {
    /// Fail unless this work is safe, and plan it. Default: `status`.
    #[serde(default)]
    purpose: Purpose,
    /// Host whose member is replaced or removed.
    #[serde(default)]
    host: Text,
    /// Version of etcd for an upgrade.
    #[serde(default)]
    version: Text,
}

#[derive(Clone, Copy, Debug, Default, PartialEq, Deserialize, JsonSchema)]
#[serde(rename_all = "lowercase")]
enum Purpose {
    #[default]
    Status,
    /// Returns a host of the play with a healthy member as `source`, or else another one.
    Backup,
    /// Fails unless etcd is healthy.
    Verify,
    /// Returns the hosts in their `order`.
    Defragment,
    /// Returns the members that are `removed`, and the `name` and `peer_url` of the new one, unless the host `joins`.
    Replace,
    /// Returns the member that is `removed`, and its `name`.
    Remove,
    /// Returns the hosts whose service runs an earlier version, as `order`. Also asks the hosts in the group `etcd`.
    Upgrade,
}

impl Purpose {
    async fn ask(self, context: &Context) -> Hosts {
        let planes = Hosts::ask(context).await;
        if self == Self::Upgrade { planes.ask_standalone(context).await } else { planes }
    }
}

/// The state of etcd, and the plan.
#[derive(Debug, Default, Serialize, Deserialize, JsonSchema)]
#[serde(default)]
pub(crate) struct Status {
    /// Whether all members are healthy, and vote.
    pub is_healthy: bool,
    #[schemars(skip)]
    pub members: Vec<Member>,
    /// Active alarms.
    #[schemars(with = "Vec<String>")]
    pub alarms: Vec<Alarm>,
    /// Maximum size of the database in bytes.
    pub quota: u64,
    /// The members and their problems, as they are shown.
    pub lines: Vec<String>,
    /// Commands that repair these problems.
    pub hints: Vec<String>,
    /// Host with a healthy member.
    source: String,
    /// Hosts in the order of their defragmentation or upgrade.
    order: Vec<String>,
    /// Ids of the members that are removed.
    removed: Vec<String>,
    /// Name of the new member, or of the removed one.
    name: String,
    /// Its URL for the other members.
    peer_url: String,
    /// Whether the host has to join the cluster again with kubeadm.
    joins: bool,
    /// Whether the data of another cluster are discarded, which the kubelets may have read.
    ends_split: bool,
}

impl Action for EtcdCluster {
    const DECLARATION: Declaration =
        Declaration::new("etcd_cluster", Repeat::Reads, Locking::None, ClusterEffect::None);
    const RESULTS: &'static [SchemaOf] = &[schema_of::<Status>];
    const ONCE: bool = true;

    async fn run(self, context: &Context) -> Result<Outcome, Error> {
        let (mut hosts, host) = (self.purpose.ask(context).await, &self.host.0);
        let (work, status) = match self.purpose {
            Purpose::Status => return proving(hosts.status(None)),
            Purpose::Backup => {
                let working = cluster::hosts_in(context, "ansible_play_hosts");
                ("take a snapshot of etcd".to_owned(), hosts.back_up(&working))
            }
            Purpose::Verify => {
                let selected = cluster::control_plane_names(context);
                let selected = context.session.hosts.within_limit(selected);
                let verified =
                    settle(context, self.purpose, &mut hosts, |hosts| hosts.verify(&selected))
                        .await;
                ("verify etcd".to_owned(), verified)
            }
            Purpose::Upgrade => {
                let version = &self.version.0;
                let plan = plan_upgrade(context, hosts, version).await;
                (format!("upgrade etcd to {version}"), plan.map_err(|refusal| refusal.to_string()))
            }
            Purpose::Defragment => ("defragment etcd".to_owned(), hosts.defragment()),
            Purpose::Replace => (format!("replace the member of {host}"), hosts.replace(host)),
            Purpose::Remove => (format!("remove the member of {host}"), hosts.remove(host)),
        };
        proving(status.map_err(|reason| Error::failed(format!("cannot {work}: {reason}")))?)
    }
}

async fn plan_upgrade(
    context: &Context,
    mut hosts: Hosts,
    version: &str,
) -> Result<Status, Refusal> {
    let working = cluster::hosts_in(context, "ansible_play_hosts");
    let judge = |hosts: &Hosts| hosts.upgrade(version, &working);
    let plan = settle(context, Purpose::Upgrade, &mut hosts, judge).await?;
    hosts.check_v2(context, &plan.members, version).await?;
    Ok(plan)
}

/// Gives members without a known fault a moment: a busy one can miss a check of its health.
async fn settle<E>(
    context: &Context,
    purpose: Purpose,
    hosts: &mut Hosts,
    judge: impl Fn(&Hosts) -> Result<Status, E>,
) -> Result<Status, E> {
    let poll = Poll::new(SETTLING, PAUSE);
    loop {
        let judged = judge(hosts);
        let is_final = judged.is_ok() || hosts.status(None).is_healthy || hosts.has_lasting_fault();
        if is_final || poll.has_expired() || context.check {
            return judged;
        }
        poll.pause().await;
        *hosts = purpose.ask(context).await;
    }
}
