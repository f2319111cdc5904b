//! Module `final_backup`: the backup of the cluster that an upgrade leaves.

use std::path::Path;

use schemars::JsonSchema;
use serde::Deserialize;

use super::encryption::BackupEncryption;
use super::etcd_snapshot::EtcdSnapshot;
use super::{HOST_FILES, NO_CONTROL_PLANE, SNAPSHOT, check, git, host};
use crate::actions::{
    Action, ClusterEffect, Context, Declaration, Error, Locking, Milestone, Outcome, Part, Repeat,
};
use crate::kubernetes::export;
use crate::upgrade::cluster::{self, ClusterContext, Roles};
use crate::upgrade::plan::usual_roles;
use kup_host::module_utils::args::{Flag, TextList};
use kup_host::module_utils::files::cannot;
use kup_host::paths;
use kup_node::deletion::{FINAL_BACKUP, Stored};

/// Backs up etcd, all objects, and the files of the control plane nodes and the selected workers, in the directory
/// `after-upgrade` of another backup. It leaves nothing on the hosts. A failure is only a warning. Does nothing in check mode.
#[derive(Debug, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub(crate) struct FinalBackup {
    /// Directory of the backup from before the upgrade.
    path: String,
    /// Further files and directories of the hosts. Default: none.
    #[serde(default)]
    paths: TextList,
    /// Encrypt it with the vault password. Default: false.
    #[serde(default)]
    encrypt: Flag,
}

impl Action for FinalBackup {
    const DECLARATION: Declaration =
        Declaration::new("final_backup", Repeat::Converges, Locking::Takes, ClusterEffect::None)
            .with_part(Part::Backup)
            .step();
    const ONCE: bool = true;

    async fn run(self, context: &Context) -> Result<Outcome, Error> {
        if context.check {
            return Ok(Outcome::default());
        }

        let directory = paths::expand_home(&self.path).join(FINAL_BACKUP);
        let Err(error) = Box::pin(self.make(context, &directory)).await else {
            let directory = directory.display().to_string();
            return Ok(
                Outcome::changed(true).with_milestones([Milestone::FinalBackup { directory }])
            );
        };

        let mut warnings = vec![format!(
            "cannot back up the upgraded cluster: {}\nhint: run kup-play backup{}",
            error.message(),
            context.repeated_options()
        )];
        // Its parts are of no use, and are not encrypted.
        warnings.extend(delete(&directory).err().map(Error::message));
        Ok(Outcome::default().with("warnings", warnings))
    }
}

impl FinalBackup {
    async fn make(&self, context: &Context, directory: &Path) -> Result<(), Error> {
        delete(directory)?;
        // The run may have left out the first backup.
        let first = directory.parent().unwrap_or(directory);
        git::create_backup(first).map_err(|error| cannot("create", first, &error))?;
        let Roles { control_planes, workers } = usual_roles(context);
        let hosts = [control_planes.clone(), context.session.hosts.within_limit(workers)].concat();
        host::store_all(context, &hosts, directory, &self.paths.0).await;
        if !control_planes.iter().any(|host| directory.join(host).join(HOST_FILES).exists()) {
            return Err(Error::failed(NO_CONTROL_PLANE));
        }

        EtcdSnapshot::move_to(context, &directory.join(SNAPSHOT)).await?;
        // The export comes last, because its description makes the directory a backup.
        let api = cluster::api(context).await?;
        // The first backup of the run has warned about such kinds.
        let options =
            export::Options { secrets: true, skips_unconvertible: true, is_in_backup: true };
        export::export(&api, &directory.join("resources"), options, context.cluster_name()).await?;

        let backup = directory.to_owned();
        let verified = tokio::task::spawn_blocking(move || check::verify(&backup)).await;
        verified.map_err(|error| error.to_string()).flatten().map_err(Error::failed)?;
        if self.encrypt.0 {
            BackupEncryption::encrypting(directory).run(context).await?;
        }
        Ok(())
    }
}

fn delete(directory: &Path) -> Result<(), Error> {
    Stored::Backup
        .delete(directory)
        .map(drop)
        .map_err(|error| cannot("delete", directory, &error).into())
}
