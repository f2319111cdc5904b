//! The conditions of the step to etcd 3.7, which kubeadm does not check.

use super::{Kubeadm, state};
use crate::emulation::Step;
use crate::etcd::{self, LocalMember, Member, old_log};
use crate::etcd_flags;
use crate::image::Image;
use crate::layout::Root;
use crate::releases::etcd::{V3_7, image_like, installs_3_7};
use kup_host::module_utils::{Context, Failure, hinted};
use kup_host::version::Version;

impl Kubeadm {
    /// Prepares this host's member, if kubeadm is about to give it etcd 3.7.
    pub(super) fn prepare_etcd(&self, context: &Context, target: Version) -> Result<(), Failure> {
        let upgrades_etcd = self.etcd_upgrade.map_or(self.step != Step::Soak, |flag| flag.0);
        let is_old = |member: &LocalMember| {
            Image::new(&member.image).version().is_none_or(|own| own.minor < V3_7.minor)
        };
        let Some(member) = LocalMember::from_manifest(Root::HOST).filter(is_old) else {
            return Ok(());
        };
        if !upgrades_etcd || target.minor < V3_7.kubernetes {
            return Ok(());
        }
        let pinned = state::configuration(context, &self.kubeconfig)
            .and_then(|own| etcd_flags::pinned(&own));
        if !installs_3_7(target, pinned) {
            return Ok(());
        }

        // kubeadm itself refuses an etcd that does not answer.
        if let Some(cluster) = etcd::status(context, Root::HOST).filter(|_| !self.force.0) {
            check_versions(&cluster.members, &member.image)?;
        }
        old_log::supersede(context, &member)
    }
}

/// Fails if a member lacks the patch version, as after playbooks without `kubeadm/etcd-patch.yml`.
fn check_versions(members: &[Member], image: &str) -> Result<(), Failure> {
    let safe = V3_7.safe_from;
    let is_old = |member: &&Member| Version::parse(&member.version).is_some_and(|own| own < safe);
    let Some(Member { name, version, .. }) = members.iter().find(is_old) else { return Ok(()) };

    Err(hinted!(
        "cannot upgrade etcd to 3.7: every member needs {safe} or later first, and {name} runs {version}";
        hint: "run kup-play upgrade-etcd.yml -e etcd_image={}", image_like(image, safe)
    ))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn each_member_needs_the_patch_version() {
        let check = |versions: [&str; 2]| {
            let members =
                versions.map(|version| Member { version: version.to_owned(), ..Member::default() });
            check_versions(&members, "mirror/etcd:3.6.11-0").map_err(|failure| failure.to_string())
        };

        assert_eq!(check(["3.7.0", "3.6.11"]), Ok(()));
        assert!(
            check(["3.6.11", "3.6.8"])
                .is_err_and(|error| error.contains("etcd_image=mirror/etcd:3.6.11-0"))
        );
    }
}
