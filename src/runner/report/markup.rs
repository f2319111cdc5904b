//! Templates of HTML and XML documents.

use minijinja::{Environment, Value, escape_formatter};

use crate::terminal::disguises;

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
    let is_invalid = matches!(character, '\u{fffe}' | '\u{ffff}');
    is_invalid || disguises(character) && !matches!(character, '\t' | '\n' | '\r')
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn text_cannot_reverse_what_follows_it() {
        let values = minijinja::context! { text => "a\u{202e}b\u{1b}[31m<\nש" };
        let page = environment().render_named_str("plan.html", "{{ text }}", values);
        assert_eq!(page.expect("a page"), "a\u{fffd}b&lt;\nש");
    }
}
