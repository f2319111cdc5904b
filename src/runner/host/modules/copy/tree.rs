//! Copies a directory from one place on the host to another.

use std::fs;
use std::os::unix::fs::{MetadataExt, symlink};
use std::path::Path;

use super::Copy;
use crate::module_utils::dir_entries::{self, Kind};
use crate::module_utils::files::{self, Attributes, Inherit, Writing, cannot};
use crate::module_utils::mode::Mode;
use crate::module_utils::{Context, Failure, Outcome};

/// Returns whether a source stands for the contents of a directory.
pub(super) fn is_contents(src: &Path) -> bool {
    src.as_os_str().as_encoded_bytes().ends_with(b"/")
}

/// Copies a directory, or its contents. As in Ansible, entries have the modes of their sources,
/// `mode` applies only to the directory of the result, and the owner to everything in the copy.
pub(super) fn copy(module: &Copy, src: &Path, context: &Context) -> Result<Outcome, Failure> {
    let name = src.file_name().filter(|_| !is_contents(src)).unwrap_or_default();
    let root = module.dest.join(name);
    let is_new = !module.dest.exists();
    let entries = dir_entries::entries(src, module.local_follow.0);
    let entries = entries.map_err(|error| cannot("read", src, &error))?;
    if is_new && !context.check {
        if module.is_dir() {
            module.create_with_parents(&module.dest)?;
        } else if !is_contents(src) {
            fs::create_dir_all(&root).map_err(|error| cannot("create", &root, &error))?;
        }
    }
    let mut outcome = Outcome::changed(is_new);
    for entry in entries {
        let dest = root.join(&entry.below);
        let done = match entry.kind {
            Kind::Directory => directory(&src.join(&entry.below), &dest, context)?,
            Kind::File(path) => file(module, &path, &dest, context)?,
            Kind::Link(target) => link(&target, &dest, context)?,
        };
        outcome.changed |= done.changed;
        outcome.diff.extend(done.diff);
    }
    let attributes = module.attributes()?;
    outcome.changed |= give(&Attributes { mode: None, ..attributes.clone() }, &root, context)?;
    let dest = if is_new && !module.is_dir() { &module.dest.0 } else { &root };
    outcome.changed |= attributes.apply(dest, false, context.check)?;
    let outcome = outcome.with("dest", dest.display().to_string());
    let outcome = outcome.with("checksum", ()).with("md5sum", ()).with("state", "directory");
    Ok(files::describe_existing(outcome.with("src", src.display().to_string()), dest))
}

/// Sets owner and group of a directory and of everything in it; returns whether any differed.
fn give(attributes: &Attributes, root: &Path, context: &Context) -> Result<bool, Failure> {
    if !root.exists() || (attributes.owner.is_none() && attributes.group.is_none()) {
        return Ok(false);
    }
    let mut changed = false;
    for entry in dir_entries::entries(root, false).map_err(|error| cannot("read", root, &error))? {
        changed |= attributes.apply(&root.join(entry.below), false, context.check)?;
    }
    Ok(changed)
}

fn directory(src: &Path, dest: &Path, context: &Context) -> Result<Outcome, Failure> {
    let is_new = !dest.is_dir();
    if is_new && !context.check {
        let source = fs::metadata(src).map_err(|error| cannot("read", src, &error))?;
        fs::create_dir_all(dest)
            .and_then(|()| fs::set_permissions(dest, source.permissions()))
            .map_err(|error| cannot("create", dest, &error))?;
    }
    Ok(Outcome::changed(is_new))
}

fn file(module: &Copy, src: &Path, dest: &Path, context: &Context) -> Result<Outcome, Failure> {
    let unreadable = |error| cannot("read", src, &error);
    let (_, is_same) = files::checksum_and_compare(src, dest).map_err(unreadable)?;
    let outcome = Outcome::changed(is_same != Some(true));
    let outcome = outcome.with_shown_diff(context, || module.diff(src, dest));
    if !outcome.changed || context.check {
        return Ok(outcome);
    }
    if module.backup.0 && is_same.is_some() {
        files::back_up(dest)?;
    }
    let mut source = fs::File::open(src).map_err(unreadable)?;
    let metadata = source.metadata().map_err(unreadable)?;
    let mode = Mode::from_bits(metadata.mode());
    let validate = |path: &Path| module.validated(path, context);
    let writing = Writing {
        validate: Some(&validate),
        in_place: context.unsafe_writes,
        mode: Some(&mode),
        inherit: Inherit::File,
        modified: metadata.modified().ok(),
    };
    files::write_with(dest, &mut source, &writing)?;
    // Writing leaves out the setuid and setgid bits.
    Attributes { mode: Some(mode.clone()), ..Attributes::default() }.apply(dest, false, false)?;
    Ok(outcome)
}

fn link(target: &Path, dest: &Path, context: &Context) -> Result<Outcome, Failure> {
    let changed = fs::read_link(dest).ok().as_deref() != Some(target);
    if changed && !context.check {
        let made = match dest.symlink_metadata() {
            Ok(old) if !old.is_dir() => fs::remove_file(dest),
            _ => Ok(()),
        };
        made.and_then(|()| symlink(target, dest))
            .map_err(|error| cannot("create link", dest, &error))?;
    }
    Ok(Outcome::changed(changed))
}
