//! Module `earlier_backup`: finds the backup of an upgrade whose playbooks run one after the other.

use std::path::Path;

use schemars::JsonSchema;
use serde::Deserialize;

use super::directory::Backup;
use crate::actions::{
    Action, ClusterEffect, Context, Declaration, Error, Locking, Milestone, Outcome, Repeat,
};
use kup_node::host_state::HostState;

/// Looks for a complete backup on this machine that has the host from before the upgrade. It takes the place of a backup
/// that the run leaves out, and the summary names it.
#[derive(Debug, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub(crate) struct EarlierBackup {
    /// Directory with the saved states on the host.
    folder: String,
    /// Version of the upgrade. A host that runs it already needs its state from before.
    version: String,
}

/// A host that is in such a backup.
pub(crate) struct BackedUp(pub String);

impl Action for EarlierBackup {
    const DECLARATION: Declaration =
        Declaration::new("earlier_backup", Repeat::Reads, Locking::None, ClusterEffect::None)
            .step();
    const INTERRUPTIBLE: bool = true;

    async fn run(self, context: &Context) -> Result<Outcome, Error> {
        let listed = context.call(&context.host, HostState::list(Some(&self.folder))).await?;
        let is_upgraded = listed.now.kubelet.as_ref() == Some(&self.version);
        let Some(state) = listed
            .saved
            .iter()
            .rfind(|state| (state.host.kubelet == listed.now.kubelet) != is_upgraded)
        else {
            return Ok(Outcome::default());
        };

        let mut directories =
            state.backups.iter().rev().filter_map(|location| Some(location.split_once(':')?.1));
        let backup = directories.find_map(|directory| match Backup::read(Path::new(directory)) {
            Ok(Backup::Complete(cluster)) => {
                Some(Milestone::EarlierBackup { directory: directory.to_owned(), at: cluster.at })
            }
            _ => None,
        });
        let Some(backup) = backup else { return Ok(Outcome::default()) };

        let saved = Milestone::Saved {
            version: state.version.clone(),
            at: state.at.clone(),
            is_repository_switched: listed.repository_switched,
        };
        Ok(Outcome::default()
            .with_milestones([saved, backup])
            .proving(BackedUp(context.host.clone())))
    }
}
