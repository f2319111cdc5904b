//! Values that are probably secrets, because of the name under which a task has used them.
//!
//! Unlike a decrypted value, such a value can be an ordinary word. It is therefore searched only in the results of the
//! user's tasks.

use std::collections::BTreeSet;
use std::ops::Range;
use std::sync::{PoisonError, RwLock};

use serde_json::Value as Json;

use super::names::{can_be_password, is_collection, sounds_secret};
use super::{forms, long_lines};

static SUSPECTS: RwLock<BTreeSet<String>> = RwLock::new(BTreeSet::new());

/// Remembers a value, and its long lines.
pub fn suspect(text: &str) {
    let values = long_lines(text).chain([text.trim()]).filter(|value| can_be_password(value));
    let mut suspects = SUSPECTS.write().unwrap_or_else(PoisonError::into_inner);
    suspects.extend(values.map(str::to_owned));
}

/// Remembers the parts of a value that have the name or the form of a secret.
pub fn suspect_parts(name: &str, value: &Json) {
    match value {
        Json::String(text) if sounds_secret(name) => suspect(text),
        Json::String(text) => {
            forms::credentials(text).into_iter().for_each(|place| suspect(&text[place]));
        }
        Json::Number(number) if sounds_secret(name) => suspect(&number.to_string()),
        Json::Array(items) => items.iter().for_each(|item| suspect_parts(name, item)),
        Json::Object(entries) => {
            for (key, entry) in entries {
                suspect_parts(name_of_entry(name, key), entry);
            }
        }
        _ => {}
    }
}

/// Returns the name that decides whether an entry of a mapping is a secret.
pub fn name_of_entry<'a>(mapping: &'a str, key: &'a str) -> &'a str {
    if is_collection(mapping) && key != "name" { mapping } else { key }
}

/// Returns the places of the remembered values in a text.
pub(super) fn places(text: &str) -> Vec<Range<usize>> {
    super::occurrences(text, SUSPECTS.read().unwrap_or_else(PoisonError::into_inner).iter())
}
