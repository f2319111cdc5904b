//! Finds downloaded packages in the caches of package managers.

use std::fs;
use std::path::{Path, PathBuf};

use super::{Package, PackageManager};
use crate::module_utils::Failure;
use crate::module_utils::process::Output;

/// Returns the file of a downloaded package.
pub(super) fn file(manager: &dyn PackageManager, package: &Package) -> Result<PathBuf, Failure> {
    let Package { name, version, file, .. } = package;
    let file = file.clone().or_else(|| manager.cached(name, version));
    file.ok_or_else(|| {
        let cache = manager.manual().cache;
        Failure::new(format!("cannot find {name} {version} in {cache} after its download"))
    })
}

/// Returns the program of a package that was unpacked to a directory.
pub(super) fn unpacked(
    output: &Output,
    package: &Package,
    directory: &Path,
) -> Result<PathBuf, Failure> {
    let program = directory.join("usr/bin").join(&package.name);
    match output.success() && program.is_file() {
        true => Ok(program),
        false => {
            let Package { name, version, .. } = package;
            Err(Failure::new(format!("cannot unpack {name} {version}: {}", output.stderr.trim())))
        }
    }
}

/// Returns the file below one of these directories whose name begins and ends like this.
pub(super) fn find(directories: &[&str], start: &str, end: &str) -> Option<PathBuf> {
    let is_package = |name: &str| name.starts_with(start) && name.ends_with(end);
    directories.iter().find_map(|directory| find_below(Path::new(directory), &is_package))
}

fn find_below(directory: &Path, is_package: &dyn Fn(&str) -> bool) -> Option<PathBuf> {
    let entries = fs::read_dir(directory).ok()?.flatten();
    entries.into_iter().find_map(|entry| {
        let (path, name) = (entry.path(), entry.file_name());
        match entry.file_type().ok()? {
            // Incomplete downloads.
            kind if kind.is_dir() && name == "partial" => None,
            kind if kind.is_dir() => find_below(&path, is_package),
            _ => is_package(name.to_str()?).then_some(path),
        }
    })
}

#[cfg(test)]
mod tests {
    use super::*;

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
