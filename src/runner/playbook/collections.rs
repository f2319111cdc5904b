//! Roles, playbooks and modules of installed collections.

use std::path::{Path, PathBuf};

use super::Names;

/// Extensions of playbooks that a collection's name can omit.
const ENDINGS: [&str; 4] = ["", ".yml", ".yaml", ".json"];

/// Maximum number of redirects from one module to another.
const MAX_REDIRECTS: usize = 5;

/// Finds a role named `namespace.collection.role`. Directories can precede the role's name.
pub(super) fn role(name: &str, names: &dyn Names) -> Option<PathBuf> {
    let mut parts = name.split('.');
    let (namespace, collection) = (parts.next()?, parts.next()?);
    let below: PathBuf = parts.collect();
    if below.as_os_str().is_empty() || name.contains('/') {
        return None;
    }
    names
        .collection(namespace, collection)
        .iter()
        .map(|collection| collection.join("roles").join(&below))
        .find(|path| path.is_dir())
}

/// Returns the name of a role without the directories in its collection that precede it, as in the output.
pub(super) fn role_name(name: &str, path: &Path) -> String {
    match name.split('.').collect::<Vec<_>>()[..] {
        [namespace, collection, ref directories @ .., role]
            if !directories.is_empty()
                && path.ends_with(
                    Path::new(namespace)
                        .join(collection)
                        .join("roles")
                        .join(directories.join("/"))
                        .join(role),
                ) =>
        {
            format!("{namespace}.{collection}.{role}")
        }
        _ => name.to_owned(),
    }
}

/// Finds a playbook named `namespace.collection.playbook`, with or without its extension.
/// Directories can precede the playbook's name: `namespace.collection.directory.playbook`.
pub(super) fn playbook(name: &str, names: &dyn Names) -> Option<PathBuf> {
    let ending = ENDINGS.iter().rev().find(|ending| name.ends_with(**ending)).copied()?;
    let mut parts = name.strip_suffix(ending)?.split('.');
    let (namespace, collection) = (parts.next()?, parts.next()?);
    let below: PathBuf = parts.collect();
    if below.as_os_str().is_empty() || name.contains('/') {
        return None;
    }
    let endings = if ending.is_empty() { &ENDINGS[..] } else { &[ending] };
    names.collection(namespace, collection).iter().find_map(|collection| {
        let base = collection.join("playbooks").join(&below).display().to_string();
        endings.iter().map(|ending| PathBuf::from(format!("{base}{ending}"))).find(|f| f.is_file())
    })
}

/// Result of the search for a module in its collection.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) enum Module {
    /// Full name of the module, which differs if another one has replaced it.
    Found(String),
    Missing,
    CollectionMissing,
}

/// Returns the full names that a short one can stand for with the keyword `collections`. Ansible's own collection ends the list.
pub(super) fn candidates<'a>(
    name: &'a str,
    listed: &'a [String],
) -> impl Iterator<Item = String> + 'a {
    let is_other =
        |listed: &&String| !matches!(listed.as_str(), "ansible.builtin" | "ansible.legacy");
    listed.iter().take_while(is_other).map(move |collection| format!("{collection}.{name}"))
}

/// Finds a module named `namespace.collection.module`, or an action of that name.
pub(super) fn module(name: &str, names: &dyn Names) -> Module {
    let mut name = name.to_owned();
    for _ in 0..MAX_REDIRECTS {
        let [namespace, collection, module] = name.split('.').collect::<Vec<_>>()[..] else {
            return Module::CollectionMissing;
        };
        let collections = names.collection(namespace, collection);
        if collections.is_empty() {
            return Module::CollectionMissing;
        }
        if collections.iter().any(|collection| has_file(collection, module)) {
            return Module::Found(name);
        }
        match collections.iter().find_map(|collection| redirect(collection, module)) {
            Some(target) => name = target,
            None => return Module::Missing,
        }
    }
    Module::Missing
}

fn has_file(collection: &Path, module: &str) -> bool {
    let files = ["modules/{}.py", "modules/{}.ps1", "action/{}.py"];
    let plugins = collection.join("plugins");
    files.iter().any(|file| plugins.join(file.replace("{}", module)).is_file())
}

/// Returns the full name of the module that replaces another one, according to `meta/runtime.yml`.
fn redirect(collection: &Path, module: &str) -> Option<String> {
    let text = std::fs::read_to_string(collection.join("meta/runtime.yml")).ok();
    let text = text.filter(|text| text.contains(module))?;
    let runtime: serde_yaml::Value = serde_yaml::from_str(&text).ok()?;
    let routing = runtime.get("plugin_routing")?;
    ["action", "modules"].iter().find_map(|kind| {
        let target = routing.get(kind)?.get(module)?.get("redirect")?;
        target.as_str().map(str::to_owned)
    })
}
