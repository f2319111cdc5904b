//! Policy for duplicate keys in mappings. YAML forbids them and Ansible uses the last value. The
//! setting `duplicate_dict_key` selects the response.

use std::str::FromStr;
use std::sync::OnceLock;

use super::{Error, Node};

#[derive(Clone, Copy, Debug, PartialEq)]
pub enum Duplicates {
    Warn,
    Error,
    Ignore,
}

impl FromStr for Duplicates {
    type Err = String;

    fn from_str(text: &str) -> Result<Self, String> {
        match text {
            "warn" => Ok(Self::Warn),
            "error" => Ok(Self::Error),
            "ignore" => Ok(Self::Ignore),
            _ => Err(format!("duplicate_dict_key must be warn, error or ignore, not '{text}'")),
        }
    }
}

/// Applies to all files that are read in a run: inventory variables as well as playbooks.
static POLICY: OnceLock<Duplicates> = OnceLock::new();

/// Sets the policy. Must be called before the first file is read, and later calls have no effect.
pub fn set_policy(policy: Duplicates) {
    let _ = POLICY.set(policy);
}

/// Applies the policy to a key that its mapping already contains.
pub(super) fn found(key: &Node, warnings: &mut Vec<Error>) -> Result<(), Error> {
    let duplicate = key.span.error(format!(
        "found a duplicate dict key ({}). Using last defined value only.",
        key.as_str().unwrap_or_default()
    ));
    match POLICY.get().copied().unwrap_or(Duplicates::Warn) {
        Duplicates::Warn => warnings.push(duplicate),
        Duplicates::Error => return Err(duplicate),
        Duplicates::Ignore => {}
    }
    Ok(())
}

/// Returns the error for a key that its mapping already has in the line `first`.
pub(super) fn refusal(key: &Node, first: usize) -> Error {
    let name = key.as_str().unwrap_or_default();
    let help = match name {
        "apiVersion" | "kind" => "put a line '---' between two documents",
        _ => "merge both into one",
    };
    key.span
        .error(format!("the key '{name}' is in line {first} and in line {}", key.span.line))
        .with_help(help)
}
