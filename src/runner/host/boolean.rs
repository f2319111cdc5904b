//! Ansible's boolean strings.

/// Parses a boolean string, ignoring case.
pub fn parse(text: &str) -> Option<bool> {
    match text.trim().to_lowercase().as_str() {
        "y" | "yes" | "on" | "1" | "true" | "t" => Some(true),
        "n" | "no" | "off" | "0" | "false" | "f" => Some(false),
        _ => None,
    }
}

/// Returns Ansible's message about a value that is not a boolean.
pub fn invalid(shown: &str) -> String {
    format!(
        "The value '{shown}' is not a valid boolean.  Valid booleans include: 0, 1, '0', '1', 'f', \
         'false', 'n', 'no', 'off', 'on', 't', 'true', 'y', 'yes'"
    )
}
