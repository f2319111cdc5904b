//! Formats values and splits texts as Python does.

use serde_json::Value as Json;

/// Formats a value like Python's `str(value)`.
pub fn text(value: &Json) -> String {
    match value {
        Json::String(text) => text.clone(),
        other => repr(other),
    }
}

/// Formats a value like Python's `repr(value)`.
fn repr(value: &Json) -> String {
    match value {
        Json::Null => "None".to_owned(),
        Json::Bool(true) => "True".to_owned(),
        Json::Bool(false) => "False".to_owned(),
        Json::Number(number) => match number.as_f64().filter(|_| number.is_f64()) {
            Some(fraction) => float(fraction),
            None => number.to_string(),
        },
        Json::String(text) => quoted(text),
        Json::Array(items) => {
            let items: Vec<String> = items.iter().map(repr).collect();
            format!("[{}]", items.join(", "))
        }
        Json::Object(entries) => {
            let entry =
                |(key, value): (&String, &Json)| format!("{}: {}", quoted(key), repr(value));
            let entries: Vec<String> = entries.iter().map(entry).collect();
            format!("{{{}}}", entries.join(", "))
        }
    }
}

/// Formats a string like Python's `repr`.
pub fn quoted(text: &str) -> String {
    let quote = if text.contains('\'') && !text.contains('"') { '"' } else { '\'' };
    let mut out = String::with_capacity(text.len() + 2);
    out.push(quote);
    for character in text.chars() {
        match character {
            '\\' => out.push_str("\\\\"),
            '\n' => out.push_str("\\n"),
            '\r' => out.push_str("\\r"),
            '\t' => out.push_str("\\t"),
            _ if character == quote => {
                out.push('\\');
                out.push(character);
            }
            _ if character.is_control() => out.push_str(&format!("\\x{:02x}", character as u32)),
            _ => out.push(character),
        }
    }
    out.push(quote);
    out
}

/// Formats a float like Python's `repr`: the shortest digits, with an exponent where Python uses
/// one.
pub fn float(number: f64) -> String {
    if number.is_nan() {
        return "nan".to_owned();
    }
    if number.is_infinite() {
        return if number > 0.0 { "inf" } else { "-inf" }.to_owned();
    }
    let scientific = format!("{number:e}");
    let (digits, exponent) = scientific.split_once('e').unwrap_or((&scientific, "0"));
    let exponent: i32 = exponent.parse().unwrap_or_default();
    if (-4..16).contains(&exponent) {
        let plain = number.to_string();
        return if plain.contains('.') { plain } else { plain + ".0" };
    }
    let sign = if exponent < 0 { '-' } else { '+' };
    format!("{digits}e{sign}{:02}", exponent.abs())
}

/// Splits a text like Python's `str.splitlines()`.
pub fn lines(mut text: &str) -> impl Iterator<Item = &str> {
    const ENDS: [char; 10] =
        ['\n', '\r', '\x0b', '\x0c', '\x1c', '\x1d', '\x1e', '\u{85}', '\u{2028}', '\u{2029}'];
    std::iter::from_fn(move || {
        if text.is_empty() {
            return None;
        }
        let (line, rest) = text.split_at(text.find(ENDS).unwrap_or(text.len()));
        text = rest.strip_prefix("\r\n").or_else(|| rest.strip_prefix(ENDS)).unwrap_or(rest);
        Some(line)
    })
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::{lines, text};

    #[test]
    fn lines_end_where_python_ends_them() {
        let split = |text| lines(text).collect::<Vec<_>>();
        assert_eq!(split("a\rb\r\n\nc\x0cd\u{2028}e\r"), ["a", "b", "", "c", "d", "e"]);
        assert_eq!(split("a\r\r\nb"), ["a", "", "b"]);
        assert!(split("").is_empty());
    }

    #[test]
    fn text_formats_lists_like_python() {
        let value = json!(["it's", 1, 1.0, true, null, {"a": "b"}]);
        assert_eq!(text(&value), r#"["it's", 1, 1.0, True, None, {'a': 'b'}]"#);
        assert_eq!(text(&json!("plain")), "plain");
    }
}
