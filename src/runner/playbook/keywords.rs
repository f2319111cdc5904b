//! The common keywords of plays, blocks and tasks, and their inheritance.

use std::sync::Arc;

use super::keyword_values::{is_template, is_variable_name};
use super::module_groups;
use crate::source::{Error, Node, Yaml, suggest};
use crate::template::{Layer, Variable};

/// Effective keywords: those of a task, inherited from its blocks and its play.
#[derive(Clone, Debug, Default)]
pub struct Keywords {
    /// Conditions, outermost first. All must be true.
    pub when: Vec<Node>,
    /// Tags of all levels, sorted.
    pub tags: Vec<String>,
    /// Last layer of `vars`, if the object itself defines it.
    pub own_vars: Option<Arc<Layer>>,
    /// Variables of blocks and the task, outermost first. Those of the play are stored in the play.
    pub vars: Vec<Arc<Layer>>,
    /// Outermost first. Inner ones take precedence.
    pub environment: Vec<Node>,
    /// Arguments by module, outermost first. The loader has already added them to the tasks.
    pub module_defaults: Vec<Node>,
    /// Collections in which short names of modules and roles are searched first.
    pub collections: Vec<String>,
    pub become_: Option<Node>,
    pub become_user: Option<Node>,
    pub become_method: Option<Node>,
    pub become_flags: Option<Node>,
    pub become_exe: Option<Node>,
    pub connection: Option<Node>,
    pub remote_user: Option<Node>,
    pub port: Option<Node>,
    pub check_mode: Option<Node>,
    pub diff: Option<Node>,
    pub no_log: Option<Node>,
    pub ignore_errors: Option<Node>,
    pub ignore_unreachable: Option<Node>,
    pub any_errors_fatal: Option<Node>,
    pub run_once: Option<Node>,
    pub throttle: Option<Node>,
    pub timeout: Option<Node>,
    pub delegate_to: Option<Node>,
    pub delegate_facts: Option<Node>,
    pub debugger: Option<Node>,
    /// Handlers that a block notifies. The loader has already added them to the tasks.
    pub notify: Option<Node>,
    /// Inherited keywords. They apply where a keyword of this level is a template that renders to
    /// `omit`.
    pub outer: Option<Arc<Keywords>>,
}

/// Keywords whose values are conditions.
pub(super) const CONDITIONS: &[&str] =
    &["when", "until", "changed_when", "failed_when", "break_when"];

/// Keywords of every level.
pub(super) const COMMON: &[&str] = &[
    "name",
    "tags",
    "vars",
    "environment",
    "become",
    "become_user",
    "become_method",
    "become_flags",
    "become_exe",
    "connection",
    "remote_user",
    "port",
    "check_mode",
    "diff",
    "no_log",
    "ignore_errors",
    "ignore_unreachable",
    "any_errors_fatal",
    "run_once",
    "throttle",
    "timeout",
    "collections",
    "debugger",
    "module_defaults",
];

/// Additional keywords of blocks and tasks.
pub(super) const DELEGATION: &[&str] = &["when", "delegate_to", "delegate_facts", "notify"];

impl Keywords {
    /// Returns the keywords of an inner level, which is defined by the mapping `own`. `object` is
    /// Ansible's name for that level. Excludes the variables of a play, which have a different
    /// level.
    pub fn inherit(&self, own: &Node, object: &str) -> Result<Self, Error> {
        let mut inner = Self { own_vars: None, ..self.clone() };
        for (key, value) in own.as_map().unwrap_or_default() {
            match key.as_str() {
                Some("when") => inner.when.extend(list_of(value)),
                Some("tags") => inner.tags.extend(parse_tags(value)?),
                Some("vars") if object == "Play" => {}
                Some("vars") => {
                    let own = Arc::new(parse_vars(value, object)?);
                    inner.own_vars = Some(own.clone()).filter(|layer| !layer.is_empty());
                    inner.vars.push(own);
                }
                Some("environment") => inner.environment.extend(list_of(value)),
                Some("module_defaults") => inner.module_defaults.extend(parse_defaults(value)?),
                Some("collections") => inner.collections = parse_collections(value),
                Some("user") if object == "Play" => inner.remote_user = Some(value.clone()),
                Some(name) => {
                    if let Some(field) = inner.field(name) {
                        *field = Some(value.clone());
                        if is_template(value) {
                            inner.outer = Some(Arc::new(self.clone()));
                        }
                    }
                }
                None => {}
            }
        }
        inner.vars.retain(|layer| !layer.is_empty());
        inner.tags.sort();
        inner.tags.dedup();
        Ok(inner)
    }

    /// Returns the mapping `own` without the keywords that would replace a value of this level.
    pub(super) fn unset_in(&self, own: &Node) -> Node {
        let mut outer = self.clone();
        let mut entries = own.as_map().unwrap_or_default().to_vec();
        entries.retain(|(key, _)| {
            key.as_str().and_then(|name| outer.field(name)).is_none_or(|value| value.is_none())
        });
        Node::new(Yaml::Map(entries), own.span.clone())
    }

    fn field(&mut self, name: &str) -> Option<&mut Option<Node>> {
        Some(match name {
            "become" => &mut self.become_,
            "become_user" => &mut self.become_user,
            "become_method" => &mut self.become_method,
            "become_flags" => &mut self.become_flags,
            "become_exe" => &mut self.become_exe,
            "connection" => &mut self.connection,
            "remote_user" => &mut self.remote_user,
            "port" => &mut self.port,
            "check_mode" => &mut self.check_mode,
            "diff" => &mut self.diff,
            "no_log" => &mut self.no_log,
            "ignore_errors" => &mut self.ignore_errors,
            "ignore_unreachable" => &mut self.ignore_unreachable,
            "any_errors_fatal" => &mut self.any_errors_fatal,
            "run_once" => &mut self.run_once,
            "throttle" => &mut self.throttle,
            "timeout" => &mut self.timeout,
            "delegate_to" => &mut self.delegate_to,
            "delegate_facts" => &mut self.delegate_facts,
            "debugger" => &mut self.debugger,
            "notify" => &mut self.notify,
            _ => return None,
        })
    }
}

/// Returns the error "'x' is not a valid attribute for a Y", with the most similar name as a hint.
pub(super) fn unknown<'a>(
    key: &Node,
    object: &str,
    known: impl IntoIterator<Item = &'a str>,
) -> Error {
    let name = match key.as_str() {
        Some(name) => name.to_owned(),
        None => key.to_json().to_string(),
    };
    let error = key.span.error(format!("'{name}' is not a valid attribute for a {object}"));
    match suggest(&name, known) {
        Some(nearest) => error.with_help(format!("did you mean '{nearest}'?")),
        None => error,
    }
}

/// Returns the items of a list, or a single value as a list. Null is an empty list.
pub fn list_of(node: &Node) -> Vec<Node> {
    match &node.value {
        Yaml::Seq(items) => items.clone(),
        Yaml::Null => Vec::new(),
        _ => vec![node.clone()],
    }
}

/// Returns the names under `collections`. In a file of a collection, that collection is the first.
pub(super) fn parse_collections(node: &Node) -> Vec<String> {
    let listed = list_of(node);
    let listed = listed.iter().filter_map(Node::as_str).map(str::to_owned);
    crate::collections::containing(node.span.path()).into_iter().chain(listed).collect()
}

/// Returns tags, either from a list or from a string with commas.
pub(super) fn parse_tags(node: &Node) -> Result<Vec<String>, Error> {
    if let Yaml::Str(text) = &node.value {
        let parts: Vec<&str> = text.split(',').map(str::trim).collect();
        // A comma in a template does not separate tags.
        let whole =
            parts.iter().any(|part| part.matches("{{").count() != part.matches("}}").count());
        let tags = if whole { vec![text.as_str()] } else { parts };
        return Ok(tags.into_iter().map(str::to_owned).collect());
    }
    let tag = |item: &Node| match &item.value {
        Yaml::Str(text) => Ok(text.clone()),
        Yaml::Int(number) => Ok(number.to_string()),
        _ => {
            let kind = item.kind();
            Err(item.span.error(format!("tags must be specified as a list, not {kind}")))
        }
    };
    list_of(node).iter().map(tag).collect()
}

/// Returns the variables under `vars`.
pub(super) fn parse_vars(node: &Node, object: &str) -> Result<Layer, Error> {
    let mut layer = Layer::new();
    if node.value != Yaml::Null {
        let Some(entries) = node.as_map() else {
            return Err(node.span.error(format!(
                "Vars in a {object} must be specified as a dictionary, not {}",
                node.kind()
            )));
        };
        for (key, value) in entries {
            let name = key.as_str().filter(|name| is_variable_name(name)).ok_or_else(|| {
                let name = key.as_str().map_or_else(|| key.to_json().to_string(), str::to_owned);
                key.span.error(format!(
                    "Invalid variable name in vars specified for {object}: '{name}' is not a valid \
                     variable name"
                ))
            })?;
            layer.insert(name.to_owned(), Variable::Source(Arc::new(value.clone())));
        }
    }
    Ok(layer)
}

pub(crate) fn parse_defaults(node: &Node) -> Result<Vec<Node>, Error> {
    let list = list_of(node);
    for defaults in &list {
        let Some(entries) = defaults.as_map() else {
            return Err(defaults.span.error(format!(
                "module_defaults must be a dictionary of modules and their arguments, not {}",
                defaults.kind()
            )));
        };
        for (name, arguments) in entries {
            module_groups::check(name)?;
            if !matches!(arguments.value, Yaml::Map(_) | Yaml::Null) && !is_template(arguments) {
                return Err(arguments.span.error(format!(
                    "the defaults of a module must be a dictionary of its arguments, not {}",
                    arguments.kind()
                )));
            }
        }
    }
    Ok(list)
}
