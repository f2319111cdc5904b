//! Versions: one minor version at a time, within the version skew policy.

use std::collections::BTreeSet;

use super::emulation;
use super::finding::{Finding, Id, few};
use super::input::{Cluster, World};
use crate::upgrade::plan::{Plan, Refusal, apiservers, component_versions, refusals};
use kup_host::version::Version;
use kup_node::releases::{self, COMPLETE_TO};

pub(super) fn check(world: &World, cluster: &Cluster) -> Vec<Finding> {
    let target = world.target;
    let observed = world.observed(cluster);
    let Some(current) = observed.oldest_component() else { return Vec::new() };

    let refusals = refusals(&observed, &world.request());
    let mut found: Vec<_> =
        refusals.iter().filter_map(|refusal| refused(world, cluster, refusal)).collect();
    found.extend(unknown(current, target));
    found.extend(defect(current, target));
    found.extend(different_apiservers(cluster));
    found.extend(different_components(cluster));

    let kubelets: Vec<_> =
        cluster.nodes.iter().filter_map(|node| Some((node.name(), node.kubelet()?))).collect();
    for (node, version) in &kubelets {
        found.extend(kubelet_ahead(node, *version, current, target));
        found.extend(newer_patch(node, *version, target));
    }

    let plan = Plan::new(&observed, &world.request());
    found.extend(plan.without_rollback.iter().map(|host| without_rollback(host, target)));
    let is_at_target = current == target && kubelets.iter().all(|(_, version)| *version == target);
    if is_at_target && !plan.is_needed {
        let evidence = format!("all API servers and kubelets already run v{target}");
        found.push(Finding::info(Id::NothingToDo, "cluster", evidence));
    }
    found
}

/// Checks the last version of an upgrade in steps for a defect.
pub(super) fn check_defect(world: &World, cluster: &Cluster) -> Vec<Finding> {
    let current = Version::parse(&cluster.version);
    current.and_then(|current| defect(current, world.target)).into_iter().collect()
}

/// Returns the finding for a refusal, unless another check reports its cause.
fn refused(world: &World, cluster: &Cluster, refusal: &Refusal) -> Option<Finding> {
    let (id, fix) = match refusal {
        Refusal::Unreachable { .. } => return None,
        Refusal::MinorSkipped { current, target } => {
            return Some(skipped_minor(refusal, *current, *target, world.plan.stepwise));
        }
        Refusal::TargetOlder { current, .. } => (
            Id::TargetOlder,
            format!(
                "choose v{current} or newer; kubeadm cannot downgrade, but kup-play rollback can \
                 restore the previous version"
            ),
        ),
        Refusal::KubeletNewer { .. } => (
            Id::TargetOlder,
            "choose a newer target: a kubelet must not be newer than the API server".to_owned(),
        ),
        Refusal::KubeletTooOld { .. } => (
            Id::KubeletTooOld,
            "upgrade the kubelet of this node to the current version of the cluster first"
                .to_owned(),
        ),
        Refusal::KubeletTooNew { .. }
            if emulation::check(world, cluster).iter().any(Finding::stops) =>
        {
            return None;
        }
        Refusal::KubeletTooNew { control_plane: left_out, .. }
        | Refusal::FirstLeftOut { first: left_out, .. } => (
            Id::ControlPlaneLeftOut,
            format!("upgrade {left_out} in the same run: add it to the inventory and to --limit"),
        ),
    };
    Some(Finding::error(id, refusal.object(), refusal.to_string()).fix(fix))
}

/// Lists the steps to a target that is several minor versions ahead.
fn skipped_minor(refusal: &Refusal, current: Version, target: Version, stepwise: bool) -> Finding {
    let between: Vec<_> = (current.minor + 1..target.minor)
        .map(|minor| format!("the latest v{}.{minor}", current.major))
        .collect();
    let steps = format!("v{current} -> {} -> v{target}", between.join(" -> "));
    if stepwise {
        let evidence = format!("the upgrade takes one minor version at a time: {steps}");
        return Finding::info(Id::MinorSkipped, "cluster", evidence);
    }

    let first = between.first().cloned().unwrap_or_default();
    let evidence = format!("{refusal}; upgrade in steps: {steps}");
    Finding::error(Id::MinorSkipped, "cluster", evidence).fix(format!(
        "upgrade the whole cluster to {first} first: all control plane nodes, then all workers"
    ))
}

fn different_apiservers(cluster: &Cluster) -> Option<Finding> {
    let apiservers = apiservers(&cluster.pods);
    if apiservers.values().collect::<BTreeSet<_>>().len() < 2 {
        return None;
    }

    let each = apiservers.iter().map(|(node, version)| format!("{node} v{version}"));
    let evidence = format!("the API servers run different versions: {}", few(each));
    let fix = "an upgrade was not completed: finish it with the same target version first";
    Some(Finding::warning(Id::ApiserversDiffer, "cluster", evidence).fix(fix))
}

/// Reports control plane nodes on which kubeadm has replaced only some components.
fn different_components(cluster: &Cluster) -> Vec<Finding> {
    let mut found = Vec::new();
    for (node, components) in component_versions(&cluster.pods) {
        if components.values().flatten().collect::<BTreeSet<_>>().len() < 2 {
            continue;
        }
        let each: Vec<_> = components
            .iter()
            .filter_map(|(name, version)| Some(format!("{name} v{}", (*version)?)))
            .collect();
        let evidence = format!("its components run different versions: {}", each.join(", "));
        let fix = "an upgrade was not completed: an upgrade to the newest of them completes it";
        found.push(Finding::warning(Id::ComponentsDiffer, node, evidence).fix(fix));
    }
    found
}

fn without_rollback(host: &str, target: Version) -> Finding {
    let evidence = format!(
        "a component already has v{target}, and the host has no saved state of the previous \
         version: the backup has the present state, and a rollback will not be possible unless the host has joined since"
    );
    Finding::warning(Id::RollbackStateMissing, host, evidence)
}

/// Reports a target whose changes the tables of removed settings and API versions do not have.
fn unknown(current: Version, target: Version) -> Option<Finding> {
    if target.minor <= COMPLETE_TO || current.minor >= target.minor {
        return None;
    }
    let evidence = format!(
        "this check knows Kubernetes up to v1.{COMPLETE_TO}: settings that v1.{} refuses, and API versions that it lacks, \
         are not reported",
        target.minor
    );
    Some(Finding::warning(Id::TargetUnknown, "cluster", evidence).fix(format!(
        "run kup-play trial --to {target}, which starts the new version on a copy of the cluster"
    )))
}

/// Reports the defects of the target that a later patch version fixes.
fn defect(current: Version, target: Version) -> Option<Finding> {
    let defects = || releases::defects(target).filter(|_| current < target);
    let last = defects().map(|defect| defect.last).max()?;

    let harms: Vec<_> =
        defects().map(|defect| format!("{} ({})", defect.harm, defect.source)).collect();
    let evidence = format!("v{target} has a defect: {}", harms.join("; and "));
    let next = Version { patch: last.patch + 1, ..last };
    let fix = format!("upgrade to v{next} or later instead");
    Some(Finding::error(Id::TargetDefect, "cluster", evidence).fix_or_accept(&fix))
}

/// Reports a kubelet that is newer than the oldest API server, unless it is also newer than the target.
fn kubelet_ahead(
    node: &str,
    version: Version,
    current: Version,
    target: Version,
) -> Option<Finding> {
    if version.minor <= current.minor || version > target {
        return None;
    }
    let evidence =
        format!("the kubelet runs v{version}, which is newer than the API server's v{current}");
    let fix = "upgrade the control plane soon, and hold the packages: a rollback cannot restore this kubelet's previous version";
    Some(Finding::warning(Id::KubeletAhead, node, evidence).fix(fix))
}

/// Reports a kubelet with a later patch version than the target, which the skew policy allows.
fn newer_patch(node: &str, version: Version, target: Version) -> Option<Finding> {
    if version <= target || version.minor != target.minor {
        return None;
    }
    let evidence = format!("the kubelet runs v{version}, which is newer than the target v{target}");
    let fix = "choose a newer patch version: the upgrade would downgrade the kubelet to the target";
    Some(Finding::warning(Id::TargetOlder, node, evidence).fix(fix))
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::upgrade::precheck::testing::{cluster, ids, node, typed, world};
    use serde_json::json;

    fn found(kubelets: &[&str], target: &str) -> Vec<Finding> {
        let mut cluster = cluster();
        cluster.nodes =
            kubelets.iter().enumerate().map(|(n, v)| node(&format!("n{n}"), v)).collect();
        let world = world(target, &[], &[]);
        check(&world, &cluster)
    }

    #[test]
    fn no_finding_when_target_is_next_minor_or_patch() {
        assert_eq!(found(&["v1.20.2", "v1.20.4"], "1.21.2"), []);
        assert_eq!(found(&["v1.20.2"], "1.20.15"), []);
    }

    #[test]
    fn kubelet_newer_than_api_server_is_reported() {
        let found = found(&["v1.20.2", "v1.21.2"], "1.21.2");
        assert_eq!(ids(&found), [Id::KubeletAhead]);
        assert_eq!((found[0].object.as_str(), found[0].stops()), ("n1", false));
    }

    #[test]
    fn skipped_minor_lists_upgrade_steps() {
        let found = found(&["v1.20.2"], "1.23.1");
        assert_eq!(ids(&found), [Id::MinorSkipped]);
        assert!(
            found[0]
                .evidence
                .contains("v1.20.2 -> the latest v1.21 -> the latest v1.22 -> v1.23.1")
        );
    }

    #[test]
    fn skipped_minor_is_no_error_for_stepwise_upgrades() {
        let mut world = world("1.22.1", &[], &[]);
        world.plan.stepwise = true;
        let found = check(&world, &cluster());
        assert_eq!((found[0].id, found[0].stops()), (Id::MinorSkipped, false));
        assert!(found[0].evidence.ends_with("v1.20.2 -> the latest v1.21 -> v1.22.1"));
    }

    #[test]
    fn target_that_the_tables_do_not_cover_is_reported() {
        let from = |current: &str, target: &str| {
            let mut cluster = cluster();
            cluster.version = current.to_owned();
            check(&world(target, &[], &[]), &cluster)
        };
        assert_eq!(from(&format!("v1.{}.3", COMPLETE_TO - 1), &format!("1.{COMPLETE_TO}.9")), []);
        let newer = from("v1.38.1", &format!("1.{}.0", COMPLETE_TO + 1));
        assert!(ids(&newer) == [Id::TargetUnknown] && !newer[0].stops());
        assert_eq!(from("v1.39.1", "1.39.2"), [], "a patch version removes nothing");
    }

    #[test]
    fn target_with_defect_in_kubeadm_is_reported() {
        let from = |current: &str, target: &str| {
            let mut cluster = cluster();
            cluster.version = current.to_owned();
            check(&world(target, &[], &[]), &cluster)
        };
        let found = from("v1.36.3", "1.37.2");
        assert!(ids(&found) == [Id::TargetDefect] && found[0].stops());
        assert!(
            found[0].fix.contains("v1.37.3")
                && found[0].fix.ends_with("--ignore target-defect:cluster")
        );
        assert_eq!(from("v1.36.3", "1.37.3"), []);
        assert!(from("v1.35.12", "1.36.1")[0].fix.contains("v1.36.7"), "it has two defects");
        assert_eq!(ids(&from("v1.37.2", "1.37.2")), [Id::NothingToDo]);
    }

    #[test]
    fn older_target_is_an_error() {
        assert_eq!(ids(&found(&["v1.20.2"], "1.19.9")), [Id::TargetOlder, Id::TargetOlder]);
    }

    #[test]
    fn old_kubelet_is_reported_by_version_skew_policy() {
        assert_eq!(ids(&found(&["v1.18.0"], "1.21.2")), [Id::KubeletTooOld]);
        let mut newer = cluster();
        newer.version = "v1.31.0".to_owned();
        newer.nodes = vec![node("old", "v1.29.0")];
        assert_eq!(check(&world("1.32.1", &[], &[]), &newer), []);
    }

    #[test]
    fn oldest_apiserver_decides() {
        let mut cluster = cluster();
        let pod = |node: &str, tag: &str| {
            typed(&json!({
                "metadata": {"namespace": "kube-system", "labels": {"component": "kube-apiserver"}},
                "spec": {"nodeName": node, "containers": [{"image": format!("k8s.gcr.io/kube-apiserver:{tag}")}]},
            }))
        };
        cluster.version = "v1.21.2".to_owned();
        cluster.pods = vec![pod("cp1", "v1.21.2"), pod("cp2", "v1.20.2")];
        let found = check(&world("1.22.0", &[], &[]), &cluster);
        assert_eq!(ids(&found), [Id::MinorSkipped, Id::ApiserversDiffer]);
    }

    #[test]
    fn interrupted_apply_names_the_components() {
        let mut cluster = cluster();
        let pod = |component: &str, tag: &str| {
            typed(&json!({
                "metadata": {"namespace": "kube-system", "labels": {"component": component}},
                "spec": {"nodeName": "cp1", "containers": [{"image": format!("image:{tag}")}]},
            }))
        };
        cluster.pods = vec![pod("kube-apiserver", "v1.21.2"), pod("kube-scheduler", "v1.20.2")];

        let found = check(&world("1.21.2", &[], &[]), &cluster);

        assert_eq!(ids(&found), [Id::ComponentsDiffer]);
        assert!(found[0].evidence.ends_with("kube-apiserver v1.21.2, kube-scheduler v1.20.2"));
    }

    #[test]
    fn completed_upgrade_is_reported() {
        let mut cluster = cluster();
        cluster.version = "v1.21.2".to_owned();
        cluster.nodes = vec![node("cp1", "v1.21.2")];
        assert_eq!(ids(&check(&world("1.21.2", &[], &[]), &cluster)), [Id::NothingToDo]);
    }
}
