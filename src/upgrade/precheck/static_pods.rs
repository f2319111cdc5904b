//! The links between the static pods of a host and kubeadm: their mirror pods, and the address of etcd.

use super::finding::{Finding, Id};
use super::input::{Cluster, World};
use kup_node::layout::{self, ETCD};
use kup_node::precheck_host::Links;

pub(super) fn check(world: &World, cluster: &Cluster) -> Vec<Finding> {
    let hosts = world.facts().filter(|(node, _)| world.replaces_components(cluster, node));
    let components = hosts.flat_map(|(node, facts)| {
        facts.components.iter().map(move |(component, links)| (node, component, links))
    });

    let findings = components.flat_map(|(node, component, links)| {
        let is_missing = cluster.mirror_pod(component, node).is_none();
        let missing = is_missing.then(|| missing_pod(node, component, links));
        missing.into_iter().chain(closed_address(world, node, links))
    });
    findings.collect()
}

/// A kubelet creates a deleted mirror pod again within a minute, unless that is refused.
fn missing_pod(node: &str, component: &str, links: &Links) -> Finding {
    let object = format!("kube-system/{component}-{node}");
    let evidence =
        format!("{node} has the manifest of this pod, which kubeadm looks for in the API in vain");
    match &links.mirror_error {
        Some(error) => {
            let evidence = format!("{evidence}; the kubelet reports: {error}");
            let finding = Finding::error(Id::MirrorPodMissing, object, evidence);
            finding
                .may_heal_if(true)
                .fix("change or remove what the message names, and restart the kubelet")
        }
        None => Finding::warning(Id::MirrorPodMissing, object, evidence).fix(format!(
            "if it is still missing after a minute, read journalctl -u kubelet on {node}"
        )),
    }
}

/// kubeadm needs one member that answers.
fn closed_address(world: &World, node: &str, links: &Links) -> Option<Finding> {
    let error = links.address_error.as_ref().filter(|_| links.works)?;
    let is_closed = |node: &String| {
        let etcd = world.facts_of(node).and_then(|facts| facts.components.get(ETCD));
        etcd.is_some_and(|etcd| etcd.address_error.is_some())
    };

    let fix = format!(
        "set that annotation in {} to one of its --listen-client-urls",
        layout::manifest(ETCD)
    );
    let finding = Finding::warning(Id::KubeadmRefuses, node, format!("etcd works, but {error}"));
    Some(finding.error_if(world.plan.control_planes.iter().all(is_closed)).fix(fix))
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;
    use crate::upgrade::precheck::finding::Severity;
    use crate::upgrade::precheck::testing::{cluster, typed, world_with};
    use kup_node::precheck_host::Facts;

    /// Returns the findings about the etcd of `cp1`, next to a healthy one if `has_peer`.
    fn found(links: Links, has_pod: bool, has_peer: bool) -> Vec<(Id, Severity)> {
        let facts = Facts { components: [(ETCD.to_owned(), links)].into(), ..Facts::default() };
        let hosts = [("cp1", facts)].into_iter().chain(has_peer.then(|| ("cp2", Facts::default())));
        let annotations = json!({"kubernetes.io/config.mirror": ""});
        let pod = json!({"metadata": {"namespace": "kube-system", "name": "etcd-cp1", "annotations": annotations}});
        let cluster = Cluster { pods: Vec::from_iter(has_pod.then(|| typed(&pod))), ..cluster() };

        let findings = check(&world_with("1.21.0", hosts.collect()), &cluster);
        findings.iter().map(|finding| (finding.id, finding.severity)).collect()
    }

    #[test]
    fn missing_mirror_pod_is_an_error_only_with_a_refusal() {
        let refused = Links { mirror_error: Some("denied".to_owned()), ..Links::default() };

        assert_eq!(found(refused.clone(), false, false), [(Id::MirrorPodMissing, Severity::Error)]);
        assert_eq!(
            found(Links::default(), false, false),
            [(Id::MirrorPodMissing, Severity::Warning)]
        );
        assert_eq!(found(refused, true, false), []);
    }

    #[test]
    fn closed_address_is_an_error_only_without_another_member() {
        let closed =
            Links { works: true, address_error: Some("refused".to_owned()), ..Links::default() };

        assert_eq!(found(closed.clone(), true, false), [(Id::KubeadmRefuses, Severity::Error)]);
        assert_eq!(found(closed.clone(), true, true), [(Id::KubeadmRefuses, Severity::Warning)]);
        assert_eq!(found(Links { works: false, ..closed }, true, false), []);
    }
}
