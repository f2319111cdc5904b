//! Lookup of files on this machine.

use kup_host::paths::expand_home;
use std::path::PathBuf;

use super::{Context, Error};

/// Finds a file or directory: in the subdirectory `directory` of each search path, then in the search
/// path itself. An absolute path is returned unchanged.
pub fn find(context: &Context, directory: &str, name: &str) -> Result<PathBuf, Error> {
    let name = expand_home(name);
    let candidates: Vec<PathBuf> = if name.is_absolute() {
        vec![name.clone()]
    } else {
        context
            .search
            .iter()
            .flat_map(|base| [base.join(directory).join(&name), base.join(&name)])
            .collect()
    };
    if let Some(found) = candidates.iter().find(|path| path.exists()) {
        return Ok(found.clone());
    }
    let searched: Vec<_> = candidates.iter().map(|path| format!("\t{}", path.display())).collect();
    Err(Error::failed(format!(
        "Could not find or access '{}'\nSearched in:\n{} on the Ansible Controller.\nIf you are \
         using a module and expect the file to exist on the remote, see the remote_src option",
        name.display(),
        searched.join("\n"),
    )))
}
