//! Control plane hosts that are off, wiped or expired, and etcd as the others then see it.

use std::collections::BTreeMap;

use super::Host;
use super::restore::ETCD_IMAGE;
use kup_node::etcd_status::{Etcd, LocalMember, Member, Status};

#[derive(Clone, Copy, Debug, PartialEq)]
pub(crate) enum Fault {
    /// ssh cannot connect. The inventory of a user who is created afterwards has that effect.
    Off,
    /// It has its packages, and no file of the cluster.
    Wiped,
    /// Its etcd does not answer, and the API rejects its admin.conf.
    Expired,
}

impl Host {
    pub(super) fn is_control_plane(&self) -> bool {
        !self.components.is_empty()
    }

    /// Returns the end of its only certificate, if it has one.
    pub(super) fn expires(&self) -> Option<&'static str> {
        match self.fault {
            Some(Fault::Wiped) => None,
            Some(Fault::Expired) => Some("2001-01-01T00:00:00Z"),
            _ => self.certificate,
        }
    }
}

/// Returns the result of `etcd_status` on a host.
pub(super) fn etcd_status(name: &str, hosts: &BTreeMap<String, Host>) -> Status {
    let host = &hosts[name];
    if !host.is_control_plane() || host.fault == Some(Fault::Wiped) {
        return Status::default();
    }

    let member = |(name, other): (&String, &Host)| {
        let responds = other.fault.is_none()
            && !other.member.stopped.contains("etcd")
            && other.etcd_id == host.etcd_id;
        Member {
            name: name.clone(),
            id: format!("id-{name}"),
            version: "3.5.21".to_owned(),
            healthy: responds && !other.has_broken_etcd,
            responds,
            ..Member::default()
        }
    };
    let members = hosts.iter().filter(|(_, host)| host.is_control_plane()).map(member);
    let etcd = match host.fault {
        Some(_) => Etcd { error: Some("context deadline exceeded".to_owned()), ..Etcd::default() },
        None if host.member.lacks_client => {
            Etcd { error: Some("no etcdctl".to_owned()), lacks_client: true, ..Etcd::default() }
        }
        None => Etcd {
            id: host.etcd_id.to_owned(),
            members: members.collect(),
            alarms: Vec::from_iter(
                host.member.is_corrupt.then(|| "CORRUPT of member 1".to_owned().into()),
            ),
            quota: 1 << 31,
            ..Etcd::default()
        },
    };
    let member = LocalMember {
        name: name.to_owned(),
        peer_url: format!("https://{name}:2380"),
        image: host.member.image.as_deref().unwrap_or(ETCD_IMAGE).to_owned(),
        ..LocalMember::default()
    };
    let etcd = Some(etcd).filter(|_| !host.member.stopped.contains("etcd"));
    Status { etcd, member: Some(member), ..Status::default() }
}
