//! Python regular expressions whose errors are module failures.

use fancy_regex::Regex;

use super::Failure;
use crate::python_regex::{self, Flags};

pub use crate::python_regex::Replacement;

pub type Captures<'t> = fancy_regex::Captures<'t, str>;

/// Compiles a Python pattern. `multi_line` is `re.M`.
pub fn compile(pattern: &str, multi_line: bool) -> Result<Regex, Failure> {
    python_regex::compile(pattern, Flags { multi_line, ..Flags::default() }).map_err(Failure::new)
}

/// Searches `text`; fails if matching takes too long.
pub fn search<'t>(regex: &Regex, text: &'t str) -> Result<Option<Captures<'t>>, Failure> {
    search_from(regex, text, 0)
}

/// Searches `text` from a byte offset on; anchors and assertions see the whole text.
pub fn search_from<'t>(
    regex: &Regex,
    text: &'t str,
    offset: usize,
) -> Result<Option<Captures<'t>>, Failure> {
    regex.captures_from_pos(text, offset).map_err(|error| {
        Failure::new(format!("cannot match regular expression '{}': {error}", regex.as_str()))
    })
}

/// Expands a template as Python's `match.expand(template)` does.
pub fn expand(regex: &Regex, template: &str, captures: &Captures) -> Result<String, Failure> {
    let mut out = String::new();
    Replacement::read(template, regex).map_err(Failure::new)?.write(captures, &mut out);
    Ok(out)
}
