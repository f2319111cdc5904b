//! Names of the fields in which two objects differ.

use serde_json::Value as Json;

/// Keys that identify the entries of a list.
const KEYS: [&str; 2] = ["name", "type"];

/// Returns the fields that differ, such as `spec.template.spec.containers[proxy]`: the highest one that only one
/// of the objects has, or else the lowest one with another value.
pub(super) fn fields(one: &Json, other: &Json) -> Vec<String> {
    let mut found = Vec::new();
    compare("", Some(one), Some(other), true, &mut found);
    found
}

/// Returns the fields of a saved object that differ, without those that were added since.
pub fn changed(saved: &Json, live: &Json) -> Vec<String> {
    let mut found = Vec::new();
    compare("", Some(saved), Some(live), false, &mut found);
    found
}

fn compare(
    path: &str,
    one: Option<&Json>,
    other: Option<&Json>,
    additions: bool,
    found: &mut Vec<String>,
) {
    match (one, other) {
        (None, _) if !additions => {}
        (Some(Json::Object(one)), Some(Json::Object(other))) => {
            let new = other.keys().filter(|key| !one.contains_key(*key));
            for key in one.keys().chain(new) {
                let path = if path.is_empty() { key.clone() } else { format!("{path}.{key}") };
                compare(&path, one.get(key), other.get(key), additions, found);
            }
        }
        (Some(Json::Array(one)), Some(Json::Array(other))) => match key_of(one, other) {
            Some(key) => {
                let find = |all: &'_ [Json], name: &Json| {
                    all.iter().position(|entry| entry.get(key) == Some(name))
                };
                let new = other
                    .iter()
                    .filter(|entry| entry.get(key).is_some_and(|name| find(one, name).is_none()));
                for name in one.iter().chain(new).filter_map(|entry| entry.get(key)) {
                    let [a, b] = [one, other].map(|all| find(all, name).and_then(|at| all.get(at)));
                    let path = format!("{path}[{}]", name.as_str().unwrap_or_default());
                    compare(&path, a, b, additions, found);
                }
            }
            None if one == other => {}
            None => found.push(path.to_owned()),
        },
        (one, other) if one == other => {}
        _ => found.push(path.to_owned()),
    }
}

/// Returns the key that identifies the entries of both lists.
fn key_of(one: &[Json], other: &[Json]) -> Option<&'static str> {
    let has = |key: &&str| {
        one.iter().chain(other).all(|entry| entry.get(key).is_some_and(Json::is_string))
    };
    KEYS.into_iter().find(has)
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn differences_have_the_names_of_their_fields() {
        let one = json!({"data": {"a": "1", "b": "2"}, "spec": {"containers": [{"name": "web", "image": "1"}], "args": ["x"]}});
        let other = json!({"data": {"a": "1", "c": "3"}, "spec": {
            "containers": [{"name": "web", "image": "2"}, {"name": "proxy"}], "args": ["x", "y"]}});
        let expected = [
            "data.b",
            "data.c",
            "spec.containers[web].image",
            "spec.containers[proxy]",
            "spec.args",
        ];
        assert_eq!(fields(&one, &other), expected);
        assert!(fields(&one, &one).is_empty());
        let expected = ["data.b", "spec.containers[web].image", "spec.args"];
        assert_eq!(changed(&one, &other), expected);
    }
}
