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

pub(crate) fn names() -> impl Iterator<Item = &'static str> {
    get().settings().map(|(name, _)| name)
}

fn parse() -> Result<Declarations, Error> {
    let documents = SPECIFICATIONS.iter().map(|(path, text)| load(path, text));
    Declarations::new(&documents.collect::<Result<Vec<_>, _>>()?)
}

fn load(path: &str, text: &str) -> Result<Node, Error> {
    source::load_str(text, &Path::new("built-in playbooks").join(path))
}
