//! `kubeadm upgrade apply`: upgrades the first control plane and the cluster.

use super::results::Manifests;
use super::state::{self, ControlPlane};
use super::{Kubeadm, upgrade};
use crate::upgrade_process;
use kup_host::module_utils::{Context, Failure, Outcome};

impl Kubeadm {
    pub(crate) fn apply(&self, context: &Context) -> Result<Outcome, Failure> {
        let target = self.target()?;
        upgrade_process::wait(self.timeout.0, &context.progress)?;
        let before = ControlPlane::read()?;
        upgrade::check_version_step(&before, target, self.force.0)?;
        // Later steps of the upgrade may be missing even if all pods have the target version.
        let cluster = state::cluster_version(context, &self.kubeconfig, self.upgrades_addons());
        if self.has_pods(&before, target) && cluster == Some(target) {
            return Ok(self
                .complete(context, target)?
                .with_output(&Manifests { versions: before.versions() }));
        }
        let program = self.program_version(context)?;
        let mut words = ["upgrade", "apply"].map(str::to_owned).to_vec();
        words.extend([format!("v{target}"), "--yes".to_owned()]);
        if self.force.0 {
            words.push("--force".to_owned());
        }
        words.extend(self.common_flags(program)?);
        words.extend(self.upgrade_flags(program));
        let mut outcome = self.upgrade(context, words, "upgrade apply", program, target)?;
        outcome.changed |= cluster.is_some_and(|version| version != target);
        Ok(outcome)
    }
}
