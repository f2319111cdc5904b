//! Creates symbolic and hard links.

use std::os::unix::fs::{MetadataExt, symlink};
use std::path::Path;
use std::sync::atomic::{AtomicU64, Ordering};
use std::{fs, io};

use super::{File, State, current, kind, resolve_links, word};
use crate::module_utils::changes::Changes;
use crate::module_utils::files::cannot;
use crate::module_utils::{Context, Failure};

impl File {
    /// Returns `src`, or else the target of an existing link that is followed.
    pub(super) fn link_target(&self) -> Option<String> {
        let given = self.src.as_deref().map(Path::to_owned);
        let followed = || fs::read_link(&self.path).ok().filter(|_| self.follow.0);
        let found = given.or_else(|| followed().filter(|_| self.path.exists()));
        found.map(|path| path.display().to_string())
    }

    fn source(&self, kind: &str) -> Result<&Path, Failure> {
        self.src.as_deref().ok_or_else(|| {
            Failure::new(format!("src is required for creating new {kind}"))
                .with("dest", self.path.display().to_string())
        })
    }

    pub(super) fn link(&self, context: &Context, changes: &mut Changes) -> Result<bool, Failure> {
        if self.src.is_none() && current(&self.path) == Some(State::Link) {
            return self.link_attributes(context.check, changes);
        }
        let src = self.source("symlinks")?;
        let target = match self.path.parent() {
            // The target would be looked up within the existing directory.
            _ if current(&self.path) == Some(State::Directory) => self.path.join(src),
            Some(dir) => dir.join(src),
            None => src.to_owned(),
        };
        if !target.exists() && !self.force.0 {
            return Err(Failure::new(format!(
                "src file does not exist, use \"force=yes\" if you really want to create the \
                 link: {}",
                target.display()
            ))
            .with("src", src.display().to_string()));
        }
        let old = fs::read_link(&self.path).ok();
        if old.as_deref() == Some(src) {
            return self.link_attributes(context.check, changes);
        }
        if let Some(old) = old {
            changes.note("src", old.display().to_string(), src.display().to_string());
        }
        self.make_room(context, "symlink")?;
        if !context.check {
            self.replace_atomically(|path| symlink(src, path))?;
            self.link_attributes(false, changes)?;
        }
        Ok(true)
    }

    /// Applies the attributes to the target of a link that is followed.
    fn link_attributes(&self, check: bool, changes: &mut Changes) -> Result<bool, Failure> {
        if self.follow.0 && !self.path.exists() {
            return Ok(false);
        }
        self.attributes().apply_and_record(&self.path, self.follow.0, check, changes)
    }

    pub(super) fn hard_link(
        &self,
        context: &Context,
        changes: &mut Changes,
    ) -> Result<bool, Failure> {
        if self.src.is_none() && kind(&self.path) == word(Some(State::Hard)) {
            return self.attributes().apply_and_record(&self.path, true, context.check, changes);
        }
        let src = self.source("hardlinks")?;
        let source = fs::metadata(src).map_err(|_| {
            Failure::new("src does not exist")
                .with("dest", self.path.display().to_string())
                .with("src", src.display().to_string())
        })?;
        let follow = self.follow.0;
        let is_same = |old: fs::Metadata| {
            old.nlink() > 1 && old.ino() == source.ino() && old.dev() == source.dev()
        };
        // As in Ansible, a symbolic link to the source stays.
        let leads_to_source = fs::read_link(&self.path).is_ok_and(|target| target == src);
        if fs::symlink_metadata(&self.path).is_ok_and(is_same) || leads_to_source {
            return self.attributes().apply_and_record(&self.path, follow, context.check, changes);
        }

        let is_new = current(&self.path).is_none();
        self.make_room(context, "hard link")?;
        if !context.check {
            let src = if follow && is_new { resolve_links(src.to_owned()) } else { src.to_owned() };
            self.replace_atomically(|path| fs::hard_link(&src, path))?;
            // A relative symbolic link can lead nowhere from its second directory.
            let follow = follow && self.path.exists();
            self.attributes().apply_and_record(&self.path, follow, false, changes)?;
        }
        Ok(true)
    }

    /// Makes room for a link. Replaces an existing link; replaces anything else only with `force`.
    fn make_room(&self, context: &Context, kind: &str) -> Result<(), Failure> {
        match current(&self.path) {
            None | Some(State::Link) => Ok(()),
            Some(State::Directory) if self.force.0 => {
                if fs::read_dir(&self.path).is_ok_and(|mut entries| entries.next().is_some()) {
                    return Err(Failure::new(format!(
                        "the directory {} is not empty, refusing to convert it",
                        self.path.display()
                    )));
                }
                if context.check {
                    return Ok(());
                }
                fs::remove_dir(&self.path).map_err(|error| cannot("replace", &self.path, &error))
            }
            Some(_) if self.force.0 => Ok(()),
            Some(state) => Err(Failure::new(format!(
                "refusing to convert from {} to {kind} for {}",
                word(Some(state)),
                self.path.display()
            ))),
        }
    }

    /// Creates a link under a temporary name and renames it.
    fn replace_atomically(&self, make: impl Fn(&Path) -> io::Result<()>) -> Result<(), Failure> {
        // The links of a copied directory are created concurrently.
        static COUNT: AtomicU64 = AtomicU64::new(0);
        let name =
            format!(".kup-play.{}.{}", std::process::id(), COUNT.fetch_add(1, Ordering::Relaxed));
        let temporary = self.path.with_file_name(name);
        make(&temporary)
            .and_then(|()| fs::rename(&temporary, &*self.path))
            .map_err(|error| cannot("create link", &self.path, &error))?;
        // Renaming does nothing if both paths are hard links to the same file.
        let _ = fs::remove_file(&temporary);
        Ok(())
    }
}
