//! Templates of HTML and XML documents.

use minijinja::{Environment, Value, escape_formatter};

/// Returns an environment whose templates write only characters that XML and HTML allow. The name of a
/// template selects its escaping.
pub fn environment() -> Environment<'static> {
    let mut environment = Environment::new();
    environment.set_formatter(|out, state, value| {
        match value.as_str().filter(|text| text.contains(is_forbidden)) {
            Some(text) => escape_formatter(out, state, &Value::from(allowed(text))),
            None => escape_formatter(out, state, value),
        }
    });
    environment
}

/// Removes colours, and replaces the remaining characters that the documents cannot contain.
fn allowed(text: &str) -> String {
    console::strip_ansi_codes(text).replace(is_forbidden, "\u{fffd}")
}

fn is_forbidden(character: char) -> bool {
    !matches!(character, '\t' | '\n' | '\r' | ' '..='\u{7e}' | '\u{a0}'..='\u{fffd}' | '\u{10000}'..)
}
