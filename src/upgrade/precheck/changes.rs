//! The changes of an upgrade besides the version of Kubernetes, each with the setting that causes it.

use std::collections::BTreeMap;

use serde::{Deserialize, Serialize};

use super::drains::steps::Step;
use super::finding::few;
use super::input::World;
use crate::actions::Context;
use crate::template::{self, Variable};
use crate::upgrade::plan::containerd;
use kup_node::emulation;

/// The settings that change more than the version. The check of the settings finds them, for all hosts.
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
pub(crate) struct Changes {
    /// Sentences for the plan.
    pub lines: Vec<String>,
    /// Place in which `containerd_version` is set.
    pub containerd: Option<String>,
}

impl Changes {
    /// Variable that brings them to the precheck.
    pub(crate) const VARIABLE: &str = "kup_play_changes";

    pub(super) fn from_context(context: &Context) -> Self {
        let Some(Variable::Data(value)) = context.scope.lookup(Self::VARIABLE) else {
            return Self::default();
        };
        let json = template::to_json(&value).ok();
        json.and_then(|json| Self::deserialize(json).ok()).unwrap_or_default()
    }

    /// Returns the place of `containerd_version` for a sentence: ` (FILE)`.
    pub(super) fn containerd_source(&self) -> String {
        self.containerd.iter().map(|source| format!(" ({source})")).collect()
    }
}

/// Returns the versions of containerd, such as `1.7.27 to 2.2.0`, for each node that gets a new one.
pub(super) fn containerd(world: &World, steps: &[Step]) -> BTreeMap<String, String> {
    let wanted = &world.plan.containerd;
    let is_changed = |name: &str| {
        world.plan.step != emulation::Step::Soak
            && steps.iter().flat_map(|step| &step.nodes).any(|node| node.name == name)
    };

    let nodes = world.cluster.iter().flat_map(|cluster| &cluster.nodes);
    let versions = nodes.filter_map(|node| {
        let step = containerd::step(node.runtime(), wanted).filter(|_| is_changed(node.name()))?;
        Some((node.name().to_owned(), step))
    });
    versions.collect()
}

/// Returns the sentences of the plan.
pub(super) fn lines(changes: &Changes, containerd: &BTreeMap<String, String>) -> Vec<String> {
    let mut nodes = BTreeMap::<&str, Vec<&str>>::new();
    for (node, versions) in containerd {
        nodes.entry(versions).or_default().push(node);
    }

    let lines = nodes.iter().map(|(versions, nodes)| {
        format!(
            "Because of containerd_version{}: containerd {versions} on {}. A rollback keeps the new version; \
             -e containerd_version= leaves containerd alone.",
            changes.containerd_source(),
            few(nodes)
        )
    });
    lines.chain(changes.lines.iter().cloned()).collect()
}
