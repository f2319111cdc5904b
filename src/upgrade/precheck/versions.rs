//! Versions: one minor version at a time, within the version skew policy.

use std::collections::BTreeMap;

use serde_json::Value as Json;

use super::finding::{Finding, Id, few};
use super::input::{Cluster, World, name, text};
use super::releases::{self, COMPLETE_TO, KNOWN_TO};
use crate::kubernetes::Pod;
use kup_host::version::Version;

pub(super) fn check(world: &World, cluster: &Cluster) -> Vec<Finding> {
    let mut found = Vec::new();
    let target = world.target;
    let apiservers = apiservers(&cluster.pods);
    let lowest = apiservers.values().min().copied().or(Version::parse(&cluster.version));
    let Some(current) = lowest else {
        return found;
    };
    found.extend(steps(current, target, world.plan.stepwise));
    found.extend(unknown(current, target));
    found.extend(defect(current, target));
    let different: Vec<_> =
        apiservers.iter().map(|(node, version)| format!("{node} v{version}")).collect();
    if apiservers.values().any(|version| *version != current) {
        let evidence = format!("the API servers run different versions: {}", few(different));
        found.push(
            Finding::warning(Id::ApiserversDiffer, "cluster", evidence)
                .fix("an upgrade was not completed: finish it with the same target version first"),
        );
    }
    let kubelets: Vec<_> =
        cluster.nodes.iter().filter_map(|node| Some((name(node), kubelet(node)?))).collect();
    // If several minors are skipped, these kubelets will first meet the next minor version.
    let next = Version { minor: target.minor.min(current.minor + 1), ..target };
    found.extend(
        kubelets.iter().filter_map(|(node, version)| kubelet_skew(node, *version, target, next)),
    );
    found.extend(
        kubelets
            .iter()
            .filter_map(|(node, version)| kubelet_ahead(node, *version, current, target)),
    );
    let all_there =
        |mut versions: Box<dyn Iterator<Item = Version> + '_>| versions.all(|v| v == target);
    if current == target
        && all_there(Box::new(apiservers.values().copied()))
        && all_there(Box::new(kubelets.iter().map(|(_, version)| *version)))
    {
        let evidence = format!("all API servers and kubelets already run v{target}");
        found.push(Finding::info(Id::NothingToDo, "cluster", evidence));
    }
    found
}

/// Checks the step from the current version to the target.
fn steps(current: Version, target: Version, stepwise: bool) -> Option<Finding> {
    if (target.major, target.minor, target.patch) < (current.major, current.minor, current.patch) {
        let evidence =
            format!("the cluster runs v{current}, which is newer than the target v{target}");
        return Some(Finding::error(Id::TargetOlder, "cluster", evidence).fix(format!(
            "choose v{current} or newer; kubeadm cannot downgrade, but playbooks/rollback.yml can \
             restore the previous version"
        )));
    }
    if target.major == current.major && target.minor <= current.minor + 1 {
        return None;
    }
    let between: Vec<_> = (current.minor + 1..target.minor)
        .map(|minor| format!("the latest v{}.{minor}", current.major))
        .collect();
    let first = between.first().cloned().unwrap_or_default();
    if stepwise {
        let evidence = format!(
            "the upgrade takes one minor version at a time: v{current} -> {} -> v{target}",
            between.join(" -> ")
        );
        return Some(Finding::info(Id::MinorSkipped, "cluster", evidence));
    }
    Some(
        Finding::error(
            Id::MinorSkipped,
            "cluster",
            format!(
                "the cluster runs v{current} and the target v{target} is {} minor versions ahead; \
                 upgrade in steps: v{current} -> {} -> v{target}",
                target.minor.saturating_sub(current.minor),
                between.join(" -> ")
            ),
        )
        .fix(format!(
            "upgrade the whole cluster to {first} first: all control plane nodes, then all workers"
        )),
    )
}

/// Reports a target whose changes the tables of removed settings and API versions do not have, or not all.
fn unknown(current: Version, target: Version) -> Option<Finding> {
    if target.minor <= COMPLETE_TO || current.minor >= target.minor {
        return None;
    }
    let evidence = match target.minor {
        minor if minor <= KNOWN_TO => format!(
            "v1.{minor} is known only from its pre-releases: it may refuse settings or lack API versions that this \
             check does not report"
        ),
        minor => format!(
            "this check knows Kubernetes up to v1.{KNOWN_TO}: settings that v1.{minor} refuses, and API versions that \
             it lacks, are not reported"
        ),
    };
    Some(Finding::warning(Id::TargetUnknown, "cluster", evidence).fix(format!(
        "run kup-play trial --to {target}, which starts the new version on a copy of the cluster"
    )))
}

/// Reports a defect in kubeadm's upgrade to the target that a later patch version fixes.
fn defect(current: Version, target: Version) -> Option<Finding> {
    let defect = releases::defect(target).filter(|_| current < target)?;
    let evidence = format!("v{target} has a defect: {} ({})", defect.harm, defect.source);
    let next = Version { patch: defect.last.patch + 1, ..defect.last };
    let fix = format!("upgrade to v{next} or later instead");
    Some(Finding::warning(Id::TargetDefect, "cluster", evidence).fix(fix))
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

fn kubelet_skew(node: &str, version: Version, target: Version, next: Version) -> Option<Finding> {
    if version > target {
        let evidence =
            format!("the kubelet runs v{version}, which is newer than the target v{target}");
        let is_minor = (version.major, version.minor) > (target.major, target.minor);
        return Some(match is_minor {
            true => Finding::error(Id::TargetOlder, node, evidence)
                .fix("choose a newer target: a kubelet must not be newer than the API server"),
            // The version skew policy ignores patch versions.
            false => Finding::warning(Id::TargetOlder, node, evidence)
                .fix("choose a newer patch version: the upgrade would downgrade the kubelet to the target"),
        });
    }
    let behind = releases::kubelet_skew(next.minor);
    if version.minor + behind >= next.minor {
        return None;
    }
    let evidence = format!(
        "the kubelet runs v{version}; API servers of v1.{} support kubelets that are at most \
         {behind} minor versions older",
        next.minor
    );
    Some(
        Finding::error(Id::KubeletTooOld, node, evidence)
            .fix("upgrade the kubelet of this node to the current version of the cluster first"),
    )
}

pub(crate) fn kubelet(node: &Json) -> Option<Version> {
    Version::parse(text(node, "/status/nodeInfo/kubeletVersion"))
}

/// Returns the version of the API server on each node that runs one as a static pod.
pub(crate) fn apiservers(pods: &[Pod]) -> BTreeMap<String, Version> {
    let pods = pods.iter().filter(|pod| {
        pod.metadata.namespace == "kube-system"
            && text(&pod.metadata.labels, "/component") == "kube-apiserver"
    });
    pods.filter_map(|pod| Some((pod.spec.node_name.clone(), image_version(pod)?))).collect()
}

/// Returns the version in the tag of a pod's first image.
pub(crate) fn image_version(pod: &Pod) -> Option<Version> {
    let image = &pod.spec.containers.first()?.image;
    let (_, tag) = image.split('@').next()?.rsplit_once(':')?;
    Version::parse(tag)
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
        assert_eq!(from("v1.36.3", &format!("1.{COMPLETE_TO}.9")), []);
        let newer = from("v1.38.1", &format!("1.{}.0", KNOWN_TO + 1));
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
        assert!(ids(&found) == [Id::TargetDefect] && found[0].fix.contains("v1.37.3"));
        assert_eq!(from("v1.36.3", "1.37.3"), []);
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
    fn completed_upgrade_is_reported() {
        let mut cluster = cluster();
        cluster.version = "v1.21.2".to_owned();
        cluster.nodes = vec![node("cp1", "v1.21.2")];
        assert_eq!(ids(&check(&world("1.21.2", &[], &[]), &cluster)), [Id::NothingToDo]);
    }
}
