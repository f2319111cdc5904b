//! Tests (`x is defined`), one file per topic.

mod addresses;
mod basics;
mod files;
mod results;
mod strings;
pub(super) mod versions;

use std::collections::HashSet;
use std::sync::LazyLock;

use minijinja::Environment;

use super::plugins;
use super::python::call::{Plugin, add_tests};

const FAMILIES: &[&[Plugin]] = &[
    addresses::TESTS,
    basics::TESTS,
    files::TESTS,
    results::TESTS,
    strings::TESTS,
    versions::TESTS,
];

/// Tests of minijinja that behave like those of Jinja2.
const NATIVE: &[&str] =
    &["none", "boolean", "odd", "even", "divisibleby", "integer", "float", "true", "false", "safe"];

/// Names of the tests that templates can use.
pub(super) static NAMES: LazyLock<HashSet<&'static str>> = LazyLock::new(|| {
    let own = FAMILIES.iter().copied().flatten().map(|plugin| plugin.name);
    own.chain(NATIVE.iter().copied()).collect()
});

/// Adds the tests.
pub(super) fn register(environment: &mut Environment<'static>) {
    FAMILIES.iter().for_each(|family| add_tests(environment, family));
    add_tests(environment, plugins::TESTS);
}
