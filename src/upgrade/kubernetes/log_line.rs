//! Lines of a container's log, as messages quote them.

use kup_host::credentials;
use kup_language::secret::{self, Search};

/// Number of characters of a line.
const LENGTH: usize = 600;

/// Returns the beginning of a line, without control characters, and without anything that looks like a secret.
pub fn quote(line: &str) -> String {
    let line: String = line.trim().chars().filter(|character| !character.is_control()).collect();
    secret::mask(&credentials::hide(&line), Search::Probable).chars().take(LENGTH).collect()
}

/// Quotes the last line of a log that has any text.
pub fn last(log: &str) -> Option<String> {
    log.lines().rfind(|line| !line.trim().is_empty()).map(quote)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn last_line_is_quoted_without_its_secrets() {
        let log =
            "starting\n\u{1b}cannot reach postgres://shop:hunter2@db with password=hunter3\n\n";

        let line = last(log).expect("a line");

        assert!(
            line.starts_with("cannot reach postgres://shop:") && !line.contains("hunter"),
            "{line}"
        );
    }
}
