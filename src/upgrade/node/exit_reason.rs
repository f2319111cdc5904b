//! The reason in the messages of a program that has ended.

use std::sync::LazyLock;

use regex::Regex;
use serde_json::Value as Json;

use crate::partial;

/// Maximum length of a reason in characters.
const LENGTH: usize = 600;

partial::structs! {
    struct EtcdMessage {
        level: String,
        msg: String,
        error: Option<String>,
    }
}

/// Returns the line that says why a program has ended, without its time and place in the source.
pub(crate) fn find(text: &str) -> String {
    let lines = || text.lines().map(str::trim).filter(|line| !line.is_empty());
    // Help about all flags can follow the error.
    let reason = lines()
        .rev()
        .find_map(error)
        .or_else(|| lines().next_back().map(plain))
        .unwrap_or_else(|| "it ended without a message".to_owned());
    reason.chars().take(LENGTH).collect()
}

/// Returns the error in a line, if it has one.
fn error(line: &str) -> Option<String> {
    static FIELD: LazyLock<Regex> =
        LazyLock::new(|| Regex::new(r#"\berr="((?:[^"\\]|\\.)*)""#).expect("a valid pattern"));
    if let Some(error) = line.strip_prefix("Error: ").or_else(|| line.strip_prefix("error: ")) {
        return Some(error.to_owned());
    }
    if line.starts_with("flag provided but not defined") || line.starts_with("panic: ") {
        return Some(line.to_owned());
    }
    // Messages of etcd are JSON.
    if let Ok(entry @ Json::Object(_)) = serde_json::from_str(line) {
        let EtcdMessage { level, msg, error } = partial::from_json(&entry);
        let is_last = level == "fatal" || level == "panic";
        return is_last.then(|| error.map(|error| format!("{msg}: {error}")).unwrap_or(msg));
    }
    let is_error = line.starts_with(['E', 'F']) && line.chars().nth(1)?.is_ascii_digit();
    if !is_error {
        return None;
    }
    let field =
        FIELD.captures(line).map(|found| found[1].replace("\\\"", "\"").replace("\\n", " "));
    Some(field.unwrap_or_else(|| plain(line)))
}

/// Returns a message of klog without its header: `E0102 10:11:12.000000  42 server.go:7] text`.
fn plain(line: &str) -> String {
    let rest =
        line.split_once("] ").filter(|(header, _)| header.ends_with(|c: char| c.is_ascii_digit()));
    rest.map_or(line, |(_, text)| text).to_owned()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn reason_is_found_in_the_messages_of_each_component() {
        let cases = [
            (
                "Error: unknown flag: --port\nUsage:\n  kube-apiserver [flags]\n",
                "unknown flag: --port",
            ),
            (
                "I0102 10:11:12.000000  42 a.go:7] \"Starting\"\n\
                 E0102 10:11:12.000000  42 run.go:74] \"command failed\" err=\"unknown \\\"X\\\"\"\n",
                "unknown \"X\"",
            ),
            (
                "F0102 10:11:12.000000  42 server.go:7] cannot start\ngoroutine 1 [running]:\n",
                "cannot start",
            ),
            (
                "{\"level\":\"info\",\"msg\":\"a\"}\n{\"level\":\"fatal\",\"msg\":\"failed\",\"error\":\"b\"}\n",
                "failed: b",
            ),
            (
                "flag provided but not defined: -enable-v2\nusage:\n",
                "flag provided but not defined: -enable-v2",
            ),
            ("", "it ended without a message"),
        ];
        for (text, expected) in cases {
            assert_eq!(find(text), expected);
        }
    }
}
