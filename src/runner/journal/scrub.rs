//! Removal of secrets from data for the journal.

use serde_json::{Map, Value as Json};

use crate::secret;
use kup_host::{boolean, credentials};

const HIDDEN: &str = "(secret)";
const LAST_APPLIED: &str = "kubectl.kubernetes.io/last-applied-configuration";
/// Keys of a result that repeat the arguments of its task. Later tasks do not need them.
const ECHOES: [&str; 2] = ["cmd", "invocation"];
/// Key of a result with the name of the variable that has the item of the loop.
const LOOP_VARIABLE: &str = "ansible_loop_var";
/// Form in which an encrypted variable is converted to JSON.
const ENCRYPTED: &str = "<vault>";

/// Removes known secrets, passwords in URLs, private keys, the data of Kubernetes Secrets, and arguments and
/// items with the names of secrets; returns true if something was removed that later tasks may need.
pub fn scrub(value: &mut Json) -> bool {
    match value {
        Json::String(text) => hide(text),
        Json::Array(items) => items.iter_mut().fold(false, |found, item| scrub(item) | found),
        Json::Object(entries) => scrub_map(entries),
        _ => false,
    }
}

fn hide(text: &mut String) -> bool {
    if secret::is_known_in(text) || has_private_key(text) {
        *text = HIDDEN.to_owned();
        return true;
    }
    credentials::hide_in_text(text)
}

fn scrub_map(entries: &mut Map<String, Json>) -> bool {
    let mut found = false;
    if entries.get("kind").and_then(Json::as_str) == Some("Secret") {
        for key in ["data", "stringData"] {
            found |= entries.shift_remove(key).is_some();
        }
        // kubectl stores a copy of the whole object in this annotation.
        let annotations = entries.get_mut("metadata").and_then(|meta| meta.get_mut("annotations"));
        if let Some(Json::Object(annotations)) = annotations {
            found |= annotations.shift_remove(LAST_APPLIED).is_some();
        }
    }
    let item = entries.get(LOOP_VARIABLE).and_then(Json::as_str).map(str::to_owned);
    for (key, value) in entries.iter_mut() {
        let is_echo = ECHOES.contains(&key.as_str());
        let is_named = (is_echo || item.as_ref() == Some(key)) && hide_named(value);
        found |= (scrub(value) || is_named) && !is_echo;
    }
    let secret_keys: Vec<_> =
        entries.keys().filter(|key| secret::is_known_in(key)).cloned().collect();
    for key in secret_keys {
        found |= entries.shift_remove(&key).is_some();
    }
    found
}

/// Replaces the values that have the name of a secret; returns true if there were any.
fn hide_named(value: &mut Json) -> bool {
    match value {
        Json::Object(entries) => entries.iter_mut().fold(false, |found, (name, value)| {
            let is_secret = sounds_secret(name) && may_be_secret(value);
            if is_secret {
                *value = HIDDEN.into();
            }
            is_secret || hide_named(value) || found
        }),
        Json::Array(items) => items.iter_mut().fold(false, |found, item| hide_named(item) | found),
        _ => false,
    }
}

/// Splits extra variables into those that can be stored and the names of secret ones.
pub fn scrubbed_variables(variables: Map<String, Json>) -> (Map<String, Json>, Vec<String>) {
    let mut withheld = Vec::new();
    let kept = variables
        .into_iter()
        .filter_map(|(name, mut value)| {
            let is_secret = sounds_secret(&name) && may_be_secret(&value)
                || looks_secret(&value)
                || name == "notifications" && has_webhook(&value)
                || hide_named(&mut value)
                || scrub(&mut value);
            if is_secret {
                withheld.push(name);
                return None;
            }
            Some((name, value))
        })
        .collect();
    (kept, withheld)
}

/// Returns whether a list of receivers has an address, whose path is usually a token.
fn has_webhook(receivers: &Json) -> bool {
    receivers.as_array().into_iter().flatten().any(|receiver| receiver.get("url").is_some())
}

/// Returns false for values that only say whether something is used.
fn may_be_secret(value: &Json) -> bool {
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

/// Returns whether a variable or argument with this name usually holds a secret: `db_password`, `chatWebhook`,
/// `access_key`, but not `author`, `password_length` or `secret_name`.
fn sounds_secret(name: &str) -> bool {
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
    const KEYS: [&str; 9] = [
        "access",
        "account",
        "api",
        "auth",
        "encryption",
        "master",
        "private",
        "shared",
        "signing",
    ];
    /// Last words of names for something about a secret.
    const ABOUT: [&str; 28] = [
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
        "length",
        "max",
        "method",
        "min",
        "mode",
        "name",
        "names",
        "path",
        "policy",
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

/// Returns whether a value has the form of a secret, whatever its name is.
fn looks_secret(value: &Json) -> bool {
    match value {
        Json::String(text) => text == ENCRYPTED || is_token(text) || is_webhook(text),
        Json::Array(items) => items.iter().any(looks_secret),
        Json::Object(entries) => entries.values().any(looks_secret),
        _ => false,
    }
}

fn has_private_key(text: &str) -> bool {
    text.contains("PRIVATE KEY-----")
}

/// Recognizes the value of an `Authorization` header, JSON web tokens, and tokens of GitHub, GitLab and Slack.
fn is_token(text: &str) -> bool {
    const SCHEMES: [&str; 3] = ["basic", "bearer", "token"];
    const PREFIXES: [&str; 8] =
        ["ghp_", "gho_", "ghs_", "github_pat_", "glpat-", "xoxb-", "xoxp-", "hvs."];
    let scheme = text.trim().split_once(' ').filter(|(_, rest)| !rest.trim().contains(' '));
    scheme.is_some_and(|(word, _)| SCHEMES.iter().any(|scheme| scheme.eq_ignore_ascii_case(word)))
        || PREFIXES.iter().any(|prefix| text.trim().starts_with(prefix))
        || text.trim().starts_with("eyJ") && text.matches('.').count() == 2
}

/// Recognizes the address of a webhook, whose path is secret.
fn is_webhook(text: &str) -> bool {
    let address = text.split_once("://").map(|(_, address)| address.to_lowercase());
    address.is_some_and(|address| {
        address.starts_with("hooks.") || address.contains("webhook") || address.contains("/hooks/")
    })
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;
    use crate::secret::Secret;

    #[test]
    fn strings_with_secrets_are_hidden_at_any_depth() {
        let _secret = Secret::new("hunter2-of-the-journal");
        let mut value = json!({"a": ["x hunter2-of-the-journal y", 1], "b": "plain"});
        assert!(scrub(&mut value));
        assert_eq!(value, json!({"a": [HIDDEN, 1], "b": "plain"}));
        assert!(!scrub(&mut json!({"b": "plain"})));
    }

    #[test]
    fn data_of_kubernetes_secrets_is_removed() {
        let mut value = json!({"resources": [{"kind": "Secret", "data": {"a": "eA=="}}]});
        assert!(scrub(&mut value));
        assert_eq!(value, json!({"resources": [{"kind": "Secret"}]}));
        let applied = json!({LAST_APPLIED: "{\"data\": {\"a\": \"eA==\"}}", "b": "c"});
        let mut value = json!({"kind": "Secret", "metadata": {"annotations": applied}});
        assert!(scrub(&mut value));
        assert_eq!(value["metadata"]["annotations"], json!({"b": "c"}));
    }

    #[test]
    fn variables_with_secret_names_are_withheld() {
        let given = json!({"version": "1.21", "db_password": "x", "login": {"token": "y"}});
        let (kept, withheld) = scrubbed_variables(given.as_object().cloned().unwrap());
        assert_eq!(Json::Object(kept), json!({"version": "1.21"}));
        assert_eq!(withheld, ["db_password", "login"]);
    }

    #[test]
    fn variables_are_withheld_by_name_and_by_look() {
        let is_withheld = |name: &str, value: Json| {
            !scrubbed_variables(Map::from_iter([(name.to_owned(), value)])).1.is_empty()
        };
        for name in [
            "pwd",
            "db_pw",
            "dbpass",
            "rootPassword",
            "auth",
            "basic_auth",
            "access_key",
            "api_keys",
            "bearer",
            "chat_webhook",
            "responses",
            "TOKEN",
            "client-secret",
            "passphrase",
        ] {
            assert!(is_withheld(name, json!("x")), "{name}");
        }
        for name in [
            "author",
            "authority",
            "password_length",
            "passive",
            "bypass",
            "secret_name",
            "token_ttl",
            "key",
            "public_key",
            "monkey",
            "keystone",
            "auth_method",
            "compass",
            "kube_version",
        ] {
            assert!(!is_withheld(name, json!("x")), "{name}");
        }
        for value in [
            "https://hooks.slack.com/services/T/B/x",
            "https://u:pw@host/",
            "https://host/?access_token=x",
            "Bearer abc",
            "glpat-x",
            "eyJhbGciOi.eyJzdWIi.c2ln",
            "<vault>",
            "-----BEGIN PRIVATE KEY-----\nx",
        ] {
            assert!(
                is_withheld("a", json!(value)) && is_withheld("a", json!([{ "b": value }])),
                "{value}"
            );
        }
        for value in ["https://host/a?b=c", "token of a user", "v1.2.3", "yes"] {
            assert!(!is_withheld("a", json!(value)), "{value}");
        }
        assert!(!is_withheld("use_auth", json!("true")) && !is_withheld("token", json!(false)));
    }

    #[test]
    fn arguments_are_hidden_and_the_result_is_not_withheld() {
        let arguments = json!({"url": "http://u:pw@h", "url_password": "pw", "responses": {"PIN": "1"}, "a": "b"});
        let mut result =
            json!({"rc": 0, "cmd": "curl http://u:pw@h", "invocation": {"module_args": arguments}});
        assert!(!scrub(&mut result));
        let arguments = json!({"url": "http://u:********@h", "url_password": HIDDEN, "responses": HIDDEN, "a": "b"});
        assert_eq!(
            result,
            json!({"rc": 0, "cmd": "curl http://u:********@h", "invocation": {"module_args": arguments}})
        );
        let mut item = json!({"ansible_loop_var": "one", "one": {"name": "a", "password": "b"}});
        assert!(scrub(&mut item));
        assert_eq!(item["one"], json!({"name": "a", "password": HIDDEN}));
    }

    #[test]
    fn address_of_a_webhook_is_withheld() {
        let withheld = |receiver: Json| {
            scrubbed_variables(Map::from_iter([("notifications".to_owned(), json!([receiver]))])).1
        };

        assert_eq!(withheld(json!({"url": "http://127.0.0.1/services/a"})), ["notifications"]);
        assert_eq!(withheld(json!({"command": "cat"})), [""; 0]);
    }
}
