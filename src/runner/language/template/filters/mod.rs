//! The filters, one file per topic.

pub(super) mod address;
mod community;
mod crypto;
mod defaults;
pub(super) mod dicts;
mod encoding;
mod html;
mod json_query;
mod keys;
pub(super) mod kubernetes;
pub(super) mod lists;
mod numbers;
pub(super) mod password_hash;
pub(super) mod paths;
pub(super) mod random;
mod regex;
pub(super) mod select;
mod serial;
pub(super) mod sets;
pub(super) mod strings;
pub(super) mod tables;
pub(super) mod time;
mod vault;

use std::collections::HashSet;
use std::sync::LazyLock;

use minijinja::Environment;

use super::plugins;
use super::python::call::{Plugin, add_filters};

pub(super) use self::regex::{Flags, compile, flags_of, is_match};

const FAMILIES: &[&[Plugin]] = &[
    address::FILTERS,
    community::FILTERS,
    crypto::FILTERS,
    defaults::FILTERS,
    dicts::FILTERS,
    encoding::FILTERS,
    html::FILTERS,
    json_query::FILTERS,
    keys::FILTERS,
    kubernetes::FILTERS,
    lists::FILTERS,
    numbers::FILTERS,
    password_hash::FILTERS,
    paths::FILTERS,
    random::FILTERS,
    regex::FILTERS,
    select::FILTERS,
    serial::FILTERS,
    sets::FILTERS,
    tables::FILTERS,
    strings::FILTERS,
    time::FILTERS,
    vault::FILTERS,
];

/// Filters of minijinja that behave like those of Jinja2.
const NATIVE: &[&str] = &["safe", "escape", "e", "lower", "upper"];

/// Names of the filters that templates can use.
pub(super) static NAMES: LazyLock<HashSet<&'static str>> = LazyLock::new(|| {
    let own = FAMILIES.iter().copied().flatten().map(|plugin| plugin.name);
    own.chain(NATIVE.iter().copied()).collect()
});

/// Adds the filters.
pub(super) fn register(environment: &mut Environment<'static>) {
    FAMILIES.iter().for_each(|family| add_filters(environment, family));
    add_filters(environment, plugins::FILTERS);
}
