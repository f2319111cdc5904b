//! Entries of a directory that has an inventory for each cluster.

use std::fs;
use std::path::Path;

use super::file::is_script;
use kup_host::limits;

/// Directories next to an inventory that have a meaning of their own.
const DIRECTORIES: [&str; 8] = [
    "backups",
    "bluegreen",
    "group_vars",
    "hooks",
    "host_vars",
    "logs",
    "rehearsals",
    "vars_plugins",
];
/// Extensions of inventories.
const FORMATS: [&str; 5] = ["ini", "json", "toml", "yaml", "yml"];
/// Extensions of copies, and of inventories that somebody has set aside.
const SET_ASIDE: [&str; 14] = [
    "backup", "bak", "copy", "disabled", "dist", "example", "new", "off", "old", "orig", "sample",
    "save", "template", "tmp",
];
/// Extensions of files that may quote an inventory.
const DOCUMENTS: [&str; 6] = ["cfg", "j2", "log", "md", "rst", "txt"];
/// Files without an extension that repositories have.
const OF_REPOSITORIES: [&str; 5] = ["CODEOWNERS", "Jenkinsfile", "LICENSE", "Makefile", "README"];

/// Meaning of an entry.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum DirectoryEntry {
    /// An inventory whose extension, if it has one, is that of its format.
    Inventory,
    /// An inventory whose dots are a part of its name, such as `prod.example.com`.
    DottedInventory,
    /// Belongs to the inventories, such as `group_vars`, or to git.
    Support,
    /// Anything else, with the reason.
    LeftOut(&'static str),
}

impl DirectoryEntry {
    /// Tells the meaning from the name and the content; runs no script.
    pub fn from_path(path: &Path) -> Self {
        let name = path.file_name().unwrap_or_default().to_string_lossy();
        let lowercase = name.to_lowercase();
        let extensions: Vec<_> = lowercase.split('.').skip(1).collect();
        let is_own = name.strip_prefix('.').is_some_and(|name| DIRECTORIES.contains(&name));
        if is_own || name.starts_with(".git") {
            return Self::Support;
        }
        if name.starts_with('.') {
            return Self::LeftOut("it is hidden");
        }
        if path.is_dir() {
            return match DIRECTORIES.contains(&&*name) {
                true if has_inventory(path) && !name.ends_with("_vars") => {
                    Self::LeftOut("kup-play uses a directory of this name itself")
                }
                true => Self::Support,
                false => Self::Inventory,
            };
        }
        match extensions.as_slice() {
            _ if name.ends_with(['~', '#']) => Self::LeftOut("it is a copy"),
            [] if OF_REPOSITORIES.contains(&&*name) => Self::LeftOut("it is not an inventory"),
            [] => Self::Inventory,
            [.., last] if FORMATS.contains(last) => Self::Inventory,
            [.., last] if SET_ASIDE.contains(last) => {
                Self::LeftOut("it is a copy, or was set aside")
            }
            [.., before, _] if FORMATS.contains(before) => {
                Self::LeftOut("it is a copy, or was set aside")
            }
            [.., last] if DOCUMENTS.contains(last) => Self::LeftOut("it is not an inventory"),
            _ => Self::from_content(path),
        }
    }

    fn from_content(path: &Path) -> Self {
        let Some(content) = path.is_file().then(|| limits::read_file(path).ok()).flatten() else {
            return Self::LeftOut("it cannot be read");
        };
        let text = String::from_utf8_lossy(&content);
        let is_group = |line: &str| line.starts_with('[') && line.trim_end().ends_with(']');
        match is_script(path) {
            // Other scripts must not be started.
            true if text.contains("_meta") => Self::Inventory,
            true => Self::LeftOut("a script counts only if it contains _meta"),
            false if !text.starts_with("#!") && text.lines().any(is_group) => Self::DottedInventory,
            false => Self::LeftOut("it has neither the extension of an inventory nor a [group]"),
        }
    }
}

/// Returns whether a directory has a file with the usual name of an inventory.
fn has_inventory(directory: &Path) -> bool {
    let mut entries = fs::read_dir(directory).into_iter().flatten().flatten();
    entries.any(|entry| {
        let path = entry.path();
        path.extension().is_none_or(|extension| extension != "log")
            && path.file_stem().is_some_and(|stem| stem == "hosts" || stem == "inventory")
    })
}
