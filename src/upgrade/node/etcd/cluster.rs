//! Status of the etcd cluster, as seen by the member of this host.

use std::fs;
use std::path::Path;
use std::time::Duration;

use serde::{Deserialize, Serialize};
use serde_json::Value as Json;

use super::Alarm;
use super::answers::{AlarmList, Endpoint, Health, ListedAlarm, ListedMember, MemberList};
use super::bolt;
use super::{Client, LocalMember, metrics};
use crate::layout::{self, Root};
use crate::partial::from_json;
use kup_host::module_utils::tasks::join;
use kup_host::module_utils::{Context, Failure};

/// etcd's default quota in bytes, unless its manifest sets another one.
const QUOTA: u64 = 2 * 1024 * 1024 * 1024;
/// Time for the second answer of a slow member. etcdctl has five seconds by default.
const PATIENCE: Duration = Duration::from_secs(20);

/// Status of the etcd cluster, as seen by the member of this host.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
#[serde(default)]
pub struct Etcd {
    /// Set if kubeadm does not manage it, and therefore does not upgrade it.
    pub external: bool,
    /// Reason why etcd did not respond.
    pub error: Option<String>,
    /// Set if it was not asked, because the host has no program for that.
    pub lacks_client: bool,
    /// ID of the cluster in hexadecimal. A restore creates a new one.
    pub id: String,
    pub members: Vec<Member>,
    pub alarms: Vec<Alarm>,
    /// Maximum size of the database in bytes.
    pub quota: u64,
    /// Differences between the members and those that the database of this host's member lists, which
    /// etcd uses from 3.6 on: `removed member cp4`, `cp2 as a learner`. `None` if it was not readable.
    pub stale_members: Option<Vec<String>>,
    /// Seconds within which 99 % of the writes to the log and to the database of this host's member
    /// were complete.
    pub disk_latencies: Option<(f64, f64)>,
}

/// A member of the etcd cluster.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
#[serde(default)]
pub struct Member {
    pub name: String,
    pub endpoint: String,
    pub healthy: bool,
    /// Reason if it is not healthy.
    pub error: String,
    pub learner: bool,
    pub version: String,
    pub database: u64,
    /// Revision of its store; equal on all members while nothing is written.
    pub revision: i64,
    /// Its ID in hexadecimal, as etcdctl takes it.
    pub id: String,
    pub peer_urls: Vec<String>,
    /// Set if it answers and knows a leader. An alarm makes it unhealthy nevertheless.
    pub responds: bool,
    pub leader: bool,
    /// Bytes of the database that have data.
    pub in_use: u64,
}

impl Etcd {
    /// Returns whether an error of etcdctl can come from a member that is only slow.
    pub fn is_timeout(error: &str) -> bool {
        error.contains("deadline exceeded") && !error.contains("connection refused")
    }
}

/// Returns the status, or `None` on a host without a member. That of an external etcd is returned on control planes
/// with etcdctl.
pub(crate) fn status(context: &Context, root: Root) -> Option<Etcd> {
    status_within(context, root, None)
}

/// Returns the status like [`status`], and asks again with more time if a member was too slow. A refusal must not rest on one
/// answer.
pub(crate) fn patient_status(context: &Context, root: Root) -> Option<Etcd> {
    let etcd = status(context, root)?;
    let mut errors = etcd.error.iter().chain(etcd.members.iter().map(|member| &member.error));
    if etcd.external || !errors.any(|error| Etcd::is_timeout(error)) {
        return Some(etcd);
    }
    status_within(context, root, Some(PATIENCE))
}

fn status_within(context: &Context, root: Root, limit: Option<Duration>) -> Option<Etcd> {
    if !fs::exists(root.path(layout::ETCD_MANIFEST)).unwrap_or(false) {
        return external_status(context, &LocalMember::external(context, root)?);
    }
    let member = LocalMember::find(context, root, None, None);
    let quota = member.quota.filter(|quota| *quota > 0).unwrap_or(QUOTA);
    let client = Client::find(context, &member).map(|client| client.with_limit(limit));
    let lacks_client = client.is_err() && !super::client::can_list_containers(context);
    Some(match client.and_then(|client| ask(context, &member, &client)) {
        Ok(etcd) => Etcd { quota, disk_latencies: metrics::latencies(root), ..etcd },
        Err(failure) => {
            Etcd { quota, lacks_client, error: Some(failure.to_string()), ..Etcd::default() }
        }
    })
}

/// Returns the status as a member that kubeadm does not manage sees it, or `None` if the host cannot ask it.
pub(crate) fn external_status(context: &Context, member: &LocalMember) -> Option<Etcd> {
    let client = Client::find(context, member).ok()?;
    let quota = match (member.quota, &member.service) {
        (Some(quota), _) if quota > 0 => quota,
        (_, Some(_)) => QUOTA,
        // Not known.
        (_, None) => 0,
    };
    match ask(context, member, &client) {
        Ok(etcd) => Some(Etcd { quota, external: true, ..etcd }),
        // The apiserver's user may have access to its keys only.
        Err(failure) if failure.msg.contains("permission denied") => None,
        Err(failure) => {
            Some(Etcd { external: true, error: Some(failure.to_string()), ..Etcd::default() })
        }
    }
}

fn ask(context: &Context, member: &LocalMember, client: &Client) -> Result<Etcd, Failure> {
    let json = |words: &[&str]| client.json(context, words);
    let ((members, alarms), (health, status)) = join(
        || join(|| json(&["member", "list"]), || json(&["alarm", "list"])),
        // They fail if one member is unhealthy, but still report all of them.
        || {
            join(
                || json(&["endpoint", "health", "--cluster"]),
                || json(&["endpoint", "status", "--cluster"]),
            )
        },
    );
    let members = from_json(&members?);
    let (health, status): (Vec<_>, Vec<_>) = (from_json(&health?), from_json(&status?));
    // Only this request is written to the disks of a quorum, so one slow write can make it time out.
    let alarms = from_json(&alarms.or_else(|_| json(&["alarm", "list"]))?);

    let stale_members = stale_members(&members, &member.database());
    Ok(Etcd { stale_members, ..read(&members, &health, &status, &alarms) })
}

/// Compares the members with those in a database.
fn stale_members(list: &MemberList, database: &Path) -> Option<Vec<String>> {
    let members = list.members.as_ref()?;
    let mut stale = Vec::new();
    for (id, stored) in bolt::live_bucket(database, "members").ok()? {
        // The key is the ID in hexadecimal.
        let id = u64::from_str_radix(std::str::from_utf8(&id).ok()?, 16).ok()?;
        let stored: ListedMember = from_json(&serde_json::from_slice(&stored).ok()?);
        let name = if stored.name.is_empty() { format!("{id:x}") } else { stored.name };

        match members.iter().find(|member| member.id == id) {
            None => stale.push(format!("removed member {name}")),
            Some(member) if stored.is_learner && !member.is_learner => {
                stale.push(format!("{name} as a learner"));
            }
            Some(_) => {}
        }
    }
    Some(stale)
}

fn read(list: &MemberList, health: &[Health], status: &[Endpoint], alarms: &AlarmList) -> Etcd {
    let cluster = list.header.cluster;
    let members = list.members.iter().flatten();
    Etcd {
        id: cluster.map(|id| format!("{id:x}")).unwrap_or_default(),
        members: members.map(|member| member_status(member, cluster, health, status)).collect(),
        alarms: alarms.alarms.iter().map(alarm).collect(),
        ..Etcd::default()
    }
}

fn member_status(
    member: &ListedMember,
    cluster: Option<u64>,
    health: &[Health],
    status: &[Endpoint],
) -> Member {
    let health = health.iter().find(|answer| member.client_urls.contains(&answer.endpoint));
    let status = status.iter().find(|answer| member.client_urls.contains(&answer.url));
    let status = status.map(|answer| answer.status.clone()).unwrap_or_default();
    // The first member of a cluster creates a new one if its data are lost.
    let is_foreign = status.header.cluster.zip(cluster).is_some_and(|(own, all)| own != all);
    let responds = status.leader != 0 && !is_foreign;

    Member {
        id: format!("{:x}", member.id),
        peer_urls: member.peer_urls.clone(),
        responds,
        leader: responds && status.leader == member.id,
        in_use: status.db_size_in_use,
        name: member.name.clone(),
        endpoint: member.client_urls.first().cloned().unwrap_or_default(),
        healthy: !is_foreign && health.is_some_and(|answer| answer.health),
        error: match health {
            _ if is_foreign => "it runs with the data of another cluster".to_owned(),
            Some(answer) => answer.error.clone(),
            None => "it has no client URL, because it has not started yet".to_owned(),
        },
        learner: member.is_learner,
        version: status.version,
        database: status.db_size.unwrap_or_default(),
        revision: status.header.revision,
    }
}

fn alarm(listed: &ListedAlarm) -> Alarm {
    let kind = match &listed.alarm {
        Json::Number(number) => match number.as_u64() {
            Some(1) => "NOSPACE".to_owned(),
            Some(2) => "CORRUPT".to_owned(),
            _ => format!("alarm {number}"),
        },
        Json::String(name) => name.clone(),
        _ => "unknown alarm".to_owned(),
    };
    Alarm { kind, member: format!("{:x}", listed.member) }
}

#[cfg(test)]
mod tests {
    use super::*;
    use serde_json::json;

    #[test]
    fn members_have_their_health_and_status() {
        let members = json!({"members": [
            {"ID": 11, "name": "cp1", "clientURLs": ["https://10.0.0.1:2379"]},
            {"ID": 12_345_678_901_234_567_890_u64, "name": "cp2", "clientURLs": ["https://10.0.0.2:2379"]},
            {"ID": 13, "name": "", "isLearner": true},
        ]});
        let health = json!([
            {"endpoint": "https://10.0.0.1:2379", "health": true, "took": "9ms"},
            {"endpoint": "https://10.0.0.2:2379", "health": false, "error": "context deadline exceeded"},
        ]);
        let status = json!([
            {"Endpoint": "https://10.0.0.1:2379", "Status": {"header": {"revision": 7}, "version": "3.4.13", "dbSize": 4096}},
        ]);
        let alarms = json!({"alarms": [{"memberID": 11, "alarm": 1}]});
        let (health, status): (Vec<_>, Vec<_>) = (from_json(&health), from_json(&status));
        let etcd = read(&from_json(&members), &health, &status, &from_json(&alarms));
        let [first, second, third] = etcd.members.as_slice() else { panic!("{etcd:?}") };
        assert!(first.healthy && first.version == "3.4.13" && first.database == 4096);
        assert_eq!((first.revision, second.revision), (7, 0));
        assert!(!second.healthy && second.error == "context deadline exceeded");
        assert!(third.learner && third.error.contains("not started"));
        assert_eq!(json!(etcd.alarms), json!(["NOSPACE of member b"]));
    }

    #[test]
    fn member_of_another_cluster_does_not_respond() {
        let members = json!({"header": {"cluster_id": 255}, "members": [
            {"ID": 1, "clientURLs": ["a"], "peerURLs": ["peer"]}, {"ID": 2, "clientURLs": ["b"], "peerURLs": null}]});
        let status = |cluster: u64| json!({"header": {"cluster_id": cluster}, "leader": 1, "dbSizeInUse": 9});
        let status: Vec<_> = from_json(
            &json!([{"Endpoint": "a", "Status": status(255)}, {"Endpoint": "b", "Status": status(7)}]),
        );

        let etcd = read(&from_json(&members), &[], &status, &AlarmList::default());

        let [own, foreign] = etcd.members.as_slice() else { panic!("{etcd:?}") };
        assert_eq!(etcd.id, "ff");
        assert!(own.responds && own.leader && own.in_use == 9 && own.peer_urls == ["peer"]);
        assert!(!foreign.responds && foreign.error.contains("another cluster"));
    }

    #[test]
    fn database_that_lists_other_members_is_noticed() {
        let snapshot = crate::testing::etcd_snapshot();
        let found = |members: Json| {
            stale_members(&from_json(&json!({"members": members})), snapshot.path())
        };
        let cp1 = json!({"ID": 3_319_814_642_761_637_952_u64, "name": "cp1"});
        let second = 5_031_605_332_263_894_197_u64;
        let learner = json!({"ID": second, "isLearner": true});
        assert_eq!(found(json!([cp1, learner])), Some(Vec::new()));
        let promoted = json!({"ID": second, "name": "cp2"});
        assert_eq!(
            found(json!([cp1, promoted])),
            Some(vec!["45d3da641f8cfcb5 as a learner".to_owned()])
        );
        assert_eq!(found(json!([cp1])), Some(vec!["removed member 45d3da641f8cfcb5".to_owned()]));
        assert_eq!(stale_members(&from_json(&json!({"members": [cp1]})), Path::new("/none")), None);
    }
}
