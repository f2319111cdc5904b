//! Resolves paths.

use std::ffi::OsString;
use std::fs;
use std::path::{Component, Path, PathBuf};

/// Maximum number of symbolic links to follow, as in the kernel.
const LINKS: usize = 40;

/// Resolves symbolic links like Python's `os.path.realpath`: missing parts and cycles are left
/// unchanged.
pub fn real_path(path: &Path) -> PathBuf {
    let path = std::path::absolute(path).unwrap_or_else(|_| path.to_owned());
    let mut real = PathBuf::from("/");
    let mut rest = parts(&path);
    let mut links = 0;
    while let Some(part) = rest.pop() {
        if part == ".." {
            real.pop();
            continue;
        }
        real.push(part);
        if links < LINKS
            && let Ok(target) = fs::read_link(&real)
        {
            links += 1;
            match target.is_absolute() {
                true => real = PathBuf::from("/"),
                false => drop(real.pop()),
            }
            rest.extend(parts(&target));
        }
    }
    real
}

/// Returns the components of a path in reverse order, including `..`.
fn parts(path: &Path) -> Vec<OsString> {
    let parts = path.components().rev().filter_map(|part| match part {
        Component::Normal(_) | Component::ParentDir => Some(part.as_os_str().to_owned()),
        Component::RootDir | Component::CurDir | Component::Prefix(_) => None,
    });
    parts.collect()
}

/// Expands `~/x` like a shell of this user.
pub fn expand_home(path: &str) -> PathBuf {
    match (path.strip_prefix("~/"), std::env::var_os("HOME")) {
        (Some(rest), Some(home)) => Path::new(&home).join(rest),
        _ => PathBuf::from(path),
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::os::unix::fs::symlink;

    #[test]
    fn real_path_resolves_existing_links() {
        let dir = tempfile::tempdir().expect("create temporary directory");
        let base = fs::canonicalize(dir.path()).expect("must exist");
        let link =
            |target: &str, name: &str| symlink(target, base.join(name)).expect("create link");
        fs::create_dir(base.join("d")).expect("create");
        link("d", "to_d");
        link("to_d/../nowhere/x", "dangling");
        link("circle", "circle");
        assert_eq!(real_path(&base.join("to_d/./f")), base.join("d/f"));
        assert_eq!(real_path(&base.join("dangling")), base.join("nowhere/x"));
        assert_eq!(real_path(&base.join("circle")), base.join("circle"));
        assert_eq!(real_path(Path::new("/../..")), Path::new("/"));
    }
}
