//! The argument `kubeconfig` of a task that runs on this machine.

use std::path::{Path, PathBuf};

use serde_json::{Map, Value as Json};

use super::warn;
use crate::actions::{Context, Error, files};
use crate::upgrade::cluster::GROUP;
use crate::{source, vault};
use kup_host::module_utils::Declaration;
use kup_host::paths;

/// Replaces the relative paths in `kubeconfig` with the files that they mean, and an encrypted file with its contents.
/// Only the local tasks of the user's plays have a directory of their own.
pub(crate) fn find_local_kubeconfig(
    module: &Declaration,
    arguments: &mut Map<String, Json>,
    context: &Context,
) -> Result<(), Error> {
    let Some(directory) = &context.remote.endpoint.directory else { return Ok(()) };
    let Some(argument) = arguments.get_mut("kubeconfig") else { return Ok(()) };
    let Some(named) =
        argument.as_str().filter(|named| !named.is_empty() && !named.starts_with(GROUP))
    else {
        return Ok(());
    };

    if module.quirks.connects_with.is_none() {
        *argument = in_play_or_here(named, directory, context).display().to_string().into();
        return Ok(());
    }
    let find = |name| {
        files::find(context, "files", name)
            .unwrap_or_else(|_| in_play_or_here(name, directory, context))
    };
    let found: Vec<_> = named.split(':').filter(|name| !name.is_empty()).map(find).collect();
    *argument = match &found[..] {
        [file] if vault::is_encrypted_file(file).unwrap_or(false) => {
            // The error may quote a key.
            let invalid = |error: source::Error| {
                Error::failed(format!(
                    "cannot read the kubeconfig {}: {}",
                    file.display(),
                    error.message
                ))
            };
            source::load(file).map_err(invalid)?.to_json()
        }
        files => {
            files.iter().map(|file| file.display().to_string()).collect::<Vec<_>>().join(":").into()
        }
    };
    Ok(())
}

/// Returns the file in the directory of the play, unless only the current directory has it.
fn in_play_or_here(name: &str, directory: &Path, context: &Context) -> PathBuf {
    let name = paths::expand_home(name);
    let in_play = directory.join(&name);
    match std::path::absolute(&name) {
        Ok(here) if !in_play.exists() && here.exists() => {
            let text = format!(
                "using the kubeconfig {} of the current directory, because {} does not exist\n\
                 hint: write the path relative to the playbook",
                name.display(),
                in_play.display()
            );
            warn(context, text);
            here
        }
        _ => in_play,
    }
}
