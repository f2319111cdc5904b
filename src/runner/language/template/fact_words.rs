//! Words such as `no` in the variables of `set_fact`.
//!
//! ansible-core 2.18 makes booleans of them. Later versions keep the strings, and refuse conditions whose result is a
//! string. Here they stay strings, with a mark by which they can become booleans where only 2.18 has an answer.

use super::Value;

/// Marks a boolean word, so that `boolean` recognises it.
pub fn mark(value: Value) -> Value {
    match word(&value) {
        Some((text, _)) => Value::from_safe_string(text.to_owned()),
        None => value,
    }
}

/// Returns whether a value is a word from `set_fact`.
pub(super) fn is_marked(value: &Value) -> bool {
    value.is_safe() && word(value).is_some()
}

/// Returns the boolean that ansible-core 2.18 makes of a marked word, and other values unchanged.
pub(super) fn boolean(value: Value) -> Value {
    match word(&value) {
        Some((_, meaning)) if value.is_safe() => Value::from(meaning),
        _ => value,
    }
}

/// Returns a boolean word and its meaning.
pub fn word(value: &Value) -> Option<(&str, bool)> {
    let text = value.as_str()?;
    let is = |words: [&str; 2]| words.iter().any(|word| word.eq_ignore_ascii_case(text));
    (is(["true", "yes"]) || is(["false", "no"])).then(|| (text, is(["true", "yes"])))
}
