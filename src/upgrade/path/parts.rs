//! The consequences of `--limit`, and of an earlier part, for the choice of versions.

use std::collections::BTreeSet;

use crate::upgrade::plan::is_too_old;
use kup_host::version::Version;

/// The versions of the nodes in the inventory.
#[derive(Debug, Default)]
pub(super) struct Parts {
    /// Version of the upgrade of which the cluster has a record.
    pub recorded: Option<Version>,
    pub nodes: Vec<NodeVersions>,
}

#[derive(Debug)]
pub(super) struct NodeVersions {
    pub host: String,
    pub is_selected: bool,
    pub kubelet: Option<Version>,
    /// Empty on a worker.
    pub components: BTreeSet<Version>,
}

impl Parts {
    /// Returns the version that an earlier part has chosen, if this run continues that upgrade.
    pub(super) fn begun(&self) -> Option<Version> {
        let newest = *self.nodes.iter().flat_map(|node| &node.components).max()?;
        let lags = |node: &NodeVersions| {
            node.components.iter().chain(&node.kubelet).any(|own| *own < newest)
        };

        let is_recorded = self.recorded == Some(newest)
            && self.nodes.iter().any(|node| node.is_selected && lags(node));
        // The first control plane node, which chooses the version, can also have been upgraded in another way.
        let first = self.nodes.iter().find(|node| !node.components.is_empty())?;
        (is_recorded || !first.is_selected && first.components.contains(&newest)).then_some(newest)
    }

    /// Returns the version of the control plane if a node lacks it.
    pub(super) fn unfinished(&self) -> Option<Version> {
        let newest = *self.nodes.iter().flat_map(|node| &node.components).max()?;
        let mut versions =
            self.nodes.iter().flat_map(|node| node.components.iter().chain(&node.kubelet));
        versions.any(|own| *own < newest).then_some(newest)
    }

    /// Returns the reason why the nodes that are left out would stop an upgrade over several versions halfway.
    pub(super) fn refusal(&self, path: &[Version]) -> Option<String> {
        let [first, .., last] = path else { return None };
        self.nodes.iter().filter(|node| !node.is_selected).find_map(|node| {
            let host = &node.host;
            let reason = match node.kubelet {
                _ if !node.components.is_empty() => format!("the control plane node {host} would stay behind"),
                Some(kubelet) if is_too_old(Some(kubelet.minor), *last) => {
                    format!("the kubelet {kubelet} of {host} would be too old")
                }
                _ => return None,
            };
            Some(format!(
                "cannot upgrade to {last} within --limit: {reason}\nhint: select {host} too, or upgrade to {first} first"
            ))
        })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn version(text: &str) -> Version {
        Version::parse(text).expect("a version")
    }

    /// Returns a cluster whose control plane has 1.33.4, and whose worker has 1.32.3.
    fn parts(recorded: Option<&str>, [cp1, w1]: [bool; 2]) -> Parts {
        let node = |host: &str, is_selected, kubelet, components: &[&str]| NodeVersions {
            host: host.to_owned(),
            is_selected,
            kubelet: Some(version(kubelet)),
            components: components.iter().map(|text| version(text)).collect(),
        };
        let nodes = vec![node("cp1", cp1, "1.33.4", &["1.33.4"]), node("w1", w1, "1.32.3", &[])];
        Parts { recorded: recorded.map(version), nodes }
    }

    #[test]
    fn run_continues_only_while_it_has_a_node_to_catch_up() {
        let begun = Some(version("1.33.4"));
        assert_eq!(parts(Some("1.33.4"), [true, true]).begun(), begun);
        assert_eq!(parts(None, [false, true]).begun(), begun);
        assert_eq!(parts(Some("1.33.4"), [true, false]).begun(), None);
        assert_eq!(parts(Some("1.33.2"), [true, true]).begun(), None);
        assert_eq!(parts(None, [true, true]).begun(), None);
    }

    #[test]
    fn several_versions_are_refused_when_a_node_would_stay_too_far_behind() {
        let path = ["1.34.1", "1.35.1", "1.36.1"].map(version);
        assert_eq!(parts(None, [true, false]).refusal(&path[..2]), None);
        assert!(
            parts(None, [true, false])
                .refusal(&path)
                .is_some_and(|text| text.contains("1.32.3 of w1"))
        );
        assert!(
            parts(None, [false, true])
                .refusal(&path[..2])
                .is_some_and(|text| text.contains("select cp1 too"))
        );
    }
}
