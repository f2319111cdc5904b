//! The filter `k8s_config_resource_name`: the name of a ConfigMap or Secret with a hash of its
//! content.

use sha2::{Digest, Sha256};

use crate::template::python::call::{Call, Plugin};
use crate::template::{TemplateError, Value, to_json};

pub(super) const FILTERS: &[Plugin] =
    &[Plugin::new("k8s_config_resource_name", &["resource"], config_resource_name)];

fn config_resource_name(call: &mut Call) -> Result<Value, TemplateError> {
    hashed_name(&to_json(call.value()?)?).map(Value::from)
}

/// Returns the name of a ConfigMap or Secret with the hash of its content.
pub fn hashed_name(resource: &serde_json::Value) -> Result<String, TemplateError> {
    let text = |path: &str| resource.pointer(path).and_then(|value| value.as_str());
    let name = text("/metadata/name").ok_or_else(|| {
        TemplateError::new("resource must have a metadata.name key to generate a resource name")
    })?;
    let kind = text("/kind").unwrap_or_default();
    let data = resource.get("data").cloned().unwrap_or_else(|| "".into());
    // The same JSON as kubectl: the keys in this order, and those of the data sorted.
    let mut marshalled =
        format!("{{\"data\":{},\"kind\":{},\"name\":{}", sorted(&data), quoted(kind), quoted(name));
    match kind {
        "ConfigMap" => {}
        "Secret" => {
            let kind = quoted(text("/type").unwrap_or_default());
            marshalled.push_str(&format!(",\"type\":{kind}"));
        }
        _ => return Err(TemplateError::new("the resource must be a ConfigMap or a Secret")),
    }
    marshalled.push('}');
    let digest = Sha256::digest(marshalled.as_bytes());
    let digits: String = digest.iter().take(5).map(|byte| format!("{byte:02x}")).collect();
    // Digits that cannot be confused with others or form words.
    let safe = digits.chars().map(|digit| match digit {
        '0' => 'g',
        '1' => 'h',
        '3' => 'k',
        'a' => 'm',
        'e' => 't',
        other => other,
    });
    Ok(format!("{name}-{}", safe.collect::<String>()))
}

/// Formats JSON without spaces, with sorted keys and in ASCII.
fn sorted(json: &serde_json::Value) -> String {
    match json {
        serde_json::Value::Object(entries) => {
            let mut entries: Vec<_> = entries.iter().collect();
            entries.sort_by_key(|(key, _)| key.as_str());
            let entries =
                entries.iter().map(|(key, value)| format!("{}:{}", quoted(key), sorted(value)));
            format!("{{{}}}", entries.collect::<Vec<_>>().join(","))
        }
        serde_json::Value::String(text) => quoted(text),
        other => other.to_string(),
    }
}

fn quoted(text: &str) -> String {
    let mut out = String::new();
    for character in serde_json::Value::from(text).to_string().chars() {
        if character.is_ascii() {
            out.push(character);
        } else {
            let mut units = [0; 2];
            for unit in character.encode_utf16(&mut units) {
                out.push_str(&format!("\\u{unit:04x}"));
            }
        }
    }
    out
}
