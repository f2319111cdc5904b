//! Jinja2 templates as Ansible uses them, with native types and lazy variables, based on minijinja.
//!
//! [`Templar`] is the entry point. It splits text into data and tags (`syntax::scan`), tokenizes the
//! expressions (`syntax::tokens`) and rewrites them for minijinja (`syntax::rewrite`), which
//! evaluates them in a `Context`. The context asks the [`Scope`] for a variable only when it is used.

pub mod cancellation;
mod chain;
mod check;
mod compiled;
mod context;
mod error;
mod fact_words;
mod file;
mod file_vars;
mod filters;
mod globals;
mod growth;
mod layers;
mod legacy;
mod lookups;
mod merge;
mod name_list;
mod omit;
mod output;
mod plugins;
mod python;
mod recursion;
mod rendering;
mod size;
mod syntax;
mod templar;
mod tests;
mod versions;
pub mod yaml;

use std::fmt::Debug;
use std::sync::Arc;

use indexmap::IndexMap;

use crate::source::{Node, Yaml};

pub use error::TemplateError;
pub use fact_words::{mark as mark_fact_word, word as boolean_word};
pub use file::FileOptions;
pub use filters::kubernetes::hashed_name;
pub use filters::paths::normal as normal_path;
pub use layers::{Layers, put, stacked};
pub use legacy::keep_strings;
pub use lookups::access_count as lookups_asked;
pub use merge::merged;
pub use name_list::NameList;
pub use omit::is_omit;
pub use plugins::{ActionCall, ActionHost, ModuleCall, PackedModule, PluginOptions, Plugins};
pub use python::charset::Charset;
pub use python::json::{JsonStyle, from_json, merge_json, to_data, to_json, write_json};
pub use python::{
    collection_in, repr as python_repr, text as python_text, type_name as python_type,
};
pub use syntax::scan::Delimiters;
pub use templar::{Decrypt, HostPattern, Settings, Templar};
pub use versions::{Dialect, Version};

/// A value in a template. Cheap to clone.
pub type Value = minijinja::Value;

/// A variable in a scope.
#[derive(Clone, Debug)]
pub enum Variable {
    /// Written by the user. Rendered on each access.
    Source(Arc<Node>),
    /// A result, a fact or a magic variable. Never rendered, even if it looks like a template.
    Data(Value),
}

/// The variables of one source (a file, a `vars:`), in order.
pub type Layer = IndexMap<String, Variable>;

/// Returns the variables in a mapping. Skips keys that are not strings, because they cannot be
/// looked up by name.
pub fn layer_of(node: &Node) -> Layer {
    let Yaml::Map(entries) = &node.value else {
        return Layer::new();
    };
    entries
        .iter()
        .filter_map(|(key, value)| {
            Some((key.as_str()?.to_owned(), Variable::Source(Arc::new(value.clone()))))
        })
        .collect()
}

/// The variables of a host in a task, by precedence.
pub trait Scope: Debug + Send + Sync {
    /// Returns the variable with the highest precedence.
    fn lookup(&self, name: &str) -> Option<Variable>;
    /// Returns the names of all variables, for `vars`, the lookup `varnames` and suggestions.
    fn names(&self) -> Vec<String>;

    /// Gives the rendered value of a variable the type that is declared for it, if any. `node` is its source.
    fn convert(&self, _name: &str, _node: &Node, value: Value) -> Result<Value, TemplateError> {
        Ok(value)
    }
}
