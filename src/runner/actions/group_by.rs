//! Module `group_by`: adds hosts to groups named by a variable.

use schemars::JsonSchema;
use serde::Deserialize;

use super::{Action, ClusterEffect, Context, Declaration, Effect, Error, Locking, Outcome, Repeat};
use kup_host::module_utils::args::TextList;

/// Adds the host to a group for the rest of the run. The group is created if necessary.
#[derive(Debug, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub(super) struct GroupBy {
    /// Name of the group; spaces are replaced with dashes.
    key: String,
    /// Parent groups of the group. Default: `all`.
    #[serde(default = "all")]
    parents: TextList,
}

fn all() -> TextList {
    TextList(vec!["all".to_owned()])
}

impl Action for GroupBy {
    const DECLARATION: Declaration =
        Declaration::new("group_by", Repeat::InRun, Locking::None, ClusterEffect::None);

    async fn run(self, context: &Context) -> Result<Outcome, Error> {
        // An empty name is kept, so that it is rejected later.
        let named = |name: &String| match name.trim() {
            "" => String::new(),
            _ => name.replace(' ', "-"),
        };
        let group = named(&self.key);
        let parents: Vec<_> = self.parents.0.iter().map(named).collect();
        context.effect(Effect::GroupBy { group: group.clone(), parents: parents.clone() });
        Ok(Outcome::default().with("add_group", group).with("parent_groups", parents))
    }
}
