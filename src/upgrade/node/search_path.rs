//! The file that the name of one of Kubernetes' programs resolves to, and those that it hides.

use std::collections::BTreeSet;
use std::fs::File;
use std::io::Read;
use std::path::{Path, PathBuf};

use serde::{Deserialize, Serialize};

use kup_host::module_utils::programs::{self, Programs};
use kup_host::module_utils::{Context, commands, packages};

/// A program that comes first in the path, and that an upgrade does not replace.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct Hiding {
    pub name: String,
    pub path: PathBuf,
    /// The program that the upgrade replaces.
    pub hidden: PathBuf,
    /// Whether it is a script, which may run the hidden program.
    pub is_script: bool,
}

/// Returns the programs with a name, without links to earlier ones. Commands run the first.
pub(crate) fn copies(context: &Context, name: &str) -> Vec<PathBuf> {
    let mut seen = BTreeSet::new();
    let mut all = commands::find_all(context, name);
    all.retain(|path| seen.insert(path.canonicalize().ok()));
    all
}

/// Finds the programs that hide those of the upgrade. The package manager is asked only about names with several programs.
pub(crate) fn hiding(context: &Context) -> Vec<Hiding> {
    let is_replaced = |name: &str, path: &Path| match packages::of_kubelet(context) {
        Some(manager) if manager.name() == programs::NAME => Programs::find(context)
            .is_some_and(|own| own.path(name).ok() == path.canonicalize().ok().as_deref()),
        manager => manager.is_some_and(|manager| manager.owns(context, path)),
    };
    let found = programs::NAMES.into_iter();
    found.filter_map(|name| find(context, name, |path| is_replaced(name, path))).collect()
}

fn find(context: &Context, name: &str, is_replaced: impl Fn(&Path) -> bool) -> Option<Hiding> {
    let mut all = copies(context, name).into_iter();
    let path = all.next()?;
    let hidden = all.find(|other| is_replaced(other)).filter(|_| !is_replaced(&path))?;

    let mut start = [0; 2];
    let read = File::open(&path).and_then(|mut file| file.read_exact(&mut start));
    Some(Hiding { name: name.to_owned(), is_script: read.is_ok() && start == *b"#!", path, hidden })
}

#[cfg(test)]
mod tests {
    use std::fs;
    use std::os::unix::fs::{PermissionsExt, symlink};

    use super::*;

    /// Returns what hides the program in `packaged`, after the first directory of the path has been filled.
    fn hiding_after(fill: impl FnOnce(&Path, &Path)) -> Option<Hiding> {
        let [local, packaged] = [(); 2].map(|()| tempfile::tempdir().expect("a directory"));
        let [first, second] = [&local, &packaged].map(|directory| directory.path().join("tool"));
        write_program(&second, "binary");
        fill(&first, &second);

        let path = format!("{}:{}", local.path().display(), packaged.path().display());
        let context =
            Context { environment: [("PATH".to_owned(), path)].into(), ..Context::default() };
        find(&context, "tool", |path| path == second)
    }

    fn write_program(path: &Path, text: &str) {
        fs::write(path, text).expect("write the program");
        fs::set_permissions(path, fs::Permissions::from_mode(0o755)).expect("set its mode");
    }

    #[test]
    fn copy_and_script_hide_the_packaged_program() {
        for (text, is_script) in [("binary", false), ("#!/bin/sh", true)] {
            let found = hiding_after(|first, _| write_program(first, text));
            assert_eq!(found.map(|found| found.is_script), Some(is_script));
        }
    }

    #[test]
    fn link_to_the_packaged_program_hides_nothing() {
        assert_eq!(hiding_after(|first, second| symlink(second, first).expect("a link")), None);
        assert_eq!(hiding_after(|_, _| ()), None);
    }
}
