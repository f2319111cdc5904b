//! The schema of the variable `kup`, against which playbooks are checked.

use std::sync::LazyLock;

use serde_json::{Map, Value as Json};

use super::variable::Schema;
use crate::source::suggest;

/// Methods of mappings, which look like keys in `kup.node.keys()`.
const METHODS: [&str; 4] = ["get", "items", "keys", "values"];

/// The JSON Schema of the variable.
pub(crate) static SCHEMA: LazyLock<Json> =
    LazyLock::new(|| schemars::schema_for!(Schema).to_value());

/// A key that the variable does not have.
#[derive(Debug, PartialEq)]
pub(crate) struct UnknownKey {
    /// The path up to and including the key, such as `kup.node.needs_drian`.
    pub path: String,
    pub meant: Option<String>,
}

/// Checks a path such as `kup.node.needs_drain`. Below a value without fixed keys, all is accepted.
pub(crate) fn check(path: &str) -> Result<(), UnknownKey> {
    let names: Vec<_> = path.split('.').collect();
    let mut schema = &*SCHEMA;
    for (index, name) in names.iter().enumerate().skip(1) {
        let Some(keys) = keys(schema) else { return Ok(()) };
        schema = match keys.get(*name) {
            Some(part) => part,
            None if METHODS.contains(name) => return Ok(()),
            None => {
                let meant = suggest(name, keys.keys().map(String::as_str)).map(str::to_owned);
                return Err(UnknownKey { path: names[..=index].join("."), meant });
            }
        };
    }
    Ok(())
}

/// Returns the keys of a part of the schema with their schemas, if it has fixed ones.
pub(crate) fn keys(schema: &Json) -> Option<&Map<String, Json>> {
    if let Some(name) = schema["$ref"].as_str().and_then(|path| path.rsplit('/').next()) {
        return keys(&SCHEMA["$defs"][name]);
    }
    match schema["anyOf"].as_array() {
        Some(alternatives) => alternatives.iter().find_map(keys),
        None => schema["properties"].as_object(),
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::upgrade::state::{RunState, variable};

    #[test]
    fn paths_are_checked_as_far_as_keys_are_fixed() {
        for path in [
            "kup",
            "kup.node.rollback.kubelet",
            "kup.rollback.hosts.w1.x",
            "kup.plan.version.split",
        ] {
            assert_eq!(check(path), Ok(()), "{path}");
        }

        let unknown = check("kup.node.needs_drian.x").expect_err("a slip");
        assert_eq!(unknown.path, "kup.node.needs_drian");
        assert_eq!(unknown.meant.as_deref(), Some("needs_drain"));
        assert!(check("kup.rollback.csae").is_err() && check("kup.plans").is_err());
    }

    #[test]
    fn variable_has_the_keys_of_the_schema() {
        let common = variable::common(&RunState::new(false), &crate::upgrade::run::Run::default());
        let mut own: Vec<_> = common.try_iter().expect("keys").map(|key| key.to_string()).collect();
        own.extend(["gather_subset", "hook", "node", "tags"].map(str::to_owned));
        own.sort();

        let mut declared: Vec<_> = keys(&SCHEMA).expect("keys").keys().cloned().collect();
        declared.sort();
        assert_eq!(own, declared);
    }
}
