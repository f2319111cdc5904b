//! Locations of a role's files.

use std::path::{Path, PathBuf};

use crate::source::{Error, Node, SourceFile, Span, Yaml, suggest};
use crate::template::normal_path;

/// Names of the files to load from a role. They are `main` unless a task sets others.
#[derive(Clone, Debug)]
pub(crate) struct FileNames {
    pub tasks: String,
    pub vars: String,
    pub defaults: String,
    pub handlers: String,
}

impl Default for FileNames {
    fn default() -> Self {
        let main = || "main".to_owned();
        Self { tasks: main(), vars: main(), defaults: main(), handlers: main() }
    }
}

const ENDINGS: &[&str] = &["", ".yml", ".yaml", ".json"];

/// Finds `main` in a directory.
pub(super) fn main(directory: &Path) -> Option<PathBuf> {
    named(directory, "main")
}

fn named(directory: &Path, name: &str) -> Option<PathBuf> {
    // A file without an extension is used only if no other exists.
    let endings = ENDINGS.iter().skip(1).chain(ENDINGS.first());
    endings.map(|ending| directory.join(format!("{name}{ending}"))).find(|path| path.is_file())
}

/// Finds the file with the tasks or handlers of a role. A missing file is only an error if its name
/// was set explicitly.
pub(super) fn find(
    role: &Path,
    directory: &str,
    name: &str,
    node: &Node,
) -> Result<Option<PathBuf>, Error> {
    match named(&role.join(directory), name) {
        None if name != "main" => Err(missing(directory, name, node)),
        Some(file) => inside(role, file, node).map(Some),
        None => Ok(None),
    }
}

/// Finds the variable files of a role: a single one, or all in a directory `main/`, sorted by name.
pub(super) fn all(
    role: &Path,
    directory: &str,
    name: &str,
    node: &Node,
) -> Result<Vec<PathBuf>, Error> {
    let base = role.join(directory);
    if let Some(file) = named(&base, name) {
        return Ok(vec![inside(role, file, node)?]);
    }
    let mut files = Vec::new();
    walk(&base.join(name), &mut files);
    if files.is_empty() && name != "main" {
        return Err(missing(directory, name, node));
    }
    Ok(files)
}

/// Rejects a file whose path leads out of the role's directory; the directories of a role can be symbolic links.
fn inside(role: &Path, file: PathBuf, node: &Node) -> Result<PathBuf, Error> {
    let plain = |path: &Path| PathBuf::from(normal_path(&path.to_string_lossy()));
    if plain(&file).starts_with(plain(role)) {
        return Ok(file);
    }
    let message = format!(
        "Failed to find '{}' as it is not inside the expected role path: '{}'",
        file.display(),
        role.display()
    );
    Err(node.span.error(message))
}

fn missing(directory: &str, name: &str, node: &Node) -> Error {
    let message = format!("Could not find specified file in role: {directory}/{name}");
    node.span.error(message)
}

fn walk(directory: &Path, files: &mut Vec<PathBuf>) {
    let Ok(entries) = std::fs::read_dir(directory) else {
        return;
    };
    let mut entries: Vec<_> = entries.flatten().map(|entry| entry.path()).collect();
    entries.sort();
    for path in entries {
        if path.is_dir() {
            walk(&path, files);
            continue;
        }
        let ending = path.extension().and_then(|ending| ending.to_str()).unwrap_or_default();
        if matches!(ending, "" | "yml" | "yaml" | "json") {
            files.push(path);
        }
    }
}

/// Returns the name of a role without its collection.
pub fn short_name(name: &str) -> &str {
    match name.split('.').collect::<Vec<_>>()[..] {
        [_, _, short] => short,
        _ => name,
    }
}

/// Directories of a role, in addition to those of plugins.
const DIRECTORIES: [&str; 9] = [
    "tasks",
    "handlers",
    "defaults",
    "vars",
    "meta",
    "files",
    "templates",
    "library",
    "module_utils",
];

/// Returns whether a directory has any file that a role can have.
pub(super) fn is_role(path: &Path) -> bool {
    let entries = std::fs::read_dir(path).into_iter().flatten().flatten();
    entries.into_iter().any(|entry| {
        let name = entry.file_name();
        let name = name.to_string_lossy();
        (DIRECTORIES.contains(&&*name) || name.ends_with("_plugins"))
            && std::fs::read_dir(entry.path()).is_ok_and(|mut files| files.next().is_some())
    })
}

/// Returns the directory that a role's name refers to in a directory of roles. As in Ansible, links are
/// resolved, and `..` also leaves a directory that does not exist.
pub(super) fn below(directory: &Path, name: &str) -> Option<PathBuf> {
    let path = directory.join(name);
    let normal = || Path::new(&normal_path(&path.to_string_lossy())).canonicalize();
    path.canonicalize().or_else(|_| normal()).ok().filter(|path| path.is_dir())
}

/// Takes the name of a role for a path from the current or the home directory. Returns its last part and the directory.
pub(super) fn at_path(name: &str) -> Option<(String, PathBuf)> {
    let path = kup_host::paths::expand_home(name);
    let short = path.file_name()?.to_str()?.to_owned();
    Some((short, below(&std::env::current_dir().ok()?, path.to_str()?)?))
}

/// Returns the role with the most similar name.
pub(super) fn nearest(name: &str, directories: &[PathBuf]) -> Option<String> {
    let names: Vec<String> = directories
        .iter()
        .filter(|directory| directory.ends_with("roles"))
        .filter_map(|directory| std::fs::read_dir(directory).ok())
        .flat_map(std::iter::Iterator::flatten)
        .filter(|entry| entry.path().is_dir())
        .map(|entry| entry.file_name().to_string_lossy().into_owned())
        .collect();
    suggest(name, names.iter().map(String::as_str)).map(str::to_owned)
}

/// Returns an empty mapping.
pub(super) fn empty(path: &Path) -> Node {
    let file = SourceFile::new(path, "");
    Node::new(Yaml::Map(Vec::new()), Span::start(&file))
}
