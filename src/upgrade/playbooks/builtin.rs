//! The playbooks that the program contains.

use std::borrow::Cow;
use std::fs::{self, DirBuilder, Permissions};
use std::io::{self, Write};
use std::os::unix::fs::{DirBuilderExt, PermissionsExt};
use std::path::{Path, PathBuf};
use std::sync::LazyLock;

use sha2::{Digest, Sha256};

use super::{copies, variables_file};
use crate::journal;
use crate::upgrade::procedures::Procedure;
use kup_host::module_utils::files::hex;
use kup_host::version::Version;
use kup_node::deletion::Stored;

/// A file, by its path below the directory of the playbooks.
pub(crate) struct File {
    pub path: Cow<'static, str>,
    pub text: Cow<'static, str>,
}

/// Paths and contents of the files in `playbooks/`, which `build.rs` lists.
const SOURCES: &[(&str, &str)] = &include!(concat!(env!("OUT_DIR"), "/playbooks.rs"));

pub(crate) static FILES: LazyLock<Vec<File>> = LazyLock::new(|| with_entries(SOURCES));

/// Returns these files, and for each `procedures/NAME/main.yml` a playbook `NAME.yml` that imports it.
pub(crate) fn with_entries(sources: &[(&'static str, &'static str)]) -> Vec<File> {
    let entries = sources.iter().filter_map(|(main, _)| {
        let path = format!("{}.yml", main.strip_prefix("procedures/")?.strip_suffix("/main.yml")?);
        let text = format!("{}{path}\n- import_playbook: {main}\n", copies::MARK);
        let exists = sources.iter().any(|(known, _)| *known == path);
        (!exists).then(|| File { path: path.into(), text: text.into() })
    });
    let files = sources.iter().map(|&(path, text)| File { path: path.into(), text: text.into() });
    files.chain(entries).collect()
}

/// Replaces the name of a built-in playbook by its path, unless a file of that name exists. Returns whether it has.
pub(crate) fn resolve(path: &mut PathBuf) -> io::Result<bool> {
    let is_known = names().any(|name| Path::new(name) == path);
    // With the other extension, the file is probably the one that is meant.
    if path.exists() || !is_known || path.with_extension("yaml").exists() {
        return Ok(false);
    }
    *path = directory()?.join(&*path);
    Ok(true)
}

/// Returns the text that names a built-in playbook.
pub(crate) fn notice(name: &str) -> String {
    format!("Using the built-in playbook {name}; 'kup-play init' writes a copy to edit")
}

/// Returns the playbook that a command such as `kup-play upgrade` runs: the copy in the current directory, or
/// else the built-in one, and a text if there is a file of that name. Other files than copies do not count.
pub(crate) fn of_command(name: &str) -> io::Result<(PathBuf, Option<String>)> {
    let local = PathBuf::from(name);
    if !local.exists() {
        return Ok((directory()?.join(name), None));
    }
    let question = Procedure::prompt_setting(name);
    if copies::is_copy_of(&local, name, question) {
        return Ok((local, Some(format!("Using the playbook {name} in this directory"))));
    }
    let reason = match copies::is_copy_of(&local, name, None) {
        true => "does not ask before it starts",
        false => "is not a copy of it",
    };
    let text = format!(
        "[WARNING]: using the built-in playbook {name}: the file {name} in this directory {reason}\n\
         hint: run the file with 'kup-play ./{name}', or write a current copy with 'kup-play init'"
    );
    Ok((directory()?.join(name), Some(text)))
}

/// Returns the names of the built-in playbooks.
pub(crate) fn names() -> impl Iterator<Item = &'static str> {
    // Tasks and variables are in subdirectories.
    FILES.iter().map(|file| &*file.path).filter(|path| !path.contains('/'))
}

/// Returns whether a path is that of a built-in playbook, of this version or another one.
pub(crate) fn contains(path: &Path) -> bool {
    journal::playbooks_directory().is_ok_and(|root| path.starts_with(root))
}

/// Writes the playbooks to a directory of their own for each version, so that a run can be resumed
/// after kup-play has been updated. Returns the directory.
pub(crate) fn directory() -> io::Result<PathBuf> {
    let mut hash = Sha256::new();
    let defaults = variables_file::defaults();
    let files = || FILES.iter().map(|file| (&*file.path, &*file.text));
    let files = || files().chain([(variables_file::PATH, defaults.as_str())]);
    for (path, text) in files() {
        hash.update(path);
        hash.update(text);
    }
    let hash = hex(&hash.finalize()[..4]);
    let directory =
        journal::playbooks_directory()?.join(format!("{}-{hash}", env!("CARGO_PKG_VERSION")));
    for (path, text) in files() {
        let path = directory.join(path);
        write(&path, text).map_err(|error| journal::unwritable(&path, &error))?;
    }
    Ok(directory)
}

/// Returns whether a directory has the name of a copy: the version of the program and a hash.
pub(crate) fn is_copy(path: &Path) -> bool {
    let name = path.file_name().and_then(|name| name.to_str()).unwrap_or_default();
    name.rsplit_once('-').is_some_and(|(version, hash)| {
        let is_hash = hash.len() == 8 && hash.chars().all(|c| c.is_ascii_hexdigit());
        is_hash && Version::parse(version).is_some()
    })
}

/// Deletes the copies of other versions, except those that contain one of the playbooks. Returns their
/// number; with `check`, deletes nothing.
pub(crate) fn delete_unused(playbooks: &[PathBuf], check: bool) -> io::Result<usize> {
    let current = directory()?;
    let mut deleted = 0;
    for entry in fs::read_dir(journal::playbooks_directory()?)? {
        let path = entry?.path();
        if is_copy(&path)
            && path != current
            && !playbooks.iter().any(|playbook| playbook.starts_with(&path))
        {
            deleted += 1;
            if !check {
                Stored::Playbooks.delete(&path)?;
            }
        }
    }
    Ok(deleted)
}

/// Writes a file that is read-only, because changes to it would be lost. Another run may read it at
/// the same time.
pub(super) fn write(path: &Path, text: &str) -> io::Result<()> {
    if fs::read(path).is_ok_and(|known| known == text.as_bytes()) {
        return Ok(());
    }
    let directory = path.parent().unwrap_or(Path::new("/"));
    DirBuilder::new().recursive(true).mode(0o700).create(directory)?;
    let mut file = tempfile::NamedTempFile::new_in(directory)?;
    file.write_all(text.as_bytes())?;
    file.as_file().set_permissions(Permissions::from_mode(0o444))?;
    file.persist(path)?;
    Ok(())
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::upgrade::declarations;

    #[test]
    fn copies_have_the_version_and_a_hash_as_their_name() {
        let is_copy = |name: &str| is_copy(&Path::new("/srv/playbooks").join(name));
        assert!(is_copy("0.1.0-12ab34cd") && is_copy("1.2.0-rc.1-12ab34cd"));
        assert!(!["site.yml", "roles", "0.1.0", "my-12ab34cd"].into_iter().any(is_copy));
    }

    /// Collects the arguments of modules that are nothing but a setting: the module, the argument and the value.
    fn spelt_out(value: &serde_json::Value, found: &mut Vec<(String, String, String)>) {
        let is_setting = |text: &&str| {
            let name = text.strip_prefix("{{ ").and_then(|rest| rest.strip_suffix(" }}"));
            name.is_some_and(|name| declarations::get().setting(name).is_some())
        };

        for (module, arguments) in value.as_object().into_iter().flatten() {
            for (argument, given) in arguments.as_object().into_iter().flatten() {
                let given = given.as_str().filter(is_setting);
                found.extend(
                    given.map(|given| (module.clone(), argument.clone(), given.to_owned())),
                );
            }
            spelt_out(arguments, found);
        }
        value.as_array().into_iter().flatten().for_each(|item| spelt_out(item, found));
    }

    #[test]
    fn arguments_that_tasks_spell_out_equal_their_feed() {
        let fed = declarations::feeds::arguments();
        let mut found = Vec::new();
        for name in
            ["tasks/node.yml", "tasks/precheck.yml", "upgrade-cp.yml", "kubeadm/worker-kubelet.yml"]
        {
            let file = FILES.iter().find(|file| file.path == name).expect("a file");
            spelt_out(&serde_yaml::from_str(&file.text).expect("YAML"), &mut found);
        }

        assert!(found.iter().any(|(_, _, given)| given == "{{ drain_timeout }}"), "{found:?}");
        for (module, argument, given) in found {
            let feed = fed.get(&module).and_then(|arguments| arguments.get(&argument));
            assert!(feed.is_none_or(|feed| *feed == given), "{module}.{argument}: {given}");
        }
    }
}
