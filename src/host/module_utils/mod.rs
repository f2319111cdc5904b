//! Building blocks of modules.

pub mod ansible_result;
pub mod args;
pub mod bolt;
pub mod bounded_output;
mod call;
pub mod certificate;
pub mod changes;
pub mod coerce;
pub mod commands;
pub mod connections;
pub mod declaration;
pub mod dir_entries;
pub mod dpkg;
pub mod file_args;
pub mod file_diff;
pub mod files;
pub mod glob;
pub mod http;
pub mod kernels;
pub mod milestone;
pub mod mode;
pub mod module;
pub mod openpgp;
pub mod os_release;
pub mod packages;
pub mod process;
pub mod processes;
pub mod programs;
pub mod regex;
pub mod resolve;
mod search_path;
pub mod shell_words;
pub mod spec;
#[cfg(test)]
pub mod testing;
pub mod text_file;
pub mod times;
pub mod users;
pub mod validation;

pub use call::Call;
pub use coerce::coerced;
pub use declaration::{ClusterEffect, Declaration, Group, Locking, Part, Quirks, ReadFile, Repeat};
pub use milestone::{Drained, Milestone, Origin, Plan, PlannedStep, Unprotected};
pub use module::{Context, Diff, EXPLANATION, Failure, Module, Outcome, Reply, SkippedDiff};
pub use spec::{SchemaOf, Spec, schema_of};
