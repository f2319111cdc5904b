//! YAML for other programs. kubectl, helm and Ansible read YAML 1.1, in which `no` is a boolean and
//! `1_000` a number.

use serde::Serialize;
use serde_yaml::{Error, Value};

/// Words that readers of YAML take for a boolean, null, a merge or a default.
const WORDS: [&str; 12] =
    ["y", "n", "yes", "no", "on", "off", "true", "false", "null", "~", "=", "<<"];

/// Line breaks that some readers normalize, and others do not know.
const BREAKS: [char; 4] = ['\r', '\u{85}', '\u{2028}', '\u{2029}'];

/// Character around the numbers that stand for [`Scalars`] until the text is complete.
const MARK: char = '\u{e000}';

/// Formats a value so that every reader of YAML finds the same strings and numbers in it.
///
/// # Errors
/// Fails if YAML cannot represent the value.
pub fn to_string(value: &(impl Serialize + ?Sized)) -> Result<String, Error> {
    let mut value = serde_yaml::to_value(value)?;
    let mut scalars = Scalars::default();
    scalars.take_from(&mut value);
    let text = serde_yaml::to_string(&value)?;
    let parts = text.split(MARK).enumerate().map(|(index, part)| match part.parse::<usize>() {
        Ok(number) if index % 2 == 1 => scalars.0.get(number).map_or(part, String::as_str),
        _ => part,
    });
    Ok(parts.collect())
}

/// Scalars in the form in which they are written, because `serde_yaml` would write them in one that not
/// all readers understand alike.
#[derive(Default)]
struct Scalars(Vec<String>);

impl Scalars {
    fn take_from(&mut self, value: &mut Value) {
        match value {
            Value::String(text) if is_ambiguous(text) => *value = self.add(quoted(text)),
            Value::Number(number) if number.is_f64() => {
                if let Some(text) = with_exponent(&number.to_string()) {
                    *value = self.add(text);
                }
            }
            Value::Sequence(items) => items.iter_mut().for_each(|item| self.take_from(item)),
            Value::Mapping(entries) => {
                let all = std::mem::take(entries).into_iter().map(|(mut key, mut item)| {
                    self.take_from(&mut key);
                    self.take_from(&mut item);
                    (key, item)
                });
                *entries = all.collect();
            }
            Value::Tagged(tagged) => self.take_from(&mut tagged.value),
            _ => {}
        }
    }

    fn add(&mut self, scalar: String) -> Value {
        self.0.push(scalar);
        Value::String(format!("{MARK}{}{MARK}", self.0.len() - 1))
    }
}

/// Returns whether some readers would find another value in the string if it had no quotes.
fn is_ambiguous(text: &str) -> bool {
    WORDS.iter().any(|word| word.eq_ignore_ascii_case(text))
        || is_like_number(text)
        || text.contains(MARK)
        || text.contains(BREAKS)
}

/// Returns whether the string looks like a number or a date to some readers: `1_000`, `0o7`, `1:30`, `.5e3`.
fn is_like_number(text: &str) -> bool {
    let text = text.strip_prefix(['+', '-']).unwrap_or(text);
    if !text.starts_with(|first: char| first.is_ascii_digit() || matches!(first, '.' | '_')) {
        return false;
    }
    let digits = text.replace('_', "");
    let begins =
        |word: &str| digits.get(..word.len()).is_some_and(|start| start.eq_ignore_ascii_case(word));
    let is_sexagesimal = || {
        digits.contains(':') && digits.chars().all(|c| c.is_ascii_digit() || matches!(c, ':' | '.'))
    };
    let is_date = || {
        let (year, rest) = digits.split_once('-').unwrap_or_default();
        year.len() == 4
            && year.bytes().all(|byte| byte.is_ascii_digit())
            && rest.starts_with(|first: char| first.is_ascii_digit())
    };
    digits.parse::<f64>().is_ok()
        || ["0x", "0o", "0b", ".inf", ".nan"].into_iter().any(begins)
        || is_sexagesimal()
        || is_date()
}

/// Formats a value as JSON that readers of YAML 1.1 accept too, without changes to its strings.
pub fn to_json(value: &serde_json::Value) -> String {
    let text = value.to_string();
    if !text.contains(needs_escape) {
        return text;
    }
    let mut out = String::with_capacity(text.len());
    text.chars().for_each(|character| push_escaped(&mut out, character));
    out
}

/// Returns whether YAML 1.1 does not allow the character in a quoted string, or takes it for a line break.
fn needs_escape(character: char) -> bool {
    !matches!(character,
        ' '..='~' | '\u{a0}'..='\u{2027}' | '\u{202a}'..='\u{d7ff}' | '\u{e000}'..='\u{fefe}'
        | '\u{ff00}'..='\u{fffd}' | '\u{10000}'..)
}

fn push_escaped(out: &mut String, character: char) {
    match needs_escape(character) {
        true => out.push_str(&format!("\\u{:04x}", u32::from(character))),
        false => out.push(character),
    }
}

fn quoted(text: &str) -> String {
    let mut out = String::from('"');
    for character in text.chars() {
        match character {
            '"' | '\\' => out.extend(['\\', character]),
            '\n' => out.push_str("\\n"),
            '\r' => out.push_str("\\r"),
            '\t' => out.push_str("\\t"),
            other => push_escaped(&mut out, other),
        }
    }
    out.push('"');
    out
}

/// Returns `1.0e+21` for `1e21`, which YAML 1.1 takes for a string; None for a number without exponent.
fn with_exponent(number: &str) -> Option<String> {
    let (digits, exponent) = number.split_once('e')?;
    let point = if digits.contains('.') { "" } else { ".0" };
    let sign = if exponent.starts_with('-') { "" } else { "+" };
    Some(format!("{digits}{point}e{sign}{exponent}"))
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;
    use serde_json::{Value as Json, json};

    use super::*;

    #[test]
    fn string_is_quoted_when_a_reader_takes_it_for_something_else() {
        for text in [
            "no",
            "Off",
            "y",
            "N",
            "null",
            "~",
            "=",
            "<<",
            "1_000",
            "+_1",
            "0o7",
            "0X1F",
            "0777",
            "089",
            "1:30",
            "190:20:30.5",
            ".5e3",
            "1e3",
            "1.",
            "-.Inf",
            "2026-01-01",
            "2026-1-1T1:02:03Z",
        ] {
            let written = to_string(&json!({ "a": text })).expect("YAML");
            assert_eq!(written, format!("a: \"{text}\"\n"));
        }
        for text in
            ["plain", "nobody", "1.20.2", "10.0.0.1", "v1", "5m", "12d", ".", "a:b", "Infinity"]
        {
            assert_eq!(to_string(&json!({ "a": text })).expect("YAML"), format!("a: {text}\n"));
        }
    }

    #[test]
    fn keys_and_numbers_keep_their_types() {
        let value = json!({"on": 1, "off": [1.5, 1e21, 1.5e-7], "text": "a\r\nb\u{2028}", "lines": "a\nb\n"});
        assert_eq!(
            to_string(&value).expect("YAML"),
            "\"on\": 1\n\"off\":\n- 1.5\n- 1.0e+21\n- 1.5e-7\ntext: \"a\\r\\nb\\u2028\"\nlines: |\n  a\n  b\n"
        );
    }

    #[test]
    fn json_has_no_characters_that_yaml_reads_differently() {
        let value = json!({"a": "b\u{85}c\u{2028}\u{7f}\u{feff}ü\n"});
        assert_eq!(to_json(&value), r#"{"a":"b\u0085c\u2028\u007f\ufeffü\n"}"#);
        assert_eq!(serde_json::from_str::<Json>(&to_json(&value)).expect("JSON"), value);
    }

    proptest! {
        #[test]
        fn any_text_is_read_again(key in any::<String>(), texts in prop::collection::vec("\\PC*|[ -~\n\r\t]*|[yn0-9.:_+e-]{1,6}", 0..4)) {
            let value = json!({key: texts, "more": {"\u{e000}0\u{e000}": "no"}});
            let text = to_string(&value).expect("YAML");
            prop_assert_eq!(serde_yaml::from_str::<Json>(&text).expect("YAML"), value);
        }
    }
}
