//! Forms by which secrets are recognized in a text.

use std::ops::Range;
use std::sync::LazyLock;

use base64::Engine;
use base64::engine::general_purpose::STANDARD_NO_PAD;
use regex::bytes::Regex;

use super::names::{can_be_password, sounds_secret};

fn regex(pattern: &str) -> Regex {
    Regex::new(&format!("(?-u){pattern}")).expect("the pattern is a valid constant")
}

/// Returns the places of private keys, of kubeadm's tokens and certificate keys, and of JSON web tokens.
pub(super) fn credentials(text: &str) -> Vec<Range<usize>> {
    static FORMS: LazyLock<Regex> = LazyLock::new(|| {
        regex(concat!(
            r"(-----BEGIN [A-Z ]*PRIVATE KEY-----(?s:.*?)(?:PRIVATE KEY-----|\z))",
            // A token is not a part of a host's name.
            r"|(?:\A|\\n|[^\w.-])([a-z0-9]{6}\.[a-z0-9]{16})(?:\z|[^\w.-]|\.\s|\.\z)",
            r"|(?i:certificate.?key)(?:\W|\\n){1,8}([0-9a-f]{64})",
            r"|(eyJ[\w-]+\.eyJ[\w-]+\.[\w-]+)",
        ))
    });

    let mut found = Vec::new();
    let mut start = 0;
    while let Some(groups) = FORMS.captures_at(text.as_bytes(), start) {
        let Some(secret) = groups.iter().skip(1).flatten().next() else { break };
        start = secret.end();
        found.push(secret.range());
    }
    found
}

/// Returns the places of the values in `password=VALUE`, `"token": "VALUE"` and `--password VALUE`.
pub(super) fn assignments(text: &str) -> Vec<Range<usize>> {
    static FORM: LazyLock<Regex> = LazyLock::new(|| {
        let name = r"[\w-]*(?i:pass|pw|secret|token|key)[\w-]*";
        let value = r#"(?:\\?["'])?([^\s"'\\]+)"#;
        regex(&format!(r#"(?:--({name})(?: +|", ")|({name})(?:\\?["'])? *[=:] *){value}"#))
    });

    let values = FORM.captures_iter(text.as_bytes()).filter_map(|groups| {
        let name = text.get(groups.get(1).or_else(|| groups.get(2))?.range())?;
        let place = groups.get(3)?.range();
        let value = text.get(place.clone())?;
        (sounds_secret(name) && can_be_password(value) && !value.starts_with("--")).then_some(place)
    });
    values.collect()
}

/// Returns the places of base64 that encodes a text, each with that text.
pub(super) fn encoded(text: &str) -> Vec<(Range<usize>, String)> {
    // `base64` breaks its lines after 76 characters, and `openssl` after 64.
    static FORM: LazyLock<Regex> = LazyLock::new(|| {
        regex(r"(?:\\n)?((?:[A-Za-z0-9+/]{64,76}(?:\r?\n|\\n))*[A-Za-z0-9+/]{2,})=*")
    });
    /// Characters that encode the shortest secret.
    const SHORTEST: usize = 6;

    let texts = FORM.captures_iter(text.as_bytes()).filter_map(|groups| {
        let place = groups.get(1).filter(|code| code.len() >= SHORTEST)?.range();
        Some((place.clone(), decode(text.get(place)?)?))
    });
    texts.collect()
}

fn decode(code: &str) -> Option<String> {
    let code = code.replace("\\n", "").replace(['\r', '\n'], "");
    // The end may be cut off, or be a word of the next line.
    let bytes = STANDARD_NO_PAD.decode(&code);
    let bytes = bytes.or_else(|_| STANDARD_NO_PAD.decode(&code[..code.len() / 4 * 4])).ok()?;

    let is_text = |byte: &u8| byte.is_ascii_graphic() || byte.is_ascii_whitespace();
    let text = String::from_utf8_lossy(&bytes);
    (std::str::from_utf8(&bytes).is_ok() || bytes.iter().take(16).all(is_text))
        .then(|| text.into_owned())
}
