//! Recognises the files of playbooks in the current format, which read the state of the run from
//! `kup`, and whose modules get the settings.

use std::collections::{BTreeSet, HashMap};
use std::path::{Path, PathBuf};
use std::sync::{Mutex, PoisonError};

use super::builtin::FILES;
use super::copies::{has_mark, normal};
use crate::source::{self, Error};
use kup_host::format::Format;

/// File that only playbooks in the current format have, from their directory.
pub(super) const FORMAT_FILE: &str = "meta/format.yml";

const FORMAT: Format = Format(2);

pub(super) fn has_format(directory: &Path) -> bool {
    directory.join(FORMAT_FILE).is_file()
}

/// Refuses playbooks in a directory that a later version has written.
pub(super) fn check_format(directory: &Path) -> Result<(), Error> {
    let path = directory.join(FORMAT_FILE);
    let document = source::load(&path)?.to_json();
    let checked = FORMAT.check(path.display(), document.get("format"));
    checked.map_err(|error| Error::new(error.to_string()))
}

/// The files of the built-in playbooks or of current copies, as opposed to hooks and other files of
/// the user.
#[derive(Debug, Default)]
pub(crate) struct CurrentFiles {
    /// Directories of the playbooks.
    roots: BTreeSet<PathBuf>,
    known: Mutex<HashMap<PathBuf, bool>>,
}

impl CurrentFiles {
    /// Returns the files in those of the directories that have playbooks in this format.
    pub(super) fn in_directories(directories: impl IntoIterator<Item = PathBuf>) -> Self {
        let roots = directories.into_iter().filter(|root| has_format(root));
        Self { roots: roots.map(|root| absolute(&root)).collect(), ..Self::default() }
    }

    /// Returns a single file, such as the play of a command.
    pub(crate) fn from_file(path: PathBuf) -> Self {
        Self { known: Mutex::new([(path, true)].into()), ..Self::default() }
    }

    pub(crate) fn add(&self, file: &Path) {
        let mut known = self.known.lock().unwrap_or_else(PoisonError::into_inner);
        known.extend([(file.to_owned(), true), (absolute(file), true)]);
    }

    pub(crate) fn contains(&self, file: &Path) -> bool {
        let mut known = self.known.lock().unwrap_or_else(PoisonError::into_inner);
        if let Some(is_current) = known.get(file) {
            return *is_current;
        }
        let is_current = self.is_current(&absolute(file));
        known.insert(file.to_owned(), is_current);
        is_current
    }

    /// A file counts by its path, so that it can lose its mark, or by its mark, so that it can be
    /// renamed.
    fn is_current(&self, file: &Path) -> bool {
        let mut relative =
            self.roots.iter().filter_map(|root| file.strip_prefix(root).ok()).peekable();
        if relative.peek().is_none() {
            return false;
        }
        let has_path = relative.any(|path| FILES.iter().any(|own| Path::new(&*own.path) == path));
        has_path || source::read(file).is_ok_and(|text| has_mark(&text))
    }
}

pub(super) fn absolute(path: &Path) -> PathBuf {
    // The directory of a playbook in the current one is the empty path.
    normal(&std::path::absolute(Path::new(".").join(path)).unwrap_or_else(|_| path.to_owned()))
}
