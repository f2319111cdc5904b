//! Module `backup_host`: stores the present files of a host in a backup.

use std::path::{Path, PathBuf};

use base64::Engine;
use base64::engine::general_purpose::STANDARD;
use schemars::JsonSchema;
use serde::Deserialize;

use super::{HOST_DESCRIPTION, HOST_FILES, git};
use crate::actions::call::on_hosts;
use crate::actions::{
    Action, ClusterEffect, Context, Declaration, Error, Locking, Outcome, Part, Repeat,
};
use crate::events::Event;
use kup_host::module_utils::args::TextList;
use kup_host::module_utils::files::{cannot, write_private};
use kup_host::paths;
use kup_host::private_directory::{self, Own, pattern_for};
use kup_node::recovery_host::{Packed, RecoveryHost};

/// Copies the files with which a new installation becomes this node again to this machine, as `files.tar.gz`, and describes the
/// host's versions in `host.json`. Fails on a host that is not a node.
#[derive(Debug, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub(crate) struct BackupHost {
    /// Directory on this machine.
    dest: String,
    /// Further files and directories of the host. Default: none.
    #[serde(default)]
    paths: TextList,
    /// Hosts to store instead of the task's, each in its own directory below `dest`, unless that has its files already. A failure
    /// is only a warning. Default: none.
    hosts: Option<TextList>,
}

impl Action for BackupHost {
    const DECLARATION: Declaration =
        Declaration::new("backup_host", Repeat::Converges, Locking::None, ClusterEffect::None)
            .with_part(Part::Backup)
            .step();

    async fn run(self, context: &Context) -> Result<Outcome, Error> {
        let directory = paths::expand_home(&self.dest);
        let Some(TextList(mut hosts)) = self.hosts else {
            store(context, &context.host, &directory, &self.paths.0).await?;
            return Ok(Outcome::changed(true));
        };

        hosts.retain(|host| !directory.join(host).join(HOST_FILES).exists());
        store_all(context, &hosts, &directory, &self.paths.0).await;
        Ok(Outcome::changed(!hosts.is_empty()))
    }
}

/// Stores the files of hosts in a backup, and warns about each that it lacks afterwards.
pub(super) async fn store_all(
    context: &Context,
    hosts: &[String],
    backup: &Path,
    paths: &[String],
) {
    let stores = hosts.iter().map(|host| async move {
        if let Err(error) = store(context, host, &backup.join(host), paths).await {
            let text = format!(
                "the backup {} lacks the files of {host}: {}",
                backup.display(),
                error.message()
            );
            context.session.events.emit(Event::Warning { text });
        }
    });
    on_hosts(stores.collect()).await;
}

async fn store(
    context: &Context,
    host: &str,
    directory: &Path,
    paths: &[String],
) -> Result<(), Error> {
    let pack = RecoveryHost::pack(paths.iter().map(PathBuf::from).collect());
    let Packed { description, archive } = context.call(host, pack).await?;
    if context.check {
        return Ok(());
    }

    let invalid =
        |error: &dyn std::error::Error| Error::failed(format!("cannot store the files: {error}"));
    let archive = STANDARD.decode(archive).map_err(|error| invalid(&error))?;
    let description = serde_json::to_vec_pretty(&description).map_err(|error| invalid(&error))?;
    let patterns = [&*pattern_for(HOST_DESCRIPTION), &*pattern_for(HOST_FILES)];
    let is_in_backup = directory.parent().is_some_and(git::is_open_backup);
    let own = if is_in_backup { Own::Part } else { Own::Files(&patterns) };
    private_directory::create(directory, own)
        .map_err(|error| cannot("create", directory, &error))?;

    // The archive comes last, so that it is never there without its description.
    write_private(&directory.join(HOST_DESCRIPTION), &mut description.as_slice())?;
    write_private(&directory.join(HOST_FILES), &mut archive.as_slice())?;
    Ok(())
}
