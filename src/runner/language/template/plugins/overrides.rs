//! The user's filters and tests that take precedence over built-in ones, with `--python-plugins=first`.

use std::collections::{BTreeSet, HashMap};
use std::path::PathBuf;
use std::sync::{Mutex, PoisonError};

use serde_json::{Value as Json, json};

use super::{Notes, Plugins};
use crate::template::syntax::rewrite::{Rewritten, Role};

/// Prefix with which a name is not that of a built-in filter or test.
pub(super) const OWN: &str = "__own_";

/// Names of the filters or tests in lists of directories.
pub(super) type Names = Mutex<HashMap<(Role, Vec<PathBuf>), BTreeSet<String>>>;

impl Plugins {
    /// Returns whether the user's own filter or test runs instead of a built-in one.
    pub(in crate::template) fn overrides(&self, role: Role, name: &str) -> bool {
        if !self.options.is_first || role == Role::Lookup || !role.has(name) {
            return false;
        }
        let key = (role, self.directories_of(role));
        if key.1.is_empty() {
            return false;
        }
        let known = || self.names.lock().unwrap_or_else(PoisonError::into_inner);
        if let Some(names) = known().get(&key) {
            return names.contains(name);
        }
        let request = json!({"kind": "names", "of": role.to_string(), "directories": key.1});
        let names =
            self.request(&request, self.options.timeout, &mut Notes::default(), &|_| Json::Null);
        // If Python cannot tell, the call reports why.
        let Some(names) = names.ok().and_then(|names| serde_json::from_value(names).ok()) else {
            return true;
        };
        known().entry(key).or_insert(names).contains(name)
    }

    /// Rewrites a text so that it calls the filters and tests that override built-in ones.
    pub(in crate::template) fn with_overrides(
        &self,
        text: &str,
        rewrite: impl Fn(&str) -> Rewritten,
    ) -> Rewritten {
        let rewritten = rewrite(text);
        let own = rewritten.uses.iter().filter(|used| self.overrides(used.role, &used.name));
        let offsets: BTreeSet<_> = own.map(|used| used.offset).collect();
        if offsets.is_empty() {
            return rewritten;
        }
        let mut text = text.to_owned();
        for offset in offsets.into_iter().rev() {
            text.insert_str(offset, OWN);
        }
        Rewritten { text: rewrite(&text).text, ..rewritten }
    }
}
