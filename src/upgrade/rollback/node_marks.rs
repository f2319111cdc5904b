//! Labels and annotations of Nodes that an upgrade removes, and that the previous version or its workloads need.

use std::collections::BTreeMap;

use serde::{Deserialize, Serialize};
use serde_json::{Value as Json, json};

use crate::kubernetes::Node;
use crate::kubernetes::node::RUNTIME_ANNOTATION;
use kup_host::version::Version;

/// A label or an annotation that kubeadm removes.
struct Mark {
    key: &'static str,
    is_label: bool,
    /// Minor version to which the upgrade that removes it leads.
    removed_in: u32,
}

const MARKS: [Mark; 2] = [
    Mark { key: "node-role.kubernetes.io/master", is_label: true, removed_in: 24 },
    Mark { key: RUNTIME_ANNOTATION, is_label: false, removed_in: 34 },
];

impl Mark {
    fn value<'a>(&self, node: &'a Node) -> Option<&'a str> {
        match self.is_label {
            true => node.metadata.labels[self.key].as_str(),
            false => node.metadata.annotations.get(self.key).map(String::as_str),
        }
    }
}

/// The values before an upgrade, by node and key.
#[derive(Clone, Debug, Default, Deserialize, Serialize)]
pub(super) struct NodeMarks(BTreeMap<String, BTreeMap<String, String>>);

impl NodeMarks {
    pub(super) fn new(nodes: &[Node]) -> Self {
        let of_node = |node: &Node| {
            let values =
                MARKS.iter().filter_map(|mark| Some((mark.key.into(), mark.value(node)?.into())));
            (node.name().to_owned(), values.collect())
        };
        Self(nodes.iter().map(of_node).collect())
    }

    /// Adds the address of a node's runtime, unless it is recorded.
    pub(super) fn assume_runtime(&mut self, node: &str, address: String) {
        let values = self.0.entry(node.to_owned()).or_default();
        values.entry(RUNTIME_ANNOTATION.to_owned()).or_insert(address);
    }

    /// Returns the merge patch with the values that a node has lost since a version, if there are any.
    pub(super) fn patch(&self, node: &Node, version: Version) -> Option<Json> {
        let recorded = self.0.get(node.name())?;
        let lost = MARKS
            .iter()
            .filter(|mark| version.minor < mark.removed_in && mark.value(node).is_none());

        let mut metadata = Json::Null;
        for mark in lost {
            if let Some(value) = recorded.get(mark.key) {
                metadata[if mark.is_label { "labels" } else { "annotations" }][mark.key] =
                    json!(value);
            }
        }
        (!metadata.is_null()).then(|| json!({"metadata": metadata}))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn node_gets_only_what_upgrades_since_the_version_have_removed() {
        let node = |metadata: Json| Node::read(&json!({"metadata": metadata})).expect("a node");
        let labels = json!({MARKS[0].key: ""});
        let annotations = json!({RUNTIME_ANNOTATION: "unix:///crio.sock"});
        let before = node(json!({"name": "cp1", "labels": labels, "annotations": annotations}));
        let mut marks = NodeMarks::new(std::slice::from_ref(&before));
        marks.assume_runtime("cp1", "unix:///other.sock".to_owned());

        let version = |minor| Version { major: 1, minor, patch: 0 };
        let patch = |minor| marks.patch(&node(json!({"name": "cp1"})), version(minor));

        assert_eq!(
            patch(23),
            Some(json!({"metadata": {"labels": labels, "annotations": annotations}}))
        );
        assert_eq!(patch(33), Some(json!({"metadata": {"annotations": annotations}})));
        assert_eq!((patch(34), marks.patch(&before, version(23))), (None, None));
    }
}
