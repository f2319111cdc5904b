//! The built-in playbooks, and copies of them.

pub(crate) mod built_in_tasks;
pub(crate) mod builtin;
pub(crate) mod copies;
pub(crate) mod current;
#[cfg(test)]
mod definedness;
pub(crate) mod essentials;
pub(crate) mod packages;
pub(crate) mod replacements;
pub(crate) mod steps;
mod usage;
pub(super) mod variables;
pub(crate) mod variables_file;
