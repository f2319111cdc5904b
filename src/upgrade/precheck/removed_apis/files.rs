//! Files of a directory with manifests.

use std::fs;
use std::io;
use std::path::{Path, PathBuf};

/// Directories of version control, whose files are copies.
const OF_HISTORY: [&str; 4] = [".git", ".hg", ".jj", ".svn"];

/// Everything below a directory, sorted by path.
#[derive(Debug, Default)]
pub(crate) struct Listing {
    /// YAML and JSON files, templates of Helm charts included.
    pub manifests: Vec<PathBuf>,
    /// Files with other extensions, and those in hidden directories.
    pub others: Vec<PathBuf>,
    /// Entries that may have manifests but are not opened, with the reason.
    pub closed: Vec<(PathBuf, &'static str)>,
}

/// Returns the manifests below a directory.
pub(crate) fn find_manifests(directory: &Path) -> io::Result<Vec<PathBuf>> {
    Ok(list_files(directory)?.manifests)
}

/// Lists a directory and those below it.
pub(crate) fn list_files(root: &Path) -> io::Result<Listing> {
    let mut listing = Listing::default();
    let mut directories = vec![(root.to_owned(), false)];
    while let Some((directory, is_hidden)) = directories.pop() {
        let entries = match fs::read_dir(&directory) {
            Err(_) if is_hidden => {
                listing.closed.push((directory, "the directory cannot be read"));
                continue;
            }
            entries => entries?,
        };
        for entry in entries {
            let entry = entry?;
            let (path, name) = (entry.path(), entry.file_name().to_string_lossy().to_lowercase());
            if !entry.file_type()?.is_dir() {
                listing.add(path, &name, is_hidden, root);
            } else if !OF_HISTORY.contains(&&*name) {
                directories.push((path, is_hidden || name.starts_with('.')));
            }
        }
    }
    listing.manifests.sort();
    listing.others.sort();
    listing.closed.sort();
    Ok(listing)
}

impl Listing {
    fn add(&mut self, path: PathBuf, name: &str, is_hidden: bool, root: &Path) {
        let has_end = |ends: &[&str]| !is_hidden && ends.iter().any(|end| name.ends_with(end));
        let is_manifest = has_end(&[".yml", ".yaml", ".json", ".tpl"]);
        if path.is_dir() {
            // Symbolic links to directories could form a loop.
            if !is_hidden && !is_within(&path, root) {
                self.closed.push((path, "it is a link to another directory"));
            }
        } else if !path.is_file() {
            self.closed.extend(is_manifest.then_some((path, "it is a broken link, or not a file")));
        } else if has_end(&[".tgz", ".tar.gz"]) {
            self.closed.push((path, "it is an archive"));
        } else if is_manifest {
            self.manifests.push(path);
        } else {
            self.others.push(path);
        }
    }
}

fn is_within(path: &Path, root: &Path) -> bool {
    let paths = path.canonicalize().ok().zip(root.canonicalize().ok());
    paths.is_some_and(|(path, root)| path.starts_with(root))
}
