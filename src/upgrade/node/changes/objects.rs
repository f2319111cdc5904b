//! `changes_host`: stores the cluster's objects from before and after an upgrade on a control plane node, where a rollback
//! from any machine finds them, also without the API.

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use serde_json::Value as Json;

use super::{Change, State, Store};
use crate::edits::record::{self, PREVIOUS};
use crate::kubelet::runtime;
use crate::layout::Root;
use kup_host::module_utils::args;
use kup_host::module_utils::{
    Call, ClusterEffect, Context, Declaration, Failure, Locking, Module, Outcome, Repeat,
};
use kup_host::version::Version;

/// Writes or reads the records of objects.
#[derive(Debug, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct ChangesHost {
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

#[derive(Clone, Copy, Debug, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "lowercase")]
enum Action {
    Begun,
    Ended,
    Listed,
    Forgotten,
}

#[derive(Debug, Serialize, Deserialize)]
pub struct Listed {
    /// The changes since the version, if any were recorded.
    pub change: Option<Change>,
    /// Address of the node's container runtime.
    #[serde(default)]
    pub runtime_endpoint: Option<String>,
}

impl ChangesHost {
    pub fn begin(target: Version, objects: State, cluster: Json) -> Call {
        Call::new(&Self { objects, cluster, ..Self::new(Action::Begun, target) })
    }

    pub fn end(target: Version, objects: State) -> Call {
        Call::new(&Self { objects, ..Self::new(Action::Ended, target) })
    }

    pub fn list(since: Version) -> Call<Listed> {
        Call::new(&Self::new(Action::Listed, since))
    }

    pub fn forget(since: Version) -> Call {
        Call::new(&Self::new(Action::Forgotten, since))
    }

    fn new(state: Action, version: Version) -> Self {
        Self { state, version: version.to_string(), objects: State::new(), cluster: Json::Null }
    }
}

impl Module for ChangesHost {
    const DECLARATION: Declaration =
        Declaration::new("changes_host", Repeat::Converges, Locking::None, ClusterEffect::None)
            .internal();

    fn run(self, _: &Context) -> Result<Outcome, Failure> {
        let version = args::version(&self.version)?;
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
                let runtime_endpoint = Some(runtime::endpoint_or_default());
                let listed = Listed { change: store.since(version)?, runtime_endpoint };
                return Ok(Outcome::from_output(&listed));
            }
        }
        Ok(Outcome::default())
    }
}
