//! Removal of secrets from data for the journal.

use std::borrow::Cow;

use serde_json::{Map, Value as Json};

use crate::secret::{self, Search, may_be_secret, sounds_secret};
use kup_host::credentials;

const HIDDEN: &str = "(secret)";
const LAST_APPLIED: &str = "kubectl.kubernetes.io/last-applied-configuration";
/// Key of a result with the name of the variable that has the item of the loop.
const LOOP_VARIABLE: &str = "ansible_loop_var";
/// Form in which an encrypted variable is converted to JSON.
const ENCRYPTED: &str = "<vault>";

/// Removes secrets, passwords in URLs, the data of Kubernetes Secrets, and items with the names of secrets; returns true
/// if something was removed.
pub fn scrub(value: &mut Json, search: Search) -> bool {
    match value {
        Json::String(text) => hide(text, search),
        Json::Array(items) => {
            items.iter_mut().fold(false, |found, item| scrub(item, search) | found)
        }
        Json::Object(entries) => scrub_map(entries, search),
        _ => false,
    }
}

fn hide(text: &mut String, search: Search) -> bool {
    if secret::is_known_in(text) || has_private_key(text) {
        *text = HIDDEN.to_owned();
        return true;
    }
    let has_url = credentials::hide_in_text(text);
    let Cow::Owned(masked) = secret::mask(text, search) else { return has_url };
    *text = masked;
    true
}

fn scrub_map(entries: &mut Map<String, Json>, search: Search) -> bool {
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
    let mut removed = Vec::new();
    for (key, value) in entries.iter_mut() {
        let is_named = item.as_ref() == Some(key) && hide_named(value);
        if scrub(value, search) || is_named {
            found = true;
            // A secret of several lines cannot be recognized in each of them.
            removed.push(format!("{key}_lines"));
        }
        if secret::is_known_in(key) {
            removed.push(key.clone());
        }
    }
    for key in removed {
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
                || scrub(&mut value, Search::Probable);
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
        assert!(scrub(&mut value, Search::Certain));
        assert_eq!(value, json!({"a": [HIDDEN, 1], "b": "plain"}));
        assert!(!scrub(&mut json!({"b": "plain"}), Search::Certain));
    }

    #[test]
    fn only_the_credentials_of_a_kubeconfig_are_hidden() {
        let secret_lines = [
            "client-key-data: a2V5LW9mLXRoZS1qb3VybmFs",
            "user: {token: word-of-the-journal}",
            "server: https://me:word@journal.example",
        ];
        let kubeconfig = "clusters:\n- cluster:\n    server: https://192.0.2.1:6443\n  name: kubernetes\nusers:\n- name: kubernetes-admin\n";
        let _secret = Secret::new(format!("{kubeconfig}{}\n", secret_lines.join("\n")));
        let _other = Secret::new("name: word-of-another-file\nkind: list\n");

        for text in [
            "the lookup of a name: kubernetes.default.svc.cluster.local at 10.96.0.10: no answer",
            "cannot reach the server: https://192.0.2.1:6443",
        ] {
            assert!(!scrub(&mut json!(text), Search::Probable), "{text}");
        }
        for line in secret_lines.into_iter().chain(["name: word-of-another-file"]) {
            assert!(secret::is_known_in(&format!("error in {line}")), "{line}");
        }
    }

    #[test]
    fn data_of_kubernetes_secrets_is_removed() {
        let mut value = json!({"resources": [{"kind": "Secret", "data": {"a": "eA=="}}]});
        assert!(scrub(&mut value, Search::Certain));
        assert_eq!(value, json!({"resources": [{"kind": "Secret"}]}));
        let applied = json!({LAST_APPLIED: "{\"data\": {\"a\": \"eA==\"}}", "b": "c"});
        let mut value = json!({"kind": "Secret", "metadata": {"annotations": applied}});
        assert!(scrub(&mut value, Search::Certain));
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
    fn item_with_secret_name_is_hidden() {
        let mut item = json!({"ansible_loop_var": "one", "one": {"name": "a", "password": "b"}});
        assert!(scrub(&mut item, Search::Certain));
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
