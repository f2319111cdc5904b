//! Shell syntax without a shell: splits command lines and expands `~` and `$VARIABLE`.

use std::collections::BTreeMap;
use std::fs;

use serde_json::Value as Json;

/// Splits a command line like Python's `shlex.split`, as documented for `command`: handles quotes
/// and backslashes, but no comments and no expansion.
pub fn split(text: &str) -> Result<Vec<String>, &'static str> {
    let mut words = Vec::new();
    let mut word: Option<String> = None;
    let mut chars = text.chars();
    while let Some(c) = chars.next() {
        match c {
            ' ' | '\t' | '\r' | '\n' => words.extend(word.take()),
            '\\' => {
                let next = chars.next().ok_or("No escaped character")?;
                word.get_or_insert_default().push(next);
            }
            '\'' | '"' => quoted(c, &mut chars, word.get_or_insert_default())?,
            c => word.get_or_insert_default().push(c),
        }
    }
    words.extend(word);
    Ok(words)
}

fn quoted(
    quote: char,
    chars: &mut impl Iterator<Item = char>,
    word: &mut String,
) -> Result<(), &'static str> {
    while let Some(c) = chars.next() {
        if c == quote {
            return Ok(());
        }
        if c == '\\' && quote == '"' {
            let next = chars.next().ok_or("No closing quotation")?;
            if !matches!(next, '"' | '\\') {
                word.push('\\');
            }
            word.push(next);
        } else {
            word.push(c);
        }
    }
    Err("No closing quotation")
}

/// Expands `$NAME` and `${NAME}`; unset variables are left unchanged.
pub fn expand_variables(text: &str, environment: &BTreeMap<String, String>) -> String {
    let value = |name: &str| environment.get(name).cloned().or_else(|| std::env::var(name).ok());
    let mut expanded = String::new();
    let mut rest = text;
    while let Some((before, after)) = rest.split_once('$') {
        expanded.push_str(before);
        let braced = after.strip_prefix('{').and_then(|inner| inner.split_once('}'));
        let (name, next) = braced.unwrap_or_else(|| {
            let is_name = |c: char| c.is_ascii_alphanumeric() || c == '_';
            let end = after.find(|c| !is_name(c)).unwrap_or(after.len());
            after.split_at(end)
        });
        match value(name).filter(|_| !name.is_empty()) {
            Some(value) => {
                expanded.push_str(&value);
                rest = next;
            }
            None => {
                expanded.push('$');
                rest = after;
            }
        }
    }
    expanded.push_str(rest);
    expanded
}

/// Formats a value as Python does, lists and mappings as JSON.
pub fn plain(value: &Json) -> String {
    match value {
        Json::String(text) => text.clone(),
        Json::Bool(true) => "True".to_owned(),
        Json::Bool(false) => "False".to_owned(),
        Json::Null => "None".to_owned(),
        other => other.to_string(),
    }
}

/// Expands a leading `~` or `~user`; an unknown user is left unchanged.
pub fn expand_user(text: &str, environment: &BTreeMap<String, String>) -> String {
    let Some(after) = text.strip_prefix('~') else { return text.to_owned() };
    let (user, rest) = after.split_at(after.find('/').unwrap_or(after.len()));
    let home = if user.is_empty() {
        environment.get("HOME").cloned().or_else(|| std::env::var("HOME").ok())
    } else {
        let passwd = fs::read_to_string("/etc/passwd").unwrap_or_default();
        let mut entries = passwd.lines().map(|line| line.split(':').collect::<Vec<_>>());
        let entry = entries.find(|fields| fields.first() == Some(&user));
        entry.and_then(|fields| fields.get(5).map(|home| (*home).to_owned()))
    };
    match home {
        Some(home) => format!("{}{rest}", home.trim_end_matches('/')),
        None => text.to_owned(),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn split_matches_shlex() {
        let split = |text| split(text).unwrap();
        assert_eq!(split("echo 'a b' \"c \\\" \\d\" e\\ f"), ["echo", "a b", "c \" \\d", "e f"]);
        assert_eq!(split("echo #1 ''"), ["echo", "#1", ""]);
        assert!(split("  \n ").is_empty());
    }

    #[test]
    fn split_fails_on_an_unclosed_quote() {
        assert_eq!(split("echo 'a"), Err("No closing quotation"));
        assert_eq!(split("echo \\"), Err("No escaped character"));
    }

    #[test]
    fn expand_variables_keeps_unset_names() {
        let environment = BTreeMap::from([("A".to_owned(), "1".to_owned())]);
        let expand = |text| expand_variables(text, &environment);
        assert_eq!(expand("$A ${A}b $NO_SUCH_ONE ${NO} $ $$A"), "1 1b $NO_SUCH_ONE ${NO} $ $1");
    }

    #[test]
    fn expand_user_replaces_only_a_leading_tilde() {
        let environment = BTreeMap::from([("HOME".to_owned(), "/home/me".to_owned())]);
        let expand = |text| expand_user(text, &environment);
        assert_eq!(expand("~/x"), "/home/me/x");
        assert_eq!(expand("a~"), "a~");
        assert_eq!(expand("~no-such-user/x"), "~no-such-user/x");
        assert_eq!(expand("~root"), "/root");
    }
}
