//! The settings that the built-in playbooks declare.

pub(crate) mod feeds;
#[cfg(test)]
mod tests;

use std::path::Path;
use std::sync::LazyLock;

use crate::source::{self, Error, Node};
use crate::vars::Declarations;

/// Paths and contents of the files that declare settings, which `build.rs` lists.
const SPECIFICATIONS: &[(&str, &str)] = &include!(concat!(env!("OUT_DIR"), "/settings.rs"));

pub(crate) fn get() -> &'static Declarations {
    // A test proves that the files are valid.
    static DECLARATIONS: LazyLock<Declarations> = LazyLock::new(|| parse().unwrap_or_default());
    &DECLARATIONS
}

/// Returns the names of all settings. They are found without parsing the declarations, because every
/// playbook is searched for them.
pub(crate) fn names() -> impl Iterator<Item = &'static str> {
    let lines = SPECIFICATIONS.iter().flat_map(|(_, text)| text.lines());
    let lines = lines.filter_map(|line| line.strip_prefix("      "));
    lines.filter(|line| !line.starts_with(' ')).filter_map(|line| line.strip_suffix(':'))
}

fn parse() -> Result<Declarations, Error> {
    let documents = SPECIFICATIONS.iter().map(|(path, text)| load(path, text));
    Declarations::new(&documents.collect::<Result<Vec<_>, _>>()?)
}

fn load(path: &str, text: &str) -> Result<Node, Error> {
    source::load_str(text, &Path::new("built-in playbooks").join(path))
}
