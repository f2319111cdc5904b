//! Module `recovery_snapshot`: turns the data of a member that has survived into a snapshot.

use std::path::PathBuf;

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use crate::actions::{
    Action, ClusterEffect, Context, Declaration, Error, Locking, Outcome, Repeat, fetch,
};
use crate::upgrade::backup::SNAPSHOT;
use crate::upgrade::cluster::decrypted_copy::DecryptedCopy;
use kup_host::module_utils::{SchemaOf, schema_of};
use kup_node::recovery_host::RecoveryHost;

/// Makes a snapshot from the database of this host's stopped member, unless it exists, and copies it to a directory of this
/// machine that only the user can read and that is deleted when the run ends.
#[derive(Debug, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub(crate) struct RecoverySnapshot {
    /// Path of the snapshot on the host, where it stays.
    path: PathBuf,
}

#[derive(Serialize, JsonSchema)]
pub(crate) struct Copied {
    /// Directory on this machine that has the snapshot, as `etcd-snapshot.db`.
    pub path: String,
}

impl Action for RecoverySnapshot {
    // A resumed run needs a copy of its own.
    const DECLARATION: Declaration =
        Declaration::new("recovery_snapshot", Repeat::InRun, Locking::Takes, ClusterEffect::None)
            .step();
    const RESULTS: &'static [SchemaOf] = &[schema_of::<Copied>];

    async fn run(self, context: &Context) -> Result<Outcome, Error> {
        let outcome =
            context.perform(&context.host, RecoveryHost::copy_data(self.path.clone())).await?;
        let failed =
            |error| Error::failed(format!("cannot create a directory for the snapshot: {error}"));
        let copy = DecryptedCopy::new().map_err(failed)?;
        if !context.check {
            fetch::download(context, &self.path, &copy.path().join(SNAPSHOT)).await?;
        }

        let path = copy.path().display().to_string();
        // Dropped, and thereby deleted, when the run succeeds.
        context.session.undo.register(format!("the copy of etcd's data in {path}"), move || {
            Box::pin(async move { copy.delete().map_err(|error| error.to_string()) })
        });
        let copied = Copied { path };
        Ok(outcome.with_output(&copied).proving(copied))
    }
}
