//! Images of the target version that are missing on the hosts or cannot be pulled.

use super::etcd_patch::EtcdPatch;
use super::finding::{Finding, Id, Severity, few};
use super::input::{Cluster, PROXY, World};
use kup_node::image_pull;
use kup_node::precheck_host::Facts;

/// Images that kubeadm needs on a control plane node, even in a cluster without kube-proxy.
pub(super) const CONTROL_PLANE: [&str; 4] =
    ["kube-apiserver", "kube-controller-manager", "kube-scheduler", PROXY];

pub(super) fn check(world: &World) -> Vec<Finding> {
    let mut found = Vec::new();
    for (host, facts) in world.facts() {
        let refused = &facts.refused_images;
        found.extend(
            refused.iter().map(|(image, why)| {
                pull_failed(host, image, why).error_if(!facts.kubelet_may_pull)
            }),
        );
        let mut missing = missing(world, host, facts);
        missing.retain(|image| !refused.contains_key(image));
        if missing.is_empty() {
            continue;
        }
        let evidence = format!("not yet on the host: {}", few(&missing));
        found.extend(facts.lacks_crictl.then(|| {
            let evidence = "without crictl, kube-proxy and CoreDNS cannot be pulled before the upgrade needs them";
            Finding::warning(Id::CrictlMissing, host, evidence).fix("install the package cri-tools")
        }));
        let finding = Finding::info(Id::ImageMissing, host, evidence).fix(format!(
            "they are pulled during the upgrade; to pull them in advance, use --pull \
             (precheck_pull_images) or run kubeadm config images pull --kubernetes-version v{} on \
             the host",
            world.target
        ));
        found.push(match world.plan.require_images {
            true => Finding { severity: Severity::Error, ..finding },
            false => finding,
        });
    }
    found
}

/// Returns the images of the target version that a host needs and does not have. Only the images of
/// Kubernetes itself and of etcd's patch are known here; those of etcd, CoreDNS and pause are known only to kubeadm of
/// the target version.
pub(crate) fn missing(world: &World, host: &str, facts: &Facts) -> Vec<String> {
    let cluster = world.cluster.as_ref().ok();
    let repository = cluster.and_then(|cluster| cluster.configuration.registry_for(world.target));
    let (Some(repository), Some(images)) = (repository, &facts.images) else {
        return Vec::new();
    };
    let names = match world.plan.is_control_plane(host) {
        true => CONTROL_PLANE.as_slice(),
        false if world.cluster.as_ref().is_ok_and(Cluster::runs_proxy) => &[PROXY],
        false => &[],
    };
    let wanted = names.iter().map(|name| format!("{repository}/{name}:v{}", world.target));
    let etcd = world.plan.is_control_plane(host).then(|| EtcdPatch::planned(world)).flatten();
    let wanted = wanted.chain(etcd.filter(|patch| patch.is_due_on(host)).map(|patch| patch.image));
    wanted.filter(|image| !images.contains(image)).collect()
}

fn pull_failed(host: &str, image: &str, why: &str) -> Finding {
    Finding::error(Id::ImageNotPullable, host, format!("{image} cannot be pulled: {why}")).fix(
        format!(
            "{}; `crictl pull {image}` (package cri-tools) shows when it works",
            image_pull::FIX
        ),
    )
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeMap;

    use serde_json::json;

    use super::*;
    use crate::upgrade::precheck::testing::{ids, world_with};

    const OLD_REGISTRY: &str = "k8s.gcr.io";

    fn found(images: Option<&[&str]>, require: bool) -> Vec<Finding> {
        let images = images.map(|all| all.iter().map(|image| (*image).to_owned()).collect());
        let mut world = world_with("1.21.2", vec![("cp1", Facts { images, ..Facts::default() })]);
        if let Ok(cluster) = &mut world.cluster {
            *cluster.configuration = json!({"imageRepository": OLD_REGISTRY});
        }
        world.plan.require_images = require;
        check(&world)
    }

    #[test]
    fn missing_images_are_listed() {
        let found_ = found(Some(&["k8s.gcr.io/kube-proxy:v1.21.2"]), false);
        assert!(ids(&found_) == [Id::ImageMissing] && !found_[0].stops());
        assert!(!found_[0].evidence.contains("kube-proxy"));
        assert!(found(Some(&[]), true)[0].stops());
        assert_eq!(found(None, true), [], "the images of the host are unknown");
    }

    #[test]
    fn image_that_cannot_be_pulled_is_an_error() {
        let proxy = "k8s.gcr.io/kube-proxy:v1.21.2".to_owned();
        let why = "failed to resolve reference: 403 Forbidden".to_owned();
        let refused_images = BTreeMap::from([(proxy, why)]);
        let facts = Facts { images: Some(Vec::new()), refused_images, ..Facts::default() };
        let mut world = world_with("1.21.2", vec![("cp1", facts)]);
        if let Ok(cluster) = &mut world.cluster {
            *cluster.configuration = json!({"imageRepository": OLD_REGISTRY});
        }
        let found = check(&world);
        assert_eq!(ids(&found), [Id::ImageNotPullable, Id::ImageMissing]);
        assert!(found[0].stops() && found[0].evidence.ends_with("403 Forbidden"));
        assert!(found[0].fix.contains("crictl pull k8s.gcr.io/kube-proxy:v1.21.2"));
        assert!(!found[1].evidence.contains("kube-proxy"), "it is reported only once");
    }
}
