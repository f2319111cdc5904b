//! Lookups: values from outside of the variables, for templates and `with_…` loops.

mod collections;
mod commands;
pub(super) mod files;
pub(super) mod glob;
mod password;
mod sequence;
mod settings;
mod tables;
mod url;
mod variables;

use std::cell::Cell;
use std::path::PathBuf;
use std::sync::Arc;

use minijinja::value::ValueKind;

use super::context::Context;
use super::python::call::Call;
use super::syntax::rewrite::{Role, short_name};
use super::versions::comparison::refuse_trial;
use super::versions::nested::Passed;
use super::{TemplateError, Value, python};
use crate::source::suggest;

/// The arguments of a lookup.
pub(super) struct Request<'a> {
    pub context: &'a Arc<Context>,
    pub terms: Vec<Value>,
    pub options: Vec<(String, Value)>,
}

type Function = fn(&Request<'_>) -> Result<Vec<Value>, TemplateError>;

static LOOKUPS: &[(&str, Function)] = &[
    ("cartesian", collections::nested),
    ("csvfile", tables::csvfile),
    ("dict", collections::dict),
    ("env", variables::env),
    ("file", files::file),
    ("fileglob", files::fileglob),
    ("first_found", files::first_found),
    ("flattened", collections::flattened),
    ("indexed_items", collections::indexed_items),
    ("ini", tables::ini),
    ("config", settings::config),
    ("inventory_hostnames", variables::inventory_hostnames),
    ("items", collections::items),
    ("lines", commands::lines),
    ("list", collections::list),
    ("nested", collections::nested),
    ("password", password::password),
    ("pipe", commands::pipe),
    ("random_choice", collections::random_choice),
    ("sequence", sequence::sequence),
    ("subelements", collections::subelements),
    ("template", files::template),
    ("together", collections::together),
    ("unvault", files::unvault),
    ("url", url::url),
    ("varnames", variables::varnames),
    ("vars", variables::vars),
];

/// Lookups that have effects, or another result each time.
const UNREPEATABLE: [&str; 5] = ["lines", "password", "pipe", "random_choice", "url"];

/// Returns whether a lookup exists, for `with_NAME` and `lookup('NAME')`.
pub(super) fn exists(name: &str) -> bool {
    find(name).is_some()
}

/// Returns the names of all lookups.
pub(super) fn names() -> impl Iterator<Item = &'static str> {
    LOOKUPS.iter().map(|(name, _)| *name)
}

fn find(name: &str) -> Option<Function> {
    let name = short_name(name);
    LOOKUPS.iter().find(|(known, _)| *known == name).map(|(_, run)| *run)
}

impl Request<'_> {
    pub(super) fn option(&self, name: &str) -> Option<&Value> {
        self.options.iter().find(|(key, _)| key == name).map(|(_, value)| value)
    }

    pub(super) fn flag(&self, name: &str, default: bool) -> bool {
        self.option(name).map_or(default, |value| match value.as_str() {
            Some(text) => matches!(text.to_lowercase().as_str(), "yes" | "on" | "1" | "true"),
            None => value.is_true(),
        })
    }

    /// Returns the terms as strings.
    pub(super) fn texts(&self) -> Vec<String> {
        self.terms.iter().map(python::text).collect()
    }

    /// Returns the directories searched for files of this task, nearest first.
    pub(super) fn search_path(&self) -> Vec<PathBuf> {
        self.context.search_path()
    }
}

thread_local! {
    static ACCESSES: Cell<u64> = const { Cell::new(0) };
}

/// Returns how often this thread has accessed anything outside of the variables, such as files,
/// commands or the time. If the number does not change while something is rendered in advance, the
/// result is safe to use later.
pub fn access_count() -> u64 {
    ACCESSES.get()
}

/// Counts such an access.
pub(super) fn count_access() {
    ACCESSES.set(ACCESSES.get() + 1);
}

/// Runs a lookup.
pub(super) fn run(
    name: &str,
    context: &Arc<Context>,
    terms: Vec<Value>,
    options: Vec<(String, Value)>,
) -> Result<Vec<Value>, TemplateError> {
    let run = find(name);
    let plugins = &context.templar.settings().plugins;
    // Ansible knows this lookup under its short name too.
    let is_redirected = name == "k8s" && !plugins.may_have(Role::Lookup, name);
    let name = if is_redirected { "kubernetes.core.k8s" } else { name };
    let is_plugin = || plugins.may_have(Role::Lookup, name);
    if run.is_none() && !is_plugin() {
        let near = suggest(name, LOOKUPS.iter().map(|(known, _)| *known));
        return Err(TemplateError::new(format!("lookup plugin ({name}) not found"))
            .with_help(near.map(|near| format!("did you mean '{near}'?"))));
    }
    if context.templar.settings().no_lookups {
        return Err(TemplateError::new(format!(
            "The lookup `{name}` was found, however lookups were disabled from templating"
        )));
    }
    if run.is_none() || UNREPEATABLE.contains(&short_name(name)) {
        refuse_trial()?;
    }
    count_access();
    let request = Request { context, terms, options };
    match run {
        Some(run) => run(&request),
        None => plugins.lookup(name, &request),
    }
}

/// Returns the items of a value for `with_…`. A value that is not a list becomes the only item.
pub(super) fn listed(value: Value) -> Result<Vec<Value>, TemplateError> {
    match value.kind() {
        ValueKind::Seq | ValueKind::Iterable => python::items(&value),
        _ => Ok(vec![value]),
    }
}

/// The function `query(name, term…, option=…)`. Always returns a list.
pub(super) fn query(call: &mut Call) -> Result<Value, TemplateError> {
    found(call, true)
}

/// The function `lookup(name, term…, option=…)`. Returns a single value, or several strings joined
/// by commas.
pub(super) fn lookup(call: &mut Call) -> Result<Value, TemplateError> {
    found(call, false)
}

/// Name of the argument with the lookup's name. It contains spaces, so no option can have the same
/// name.
pub(super) const NAME: &str = "lookup plugin";

fn found(call: &mut Call, list: bool) -> Result<Value, TemplateError> {
    let name = call.text(NAME)?;
    let undefined = call.rest.iter().chain(call.keywords.iter().map(|(_, value)| value));
    if undefined.clone().any(Value::is_undefined) {
        return Err(call.undefined());
    }
    let mut options = std::mem::take(&mut call.keywords);
    let mut take = |name: &str| {
        let place = options.iter().position(|(key, _)| key == name)?;
        Some(options.remove(place).1)
    };
    let list = take("wantlist").map_or(list, |wanted| wanted.is_true());
    let on_error = take("errors").map_or_else(|| "strict".to_owned(), |mode| python::text(&mode));
    let terms = std::mem::take(&mut call.rest);
    let context = call.context()?;
    let render = |argument, passed| context.templar.render_argument(argument, passed, &context);
    let terms = terms.into_iter().map(|term| render(term, Passed::AsTerm));
    let terms = terms.collect::<Result<_, _>>()?;
    // Only this lookup renders its options too.
    for (_, value) in options.iter_mut().filter(|_| short_name(&name) == "first_found") {
        *value = render(value.clone(), Passed::AsOption)?;
    }
    let found = match run(&name, &context, terms, options) {
        Ok(found) => found,
        Err(error) if error.undefined || on_error == "strict" => return Err(error),
        Err(error) => {
            if on_error == "warn" {
                let reason = error.message;
                context
                    .templar
                    .warn(format!("Lookup failed but the error is being ignored: {reason}"));
            }
            return Ok(if list { Value::from(Vec::<Value>::new()) } else { Value::from(()) });
        }
    };
    if list || found.is_empty() {
        return Ok(Value::from(found));
    }
    let texts: Option<Vec<&str>> = found.iter().map(Value::as_str).collect();
    Ok(match (texts, found.as_slice()) {
        (_, [only]) => only.clone(),
        (Some(texts), _) => Value::from(texts.join(",")),
        _ => Value::from(found),
    })
}
