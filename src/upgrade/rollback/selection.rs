//! Reasons against a rollback of only some hosts.

use super::{Case, Plan, World};
use crate::upgrade::plan::kubelet_skew;
use crate::upgrade::precheck::few;
use kup_host::version::Version;

/// Returns the reasons why a plan for a version needs the control plane nodes that it leaves out.
pub(super) fn problems(world: &World, plan: &Plan, version: Version) -> Vec<String> {
    let staying = world.staying_apiservers();
    let mut reasons = Vec::new();

    let needs_all =
        plan.case == Case::C || world.case == Some(Case::C) || plan.etcd_downgrade.is_some();
    if needs_all && !world.unselected.is_empty() {
        reasons.push(format!(
            "etcd is rolled back on all members, also on {}",
            few(world.unselected.keys())
        ));
    }

    if let Some((host, newest)) = staying.into_iter().max_by_key(|(_, version)| *version) {
        if plan.phases.static_pods && version.minor + 1 < newest.minor {
            reasons.push(format!("API servers of {version} cannot run next to {newest} on {host}"));
        }

        let restored = plan.hosts.values().filter(|back| back.kubelet);
        let kubelets = restored.filter_map(|back| {
            Version::parse(back.own_kubelet.as_ref().unwrap_or(&plan.kubelet_version))
        });
        if let Some(oldest) =
            kubelets.min().filter(|oldest| oldest.minor + kubelet_skew(newest.minor) < newest.minor)
        {
            reasons.push(format!(
                "the kubelet {oldest} would be too old for the API server {newest} on {host}"
            ));
        }
    }

    reasons
        .into_iter()
        .map(|reason| format!("{reason}; add the control plane nodes to --limit"))
        .collect()
}
