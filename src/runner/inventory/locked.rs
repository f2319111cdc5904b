//! Files in group_vars/ and host_vars/ that cannot be decrypted. They concern only their hosts, so that a run on one
//! environment does not need the passwords of the others.

use std::path::Path;
use std::sync::Arc;

use super::Inventory;
use crate::source::{self, Error, Node, Yaml};
use crate::template::Variable;
use crate::vault;

/// A file of variables that cannot be decrypted.
#[derive(Debug)]
pub struct LockedFile {
    pub error: Error,
    /// Value of all variables of its hosts, because the file could set any of them. It fails when it is used.
    pub variable: Variable,
}

impl LockedFile {
    /// Returns `None` unless the file is encrypted and cannot be decrypted.
    pub(super) fn from_path(path: &Path) -> Option<Self> {
        let text = String::from_utf8(kup_host::limits::read_file(path).ok()?)
            .ok()
            .filter(|text| vault::is_vault(text.as_bytes()))?;
        let reason = vault::current().decrypt(&text).err()?;
        let span = source::load_str("", path).ok()?.span;
        Some(Self {
            error: Error::new(reason.with_path(path)),
            variable: Variable::Source(Arc::new(Node::new(Yaml::Vault(text), span))),
        })
    }
}

impl Inventory {
    /// Returns a locked file with variables of the host.
    pub fn locked_file(&self, host: &str) -> Option<&LockedFile> {
        self.first_locked_file()?;
        let own = self
            .hosts
            .get(host)
            .map(|host| &host.vars)
            .or_else(|| self.directories.localhost.get(host));
        let all = self.groups.get("all").map(|group| &group.vars);
        let mut sources = all.into_iter().chain(self.group_variables(host)).chain(own);
        sources.find_map(|sources| sources.locked.as_deref())
    }

    /// Returns a locked file of any group or host.
    pub fn first_locked_file(&self) -> Option<&LockedFile> {
        self.directories.first_locked.as_deref()
    }
}
