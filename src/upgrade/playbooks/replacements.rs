//! Directories with only those files of the playbooks that their owner has changed.

use std::collections::HashSet;
use std::path::{Path, PathBuf};
use std::{fs, io};

use sha2::{Digest, Sha256};

use super::builtin::{self, FILES, File};
use super::copies::{is_complete, marks_in};
use super::current::{absolute, has_format};
use super::packages;
use crate::playbook::Overlay;
use crate::{encoding, journal, source};
use kup_host::module_utils::files::hex;

/// Start of the line with the checksum of the built-in file from which a replacement was made.
const ORIGINAL: &str = "# original: ";

/// A file of the user that has the path and the mark of a built-in one.
pub(crate) struct Replacement {
    pub built_in: &'static File,
    directory: PathBuf,
    pub path: PathBuf,
    pub text: String,
}

/// The replacements in one or more directories.
#[derive(Default)]
pub(crate) struct Replacements {
    /// The first directory.
    pub directory: PathBuf,
    pub files: Vec<Replacement>,
    /// Whether the directory has a copy that needs no built-in file. It then replaces none.
    pub is_full_copy: bool,
    /// The files of that copy that differ from the built-in ones.
    edited: Vec<Replacement>,
    /// Files that are probably meant as replacements, but lack their mark.
    unmarked: Vec<(&'static str, PathBuf)>,
    /// Files of a later directory that an earlier one has too.
    hidden: Vec<Replacement>,
}

impl Replacement {
    fn checksum(&self) -> Option<&str> {
        self.text.lines().find_map(|line| line.strip_prefix(ORIGINAL)).map(str::trim)
    }

    /// Returns whether the built-in file has changed since this one was made from it.
    pub(crate) fn is_outdated(&self) -> bool {
        self.checksum().is_some_and(|known| known != checksum(self.built_in))
    }

    /// Returns the file from which it was made, if this machine has seen that.
    pub(crate) fn original(&self) -> Option<String> {
        let checksum =
            self.checksum().filter(|text| text.chars().all(|c| c.is_ascii_hexdigit()))?;
        fs::read_to_string(stored_original(checksum).ok()?).ok()
    }

    /// Returns its text without the line that [`template`] adds.
    pub(crate) fn content(&self) -> String {
        self.text.split_inclusive('\n').filter(|line| !line.starts_with(ORIGINAL)).collect()
    }
}

impl Replacements {
    /// Takes each file from the first of these directories that has it. A full copy counts only if it comes first.
    pub(crate) fn find(
        directories: impl IntoIterator<Item = PathBuf>,
    ) -> Result<Self, source::Error> {
        let mut found = Self::default();
        let mut seen = HashSet::new();
        for directory in directories {
            let path = absolute(&directory);
            if !seen.insert(path.canonicalize().unwrap_or(path)) {
                continue;
            }

            let next = Self::read(&directory)?;
            if found.files.is_empty() {
                if next.is_full_copy {
                    return Ok(next);
                }
                found.directory = next.directory;
            }
            let (hidden, new): (Vec<_>, Vec<_>) =
                next.files.into_iter().partition(|file| found.get(&file.built_in.path).is_some());
            found.files.extend(new);
            found.hidden.extend(hidden);
            found.unmarked.extend(next.unmarked);
        }
        Ok(found)
    }

    pub(crate) fn read(directory: &Path) -> Result<Self, source::Error> {
        let mut found = Self { directory: absolute(directory), ..Self::default() };
        for built_in in FILES.iter().filter(|file| can_replace(file)) {
            let path = found.directory.join(&*built_in.path);
            if !path.is_file() {
                continue;
            }

            // Other names, such as backup.yml, are common among the user's own files.
            let is_meant = built_in.path.starts_with("kubeadm/");
            match source::read(&path).map(|text| encoding::plain(&text).into_owned()) {
                Ok(text) if marks_in(&text).next() == Some(&built_in.path) => {
                    let directory = found.directory.clone();
                    found.files.push(Replacement { built_in, directory, path, text });
                }
                Ok(_) if is_meant => found.unmarked.push((&built_in.path, found.directory.clone())),
                Err(error) if is_meant => return Err(error),
                _ => {}
            }
        }

        let mut playbooks = found.files.iter().filter(|file| !file.built_in.path.contains('/'));
        if playbooks.any(|file| file.checksum().is_none() && is_complete(&file.path)) {
            let Self { directory, files: mut edited, .. } = found;
            edited.retain(|file| file.text != file.built_in.text);
            return Ok(Self { is_full_copy: true, directory, edited, ..Self::default() });
        }
        Ok(found)
    }

    /// Returns the files for a built-in playbook. A full copy that lacks the playbook gives it those that were edited.
    pub(crate) fn for_built_in(self, name: &str) -> Self {
        let has_format = has_format(&self.directory);
        if self.is_full_copy && has_format && !self.directory.join(name).exists() {
            return Self { directory: self.directory, files: self.edited, ..Self::default() };
        }
        self
    }

    pub(crate) fn get(&self, name: &str) -> Option<&Replacement> {
        self.files.iter().find(|file| file.built_in.path == name)
    }

    /// Returns the text of the directory's file for the packages, also in a full copy.
    pub(crate) fn packages(&self) -> Option<String> {
        let is_copied = self.is_full_copy && self.directory.join(packages::STEPS).is_file();
        let copied = is_copied.then(|| self.directory.join(packages::FILE));
        source::read(&self.get(packages::FILE).map(|file| file.path.clone()).or(copied)?).ok()
    }

    /// Returns the text that takes the place of that of a built-in file.
    pub(crate) fn instead_of<'a>(&'a self, text: &'a str) -> &'a str {
        self.files
            .iter()
            .find(|file| file.built_in.text == text)
            .map_or(text, |file| file.text.strip_prefix("---").unwrap_or(&file.text))
    }

    pub(crate) fn overlay(&self) -> io::Result<Option<Overlay>> {
        if self.files.is_empty() {
            return Ok(None);
        }
        // For `init --diff` after the next update, also on a colleague's machine.
        self.files.iter().try_for_each(|file| keep_original(file.built_in))?;

        let name = |file: &Replacement| PathBuf::from(&*file.built_in.path);
        let elsewhere = self.files.iter().filter(|file| file.directory != self.directory);
        Ok(Some(Overlay {
            base: absolute(&builtin::directory()?),
            directory: self.directory.clone(),
            files: self.files.iter().map(name).collect(),
            elsewhere: elsewhere.map(|file| (name(file), file.directory.clone())).collect(),
        }))
    }

    /// Returns the lines with which a run begins.
    pub(crate) fn notices(&self) -> Vec<String> {
        let mut lines = Vec::new();
        for file in &self.files {
            let (name, directory) = (&file.built_in.path, file.directory.display());
            lines.push(format!("Using your {name} in {directory}"));
            if file.is_outdated() {
                lines.push(format!(
                    "[WARNING]: the built-in {name} has changed since your file was made from it\n\
                     hint: see how with 'kup-play init --diff {directory}'"
                ));
            }
        }
        lines.extend(self.hidden.iter().map(|file| {
            format!(
                "[WARNING]: {} is not used: an earlier directory has that file too",
                file.path.display()
            )
        }));
        let unmarked = self.unmarked.iter().filter(|(name, _)| self.get(name).is_none());
        lines.extend(unmarked.map(|(name, directory)| {
            let directory = directory.display();
            format!(
                "[WARNING]: using the built-in {name}: the file in {directory} lacks its first line\n\
                 hint: begin it with the line '# kup-play: {name}'"
            )
        }));
        lines
    }
}

pub(crate) fn can_replace(file: &File) -> bool {
    marks_in(&file.text).next() == Some(&file.path) && !file.path.starts_with("meta/")
}

/// Returns the text that `init --only` writes.
pub(crate) fn template(file: &File) -> String {
    file.text.replacen('\n', &format!("\n{}\n", origin_line(file)), 1)
}

pub(crate) fn origin_line(file: &File) -> String {
    format!("{ORIGINAL}{}", checksum(file))
}

/// Stores a built-in file under its checksum.
pub(crate) fn keep_original(file: &File) -> io::Result<()> {
    let path = stored_original(&checksum(file))?;
    builtin::write(&path, &file.text).map_err(|error| journal::unwritable(&path, &error))
}

fn stored_original(checksum: &str) -> io::Result<PathBuf> {
    Ok(journal::state_directory()?.join("originals").join(checksum))
}

fn checksum(file: &File) -> String {
    hex(&Sha256::digest(&*file.text)[..6])
}
