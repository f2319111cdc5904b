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

/// Returns a line for each page that a text of the reference links to.
pub(crate) fn further_reading(text: &str) -> String {
    let pages =
        LINK.captures_iter(text).filter(|link| link[2].contains(".md") && !link[2].contains("://"));
    pages
        .map(|link| format!("See: docs/reference/{}\n", &link[2]).replace("reference/../", ""))
        .collect()
}
