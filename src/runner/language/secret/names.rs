//! Names of variables and arguments that hold secrets.

use serde_json::Value as Json;

use kup_host::boolean;

/// Returns whether a variable or argument with this name usually holds a secret: `db_password`, `chatWebhook`,
/// `access_key`, but not `author`, `password_length` or `secret_name`.
pub fn sounds_secret(name: &str) -> bool {
    const WORDS: [&str; 12] = [
        "auth",
        "authorization",
        "bearer",
        "cred",
        "creds",
        "jwt",
        "otp",
        "pass",
        "pw",
        "pwd",
        // The answers of the module `expect`, which mostly are passwords.
        "responses",
        "passphrase",
    ];
    const PARTS: [&str; 9] = [
        "password",
        "passwd",
        "secret",
        "token",
        "credential",
        "webhook",
        "apikey",
        "accesskey",
        "privatekey",
    ];
    const KEYS: [&str; 11] = [
        "access",
        "account",
        "api",
        "auth",
        "cert",
        "certificate",
        "encryption",
        "master",
        "private",
        "shared",
        "signing",
    ];
    /// Last words of names for something about a secret.
    const ABOUT: [&str; 31] = [
        "age",
        "algorithm",
        "count",
        "days",
        "dir",
        "directory",
        "enabled",
        "expires",
        "expiry",
        "file",
        "host",
        "length",
        "max",
        "method",
        "min",
        "mode",
        "name",
        "names",
        "namespace",
        "path",
        "policy",
        "port",
        "required",
        "seconds",
        "size",
        "timeout",
        "ttl",
        "type",
        "user",
        "username",
        "version",
    ];
    let words = words(name);
    if words.last().is_some_and(|last| ABOUT.contains(&last.as_str())) {
        return false;
    }
    let is_secret = |word: &str| {
        WORDS.contains(&word)
            || PARTS.iter().any(|part| word.contains(part))
            || word.ends_with("pwd")
            || word.ends_with("pass") && !word.ends_with("bypass") && !word.ends_with("compass")
    };
    words.iter().any(|word| is_secret(word))
        || words.windows(2).any(|pair| {
            matches!(pair, [kind, key] if KEYS.contains(&kind.as_str()) && key.starts_with("key"))
        })
}

/// Splits `db_password`, `db-password` and `dbPassword` into lowercase words.
fn words(name: &str) -> Vec<String> {
    let mut words = vec![String::new()];
    let mut before = ' ';
    for character in name.chars() {
        if !character.is_alphanumeric() || before.is_lowercase() && character.is_uppercase() {
            words.push(String::new());
        }
        if character.is_alphanumeric() {
            words.last_mut().into_iter().for_each(|word| word.extend(character.to_lowercase()));
        }
        before = character;
    }
    words.retain(|word| !word.is_empty());
    words
}

/// Returns whether all entries of a mapping with this name are secrets, whatever their own names are.
pub(super) fn is_collection(name: &str) -> bool {
    const PLURALS: [&str; 3] = ["passwords", "secrets", "tokens"];
    words(name).last().is_some_and(|last| PLURALS.contains(&last.as_str()))
        && !name.contains("Pull")
}

/// Returns whether a text can be a password or a token, and is not a switch, a path or a reference to a variable.
pub(super) fn can_be_password(text: &str) -> bool {
    text.len() >= super::SHORTEST
        && !text.starts_with(['/', '$', '{', '<', '(', '*'])
        && boolean::parse(text).is_none()
        && !["none", "null"].contains(&text.to_ascii_lowercase().as_str())
}

/// Returns false for values that only say whether something is used.
pub fn may_be_secret(value: &Json) -> bool {
    match value {
        Json::Null | Json::Bool(_) => false,
        Json::String(text) => {
            !text.is_empty() && (text.len() == 1 || boolean::parse(text).is_none())
        }
        Json::Array(items) => !items.is_empty(),
        Json::Object(entries) => !entries.is_empty(),
        Json::Number(_) => true,
    }
}
