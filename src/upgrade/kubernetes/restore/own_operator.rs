//! kup-play's own operator, which stays in its cluster: a copy would upgrade the same clusters a second time.

use std::collections::HashSet;

use serde_json::Value as Json;

use super::text;
use crate::objects::FullMeta;

pub(super) const REASON: &str =
    "it belongs to the operator of kup-play, which would upgrade the same clusters";
const UPGRADE: &str = "ClusterUpgrade";
/// Fields of a ClusterUpgrade that name other objects, each with their kind.
const REFERENCES: [(&str, &str); 6] = [
    ("/spec/ssh/secret", "Secret"),
    ("/spec/kubeconfig", "Secret"),
    ("/spec/inventory/secret", "Secret"),
    ("/spec/inventory/configMap", "ConfigMap"),
    ("/spec/hooks", "ConfigMap"),
    ("/spec/storage", "PersistentVolumeClaim"),
];

/// The objects that the upgrades of an export name, as `KIND/namespace/name`.
#[derive(Default)]
pub(super) struct OwnOperator(HashSet<String>);

impl OwnOperator {
    pub(super) fn from_objects<'a>(objects: impl Iterator<Item = &'a Json>) -> Self {
        let named = objects.filter(|object| is_upgrade(object)).flat_map(|upgrade| {
            let namespace = text(upgrade, "/metadata/namespace");
            REFERENCES.map(|(field, kind)| format!("{kind}/{namespace}/{}", text(upgrade, field)))
        });
        Self(named.collect())
    }

    /// Returns whether an object is the operator, one of its Jobs or upgrades, or something that these name.
    pub(super) fn contains(&self, object: &Json) -> bool {
        let (kind, place) = match text(object, "/kind") {
            "PersistentVolume" => ("PersistentVolumeClaim", "/spec/claimRef"),
            kind => (kind, "/metadata"),
        };
        let [namespace, name] =
            ["namespace", "name"].map(|key| text(object, &format!("{place}/{key}")));

        is_upgrade(object)
            || FullMeta::from_object(object).label("app.kubernetes.io/name") == Some("kup-play")
            || self.0.contains(&format!("{kind}/{namespace}/{name}"))
    }
}

fn is_upgrade(object: &Json) -> bool {
    text(object, "/kind") == UPGRADE && text(object, "/apiVersion").starts_with("kup-play.dev/")
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn operator_stays_with_what_its_upgrades_name() {
        let object = |kind: &str, namespace: &str, name: &str| json!({"apiVersion": "v1", "kind": kind, "metadata": {"namespace": namespace, "name": name}});
        let mut upgrade = object(UPGRADE, "tools", "production");
        upgrade["apiVersion"] = "kup-play.dev/v1alpha1".into();
        upgrade["spec"] = json!({"ssh": {"secret": "ssh"}, "storage": "backups"});
        let mut deployment = object("Deployment", "tools", "kup-play");
        deployment["metadata"]["labels"] = json!({"app.kubernetes.io/name": "kup-play"});
        let volume = json!({"kind": "PersistentVolume", "spec": {"claimRef": {"namespace": "tools", "name": "backups"}}});

        let operator = OwnOperator::from_objects([&upgrade].into_iter());

        for own in [&upgrade, &deployment, &volume, &object("Secret", "tools", "ssh")] {
            assert!(operator.contains(own), "{own}");
        }
        for other in [
            object("Secret", "shop", "ssh"),
            object("Deployment", "tools", "wiki"),
            object(UPGRADE, "tools", "theirs"),
        ] {
            assert!(!operator.contains(&other), "{other}");
        }
    }
}
