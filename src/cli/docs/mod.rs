//! Documentation of modules and settings, from their declarations.

#[cfg(test)]
mod command_docs;
pub(crate) mod examples;
pub(crate) mod keywords;
pub(crate) mod module_docs;
#[cfg(test)]
pub(crate) mod module_lists;
#[cfg(test)]
pub(crate) mod reference;
pub(crate) mod setting_docs;
pub(crate) mod state_docs;
#[cfg(test)]
mod suggestions;

use std::sync::LazyLock;

use regex::Regex;

static LINK: LazyLock<Regex> =
    LazyLock::new(|| Regex::new(r"\[([^\]]*)\]\(([^)]*)\)").expect("a valid expression"));

/// Replaces the links in Markdown with their texts.
pub(crate) fn without_links(text: &str) -> String {
    LINK.replace_all(text, "$1").into_owned()
}
