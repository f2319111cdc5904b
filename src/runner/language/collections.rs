//! Installed collections.

use std::path::{Path, PathBuf};

/// Name of the directory with the namespaces of collections.
const ROOT: &str = "ansible_collections";

/// Returns the directories of a collection, in the order in which they are searched. `places` are the directories of
/// playbooks and roles, and `configured` those of the setting `collections_path`.
pub fn installed(
    namespace: &str,
    name: &str,
    places: &[PathBuf],
    configured: &[PathBuf],
) -> Vec<PathBuf> {
    let home =
        std::env::var_os("HOME").map(|home| PathBuf::from(home).join(".ansible/collections"));
    // A playbook of a collection finds the collections that are installed next to its own.
    let around = places.iter().filter_map(|place| place.ancestors().find(|it| it.ends_with(ROOT)));
    let below = PathBuf::from(namespace).join(name);
    let own = places.iter().map(|place| place.join("collections"));
    own.chain(configured.iter().cloned())
        .chain(home)
        .chain([PathBuf::from("/usr/share/ansible/collections")])
        .map(|directory| if directory.ends_with(ROOT) { directory } else { directory.join(ROOT) })
        .chain(around.map(PathBuf::from))
        .chain(of_package())
        .map(|directory| directory.join(&below))
        .filter(|path| path.is_dir())
        .collect()
}

/// Returns the name of the collection that contains a path, as `namespace.name`.
pub fn containing(path: &Path) -> Option<String> {
    let parts: Vec<_> = path.iter().map(|part| part.to_string_lossy()).collect();
    let root = parts.iter().rposition(|part| part == ROOT)?;
    Some(parts.get(root + 1..root + 3)?.join("."))
}

/// Returns the collections that the Python package `ansible` contains.
fn of_package() -> Vec<PathBuf> {
    let program = ansible_program().and_then(|path| path.canonicalize().ok());
    let Some(root) = program.as_deref().and_then(Path::parent).and_then(Path::parent) else {
        return Vec::new();
    };
    let versions = std::fs::read_dir(root.join("lib")).into_iter().flatten().flatten();
    versions
        .map(|entry| entry.path())
        .filter(|path| {
            path.file_name().is_some_and(|name| name.to_string_lossy().starts_with("python3"))
        })
        .flat_map(|path| ["site-packages", "dist-packages"].map(|packages| path.join(packages)))
        .map(|packages| packages.join(ROOT))
        .filter(|path| path.is_dir())
        .collect()
}

/// Returns the path of a program that only Ansible has.
pub fn ansible_program() -> Option<PathBuf> {
    let path = std::env::var_os("PATH")?;
    let mut programs = std::env::split_paths(&path).map(|directory| directory.join("ansible-doc"));
    programs.find(|program| program.is_file())
}
