//! The schemas with which editors complete and check the inventory and the settings that `init` writes.

use std::fs;
use std::path::Path;

use anyhow::{Context, Result};

use crate::cli::commands::schema::File;

/// Ansible skips a hidden directory in an inventory.
const DIRECTORY: &str = ".schemas";

/// Writes this version's schema for the file `name`, and returns the file's text with the line that refers to it.
pub(super) fn attach(directory: &Path, name: &str, kind: File, text: &str) -> Result<String> {
    let schema = format!("{DIRECTORY}/{kind:?}.json").to_lowercase();
    let path = directory.join(&schema);
    fs::create_dir_all(directory.join(DIRECTORY))
        .and_then(|()| fs::write(&path, kind.schema().to_string()))
        .with_context(|| format!("cannot write {}", path.display()))?;

    let up = "../".repeat(name.matches('/').count());
    Ok(format!("# yaml-language-server: $schema={up}{schema}\n{text}"))
}
