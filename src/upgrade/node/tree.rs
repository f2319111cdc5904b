//! Manifests, configurations and objects as trees of values: reads them, identifies the entries of their lists, and
//! compares them.
//!
//! Edits are compared by their meaning, because kubeadm writes values in its own notation. A rollback compares exactly,
//! because it has to keep a later change such as that of a label from `1.1` to `1.10`.

use jiff::SignedDuration;
use serde_json::Value as Json;

use kup_host::quantity;

/// Parses YAML as Kubernetes does: with merge keys, and the last of repeated keys.
pub fn read(text: &str) -> Result<Json, serde_yaml::Error> {
    fn merge(value: &mut Json) {
        match value {
            Json::Object(map) => {
                let merged = match map.shift_remove("<<") {
                    Some(Json::Array(all)) => all,
                    one => one.into_iter().collect(),
                };
                for (key, value) in merged.iter().filter_map(Json::as_object).flatten() {
                    map.entry(key).or_insert_with(|| value.clone());
                }
                map.values_mut().for_each(merge);
            }
            Json::Array(list) => list.iter_mut().for_each(merge),
            _ => {}
        }
    }
    let mut documents = serde_yaml::Deserializer::from_str(text.trim_start_matches('\u{feff}'));
    let first = documents.next().map(serde::Deserialize::deserialize);
    let mut value = first.transpose()?.unwrap_or_default();
    merge(&mut value);
    Ok(value)
}

/// Returns the field that identifies the entries of a list, as in strategic merge patches.
pub(crate) fn key_of(list: &str) -> Option<&'static str> {
    match list {
        "containers" | "initContainers" | "volumes" | "env" => Some("name"),
        "volumeMounts" => Some("mountPath"),
        _ => None,
    }
}

/// Returns the name of an entry in any list, also in one that [`key_of`] does not know.
pub(crate) fn entry_name(entry: &Json) -> Option<&str> {
    // One volume can have several mounts.
    entry["mountPath"].as_str().or_else(|| entry["name"].as_str())
}

/// Returns whether two values have the same meaning.
pub(crate) fn is_equivalent(a: &Json, b: &Json) -> bool {
    contains(a, b) && contains(b, a)
}

/// Returns whether `whole` has all values of `part`.
fn contains(whole: &Json, part: &Json) -> bool {
    match (whole, part) {
        (Json::Object(whole), Json::Object(part)) => {
            part.iter().all(|(key, part)| whole.get(key).is_some_and(|whole| contains(whole, part)))
        }
        (Json::Array(whole), Json::Array(part)) => {
            whole.len() == part.len() && whole.iter().zip(part).all(|(a, b)| contains(a, b))
        }
        _ => is_same_scalar(whole, part),
    }
}

/// Returns whether `whole` has all values of `part`, except for zero values, which can be omitted.
pub(crate) fn is_part_of(part: &Json, whole: Option<&Json>) -> bool {
    match (part, whole) {
        (Json::Object(part), Some(Json::Object(whole))) => {
            part.iter().all(|(key, part)| is_part_of(part, whole.get(key)))
        }
        (Json::Array(part), Some(Json::Array(whole))) => {
            part.len() == whole.len() && part.iter().zip(whole).all(|(a, b)| is_part_of(a, Some(b)))
        }
        (_, Some(whole)) => is_same_scalar(whole, part),
        (_, None) => *part == false || *part == 0 || *part == "",
    }
}

/// kubeadm writes `5m` as `5m0s`, and `1024Mi` as `1Gi`.
fn is_same_scalar(a: &Json, b: &Json) -> bool {
    let text = |value: &Json| value.as_str().map_or_else(|| value.to_string(), str::to_owned);
    let duration = |value: &Json| value.as_str()?.parse::<SignedDuration>().ok();
    let amount = |value: &Json| quantity::thousandths(&text(value)).filter(|n| *n < i64::MAX);
    a == b
        || a.is_number() && b.is_number() && a.as_f64() == b.as_f64()
        || duration(a).is_some_and(|a| Some(a) == duration(b))
        || (a.is_string() || b.is_string()) && amount(a).is_some_and(|a| Some(a) == amount(b))
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn files_are_read_as_people_save_them() {
        let text = "\u{feff}---\r\nmaxPods: 110\r\nbase: &b {cpu: 1}\r\nreserved: {<<: *b}\r\nmaxPods: 250\r\n---\r\n";
        let read = read(text).expect("a document");
        assert_eq!((&read["maxPods"], &read["reserved"]), (&json!(250), &json!({"cpu": 1})));
    }
}
