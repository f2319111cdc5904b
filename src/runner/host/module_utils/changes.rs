//! Changes of properties for `diff`: two mappings with the same keys.

use serde_json::{Map, Value as Json};

use super::Diff;

#[derive(Debug, Default)]
pub struct Changes {
    before: Map<String, Json>,
    after: Map<String, Json>,
}

impl Changes {
    pub fn note(&mut self, key: &str, before: impl Into<Json>, after: impl Into<Json>) {
        self.before.insert(key.to_owned(), before.into());
        self.after.insert(key.to_owned(), after.into());
    }

    /// Records a key that only the previous state has.
    pub fn record_removal(&mut self, key: &str, before: impl Into<Json>) {
        self.before.insert(key.to_owned(), before.into());
    }

    pub fn is_empty(&self) -> bool {
        self.before.is_empty()
    }

    /// Returns the difference with the name of what has changed.
    pub fn into_diff_of(self, header: impl Into<String>) -> Diff {
        Diff::of(header, self.before, self.after)
    }

    pub fn into_diff(self) -> Diff {
        Diff { before: self.before.into(), after: self.after.into(), ..Diff::default() }
    }
}
