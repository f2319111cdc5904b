//! Modules `restore_plan` and `restore_check`: whether a snapshot can be restored on all etcd members.

use std::collections::{BTreeMap, BTreeSet};

use jiff::Timestamp;
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use crate::actions::{
    Action, ClusterEffect, Context, Declaration, Error, Locking, Outcome, Repeat, output,
};
use crate::kubernetes::health::Reach;
use crate::upgrade::cluster;
use crate::upgrade::cluster::diagnosis::{Diagnosis, Fault};
use crate::upgrade::cluster::reach;
use crate::upgrade::cluster::roster;
use crate::upgrade::inventory::CONTROL_PLANES;
use crate::upgrade::run::BeforeRestore;
use kup_host::module_utils::args::{Flag, Number, TextList};
use kup_host::module_utils::{SchemaOf, schema_of};
use kup_node::etcd_status::{EtcdStatus, Status};

/// Largest number of revisions that are written one by one, without `--bump-revision`.
const WRITABLE: i64 = 1_000_000;
/// Revisions for each second since 1970: more than etcd can write, and few enough for the numbers of JSON.
const REVISIONS_PER_SECOND: i64 = 100_000;

/// Reads the etcd members on the control plane nodes, and fails unless the play has all of them.
#[derive(Debug, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub(crate) struct RestorePlan {
    /// Control plane nodes that are left out, because they never return. Default: none.
    #[serde(default)]
    gone: TextList,
}

/// The etcd members, for a restore.
#[derive(Debug, Serialize, Deserialize, JsonSchema)]
pub(crate) struct Members {
    /// All members, each as `NAME=URL`.
    peers: Vec<String>,
    /// Services of the members that are not static pods, by host.
    services: BTreeMap<String, String>,
    /// The highest revision; 0 if etcd does not respond.
    revision: i64,
    /// Token for the restored cluster.
    token: String,
    /// Lowest revision of the restored cluster. It follows from the time, so that it is above that of any earlier restore.
    #[serde(default)]
    lowest_revision: i64,
    /// Peer URLs of the present members that are on none of the hosts. They must not start again with their data.
    #[serde(default)]
    left_out: BTreeSet<String>,
}

impl Action for RestorePlan {
    const DECLARATION: Declaration =
        Declaration::new("restore_plan", Repeat::Reads, Locking::None, ClusterEffect::None).step();
    const RESULTS: &'static [SchemaOf] = &[schema_of::<Members>];
    const ONCE: bool = true;

    async fn run(self, context: &Context) -> Result<Outcome, Error> {
        let mut planes = context.session.hosts.group(CONTROL_PLANES);
        planes.retain(|host| !self.gone.0.contains(host));
        let of_play = cluster::hosts_in(context, "ansible_play_hosts_all");
        if planes.iter().any(|host| !of_play.contains(host)) {
            return Err(Error::failed(
                "all members have to be restored together: run this without --limit",
            ));
        }
        if let Some(reason) = super::manifests::against_restore(context, &planes).await? {
            return Err(Error::failed(format!("cannot restore etcd: {reason}")));
        }

        let calls = planes.iter().map(|host| (host.clone(), EtcdStatus::call())).collect();
        let options = context.repeated_options();
        let mut statuses = Vec::new();
        for (host, status) in context.call_all(calls).await {
            let status = status.map_err(|error| match error {
                Error::Unreachable(why) => Error::Unreachable(format!(
                    "cannot restore etcd: {host} does not answer, and would return as a second cluster: {why}\n\
                     hint: start it; if it is gone for good, run kup-play etcd remove-member {host}{options} and take it out of \
                     the inventory, or without a quorum kup-play recover DIR --gone {host}{options}"
                )),
                error @ Error::Failed(_) => error,
            })?;
            statuses.push((host, status));
        }

        let members = plan(&statuses, &options).map_err(Error::failed)?;
        let diagnosis =
            Diagnosis::new(context, statuses.into_iter().map(|(host, _)| host).collect()).await;
        if let Some((host, Some(fault))) =
            diagnosis.0.iter().find(|(_, fault)| matches!(fault, Some(Fault::Expired(_))))
        {
            return Err(Error::failed(format!(
                "cannot restore etcd: {host} {fault}\n{}",
                diagnosis.hint(&options)
            )));
        }
        let before = Box::pin(observe(context, &planes)).await;
        Ok(output::proving(members)?.proving(before))
    }
}

/// Looks at the nodes, for the plan and for the verification.
async fn observe(context: &Context, planes: &[String]) -> BeforeRestore {
    let api = roster::ready_api(context).await;
    let reach = match api.as_ref().filter(|_| !context.check) {
        Some(api) => reach::measure(context, api).await,
        None => Reach::new(),
    };
    let roster = roster::read(context, planes, api.as_ref()).await;
    roster::updated(&context.session, roster, reach)
}

fn plan(statuses: &[(String, Status)], options: &str) -> Result<Members, String> {
    let (mut names, mut peers, mut services) = (Vec::new(), Vec::new(), BTreeMap::new());
    for (host, status) in statuses {
        let member = status.local().ok_or_else(|| {
            format!(
                "{host} has neither a static pod nor a service of etcd\n\
                 hint: if it has lost its files, run kup-play etcd replace-member {host}{options}, or without a quorum kup-play \
                 recover DIR{options}; an etcd on other hosts has to be restored with its own tools"
            )
        })?;
        names.push(&member.name);
        peers.push(format!("{}={}", member.name, member.peer_url));
        let service = member.service.as_ref().filter(|service| !service.is_empty());
        services.extend(service.map(|service| (host.clone(), service.clone())));
    }
    let members =
        || statuses.iter().flat_map(|(_, status)| &status.etcd).flat_map(|etcd| &etcd.members);
    // A member that is left out would keep serving the current data behind the same load balancer.
    let left_out = members().filter(|member| !names.contains(&&member.name));
    let mut left_out: Vec<_> = left_out.map(|member| &*member.name).collect();
    left_out.sort_unstable();
    left_out.dedup();
    if !left_out.is_empty() {
        return Err(format!(
            "etcd has members that are not in the inventory: {}; add their hosts to kube_control_plane, or first remove \
             members that no longer exist: kup-play etcd remove-member HOST{options}",
            left_out.join(", ")
        ));
    }
    let revision = members().map(|member| member.revision).max().unwrap_or(0);
    let now = Timestamp::now();
    let is_restored = |url: &&String| {
        statuses.iter().filter_map(|(_, status)| status.local()).any(|own| own.peer_url == **url)
    };
    let stored = statuses.iter().flat_map(|(_, status)| &status.stored_members);
    Ok(Members {
        peers,
        services,
        revision,
        token: now.strftime("restored-%Y%m%dT%H%M%SZ").to_string(),
        lowest_revision: (now.as_second() * REVISIONS_PER_SECOND).max(revision + WRITABLE),
        left_out: stored.filter(|url| !is_restored(url)).cloned().collect(),
    })
}

/// Fails unless all members can raise the revision of a restored snapshot above the current one, in the same way. Clients
/// that watch the API would otherwise miss the restore.
#[derive(Debug, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub(crate) struct RestoreCheck {
    /// Results of `etcd_snapshot` with `state: checked`, by host.
    snapshots: BTreeMap<String, Checked>,
    /// Current revision of etcd.
    revision: Number,
    /// Accept a snapshot that is too far behind. Default: false.
    #[serde(default)]
    far: Flag,
}

#[derive(Debug, Deserialize, JsonSchema)]
struct Checked {
    /// Whether the host's tool supports `--bump-revision`.
    bumps: bool,
    revision: Number,
}

impl Action for RestoreCheck {
    const DECLARATION: Declaration =
        Declaration::new("restore_check", Repeat::Reads, Locking::None, ClusterEffect::None).step();
    const ONCE: bool = true;

    async fn run(self, _: &Context) -> Result<Outcome, Error> {
        self.problem().map_or(Ok(Outcome::default()), |problem| Err(Error::failed(problem)))
    }
}

impl RestoreCheck {
    fn problem(&self) -> Option<String> {
        let writing: Vec<_> = self.snapshots.values().filter(|checked| !checked.bumps).collect();
        let behind = self.revision.0 - writing.first()?.revision.0;
        if behind > WRITABLE && !self.far.0 {
            return Some(format!(
                "the snapshot is {behind} revisions behind, too many to write one by one: install an etcdutl or etcdctl of \
                 this minor version that supports --bump-revision on all control planes, or set restore_far to true and \
                 afterwards restart everything that watches the API"
            ));
        }
        // Some members would raise their revision and others not, and they would never agree.
        (writing.len() < self.snapshots.len()).then(|| {
            let hosts: Vec<_> = self.snapshots.keys().map(String::as_str).collect();
            format!(
                "etcdutl or etcdctl supports --bump-revision on only some control plane nodes: install the same version on {}",
                hosts.join(", ")
            )
        })
    }
}

#[cfg(test)]
mod tests {
    use kup_node::etcd_status::{Etcd, LocalMember, Member};
    use serde_json::json;

    use super::*;

    /// Returns the status of a host whose member sees these members, with their revisions.
    fn host(name: &str, service: Option<&str>, members: &[(&str, i64)]) -> (String, Status) {
        let member = |&(name, revision): &(&str, i64)| Member {
            name: name.to_owned(),
            revision,
            ..Member::default()
        };
        let etcd = Etcd { members: members.iter().map(member).collect(), ..Etcd::default() };
        let local = LocalMember {
            name: name.to_owned(),
            peer_url: format!("https://{name}:2380"),
            service: service.map(str::to_owned),
            ..LocalMember::default()
        };
        (name.to_owned(), Status { etcd: Some(etcd), service: Some(local), ..Status::default() })
    }

    #[test]
    fn plan_has_all_members_and_the_highest_revision() {
        let hosts = [host("a", None, &[("a", 7), ("b", 9)]), host("b", Some("etcd"), &[])];
        let members = plan(&hosts, "").expect("a plan");
        assert_eq!(members.peers, ["a=https://a:2380", "b=https://b:2380"]);
        assert_eq!((json!(members.services), members.revision), (json!({"b": "etcd"}), 9));
        assert_eq!(plan(&[host("a", None, &[])], "").expect("a plan").revision, 0);
    }

    #[test]
    fn plan_is_refused_when_a_member_is_left_out() {
        let refused = plan(&[host("a", None, &[("a", 7), ("c", 7)])], "").expect_err("refused");
        assert!(refused.contains("not in the inventory: c;"), "{refused}");
        let external = ("a".to_owned(), Status::default());
        assert!(plan(&[external], "").expect_err("refused").starts_with("a has neither"));
    }

    #[test]
    fn plan_without_a_quorum_names_other_members_and_a_new_revision() {
        let (name, mut status) = host("a", None, &[]);
        status.stored_members = ["https://a:2380", "https://b:2380"].map(str::to_owned).into();

        let members = plan(&[(name, status)], "").expect("a plan");

        assert_eq!(Vec::from_iter(members.left_out), ["https://b:2380"]);
        assert!((1 << 47..1 << 53).contains(&members.lowest_revision));
    }

    #[test]
    fn members_need_one_way_to_raise_the_revision() {
        let problem = |bumps: [bool; 2], revision: i64, far: bool| {
            let [a, b] = bumps.map(|bumps| json!({"bumps": bumps, "revision": 10}));
            let check = json!({"snapshots": {"a": a, "b": b}, "revision": revision, "far": far});
            serde_json::from_value::<RestoreCheck>(check)
                .expect("arguments")
                .problem()
                .unwrap_or_default()
        };
        assert_eq!(problem([true, true], 9_000_000, false), "");
        assert_eq!(problem([false, false], 1_000_010, false), "");
        assert!(problem([false, false], 1_000_011, false).contains("1000001 revisions behind"));
        assert_eq!(problem([false, false], 9_000_000, true), "");
        assert!(problem([true, false], 11, false).contains("only some control plane nodes"));
    }
}
