//! Files of the user that replace single files of the built-in playbooks.

use std::collections::BTreeSet;
use std::path::{Path, PathBuf};

use serde::{Deserialize, Serialize};

use crate::template::normal_path;

/// Two directories that the playbooks see as one. Both paths are absolute.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct Overlay {
    /// Directory with all built-in files.
    pub base: PathBuf,
    /// The user's directory.
    pub directory: PathBuf,
    /// The files in it that replace those of `base`, relative to it.
    pub files: BTreeSet<PathBuf>,
}

impl Overlay {
    /// Returns the absolute paths of the user's files.
    pub fn paths(&self) -> impl Iterator<Item = PathBuf> {
        self.files.iter().map(|file| self.directory.join(file))
    }

    /// Returns the file that a path means in the file `from`.
    pub fn locate(&self, from: &Path, path: PathBuf) -> PathBuf {
        let Some(name) = self.relative(&path) else { return path };
        let is_of_playbooks = from.starts_with(&self.base) || self.paths().any(|own| own == from);
        // Other files, such as hooks, keep their neighbours.
        if !is_of_playbooks && path.is_file() && !path.starts_with(&self.base) {
            return path;
        }

        match self.base.join(&name) {
            built_in if built_in.is_file() && !self.files.contains(&name) => built_in,
            _ => self.directory.join(name),
        }
    }

    /// Returns the further directories in which the tasks of a user's file find their files and templates.
    pub(crate) fn search_path(&self, file: &Path) -> Vec<PathBuf> {
        let own = file.parent().filter(|_| !file.starts_with(&self.base));
        let Some(own) = own.and_then(|own| self.relative(own)) else { return Vec::new() };
        vec![self.base.join(own), self.directory.clone()]
    }

    fn relative(&self, path: &Path) -> Option<PathBuf> {
        let path = PathBuf::from(normal_path(&path.to_string_lossy()));
        // The base can be below the user's directory, such as their home.
        [&self.base, &self.directory]
            .iter()
            .find_map(|root| path.strip_prefix(root).ok())
            .map(Path::to_owned)
    }
}
