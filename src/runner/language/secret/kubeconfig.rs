//! The lines of a kubeconfig that are not secret. They also occur in ordinary messages, as `name: kubernetes` does.

/// Keys whose values are names, addresses, paths and switches. Any other line counts as secret.
const PUBLIC: [&str; 19] = [
    "apiVersion",
    "certificate-authority",
    "client-certificate",
    "client-key",
    "cluster",
    "current-context",
    "disable-compression",
    "insecure-skip-tls-verify",
    "interactiveMode",
    "kind",
    "name",
    "namespace",
    "preferences",
    "provideClusterInfo",
    "provider",
    "server",
    "tls-server-name",
    "tokenFile",
    "user",
];

/// Returns the key and the value of a line of YAML or JSON.
fn entry(line: &str) -> Option<(&str, &str)> {
    let (key, value) = line.split_once(':')?;
    Some((key.trim_matches([' ', '-', '"']), value.trim()))
}

pub(super) fn is_kubeconfig(text: &str) -> bool {
    let has = |wanted: &str| text.lines().filter_map(entry).any(|(key, _)| key == wanted);
    has("clusters") && has("cluster")
}

pub(super) fn is_public(line: &str) -> bool {
    entry(line).is_some_and(|(key, value)| {
        // A mapping in one line can have a token, and an address a password.
        let has_entries = value != "{}" && value.contains([' ', '{', '[']);
        let has_login = value.contains("://") && value.contains(['@', '?']);
        PUBLIC.contains(&key) && !has_entries && !has_login
    })
}
