//! Status of the etcd cluster, as seen by the member of this host.

use std::fs;
use std::path::Path;

use serde::{Deserialize, Serialize};
use serde_json::Value as Json;

use super::Alarm;
use super::bolt;
use super::{Client, LocalMember, metrics};
use crate::layout::{self, Root};
use kup_host::module_utils::tasks::join;
use kup_host::module_utils::{Context, Failure};

/// etcd's default quota in bytes, unless its manifest sets another one.
const QUOTA: u64 = 2 * 1024 * 1024 * 1024;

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

/// Returns the status, or `None` on a host without a member. That of an external etcd is returned on control planes
/// with etcdctl.
pub(crate) fn status(context: &Context, root: Root) -> Option<Etcd> {
    if !fs::exists(root.path(layout::ETCD_MANIFEST)).unwrap_or(false) {
        return external_status(context, root);
    }
    let member = LocalMember::find(context, root, None, None);
    let quota = member.quota.filter(|quota| *quota > 0).unwrap_or(QUOTA);
    let client = Client::find(context, &member);
    let lacks_client = client.is_err() && !super::client::can_list_containers(context);
    Some(match client.and_then(|client| ask(context, &member, &client)) {
        Ok(etcd) => Etcd { quota, disk_latencies: metrics::latencies(root), ..etcd },
        Err(failure) => Etcd { quota, lacks_client, error: Some(failure.msg), ..Etcd::default() },
    })
}

fn external_status(context: &Context, root: Root) -> Option<Etcd> {
    let member = LocalMember::external(context, root)?;
    let client = Client::find(context, &member).ok()?;
    let quota = match (member.quota, &member.service) {
        (Some(quota), _) if quota > 0 => quota,
        (_, Some(_)) => QUOTA,
        // Not known.
        (_, None) => 0,
    };
    match ask(context, &member, &client) {
        Ok(etcd) => Some(Etcd { quota, external: true, ..etcd }),
        // The apiserver's user may have access to its keys only.
        Err(failure) if failure.msg.contains("permission denied") => None,
        Err(failure) => Some(Etcd { external: true, error: Some(failure.msg), ..Etcd::default() }),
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
    let (members, health, status) = (members?, health?, status?);
    // Only this request is written to the disks of a quorum, so one slow write can make it time out.
    let alarms = alarms.or_else(|_| json(&["alarm", "list"]))?;

    let stale_members = stale_members(&members, &member.database());
    Ok(Etcd { stale_members, ..read(&members, &health, &status, &alarms) })
}

/// Compares the members with those in a database.
fn stale_members(members: &Json, database: &Path) -> Option<Vec<String>> {
    let members = members.get("members")?.as_array()?;
    let mut stale = Vec::new();
    for (id, stored) in bolt::live_bucket(database, "members").ok()? {
        // The key is the ID in hexadecimal.
        let id = u64::from_str_radix(std::str::from_utf8(&id).ok()?, 16).ok()?;
        let stored: Json = serde_json::from_slice(&stored).ok()?;
        let is_learner = |member: &Json| member.get("isLearner") == Some(&Json::Bool(true));
        let name = match stored.get("name").and_then(Json::as_str) {
            Some(name) if !name.is_empty() => name.to_owned(),
            _ => format!("{id:x}"),
        };
        match members.iter().find(|member| member.get("ID").and_then(Json::as_u64) == Some(id)) {
            None => stale.push(format!("removed member {name}")),
            Some(member) if is_learner(&stored) && !is_learner(member) => {
                stale.push(format!("{name} as a learner"));
            }
            Some(_) => {}
        }
    }
    Some(stale)
}

fn read(members: &Json, health: &Json, status: &Json, alarms: &Json) -> Etcd {
    let list = |value: &Json, key: &str| -> Vec<Json> {
        let list =
            if key.is_empty() { value.as_array() } else { value.get(key).and_then(Json::as_array) };
        list.cloned().unwrap_or_default()
    };
    let (health, status) = (list(health, ""), list(status, ""));
    let cluster = &members["header"]["cluster_id"];
    let members: Vec<_> = list(members, "members")
        .iter()
        .map(|member| member_status(member, cluster, &health, &status))
        .collect();
    let alarms = list(alarms, "alarms").iter().map(alarm).collect();
    let id = cluster.as_u64().map(|id| format!("{id:x}")).unwrap_or_default();
    Etcd { id, members, alarms, ..Etcd::default() }
}

fn member_status(member: &Json, cluster: &Json, health: &[Json], status: &[Json]) -> Member {
    let text = |value: &Json, pointer: &str| {
        value.pointer(pointer).and_then(Json::as_str).unwrap_or_default().to_owned()
    };
    let urls: Vec<_> =
        member.get("clientURLs").and_then(Json::as_array).into_iter().flatten().collect();
    let mine = |answer: &&Json, key: &str| urls.iter().any(|url| answer.get(key) == Some(*url));
    let health = health.iter().find(|answer| mine(answer, "endpoint"));
    let status = status.iter().find(|answer| mine(answer, "Endpoint"));
    let number = |pointer: &str| status.and_then(|answer| answer.pointer(pointer)?.as_u64());
    // The first member of a cluster creates a new one if its data are lost.
    let is_foreign =
        number("/Status/header/cluster_id").zip(cluster.as_u64()).is_some_and(|(a, b)| a != b);
    let leader = number("/Status/leader").filter(|leader| *leader != 0 && !is_foreign);
    let peers = member["peerURLs"].as_array().into_iter().flatten().filter_map(Json::as_str);
    Member {
        id: format!("{:x}", member["ID"].as_u64().unwrap_or_default()),
        peer_urls: peers.map(str::to_owned).collect(),
        responds: leader.is_some(),
        leader: leader.is_some() && leader == member["ID"].as_u64(),
        in_use: number("/Status/dbSizeInUse").unwrap_or_default(),
        name: text(member, "/name"),
        endpoint: urls.first().and_then(|url| url.as_str()).unwrap_or_default().to_owned(),
        healthy: !is_foreign
            && health.is_some_and(|answer| answer.get("health") == Some(&Json::Bool(true))),
        error: match health {
            _ if is_foreign => "it runs with the data of another cluster".to_owned(),
            Some(answer) => text(answer, "/error"),
            None => "it has no client URL, because it has not started yet".to_owned(),
        },
        learner: member.get("isLearner").and_then(Json::as_bool).unwrap_or(false),
        version: status.map(|answer| text(answer, "/Status/version")).unwrap_or_default(),
        database: number("/Status/dbSize").unwrap_or_default(),
        revision: status
            .and_then(|answer| answer.pointer("/Status/header/revision")?.as_i64())
            .unwrap_or_default(),
    }
}

/// Formats an alarm, given as a number or in newer versions as a name, with the member's ID.
fn alarm(alarm: &Json) -> Alarm {
    let kind = match alarm.get("alarm") {
        Some(Json::Number(number)) => match number.as_u64() {
            Some(1) => "NOSPACE".to_owned(),
            Some(2) => "CORRUPT".to_owned(),
            _ => format!("alarm {number}"),
        },
        Some(Json::String(name)) => name.clone(),
        _ => "unknown alarm".to_owned(),
    };
    let id = alarm.get("memberID").and_then(Json::as_u64).unwrap_or_default();
    Alarm { kind, member: format!("{id:x}") }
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
        let etcd = read(&members, &health, &status, &alarms);
        let [first, second, third] = etcd.members.as_slice() else { panic!("{etcd:?}") };
        assert!(first.healthy && first.version == "3.4.13" && first.database == 4096);
        assert_eq!((first.revision, second.revision), (7, 0));
        assert!(!second.healthy && second.error == "context deadline exceeded");
        assert!(third.learner && third.error.contains("not started"));
        assert_eq!(json!(etcd.alarms), json!(["NOSPACE of member b"]));
    }

    #[test]
    fn database_that_lists_other_members_is_noticed() {
        let snapshot = crate::testing::etcd_snapshot();
        let found = |members: Json| stale_members(&json!({"members": members}), snapshot.path());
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
        assert_eq!(stale_members(&json!({"members": [cp1]}), Path::new("/none")), None);
    }
}
