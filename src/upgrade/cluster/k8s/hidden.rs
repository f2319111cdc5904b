//! The argument `hidden_fields`.

use serde_json::Value as Json;

use kup_host::module_utils::args::TextList;

/// Removes fields such as `spec.ports[0].name` or `metadata.annotations[example.org/key]`, and what they leave empty.
pub(super) fn without(mut object: Json, fields: &TextList) -> Json {
    for field in &fields.0 {
        remove(&mut object, field);
    }
    object
}

/// Returns true if the field was the last one in `value`.
fn remove(value: &mut Json, field: &str) -> bool {
    let (key, rest) = match field.strip_prefix('[') {
        Some(inner) => inner.split_once(']').unwrap_or((inner, "")),
        None => field.split_at(field.find(['.', '[']).unwrap_or(field.len())),
    };
    let goes = |child: &mut Json| rest.is_empty() || remove(child, rest.trim_start_matches('.'));

    match (value, key.parse::<usize>()) {
        (Json::Object(entries), _) => {
            entries.get_mut(key).is_some_and(goes)
                && entries.shift_remove(key).is_some()
                && entries.is_empty()
        }
        (Json::Array(items), Ok(index)) => {
            let is_removed = items.get_mut(index).is_some_and(goes);
            if is_removed {
                items.remove(index);
            }
            is_removed && items.is_empty()
        }
        _ => false,
    }
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn fields_are_found_by_key_and_index() {
        let object = json!({"a": {"x.io/y": 1}, "b": [{"c": 1, "d": 2}, 3], "e": {}});
        let fields = ["a[x.io/y]", "b[0].c", "b[1]", "b[7]", "e.f"].map(str::to_owned);
        assert_eq!(without(object, &TextList(fields.into())), json!({"b": [{"d": 2}], "e": {}}));
    }
}
