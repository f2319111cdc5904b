//! Limits on the values of YAML and JSON, checked before a parser keeps them in memory.

use std::path::Path;

use kup_host::limits::{MAX_VALUES, has_too_many_values};

use super::compose::TOO_MANY_COPIES;
use super::{Error, load_all_str};

/// Rejects a text with too many values.
pub fn check_values(text: &str, path: &Path) -> Result<(), Error> {
    if !has_too_many_values(text.as_bytes()) {
        return Ok(());
    }
    let path = path.display();
    Err(Error::new(format!("cannot read {path}: it exceeds the limit of {MAX_VALUES} values"))
        .with_help("check that this is the right file, or split it"))
}

/// Rejects a text whose aliases copy too many values, for parsers that do not count them.
pub fn check_aliases(text: &str, path: &Path) -> Result<(), Error> {
    if !text.contains('&') || !text.contains('*') {
        return Ok(());
    }
    match load_all_str(text, path) {
        Err(error) if error.message.ends_with(TOO_MANY_COPIES) => Err(error),
        _ => Ok(()),
    }
}
