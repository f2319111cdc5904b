//! The plan for an upgrade of members that are services.

use super::Status;
use super::hosts::Hosts;
use kup_host::version::Version;
use kup_node::etcd_status::Member;
use kup_node::releases::etcd::{RELEASES, V3_6};

impl Hosts {
    pub(super) fn upgrade(&self, version: &str) -> Result<Status, String> {
        let target = Version::parse(version).ok_or("expected a version such as 3.5.26")?;
        if self.answers().any(|(_, answer)| answer.member.is_some()) {
            return Err("its members are static pods\nhint: set etcd_image instead".to_owned());
        }
        let all: Vec<_> = self.all.iter().map(|(host, _)| host.clone()).collect();
        let mut status = self.verify(&all)?;
        if status.members.is_empty() {
            return Err("no control plane node has an etcdctl that can list the members".to_owned());
        }

        let mut versions = Vec::new();
        for member in &status.members {
            let host = self.host_of(member).ok_or_else(|| {
                format!("member {} is not etcd.service of a control plane node", member.name)
            })?;
            versions.push((host, running_version(member, target)?));
        }
        if let Some(oldest) = versions.iter().map(|(_, version)| *version).min() {
            self.check_step(oldest, target)?;
        }

        let is_outdated =
            |host: &String| versions.iter().any(|own| own.0 == host && own.1 < target);
        status.order = all.into_iter().filter(is_outdated).collect();
        Ok(status)
    }

    /// Fails unless etcd supports a rolling upgrade between two versions.
    fn check_step(&self, oldest: Version, target: Version) -> Result<(), String> {
        let (major, next) = (oldest.major, oldest.minor + 1);
        if target.major != major || target.minor > next {
            return Err(format!(
                "a member runs {oldest}, and etcd cannot skip a minor version\nhint: upgrade to {major}.{next} first"
            ));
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
        Err(format!(
            "a member runs {oldest}, from which the step to {major}.{next} is not safe\nhint: upgrade to {} or a later patch version first",
            release.safe_from
        ))
    }
}

/// Returns the version of a member, unless it is later than the target.
fn running_version(member: &Member, target: Version) -> Result<Version, String> {
    match Version::parse(&member.version) {
        Some(version) if version <= target => Ok(version),
        Some(version) => Err(format!("member {} already runs {version}", member.name)),
        None => Err(format!("member {} does not report its version", member.name)),
    }
}
