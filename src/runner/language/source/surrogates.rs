//! Surrogate pairs. JSON writes a character above U+FFFF as two escapes, `\ud83d\ude00`, and YAML
//! as one, `\U0001f600`.

use std::sync::LazyLock;

use regex::{Captures, Regex};

/// Error of the parser for an escape that is half of a surrogate pair.
pub(super) const ERROR: &str = "invalid Unicode character escape code";

static QUOTED: LazyLock<Option<Regex>> =
    LazyLock::new(|| Regex::new(r#"(?s)^"(?:[^"\\]|\\.)*""#).ok());
/// An escaped backslash, which does not escape what follows it, or a surrogate pair.
static PAIR: LazyLock<Option<Regex>> =
    LazyLock::new(|| Regex::new(r"(?i)\\\\|\\u(d[89ab][0-9a-f]{2})\\u(d[c-f][0-9a-f]{2})").ok());

/// Replaces the surrogate pairs in the double-quoted string that starts at this byte with YAML
/// escapes. Returns `None` if there are none.
pub(super) fn joined(text: &str, start: usize) -> Option<String> {
    let (before, rest) = text.split_at_checked(start)?;
    let quoted = QUOTED.as_ref()?.find(rest)?.as_str();
    let written = PAIR.as_ref()?.replace_all(quoted, |found: &Captures<'_>| {
        character(found).map_or_else(|| found[0].to_owned(), |c| format!("\\U{:08x}", u32::from(c)))
    });
    (written != quoted).then(|| [before, &written, &rest[quoted.len()..]].concat())
}

fn character(found: &Captures<'_>) -> Option<char> {
    let unit = |half| u16::from_str_radix(found.get(half)?.as_str(), 16).ok();
    char::decode_utf16([unit(1)?, unit(2)?]).next()?.ok()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn surrogate_pairs_are_joined_in_one_string() {
        let text = r#"a: ["\ud83d\ude00 \uD83D\uDE01", '\ud83d\ude00']"#;
        assert_eq!(
            joined(text, 4).as_deref(),
            Some(r#"a: ["\U0001f600 \U0001f601", '\ud83d\ude00']"#)
        );
    }

    #[test]
    fn single_surrogates_and_escaped_backslashes_are_unchanged() {
        for text in [r#""\ud83d x""#, r#""\ude00\ud83d""#, r#""\\ud83d\\ude00""#, "'a'"] {
            assert_eq!(joined(text, 0), None, "{text}");
        }
    }
}
