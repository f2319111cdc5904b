//! `changes_host`: stores the cluster's objects from before and after an upgrade on a control plane node, where a rollback
//! from any machine finds them, also without the API.

use schemars::JsonSchema;
use serde::Deserialize;
use serde_json::{Value as Json, json};

use super::{Change, State, Store};
use crate::module_utils::{
    ClusterEffect, Context, Declaration, Failure, Locking, Module, Outcome, Repeat,
};
use crate::node::edits::record::{self, PREVIOUS};
use crate::node::layout::Root;
use crate::version::Version;

/// Writes or reads the records of objects.
#[derive(Debug, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub(crate) struct ChangesHost {
    /// Action.
    state: Action,
    /// Target of the upgrade, or of the rollback.
    version: String,
    /// The objects as they are now.
    #[serde(default)]
    objects: State,
    /// Description of the cluster.
    #[serde(default)]
    cluster: Json,
}

#[derive(Clone, Copy, Debug, Deserialize, JsonSchema)]
#[serde(rename_all = "lowercase")]
enum Action {
    Begun,
    Ended,
    /// Returns the changes since the version as `change`.
    Listed,
    Forgotten,
}

impl Module for ChangesHost {
    const DECLARATION: Declaration =
        Declaration::new("changes_host", Repeat::Converges, Locking::None, ClusterEffect::None)
            .internal();

    fn run(self, _: &Context) -> Result<Outcome, Failure> {
        let version = Version::parse(&self.version)
            .ok_or_else(|| Failure::new(format!("invalid version '{}'", self.version)))?;
        let store = Store::OBJECTS;
        match self.state {
            Action::Begun => store
                .begin(version, Change { cluster: self.cluster, ..Change::new(self.objects) })?,
            Action::Ended => store.end(version, self.objects)?,
            Action::Forgotten => {
                // The next upgrade must not continue a kubeadm task that was interrupted, and then rolled back.
                record::remove(Root::HOST, PREVIOUS)?;
                store.forget(version)?;
            }
            Action::Listed => {
                return Ok(Outcome::default().with("change", json!(store.since(version)?)));
            }
        }
        Ok(Outcome::default())
    }
}
