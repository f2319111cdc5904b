//! Flags of the kubelet and of the control plane's components.

use std::collections::{BTreeMap, BTreeSet};
use std::ops::Range;

use serde_json::{Map, Value as Json, json};

/// Fields of a container that make up its command line.
pub(crate) const COMMAND_LISTS: [&str; 2] = ["command", "args"];

/// Flags with a list whose order does not matter. Repeated, they add to it.
const SETS: [&str; 6] = [
    "controllers",
    "disable-admission-plugins",
    "disabled-metrics",
    "enable-admission-plugins",
    "feature-gates",
    "runtime-config",
];
/// Flags with an ordered list. Repeated, they add to it.
const LISTS: [&str; 16] = [
    "api-audiences",
    "authorization-mode",
    "cors-allowed-origins",
    "emulated-version",
    "etcd-servers",
    "etcd-servers-overrides",
    "kubelet-preferred-address-types",
    "oidc-signing-algs",
    "requestheader-allowed-names",
    "requestheader-extra-headers-prefix",
    "requestheader-group-headers",
    "requestheader-uid-headers",
    "requestheader-username-headers",
    "strict-transport-security-directives",
    "tls-cipher-suites",
    "watch-cache-sizes",
];
/// Flags of which each occurrence counts. Of all others, the last one does.
const REPEATED: [&str; 4] = [
    "oidc-required-claim",
    "service-account-issuer",
    "service-account-key-file",
    "tls-sni-cert-key",
];

fn is_list(name: &str) -> bool {
    SETS.contains(&name) || LISTS.contains(&name)
}

/// One occurrence of a flag: `--name=value`, `--name value`, or `--name`, whose value is `true`.
#[derive(Debug, PartialEq)]
pub struct Occurrence<'a> {
    /// Name without the dashes.
    pub name: &'a str,
    pub value: &'a str,
    /// Positions of its words in the command line.
    pub positions: Range<usize>,
}

/// Returns the flags of a command line in their order.
pub fn occurrences(words: &[String]) -> Vec<Occurrence<'_>> {
    let mut found = Vec::new();
    for (position, word) in words.iter().enumerate().filter(|(_, word)| word.starts_with('-')) {
        let flag = word.trim_start_matches('-');
        let next = words.get(position + 1).filter(|next| !next.starts_with('-'));
        let (name, value, length) = match (flag.split_once('='), next) {
            (Some((name, value)), _) => (name, value, 1),
            (None, Some(value)) => (flag, value.as_str(), 2),
            (None, None) => (flag, "true", 1),
        };
        found.push(Occurrence { name, value, positions: position..position + length });
    }
    found
}

/// Splits a command line into its other words, and the values of each flag.
pub(crate) fn parse(words: &[String]) -> (Vec<String>, Map<String, Json>) {
    let mut flags = Map::new();
    for Occurrence { name, value, .. } in occurrences(words) {
        let mut all: Vec<_> = flags.get(name).into_iter().flat_map(values).collect();
        all.push(value);
        let all = if is_list(name) { json!([all.join(",")]) } else { json!(all) };
        flags.insert(name.to_owned(), all);
    }

    (without(words, |_| true), flags)
}

/// Returns the last value of a flag in a command line.
pub(crate) fn last_value<'a>(words: &'a [String], name: &str) -> Option<&'a str> {
    occurrences(words).into_iter().rfind(|flag| flag.name == name).map(|flag| flag.value)
}

/// Returns a command line without the flags of some names, and without their values.
pub fn without(words: &[String], is_removed: impl Fn(&str) -> bool) -> Vec<String> {
    let mut rest = words.to_vec();
    for flag in occurrences(words).into_iter().rev().filter(|flag| is_removed(flag.name)) {
        rest.drain(flag.positions);
    }
    rest
}

/// Returns the command line of a container.
pub fn command_line(container: &Json) -> Vec<String> {
    COMMAND_LISTS.iter().flat_map(|list| words(&container[list])).collect()
}

/// Returns the words of a container's `command` or `args`.
pub(crate) fn words(list: &Json) -> Vec<String> {
    let entries = list.as_array().into_iter().flatten();
    entries.map(|word| word.as_str().map_or_else(|| word.to_string(), str::to_owned)).collect()
}

/// Removes the flags of some names from a container's `command` or `args`, and returns their words.
pub(crate) fn take(list: &mut Json, is_taken: impl Fn(&str) -> bool) -> Vec<Json> {
    let words = words(list);
    let Some(list) = list.as_array_mut() else { return Vec::new() };

    let mut taken = Vec::new();
    for flag in occurrences(&words).into_iter().rev().filter(|flag| is_taken(flag.name)) {
        taken.splice(..0, list.drain(flag.positions));
    }
    taken
}

/// Returns the value of each occurrence of a flag.
pub fn values(flag: &Json) -> impl Iterator<Item = &str> {
    flag.as_array().into_iter().flatten().filter_map(Json::as_str)
}

fn items(flag: &Json) -> impl Iterator<Item = &str> {
    values(flag).flat_map(|value| value.split(','))
}

/// Returns the feature gates in a flag, each with its last value.
fn gates(flag: &Json) -> BTreeMap<&str, &str> {
    items(flag).map(|gate| gate.split_once('=').unwrap_or((gate, ""))).collect()
}

/// Returns whether a flag with the values `found` has the effect of one with the values `wanted`.
pub(crate) fn is_in_effect(name: &str, wanted: &Json, found: &Json) -> bool {
    if name == "feature-gates" {
        return gates(wanted) == gates(found);
    }
    if SETS.contains(&name) {
        return items(wanted).collect::<BTreeSet<_>>() == items(found).collect();
    }
    let [wanted, found] = [wanted, found].map(|flag| values(flag).collect::<Vec<_>>());
    if REPEATED.contains(&name) { wanted == found } else { found.ends_with(&wanted) }
}

/// Returns the values of a flag that follow its default and override it.
pub(crate) fn after(name: &str, flag: &Json, default: &Json) -> Option<Json> {
    let rest = flag.as_array()?.strip_prefix(default.as_array()?.as_slice())?;
    (!rest.is_empty() && !REPEATED.contains(&name)).then(|| json!(rest))
}

/// Returns the values to append to a command line that has `found`, for the effect of `wanted`.
pub(crate) fn missing(name: &str, wanted: &Json, found: Option<&Json>) -> Vec<String> {
    let found = found.unwrap_or(&Json::Null);
    if is_list(name) {
        let missing = items(wanted).filter(|item| items(found).all(|known| known != *item));
        let missing = missing.collect::<Vec<_>>().join(",");
        return Vec::from_iter(Some(missing).filter(|missing| !missing.is_empty()));
    }
    let [wanted, found] = [wanted, found].map(|flag| values(flag).collect::<Vec<_>>());
    let rest = wanted.strip_prefix(found.as_slice()).unwrap_or(&wanted);
    rest.iter().map(|value| (*value).to_owned()).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Returns whether appending the missing values to `found` has the effect of `wanted`.
    fn can_append(name: &str, found: &[&str], wanted: &[&str]) -> bool {
        let flag = |values: &[String]| {
            let words: Vec<_> = values.iter().map(|value| format!("--{name}={value}")).collect();
            parse(&words).1.remove(name).expect("the flag")
        };
        let owned = |values: &[&str]| values.iter().map(|v| (*v).to_owned()).collect::<Vec<_>>();
        let (found, wanted) = (owned(found), flag(&owned(wanted)));
        let appended = [found.clone(), missing(name, &wanted, Some(&flag(&found)))].concat();
        is_in_effect(name, &wanted, &flag(&appended))
    }

    #[test]
    fn later_flag_replaces_a_value_but_adds_to_a_list() {
        assert!(can_append("bind-address", &["127.0.0.1"], &["0.0.0.0"]));
        assert!(can_append("enable-admission-plugins", &["A"], &["B,A"]));
        assert!(!can_append("enable-admission-plugins", &["A"], &["B"]));
        assert!(can_append("feature-gates", &["A=true"], &["A=false,B=true"]));
        assert!(can_append("authorization-mode", &["Node,RBAC"], &["Node,RBAC,Webhook"]));
        assert!(!can_append("authorization-mode", &["Node,RBAC"], &["Webhook,Node,RBAC"]));
        assert!(can_append("service-account-issuer", &["a"], &["a", "b"]));
        assert!(!can_append("service-account-issuer", &["a"], &["b"]));
    }

    #[test]
    fn flags_are_taken_with_their_values_in_each_notation() {
        let mut list = json!(["etcd", "--a", "1", "--b", "2", "--a=3", "other", "-a", "--c"]);

        let taken = take(&mut list, |name| name == "a");

        assert_eq!(taken, ["--a", "1", "--a=3", "-a"]);
        assert_eq!(list, json!(["etcd", "--b", "2", "other", "--c"]));
    }
}
