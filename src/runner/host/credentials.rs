//! Passwords and tokens in URLs, which must not reach any output.

use std::borrow::Cow;
use std::sync::{PoisonError, RwLock};

use serde_json::Value as Json;

/// Replaces a password, as in Ansible.
const HIDDEN: &str = "********";
/// Minimum length of a user name that is taken for a token: `https://TOKEN@github.com`.
const TOKEN: usize = 20;

/// Maximum length of a URL in bytes.
const LONGEST: usize = 4096;

/// Addresses that are secret as a whole, such as those of webhooks.
static ADDRESSES: RwLock<Vec<String>> = RwLock::new(Vec::new());

/// Remembers the address of a service whose path or query contains a token.
pub fn remember_address(url: &str) {
    let url = without_passwords(url);
    let mut known = ADDRESSES.write().unwrap_or_else(PoisonError::into_inner);
    if path_of(&url).is_some_and(|path| path < url.len()) && !known.iter().any(|one| *one == url) {
        known.push(url.into_owned());
    }
}

/// Returns the offset of the path of a URL.
fn path_of(url: &str) -> Option<usize> {
    let start = url.find("://")? + 3;
    Some(url[start..].find(['/', '?', '#']).map_or(url.len(), |length| start + length))
}

/// Returns the text without the passwords of its URLs, and without the tokens of known addresses.
pub fn hide(text: &str) -> Cow<'_, str> {
    let text = without_passwords(text);
    if !text.contains("://") {
        return text;
    }
    let known = ADDRESSES.read().unwrap_or_else(PoisonError::into_inner);
    known.iter().fold(text, |text, url| match path_of(url) {
        Some(path) if text.contains(url.as_str()) => {
            Cow::Owned(text.replace(url.as_str(), &format!("{}/{HIDDEN}", &url[..path])))
        }
        _ => text,
    })
}

fn without_passwords(text: &str) -> Cow<'_, str> {
    let mut secrets = Vec::new();
    let mut searched = 0;
    while let Some(length) = text[searched..].find("://") {
        let start = searched + length + 3;
        let longest = (text.len() - start).min(LONGEST);
        let length = (0..=longest).rfind(|length| text.is_char_boundary(start + length));
        let rest = &text[start..start + length.unwrap_or_default()];
        let password = secret_in(rest);
        let end = password.map_or(0, |(_, end)| end);
        let found = password.into_iter().chain(tokens_in(url_in(rest, end), end));
        secrets.extend(found.map(|(from, to)| (start + from, start + to)));
        searched = start + end;
    }
    secrets.retain(|(from, to)| &text[*from..*to] != HIDDEN);
    // A URL may contain others.
    secrets.sort_unstable();
    if secrets.is_empty() {
        return Cow::Borrowed(text);
    }
    let mut shown = String::new();
    let mut done = 0;
    for (from, to) in secrets {
        if from >= done {
            shown.push_str(&text[done..from]);
            shown.push_str(HIDDEN);
        }
        done = done.max(to);
    }
    Cow::Owned(shown + &text[done..])
}

/// Returns a URL without its scheme. `from` is the end of its password, which may contain any character.
fn url_in(rest: &str, from: usize) -> &str {
    let ends = |c: char| c.is_whitespace() || matches!(c, '"' | '\'' | '<' | '>' | '`');
    &rest[..rest[from..].find(ends).map_or(rest.len(), |length| from + length)]
}

/// Returns the ranges of tokens in the query of a URL, which begins after its password: `?token=…`, `&sig=…`.
fn tokens_in(url: &str, password: usize) -> impl Iterator<Item = (usize, usize)> {
    const NAMES: [&str; 5] = ["auth", "key", "pw", "pwd", "sig"];
    const PARTS: [&str; 6] = ["api_key", "apikey", "passw", "secret", "signature", "token"];
    let query = url[password..].find('?').map(|length| password + length + 1);
    let start = query.unwrap_or(url.len());
    let query = url[start..].split('#').next().unwrap_or_default();
    let mut next = start;
    query.split('&').filter_map(move |pair| {
        let from = next;
        next += pair.len() + 1;
        let (name, value) = pair.split_once('=').filter(|(_, value)| !value.is_empty())?;
        let name = name.to_ascii_lowercase();
        let is_secret = NAMES.contains(&&*name) || PARTS.iter().any(|part| name.contains(part));
        is_secret.then(|| (from + pair.len() - value.len(), from + pair.len()))
    })
}

/// Returns the range of the password, or of a token that is the user name, in what follows `://`.
fn secret_in(rest: &str) -> Option<(usize, usize)> {
    let url = url_in(rest, 0);
    let authority = &url[..url.find(['/', '?', '#']).unwrap_or(url.len())];
    let end = authority.rfind('@').or_else(|| end_of_unencoded(url, authority))?;
    if url[end..].starts_with("@sha256:") {
        // An image: `docker-pullable://nginx:1.29@sha256:…`.
        return None;
    }
    let start = match rest[..end].split_once(':') {
        // Tokens are also passed as the user name, with any password.
        Some((user, _)) if user.len() < TOKEN => user.len() + 1,
        None if end < TOKEN => return None,
        _ => 0,
    };
    (start < end).then_some((start, end))
}

/// Returns the end of a password that contains characters which a URL must encode. What follows the colon
/// is then not a port.
fn end_of_unencoded(url: &str, authority: &str) -> Option<usize> {
    let (_, port) = authority.split_once(':').filter(|_| !authority.starts_with('['))?;
    if port.bytes().all(|byte| byte.is_ascii_digit()) {
        return None;
    }
    url.rfind('@')
}

/// Returns a URL without its user and password.
pub fn without_user(url: &str) -> Cow<'_, str> {
    let parts = url.split_once("://").and_then(|(scheme, rest)| {
        let at = rest.split('/').next()?.rfind('@')?;
        Some(format!("{scheme}://{}", &rest[at + 1..]))
    });
    parts.map_or(Cow::Borrowed(url), Cow::Owned)
}

/// Removes the passwords of URLs from all strings and keys of a value; returns true if there were any.
pub fn hide_in(value: &mut Json) -> bool {
    match value {
        Json::String(text) => hide_in_text(text),
        Json::Array(items) => items.iter_mut().fold(false, |found, item| hide_in(item) | found),
        Json::Object(entries) => {
            let mut found = entries.values_mut().fold(false, |found, item| hide_in(item) | found);
            if entries.keys().any(|key| matches!(hide(key), Cow::Owned(_))) {
                let all = std::mem::take(entries).into_iter();
                *entries = all.map(|(key, item)| (hide(&key).into_owned(), item)).collect();
                found = true;
            }
            found
        }
        _ => false,
    }
}

/// Removes the passwords of URLs from a text; returns true if there were any.
pub fn hide_in_text(text: &mut String) -> bool {
    let Cow::Owned(shown) = hide(text) else { return false };
    *text = shown;
    true
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn password_of_url_is_hidden() {
        for (text, shown) in [
            ("http://u:pw@h/x", "http://u:********@h/x"),
            ("GET 'https://u:p%40w@h:80': no", "GET 'https://u:********@h:80': no"),
            ("http://u:p@w@h/a@b", "http://u:********@h/a@b"),
            ("http://:pw@h", "http://:********@h"),
            ("a://b:c@d,e://f:g@h i://j", "a://b:********@d,e://f:********@h i://j"),
            ("http://u:p/w?x@h/", "http://u:********@h/"),
            ("http://h/a?b=c&token=x%20y&d=e#f", "http://h/a?b=c&token=********&d=e#f"),
            ("http://h/?a=http://u:p@h&token=x", "http://h/?a=http://u:********@h&token=********"),
            ("http://h/?token=http://u:p@h", "http://h/?token=********"),
            ("'https://u:p@h/?X-Sig=1&sig=x' y", "'https://u:********@h/?X-Sig=1&sig=********' y"),
            ("https://ghp_0123456789abcdef@github.com/a", "https://********@github.com/a"),
            (
                "https://ghp_0123456789abcdef:x-oauth-basic@github.com",
                "https://********@github.com",
            ),
        ] {
            assert_eq!(hide(text), shown);
            assert_eq!(hide(shown), shown, "it is hidden once");
        }
    }

    #[test]
    fn url_without_password_remains() {
        for text in [
            "plain",
            "http://h:80/a@b",
            "http://[::1]:80/@",
            "ssh://git@h/x",
            "http://h: me@h",
            "://",
            "a://:@h",
            "file:///a:b@c",
            "docker://sha256:0a me@h",
            "docker-pullable://nginx:1@sha256:0a",
            "http://h/?a=b&key=",
        ] {
            assert!(matches!(hide(text), Cow::Borrowed(_)), "{text}");
        }
    }

    #[test]
    fn secret_address_is_hidden_without_its_host() {
        remember_address("https://hooks.test/services/T0/secret?x=1");
        remember_address("https://plain.test");
        let text = "cannot reach https://hooks.test/services/T0/secret?x=1 or https://plain.test/a";
        assert_eq!(hide(text), "cannot reach https://hooks.test/******** or https://plain.test/a");
    }

    #[test]
    fn values_and_keys_are_searched() {
        let mut value = json!({"a": ["http://u:pw@h"], "http://u:pw@h": 1, "b": 2});
        assert!(hide_in(&mut value));
        assert_eq!(value, json!({"a": ["http://u:********@h"], "http://u:********@h": 1, "b": 2}));
        assert!(!hide_in(&mut value));
    }
}
