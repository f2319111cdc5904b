//! Options that several commands share.

pub(crate) mod cluster;
pub(crate) mod common;
pub(crate) mod completers;
pub(crate) mod extra_vars;
pub(crate) mod passwords;
pub(crate) mod playbook;
pub(crate) mod repair;
pub(crate) mod target;
pub(crate) mod trimmed_parser;
pub(crate) mod vault_options;

use std::path::{Path, PathBuf};

use clap::ValueEnum;

#[derive(Clone, Copy, Debug, PartialEq, Eq, ValueEnum)]
pub(crate) enum Format {
    Text,
    Json,
}

/// Returns whether the program was called by the name of an Ansible program, and has to behave like that.
pub(crate) fn is_ansible() -> bool {
    let name = std::env::args_os().next().map(PathBuf::from);
    let name = name.as_deref().and_then(Path::file_name);
    name.is_some_and(|name| name.to_string_lossy().starts_with("ansible"))
}
