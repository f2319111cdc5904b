//! Chooses between the built-in playbooks and the user's files.

use std::path::{Path, PathBuf};

use anyhow::Result;

use crate::cli::options::common::{self, Common};
use crate::cli::options::playbook::Options;
use crate::settings::Config;
use crate::source;
use crate::upgrade::playbooks::replacements::Replacements;
use crate::upgrade::playbooks::{builtin, copies};
use crate::upgrade::procedures::Procedure;

/// Replaces the names of built-in playbooks by their paths, and finds the files that replace built-in ones. Returns texts
/// that name them. Ansible has no such playbooks.
pub(super) fn resolve(options: &mut Options) -> Result<Vec<String>> {
    let first = options.playbooks.iter().find(|path| built_in_name(path).is_some());
    let Some(first) = first.filter(|_| !options.is_ansible) else { return Ok(Vec::new()) };
    let own = find_replacements(first.parent().unwrap_or(Path::new("")), &options.common)?;

    let mut texts = Vec::new();
    for path in &mut options.playbooks {
        let Some(name) = built_in_name(path) else { continue };
        if own
            .get(name)
            .is_some_and(|file| file.path.canonicalize().ok() == path.canonicalize().ok())
        {
            *path = builtin::directory()?.join(name);
        } else if options.of_command {
            let (found, text) = builtin::of_command(name)?;
            *path = found;
            texts.extend(text);
        } else if builtin::resolve(path)? && own.files.is_empty() {
            texts.push(builtin::notice(name));
        }
    }

    if let [only] = &options.playbooks[..]
        && options.noun.is_none()
        && source::read(only).is_ok_and(|text| copies::has_mark(&text))
    {
        options.noun = built_in_name(only).and_then(Procedure::noun_for).map(str::to_owned);
    }
    let built_in = options.playbooks.iter().find(|path| builtin::contains(path));
    if let Some(path) = built_in {
        let own = own.for_built_in(built_in_name(path).unwrap_or_default());
        options.overlay = own.overlay()?;
        texts.extend(own.notices());
    }
    if options.playbooks.first().is_some_and(|path| builtin::contains(path)) {
        options.working_dir = std::env::current_dir().ok();
    }
    Ok(texts)
}

/// Looks in a directory, and next to the inventory, where the hooks are too.
pub(super) fn find_replacements(directory: &Path, common: &Common) -> Result<Replacements> {
    // Invalid settings are reported when the playbook is loaded.
    let config = Config::load().unwrap_or_default();
    let sources = common::sources(&common.inventory, &config).into_iter().map(PathBuf::from);
    let others =
        sources.filter(|path| path.exists()).filter_map(|path| Some(path.parent()?.to_owned()));
    Ok(Replacements::find(std::iter::once(directory.to_owned()).chain(others))?)
}

fn built_in_name(path: &Path) -> Option<&'static str> {
    builtin::names().find(|name| path.ends_with(name))
}
