//! The conditions of the step to etcd 3.7, which kubeadm does not check.

use super::{Kubeadm, state};
use crate::emulation::Step;
use crate::etcd::{LocalMember, old_log};
use crate::etcd_flags;
use crate::image::Image;
use crate::layout::Root;
use crate::releases::etcd::{V3_7, installs_3_7};
use kup_host::module_utils::{Context, Failure};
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

        old_log::supersede(context, &member)
    }
}
