//! Versions of stored data formats.

use std::cell::RefCell;
use std::collections::BTreeSet;
use std::fmt::Display;
use std::io;
use std::path::Path;

use serde::de::DeserializeOwned;
use serde::{Deserialize, Serialize};
use serde_json::Value as Json;

/// The latest version of a format that this program reads, and the one that it writes. Data without
/// a version are in format 1.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Format(pub u32);

/// The field of a JSON object that holds its format version.
const FIELD: &str = "format";

/// An error for data in a later format than this program supports.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[error(
    "cannot read {what}: format {found} is newer than this kup-play, which reads up to {known}\n\
     hint: use the version of kup-play that wrote it, or a later one"
)]
pub struct Newer {
    what: String,
    found: String,
    known: u32,
}

/// Reasons why a file cannot be read.
#[derive(Debug, thiserror::Error)]
pub enum Unreadable {
    #[error(transparent)]
    Newer(#[from] Newer),
    #[error("cannot read {0}: {1}")]
    Missing(String, io::Error),
    #[error("cannot read {0}: {1}")]
    Damaged(String, serde_json::Error),
}

impl Default for Format {
    fn default() -> Self {
        Self(1)
    }
}

impl Format {
    /// Rejects a version that is later than this one.
    pub fn check(self, what: impl Display, version: Option<&Json>) -> Result<(), Newer> {
        let found = match version {
            None | Some(Json::Null) => return Ok(()),
            Some(Json::String(text)) => text.clone(),
            Some(other) => other.to_string(),
        };
        match found.parse::<u32>() {
            Ok(version) if version <= self.0 => Ok(()),
            _ => Err(Newer { what: what.to_string(), found, known: self.0 }),
        }
    }

    /// Reads a versioned JSON file.
    pub fn read<T: DeserializeOwned>(self, path: &Path) -> Result<T, Unreadable> {
        let name = || path.display().to_string();
        let text =
            crate::limits::read_file(path).map_err(|error| Unreadable::Missing(name(), error))?;
        let damaged = |error| Unreadable::Damaged(name(), error);
        let data: Json = serde_json::from_slice(&text).map_err(damaged)?;
        self.check(path.display(), data.get(FIELD))?;
        serde_json::from_value(data).map_err(damaged)
    }

    /// Reads a versioned JSON file; returns `None` if it is missing or damaged. [`take_damaged`] lists the latter.
    pub fn read_whole<T: DeserializeOwned>(self, path: &Path) -> Result<Option<T>, Newer> {
        match self.read(path) {
            Ok(data) => Ok(Some(data)),
            Err(Unreadable::Newer(newer)) => Err(newer),
            Err(Unreadable::Missing(..)) => Ok(None),
            Err(Unreadable::Damaged(name, _)) => {
                // The parser's message can quote the content, which can be secret.
                tracing::debug!(file = name, "damaged record");
                DAMAGED.with_borrow_mut(|damaged| damaged.insert(name));
                Ok(None)
            }
        }
    }
}

thread_local! {
    static DAMAGED: RefCell<BTreeSet<String>> = const { RefCell::new(BTreeSet::new()) };
}

/// Returns the paths of the damaged files that this thread has ignored, and forgets them.
pub fn take_damaged() -> BTreeSet<String> {
    DAMAGED.take()
}

#[cfg(test)]
mod tests {
    use std::fs;

    use serde_json::json;

    use super::*;

    #[test]
    fn check_rejects_later_versions_only() {
        let check = |version: Json| Format(2).check("a file", Some(&version));
        assert!(Format(2).check("a file", None).is_ok());
        assert!([json!(1), json!(2), json!("2"), Json::Null].map(check).iter().all(Result::is_ok));
        for (version, shown) in [(json!(3), "3"), (json!("7"), "7"), (json!("2b"), "2b")] {
            let text = check(version).expect_err("later version").to_string();
            assert!(text.starts_with(&format!("cannot read a file: format {shown} is newer")));
        }
    }

    #[test]
    fn read_distinguishes_later_missing_and_damaged_files() {
        let dir = tempfile::tempdir().expect("create temporary directory");
        let path = dir.path().join("f.json");
        let read = |text: &str| {
            fs::write(&path, text).expect("write file");
            Format(1).read_whole::<Vec<u8>>(&path)
        };
        assert!(read(r#"{"format": 2, "x": []}"#).is_err());
        assert_eq!(read(r#"{"format": 1}"#), Ok(None));
        assert_eq!(read("{"), Ok(None));
        assert_eq!(read("[1]"), Ok(Some(vec![1])));
        fs::remove_file(&path).expect("remove");
        assert_eq!(Format(1).read_whole::<Vec<u8>>(&path), Ok(None));
    }
}
