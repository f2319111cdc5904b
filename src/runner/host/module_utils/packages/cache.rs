//! Finds downloaded packages in the caches of package managers.

use std::collections::BTreeSet;
use std::fs;
use std::path::{Path, PathBuf};

use super::{Package, PackageManager};
use crate::module_utils::process::Output;
use crate::module_utils::{Context, Failure, Proof};

/// The packages in a cache before a task, which tell its downloads from those that a person has put there.
pub struct Contents {
    directories: Vec<&'static str>,
    files: BTreeSet<PathBuf>,
}

impl Contents {
    pub fn read(manager: &dyn PackageManager) -> Self {
        let directories = manager.caches();
        Self { files: packages_in(&directories), directories }
    }

    /// Returns the packages that have been added since then, if there are any.
    pub fn downloads(&self) -> Option<Proof> {
        let added = &packages_in(&self.directories) - &self.files;
        (!added.is_empty()).then_some(Proof::Downloads(added))
    }
}

/// Returns whether a file has the name of a package.
pub fn is_package(path: &Path) -> bool {
    path.extension().is_some_and(|extension| extension == "deb" || extension == "rpm")
}

fn packages_in(directories: &[&str]) -> BTreeSet<PathBuf> {
    let files = directories.iter().flat_map(|directory| files_below(Path::new(directory)));
    files.filter(|file| is_package(file)).collect()
}

/// Returns the file of a downloaded package.
pub(super) fn file(
    context: &Context,
    manager: &dyn PackageManager,
    package: &Package,
) -> Result<PathBuf, Failure> {
    let Package { name, version, file, .. } = package;
    let file = file.clone().or_else(|| manager.cached(context, name, version));
    file.ok_or_else(|| {
        let cache = manager.manual().cache;
        Failure::new(format!("cannot find {name} {version} in {cache} after its download"))
    })
}

/// Returns the program of a package that was unpacked to a directory.
pub(super) fn unpacked(
    output: &Output,
    package: &Package,
    program: &str,
    directory: &Path,
) -> Result<PathBuf, Failure> {
    let Package { name, version, .. } = package;
    let failure = |reason: &str| Failure::new(format!("cannot unpack {name} {version}: {reason}"));
    if !output.success() {
        return Err(failure(output.stderr.trim()));
    }

    let found = files_below(directory).into_iter().find(|file| is_program(file, program));
    found.ok_or_else(|| failure(&format!("it has no {program}")))
}

/// Returns whether a path in a package is the program itself, and not its completion or its settings.
pub(super) fn is_program(path: &Path, program: &str) -> bool {
    ["bin", "sbin"].iter().any(|directory| path.ends_with(Path::new(directory).join(program)))
}

/// Returns the file below one of these directories whose name begins and ends like this.
pub(super) fn find(directories: &[&str], start: &str, end: &str) -> Option<PathBuf> {
    let mut files = directories.iter().flat_map(|directory| files_below(Path::new(directory)));
    files.find(|file| {
        let name = file.file_name().unwrap_or_default().to_string_lossy();
        name.starts_with(start) && name.ends_with(end)
    })
}

fn files_below(directory: &Path) -> Vec<PathBuf> {
    let entries = fs::read_dir(directory).into_iter().flatten().flatten();
    let files = entries.flat_map(|entry| match entry.file_type().is_ok_and(|kind| kind.is_dir()) {
        // Incomplete downloads.
        true if entry.file_name() == "partial" => Vec::new(),
        true => files_below(&entry.path()),
        false => vec![entry.path()],
    });
    files.collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_new_packages_count_as_downloads() {
        let root = tempfile::tempdir().expect("create temporary directory");
        let directories = vec![&*root.path().display().to_string().leak()];
        let write = |name: &str| fs::write(root.path().join(name), "").expect("write file");
        write("copied-by-hand.deb");
        let before = Contents { files: packages_in(&directories), directories };
        assert!(before.downloads().is_none());

        write("kubelet.deb");
        write("lock");

        let expected = BTreeSet::from([root.path().join("kubelet.deb")]);
        assert!(matches!(before.downloads(), Some(Proof::Downloads(files)) if files == expected));
    }

    #[test]
    fn downloaded_package_is_found_below_the_cache() {
        let root = tempfile::tempdir().expect("create temporary directory");
        for file in [
            "partial/kubelet-1.33.13-1.x86_64.rpm",
            "kubernetes-1a2b/packages/kubectl-1.33.13-1.x86_64.rpm",
        ] {
            let path = root.path().join(file);
            fs::create_dir_all(path.parent().expect("parent")).expect("create");
            fs::write(path, "").expect("write file");
        }
        let directory = root.path().display().to_string();
        let is_cached = |start: &str| find(&["/nonexistent", &directory], start, ".rpm").is_some();
        assert!(is_cached("kubectl-1.33.13-1."));
        assert!(!is_cached("kubectl-1.33.13."), "another release");
        assert!(!is_cached("kubelet-1.33.13-1."), "an incomplete download");
    }
}
