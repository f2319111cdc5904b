//! Custom statistics that `set_stats` collects for the run or for a host.

use serde_json::{Map, Value as Json, json};

use crate::events::{CustomStats, RUN};
use crate::template;

/// Adds the `ansible_stats` of a result.
pub(super) fn add_result(stats: &mut CustomStats, host: &str, result: &Map<String, Json>) {
    let Some(ansible_stats) = result.get("ansible_stats") else { return };
    let Some(Json::Object(data)) = ansible_stats.get("data") else { return };
    let is = |key: &str| ansible_stats.get(key).and_then(Json::as_bool).unwrap_or(false);
    let own = stats.entry(if is("per_host") { host } else { RUN }.to_owned()).or_default();
    for (name, value) in data {
        match own.get_mut(name) {
            Some(known) if is("aggregate") => add(known, value),
            _ => {
                own.insert(name.clone(), value.clone());
            }
        }
    }
}

/// Adds up numbers, concatenates strings and lists, and merges mappings. Other types stay
/// unchanged.
fn add(known: &mut Json, value: &Json) {
    match (&mut *known, value) {
        (Json::Number(a), Json::Number(b)) => match (a.as_i64(), b.as_i64()) {
            (Some(a), Some(b)) => *known = json!(a.saturating_add(b)),
            _ => {
                if let (Some(a), Some(b)) = (a.as_f64(), b.as_f64()) {
                    *known = json!(a + b);
                }
            }
        },
        (Json::String(a), Json::String(b)) => a.push_str(b),
        (Json::Array(a), Json::Array(b)) => a.extend(b.iter().cloned()),
        (Json::Object(_), Json::Object(_)) => template::merge_json(known, value.clone()),
        _ => {}
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn set_stats(stats: &mut CustomStats, data: Json, per_host: bool, aggregate: bool) {
        let result =
            json!({"ansible_stats": {"data": data, "per_host": per_host, "aggregate": aggregate}});
        add_result(stats, "h", result.as_object().expect("a map"));
    }

    #[test]
    fn custom_stats_are_added_up() {
        let mut stats = CustomStats::default();
        set_stats(&mut stats, json!({"n": 10, "t": "a", "l": [1], "m": {"a": 1}}), false, true);
        set_stats(&mut stats, json!({"n": 15, "t": "b", "l": [2], "m": {"b": 1}}), false, true);
        set_stats(&mut stats, json!({"n": "x"}), false, true);
        let run = json!({"n": 25, "t": "ab", "l": [1, 2], "m": {"a": 1, "b": 1}});
        assert_eq!(Json::Object(stats[RUN].clone()), run);
    }

    #[test]
    fn custom_stats_are_replaced_without_aggregate() {
        let mut stats = CustomStats::default();
        set_stats(&mut stats, json!({"n": 1}), true, false);
        set_stats(&mut stats, json!({"n": 2}), true, false);
        assert_eq!(Json::Object(stats["h"].clone()), json!({"n": 2}));
        assert!(!stats.contains_key(RUN));
    }
}
