//! Catalogue of the modules that tasks can use: actions, host modules, the user's own executables,
//! and modules that the engine implements.

use std::collections::{BTreeMap, BTreeSet};
use std::fs::File;
use std::io::Read;
use std::os::unix::fs::PermissionsExt;
use std::path::{Path, PathBuf};
use std::sync::{PoisonError, RwLock, RwLockReadGuard};

use crate::actions::{Registry, Runner};
use crate::playbook::Statement;
use kup_host::module_utils::{Declaration, Spec};

/// Modules of a run.
#[derive(Default)]
pub(crate) struct Catalogue {
    built_in: Registry,
    /// The user's own modules. Roles and imported playbooks add more while plays are loaded.
    external: RwLock<BTreeMap<String, PathBuf>>,
    /// Action plugins, which take precedence over the modules of their names.
    actions: RwLock<BTreeMap<String, PathBuf>>,
    /// Modules that built-in ones replace, until a task uses them.
    replaced: RwLock<BTreeMap<String, PathBuf>>,
    /// Modules in the directories of the settings; those in `external` take precedence.
    configured: BTreeMap<String, PathBuf>,
    /// Modules that playbooks must not use.
    rejected: BTreeSet<String>,
    /// Whether modules that need Ansible's library override built-in ones too.
    prefers_python: bool,
}

impl Catalogue {
    /// Finds the executables in these directories and in those of the settings; earlier directories
    /// take precedence.
    pub(crate) fn load(
        built_in: Registry,
        directories: &[PathBuf],
        configured: &[PathBuf],
        rejected: BTreeSet<String>,
        prefers_python: bool,
    ) -> Self {
        let found = configured.iter().rev().flat_map(|directory| executables(directory));
        let catalogue = Self {
            built_in,
            configured: found.collect(),
            rejected,
            prefers_python,
            ..Self::default()
        };
        directories.iter().for_each(|directory| catalogue.add(directory));
        catalogue
    }

    /// Adds the executables of a directory; existing modules take precedence, and by default built-in ones over those that
    /// need Ansible's library.
    pub(crate) fn add(&self, directory: &Path) {
        let found = executables(directory);
        let mut external = self.external.write().unwrap_or_else(PoisonError::into_inner);
        let mut replaced = self.replaced.write().unwrap_or_else(PoisonError::into_inner);
        let mut actions = self.actions.write().unwrap_or_else(PoisonError::into_inner);
        for (name, path) in found {
            let is_built_in = self.built_in.find_with_statements(&name).is_some();
            if is_built_in && (is_action(&path) || !self.prefers_python && needs_library(&path)) {
                replaced.entry(name).or_insert(path);
            } else if is_action(&path) {
                actions.entry(name).or_insert(path);
            } else {
                external.entry(name).or_insert(path);
            }
        }
    }

    /// Returns the user's own module that a built-in one replaces, once.
    pub(crate) fn take_replaced(&self, name: &str) -> Option<PathBuf> {
        self.replaced.write().unwrap_or_else(PoisonError::into_inner).remove(name)
    }

    /// Returns whether playbooks must not use a module.
    pub(crate) fn is_rejected(&self, name: &str) -> bool {
        self.rejected.contains(name)
    }

    fn external(&self) -> RwLockReadGuard<'_, BTreeMap<String, PathBuf>> {
        self.external.read().unwrap_or_else(PoisonError::into_inner)
    }

    fn actions(&self) -> RwLockReadGuard<'_, BTreeMap<String, PathBuf>> {
        self.actions.read().unwrap_or_else(PoisonError::into_inner)
    }

    /// Finds the action plugin or the module that a task names.
    pub(crate) fn find(&self, name: &str) -> Option<Spec<Runner>> {
        let action = self.actions().get(name).filter(|_| !self.is_rejected(name)).cloned();
        action
            .map(|path| Spec::EXTERNAL.run_by(Runner::External(path)))
            .or_else(|| self.find_module(name))
    }

    /// Finds a module. The user's own modules override built-in ones, like `library/` in Ansible.
    pub(crate) fn find_module(&self, name: &str) -> Option<Spec<Runner>> {
        if self.is_rejected(name) {
            return None;
        }
        let path = self.external().get(name).cloned();
        match path.or_else(|| self.configured.get(name).cloned()) {
            Some(path) => Some(Spec::EXTERNAL.run_by(Runner::External(path))),
            None => self.built_in.find_with_statements(name),
        }
    }

    /// Returns the declaration of a module. A name that is not known yet has that of the user's own
    /// modules.
    pub(crate) fn declaration(&self, name: &str) -> Declaration {
        self.find(name).map_or(Declaration::EXTERNAL, |found| found.declaration)
    }

    /// Returns true if a module runs once for the whole batch.
    pub(crate) fn is_run_once(&self, name: &str) -> bool {
        matches!(self.find(name), Some(Spec { run: Runner::Action(action), .. }) if action.once)
    }

    /// Returns true if a module may run without anything but the host.
    pub(crate) fn can_pipeline(&self, name: &str) -> bool {
        match self.find(name).map(|found| found.run) {
            Some(Runner::OnHost) => true,
            Some(Runner::Action(action)) => action.ahead.is_some(),
            _ => false,
        }
    }

    pub(crate) fn names(&self) -> Vec<String> {
        let statements = Statement::ALL.map(|statement| statement.declaration().name);
        let built_in = statements.into_iter().chain(self.built_in.names()).map(str::to_owned);
        built_in
            .chain(
                self.external()
                    .keys()
                    .chain(self.actions().keys())
                    .chain(self.configured.keys())
                    .cloned(),
            )
            .collect()
    }
}

/// Extensions of files that are found next to modules but are not modules.
const NON_MODULES: &[&str] = &[
    "bak", "cfg", "ini", "json", "md", "orig", "pyc", "pyo", "retry", "rpm", "rst", "swp", "txt",
    "yaml", "yml",
];

fn executables(directory: &Path) -> Vec<(String, PathBuf)> {
    let Ok(entries) = std::fs::read_dir(directory) else {
        return Vec::new();
    };
    let mut paths: Vec<_> = entries.flatten().map(|entry| entry.path()).collect();
    paths.sort();
    let is_other = |path: &Path| {
        let extension = path.extension().and_then(|extension| extension.to_str());
        extension.is_some_and(|extension| NON_MODULES.contains(&extension))
    };
    paths
        .into_iter()
        .filter(|path| !is_other(path) && is_program(path))
        .filter_map(|path| {
            // A leading `_` marks a module that its author has deprecated.
            let stem = path.file_stem()?.to_str()?;
            let name = stem.strip_prefix('_').unwrap_or(stem).replace('-', "_");
            Some((name, path))
        })
        .collect()
}

/// Returns true if the file name is that of a Python module, which does not need a `#!` line.
pub(crate) fn is_python(path: &Path) -> bool {
    path.extension().is_some_and(|extension| extension == "py")
}

/// Returns true if the file is an action, the part of a module that runs on this machine.
pub(crate) fn is_action(path: &Path) -> bool {
    path.parent().is_some_and(|parent| {
        parent.ends_with("action_plugins") || parent.ends_with("plugins/action")
    })
}

/// Returns true if the module imports Ansible's Python library.
pub(crate) fn needs_library(path: &Path) -> bool {
    let names = ["ansible.module_utils", "ansible_collections", "from ..module_utils"];
    std::fs::read_to_string(path).is_ok_and(|text| names.iter().any(|name| text.contains(name)))
}

/// Returns true if the module is a script that receives its arguments as `name=value` words, as in
/// Ansible: it neither requests JSON nor uses Ansible's Python library.
pub(crate) fn takes_key_values(path: &Path) -> bool {
    std::fs::read_to_string(path).is_ok_and(|text| !text.contains("WANT_JSON"))
        && !needs_library(path)
}

/// Returns true if the module reads or declares `check_mode`. Other modules would change the host
/// in check mode.
pub(crate) fn has_check_mode(path: &Path) -> bool {
    const NAME: &[u8] = b"check_mode";
    std::fs::read(path).is_ok_and(|bytes| bytes.windows(NAME.len()).any(|part| part == NAME))
}

/// Returns true for executables, scripts with a `#!` line and Python files. Like Ansible, it does
/// not require the executable permission.
fn is_program(path: &Path) -> bool {
    let Ok(metadata) = path.metadata() else { return false };
    let mut start = [0; 2];
    metadata.is_file()
        && (metadata.permissions().mode() & 0o111 != 0
            || is_python(path)
            || File::open(path).and_then(|mut file| file.read_exact(&mut start)).is_ok()
                && start == *b"#!")
}
