//! Files of the user that replace single files of the built-in playbooks.

use std::collections::{BTreeMap, BTreeSet};
use std::path::{Path, PathBuf};

use serde::{Deserialize, Serialize};

use crate::template::normal_path;

/// Directories that the playbooks see as one. All their paths are absolute.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct Overlay {
    /// Directory with all built-in files.
    pub base: PathBuf,
    /// The user's first directory.
    pub directory: PathBuf,
    /// The files that replace those of `base`, relative to their directory.
    pub files: BTreeSet<PathBuf>,
    /// The directories of those among them that are not in the first.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    pub elsewhere: BTreeMap<PathBuf, PathBuf>,
}

impl Overlay {
    /// Returns the absolute paths of the user's files.
    pub fn paths(&self) -> impl Iterator<Item = PathBuf> {
        self.files.iter().map(|file| self.directory_of(file).join(file))
    }

    /// Returns the file that a path means in the file `from`.
    pub fn locate(&self, from: &Path, path: PathBuf) -> PathBuf {
        let Some((root, name)) = self.split(&path) else { return path };
        let is_of_playbooks = from.starts_with(&self.base) || self.paths().any(|own| own == from);
        // Other files, such as hooks, keep their neighbours.
        if !is_of_playbooks && path.is_file() && root != self.base {
            return path;
        }

        if self.files.contains(&name) {
            return self.directory_of(&name).join(name);
        }
        let candidates = [&*self.base, root].into_iter().chain(self.directories());
        let found = candidates.map(|directory| directory.join(&name)).find(|path| path.is_file());
        found.unwrap_or_else(|| if root == self.base { &self.directory } else { root }.join(name))
    }

    /// Returns the further directories in which the tasks of a user's file find their files and templates.
    pub(crate) fn search_path(&self, file: &Path) -> Vec<PathBuf> {
        let own = file.parent().filter(|_| !file.starts_with(&self.base));
        let Some((root, own)) = own.and_then(|own| self.split(own)) else { return Vec::new() };
        vec![self.base.join(own), root.to_owned()]
    }

    fn directory_of(&self, file: &Path) -> &Path {
        self.elsewhere.get(file).unwrap_or(&self.directory)
    }

    fn directories(&self) -> impl Iterator<Item = &Path> {
        std::iter::once(&self.directory).chain(self.elsewhere.values()).map(PathBuf::as_path)
    }

    /// Returns the directory that has a path, and the rest of that.
    fn split(&self, path: &Path) -> Option<(&Path, PathBuf)> {
        let path = PathBuf::from(normal_path(&path.to_string_lossy()));
        // One directory can be below another, as the base is below the user's home.
        let roots = self.directories().chain([&*self.base]).filter(|root| path.starts_with(root));
        let root = roots.max_by_key(|root| root.components().count())?;
        Some((root, path.strip_prefix(root).ok()?.to_owned()))
    }
}
