//! Secret values, such as passwords and decrypted vault contents, and their removal from texts.

mod forms;
mod kubeconfig;
mod names;
mod suspects;

use std::borrow::Cow;
use std::collections::HashSet;
use std::fmt;
use std::ops::Range;
use std::sync::{Mutex, OnceLock, PoisonError};

use serde::{Deserialize, Serialize};

pub use names::{may_be_secret, sounds_secret};
pub use suspects::{name_of_entry, suspect, suspect_parts};

/// Length of the shortest secret that is searched within a text.
const SHORTEST: usize = 4;
/// Length from which a line of a secret is searched by itself. Shorter lines may also occur in harmless output.
const LONG_LINE: usize = 16;
/// Layers of base64 that are searched. A kubeconfig that `slurp` has read has its key in two.
const LAYERS: u8 = 3;
/// Replaces a secret, as in Ansible.
const MASK: &str = "********";

/// A string that is hidden in `Debug` output. Only [`Secret::expose`] returns it, at the point of
/// use.
#[derive(Clone, PartialEq, Eq, Hash, Serialize, Deserialize)]
#[serde(transparent)]
pub struct Secret(String);

impl Secret {
    pub fn new(text: impl Into<String>) -> Self {
        let text = text.into();
        remember_lines(&text);
        Self(text)
    }

    pub fn expose(&self) -> &str {
        &self.0
    }
}

impl fmt::Debug for Secret {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("Secret(***)")
    }
}

/// All secrets seen by this process, so that data written to disk (the journal) can be checked for
/// them.
static KNOWN: OnceLock<Mutex<HashSet<String>>> = OnceLock::new();

fn known() -> std::sync::MutexGuard<'static, HashSet<String>> {
    KNOWN.get_or_init(Mutex::default).lock().unwrap_or_else(PoisonError::into_inner)
}

fn remember(text: &str) {
    let text = text.trim();
    if !text.is_empty() && !known().contains(text) {
        known().insert(text.to_owned());
    }
}

/// Remembers the string and its long lines, because output is recorded line by line.
fn remember_lines(text: &str) {
    remember(text);
    long_lines(text).for_each(remember);
}

/// Returns the lines of a secret that are searched by themselves.
fn long_lines(text: &str) -> impl Iterator<Item = &str> {
    let is_kubeconfig = kubeconfig::is_kubeconfig(text);
    let lines = text.lines().map(str::trim).filter(|line| line.len() >= LONG_LINE);
    lines.filter(move |line| !(is_kubeconfig && kubeconfig::is_public(line)))
}

/// Remembers all values in a file that was encrypted as a whole.
pub fn remember_values(text: &str) {
    fn leaves(value: &serde_yaml::Value) {
        match value {
            serde_yaml::Value::String(text) => remember_lines(text),
            serde_yaml::Value::Number(number) => remember(&number.to_string()),
            serde_yaml::Value::Sequence(items) => items.iter().for_each(leaves),
            serde_yaml::Value::Mapping(entries) => entries.values().for_each(leaves),
            serde_yaml::Value::Tagged(tagged) => leaves(&tagged.value),
            _ => {}
        }
    }
    remember(text);
    match serde_yaml::from_str(text) {
        Ok(value) => leaves(&value),
        Err(_) => text.lines().for_each(remember),
    }
}

/// Returns true if the text is a known secret, or contains one that is at least four bytes long.
pub fn is_known_in(text: &str) -> bool {
    let known = known();
    known.contains(text.trim())
        || known.iter().any(|secret| secret.len() >= SHORTEST && text.contains(secret.as_str()))
}

/// The secrets that are searched in a text.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Search {
    /// Known secrets, private keys and tokens, also in base64.
    Certain,
    /// Also values that have appeared under the name of a secret.
    Probable,
}

/// Replaces the secrets in a text with asterisks.
pub fn mask(text: &str, search: Search) -> Cow<'_, str> {
    let mut places = places(text, search, LAYERS);
    if places.is_empty() {
        return Cow::Borrowed(text);
    }
    places.sort_unstable_by_key(|place| place.start);

    let mut masked = String::new();
    let mut done = 0;
    for place in places {
        if place.start >= done {
            masked.push_str(&text[done..place.start]);
            masked.push_str(MASK);
        }
        done = done.max(place.end);
    }
    Cow::Owned(masked + &text[done..])
}

fn places(text: &str, search: Search, layers: u8) -> Vec<Range<usize>> {
    if text.len() < SHORTEST {
        return Vec::new();
    }
    let mut found = occurrences(text, known().iter());
    found.extend(forms::credentials(text));
    if search == Search::Probable {
        found.extend(suspects::places(text));
        found.extend(forms::assignments(text));
    }

    if let Some(layers) = layers.checked_sub(1) {
        let encoded = forms::encoded(text).into_iter();
        let secret = encoded.filter(|(_, decoded)| !places(decoded, search, layers).is_empty());
        found.extend(secret.map(|(place, _)| place));
    }
    found
}

fn occurrences<'a>(text: &str, secrets: impl Iterator<Item = &'a String>) -> Vec<Range<usize>> {
    let secrets = secrets.filter(|secret| (SHORTEST..=text.len()).contains(&secret.len()));
    let matches = secrets.flat_map(|secret| text.match_indices(secret.as_str()));
    matches.map(|(start, secret)| start..start + secret.len()).collect()
}

#[cfg(test)]
mod tests {
    use base64::Engine;
    use base64::engine::general_purpose::STANDARD;
    use serde_json::json;

    use super::*;

    const KEY: &str = "-----BEGIN EC PRIVATE KEY-----\nMHcCAQEEIK3\n-----END EC PRIVATE KEY-----";

    fn wrapped(text: &str) -> String {
        let code = STANDARD.encode(text);
        let lines: Vec<_> = code.as_bytes().chunks(76).map(String::from_utf8_lossy).collect();
        lines.join("\n")
    }

    #[test]
    fn secrets_are_masked_in_each_encoding() {
        suspect_parts("database", &json!({"user": "shop", "password": "maß-of-the-test"}));
        let certificate_key = "0123456789abcdef".repeat(4);
        let secrets = [
            ("", KEY),
            ("kubeadm join --token ", "abcdef.0123456789abcdef"),
            ("[upload-certs] Using certificate key:\n", &certificate_key),
            ("Bearer ", "eyJhbGciOi.eyJzdWIi.c2ln"),
            ("mysql -p", "maß-of-the-test"),
            ("DB_PASSWORD=", "never-named"),
            ("login --client-secret ", "never-named"),
            ("{\"access_token\": \"", "never-named"),
        ];

        for (before, secret) in secrets {
            let text = format!("ö {before}{secret} ü");
            assert_eq!(mask(&text, Search::Probable), format!("ö {before}{MASK} ü"));

            let once = STANDARD.encode(&text);
            let twice = wrapped(&format!("users:\n- user:\n    client-data: {once}\n"));
            for code in [once, twice, wrapped(&text)] {
                for line in [format!("data: {code}"), json!(format!("data:\n{code}")).to_string()] {
                    let masked = mask(&line, Search::Probable);
                    assert!(masked.contains(MASK) && masked.len() < 24, "{text}: {masked}");
                }
            }
        }
    }

    #[test]
    fn similar_texts_are_kept() {
        suspect_parts("use_token", &json!("true"));
        suspect_parts("ansible_env", &json!({"PWD": "/root"}));
        let certificate = STANDARD.encode("-----BEGIN CERTIFICATE-----\nMIIB\n");
        for text in [
            "node worker.mycompanyexample.com is ready: true, in /root",
            "--authorization-mode=Node,RBAC --tls-private-key-file=tls.key",
            "--enable-bootstrap-token-auth=true --token-ttl 1800s",
            "secretName: registry\nPasswordAuthentication: false",
            "image@sha256:0123456789abcdef0123456789abcdef0123456789abcdef0123456789abcdef",
            &certificate,
        ] {
            assert_eq!(mask(text, Search::Probable), text);
        }
    }

    #[test]
    fn ordinary_word_as_password_is_only_probable() {
        suspect_parts("grafana_password", &json!("dashboard"));

        assert_eq!(mask("pod dashboard", Search::Certain), "pod dashboard");
        assert_eq!(mask("pod dashboard", Search::Probable), "pod ********");
    }
}
