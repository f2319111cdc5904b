//! The plan for an upgrade of members that are services.

use super::Status;
use super::hosts::Hosts;
use crate::actions::Context;
use kup_host::version::Version;
use kup_node::etcd_status::{EtcdStatus, Member, V2Use};
use kup_node::releases::etcd::{RELEASES, V3_6, drops_v2};

/// A reason why the members cannot get a version.
#[derive(Debug, thiserror::Error)]
pub(super) enum Refusal {
    #[error("expected a version such as 3.5.26")]
    InvalidVersion,
    #[error("its members are static pods\nhint: set etcd_image instead")]
    StaticPods,
    /// The description of the cluster's state, with its hints.
    #[error("{0}")]
    Unhealthy(String),
    #[error(
        "no host can list its members\nhint: put their hosts into the inventory's group etcd, and install etcdctl there"
    )]
    NoMembers,
    #[error(
        "no host of the inventory runs member {name} ({endpoint}) as etcd.service\n\
         hint: put its host into the group etcd; to leave that host out, use --limit"
    )]
    NoHost { name: String, endpoint: String },
    #[error("member {0} does not report its version")]
    UnknownVersion(String),
    #[error("member {name} already runs {version}")]
    LaterVersion { name: String, version: Version },
    #[error(
        "a member runs {oldest}, and etcd cannot skip a minor version\nhint: upgrade to {}.{} first", .oldest.major, .oldest.minor + 1
    )]
    SkippedMinor { oldest: Version },
    #[error(
        "a member runs {oldest}, from which the step to {}.{} is not safe\n\
         hint: upgrade to {safe_from} or a later patch version first", .oldest.major, .oldest.minor + 1
    )]
    UnsafeStep { oldest: Version, safe_from: Version },
    #[error("it would crash, because the member of {host} {found}\nhint: {}", .found.hint())]
    V2 { host: String, found: V2Use },
    #[error("cannot tell whether the member of {host} uses the v2 API: {reason}")]
    V2Unknown { host: String, reason: String },
}

impl Hosts {
    /// Returns the outdated hosts, and the source of the snapshot, which is preferably one of the working hosts.
    pub(super) fn upgrade(&self, version: &str, working: &[String]) -> Result<Status, Refusal> {
        let target = Version::parse(version).ok_or(Refusal::InvalidVersion)?;
        if self.answers().any(|(_, answer)| answer.member.is_some()) {
            return Err(Refusal::StaticPods);
        }
        let all: Vec<_> = self.all.keys().cloned().collect();
        let mut status = self.verify(&all).map_err(Refusal::Unhealthy)?;
        if status.members.is_empty() {
            return Err(Refusal::NoMembers);
        }

        let mut versions = Vec::new();
        for member in &status.members {
            let host = self.host_of(member).ok_or_else(|| Refusal::NoHost {
                name: member.name.clone(),
                endpoint: member.endpoint.clone(),
            })?;
            versions.push((host, running_version(member, target)?));
        }
        if let Some(oldest) = versions.iter().map(|(_, version)| *version).min() {
            self.check_step(oldest, target)?;
        }

        let is_outdated =
            |host: &String| versions.iter().any(|own| own.0 == host && own.1 < target);
        status.order = all.into_iter().filter(is_outdated).collect();
        status.source = self.back_up(working).map_err(Refusal::Unhealthy)?.source;
        Ok(status)
    }

    /// Fails if the version would crash on v2 data. Members outside of `--limit` count too, because they replicate their requests.
    pub(super) async fn check_v2(
        &self,
        context: &Context,
        members: &[Member],
        version: &str,
    ) -> Result<(), Refusal> {
        let target = Version::parse(version).ok_or(Refusal::InvalidVersion)?;
        let has_v2 = |member: &&Member| {
            Version::parse(&member.version).is_some_and(|running| drops_v2(running, target))
        };
        let hosts = members.iter().filter(has_v2).filter_map(|member| self.host_of(member));

        let calls = hosts.map(|host| (host.to_owned(), EtcdStatus::v2_use()));
        for (host, answer) in context.call_all(calls.collect()).await {
            match answer.map(|answer| answer.v2_use) {
                Ok(None) => {}
                Ok(Some(found)) => return Err(Refusal::V2 { host, found }),
                Err(error) => return Err(Refusal::V2Unknown { host, reason: error.message() }),
            }
        }
        Ok(())
    }

    /// Fails unless etcd supports a rolling upgrade between two versions.
    fn check_step(&self, oldest: Version, target: Version) -> Result<(), Refusal> {
        let (major, next) = (oldest.major, oldest.minor + 1);
        if target.major != major || target.minor > next {
            return Err(Refusal::SkippedMinor { oldest });
        }

        let release = RELEASES.into_iter().find(|own| own.minor == next && next == target.minor);
        let Some(release) = release.filter(|release| oldest < release.safe_from) else {
            return Ok(());
        };
        // The later patch versions of 3.5 only correct the stored list of members.
        let has_right_lists = self.answers().all(|(_, answer)| {
            let stale = answer.etcd.as_ref().and_then(|etcd| etcd.stale_members.as_ref());
            answer.service.is_none() || stale.is_some_and(Vec::is_empty)
        });
        if release.minor == V3_6.minor && has_right_lists {
            return Ok(());
        }
        Err(Refusal::UnsafeStep { oldest, safe_from: release.safe_from })
    }
}

/// Returns the version of a member, unless it is later than the target.
fn running_version(member: &Member, target: Version) -> Result<Version, Refusal> {
    match Version::parse(&member.version) {
        Some(version) if version <= target => Ok(version),
        Some(version) => Err(Refusal::LaterVersion { name: member.name.clone(), version }),
        None => Err(Refusal::UnknownVersion(member.name.clone())),
    }
}
