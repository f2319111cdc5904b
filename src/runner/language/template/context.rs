//! The variables of a template, which are rendered on access.

use std::collections::HashMap;
use std::fmt;
use std::path::PathBuf;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};

use minijinja::State;
use minijinja::value::{Enumerator, Object};

use super::chain::Level;
use super::python::mutable;
use super::versions::comparison;
use super::versions::origins::Written;
use super::{
    Scope, Templar, TemplateError, Value, Variable, Version, cancellation, fact_words, from_json,
};
use crate::secret;
use crate::source::{Node, Span, Yaml};

/// Name under which filters find the context of a template.
const HANDLE: &str = "__context";

/// If fewer bytes than `STACK_LEFT` remain on the stack, a variable is rendered on a new stack of
/// `STACK` bytes.
const STACK_LEFT: usize = 2 << 20;
const STACK: usize = 16 << 20;

/// Runs a step of a recursion, on a new stack if the current one is nearly full.
pub(super) fn with_enough_stack<T>(step: impl FnOnce() -> T) -> T {
    stacker::maybe_grow(STACK_LEFT, STACK, step)
}

/// Remembers the parts of a variable that have the name of a secret, so that journals can leave them out. It follows the
/// variable as it is written, because a template may return all variables of all hosts.
fn suspect_secrets(name: &str, node: &Node, value: &Value) {
    match &node.value {
        Yaml::Seq(items) => {
            for (item, value) in items.iter().zip(value.try_iter().into_iter().flatten()) {
                suspect_secrets(name, item, &value);
            }
        }
        Yaml::Map(entries) => {
            for (key, entry) in entries {
                if let Some(key) = key.as_str()
                    && let Ok(value) = value.get_attr(key)
                {
                    suspect_secrets(secret::name_of_entry(name, key), entry, &value);
                }
            }
        }
        Yaml::Int(number) if secret::sounds_secret(name) => secret::suspect(&number.to_string()),
        _ => suspect_text(name, value),
    }
}

fn suspect_text(name: &str, value: &Value) {
    if let Some(text) = value.as_str().filter(|_| secret::sounds_secret(name)) {
        secret::suspect(text);
    }
}

/// An undefined variable or attribute.
#[derive(Clone, Debug)]
pub struct UndefinedValue {
    error: TemplateError,
    /// Name to locate in the text.
    name: String,
    /// Map without the attribute. `None` for a variable.
    parent: Option<Value>,
}

/// The context of a template: the variables of a scope, each rendered only once.
pub struct Context {
    pub templar: Templar,
    pub scope: Arc<dyn Scope>,
    /// Words from `set_fact` are booleans.
    words_are_booleans: bool,
    progress: Mutex<Progress>,
}

#[derive(Default)]
struct Progress {
    rendered: HashMap<String, Result<Value, UndefinedValue>>,
    /// A variable was a word from `set_fact`.
    has_words: bool,
    /// A variable in `rendered` may have another value in ansible-core 2.18.
    has_differences: bool,
    /// Texts whose filters or lookups need them as they are written.
    written: Vec<Written>,
    /// Undefined values that nothing has handled yet.
    undefined_values: Vec<UndefinedValue>,
}

impl fmt::Debug for Context {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("the variables")
    }
}

impl Context {
    pub fn new(templar: Templar, scope: Arc<dyn Scope>) -> Arc<Self> {
        Arc::new(Self { templar, scope, words_are_booleans: false, progress: Mutex::default() })
    }

    /// Returns a context with the same variables, none of which has been rendered.
    pub fn renewed(&self) -> Arc<Self> {
        Self::new(self.templar.clone(), self.scope.clone())
    }

    /// Returns the context in which words from `set_fact` are booleans, if a template has used such a word.
    pub fn with_booleans(&self) -> Option<Arc<Self>> {
        (!self.words_are_booleans && self.progress().has_words).then(|| {
            let (templar, scope) = (self.templar.clone(), self.scope.clone());
            Arc::new(Self { templar, scope, words_are_booleans: true, progress: Mutex::default() })
        })
    }

    /// Returns the context of a running template.
    pub fn from_state(state: &State<'_, '_>) -> Option<Arc<Self>> {
        state.lookup(HANDLE)?.downcast_object()
    }

    /// Returns the directories searched for files of the current task.
    pub fn search_path(self: &Arc<Self>) -> Vec<PathBuf> {
        let given = self.variable("ansible_search_path");
        let given = given.map_or(Ok(Vec::new()), |paths| super::python::items(&paths));
        let mut paths: Vec<PathBuf> = given
            .unwrap_or_default()
            .iter()
            .filter_map(|path| path.as_str().map(PathBuf::from))
            .collect();
        paths.push(self.templar.settings().playbook_dir.clone());
        paths
    }

    /// Returns the directory of the current play's file.
    pub fn play_directory(&self) -> PathBuf {
        let settings = self.templar.settings();
        let own = match self.scope.lookup("playbook_dir") {
            Some(Variable::Data(path)) if !settings.has_one_directory => {
                path.as_str().filter(|path| !path.is_empty()).map(PathBuf::from)
            }
            _ => None,
        };
        own.unwrap_or_else(|| settings.playbook_dir.clone())
    }

    pub(super) fn add_written(&self, written: Written) {
        self.progress().written.push(written);
    }

    pub(super) fn written(&self) -> Vec<Written> {
        self.progress().written.clone()
    }

    /// Renders a template that is the result of another one.
    pub(super) fn nested(
        self: &Arc<Self>,
        text: &str,
        span: Option<&Span>,
    ) -> Result<Value, TemplateError> {
        let _level = Level::enter(self.address(), text).map_err(|error| error.at(span))?;
        stacker::maybe_grow(STACK_LEFT, STACK, || self.templar.text_in(text, span, self))
    }

    /// Returns a context with additional variables, which take precedence.
    pub fn with_variables(self: &Arc<Self>, extra: Value) -> Arc<Self> {
        Arc::new(Self {
            templar: self.templar.clone(),
            scope: Arc::new(Overlay { extra, scope: self.scope.clone() }),
            words_are_booleans: self.words_are_booleans,
            progress: Mutex::default(),
        })
    }

    pub fn as_value(self: &Arc<Self>) -> Value {
        Value::from_dyn_object(self.clone())
    }

    fn address(&self) -> usize {
        std::ptr::from_ref(self).addr()
    }

    // A panic in another thread cannot leave inconsistent data here.
    fn progress(&self) -> MutexGuard<'_, Progress> {
        self.progress.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// Returns a variable, rendered.
    pub fn variable(self: &Arc<Self>, name: &str) -> Option<Value> {
        let rendered = self.progress().rendered.get(name).cloned();
        let found = match rendered {
            Some(found) => {
                if self.progress().has_differences {
                    comparison::note_difference();
                }
                found
            }
            None => match self.scope.lookup(name)? {
                Variable::Data(value) => {
                    suspect_text(name, &value);
                    return Some(self.data(name, value));
                }
                Variable::Source(node) => {
                    let (found, differs) = comparison::noting(|| self.rendered(name, &node));
                    self.progress().has_differences |= differs;
                    let found = match found {
                        Ok(value) => {
                            suspect_secrets(name, &node, &value);
                            Ok(value)
                        }
                        Err(mut error) if error.undefined => {
                            if let Some(text) =
                                node.as_str().filter(|_| self.templar.settings().is_before_2_19())
                            {
                                error.message = format!("{text}: {}", error.message);
                            }
                            Err(UndefinedValue { error, name: name.to_owned(), parent: None })
                        }
                        Err(error) => return Some(Value::from(minijinja::Error::from(error))),
                    };
                    self.progress().rendered.insert(name.to_owned(), found.clone());
                    found
                }
            },
        };
        Some(found.unwrap_or_else(|miss| {
            self.progress().undefined_values.push(miss);
            Value::UNDEFINED
        }))
    }

    /// Returns the value of a variable that is not rendered.
    pub(super) fn data(&self, name: &str, value: Value) -> Value {
        let is_trial = comparison::is_trial();
        if (is_trial || self.templar.settings().compares_versions())
            && let Some(old) = self.templar.counterparts().get(name, &value)
        {
            if is_trial {
                return old;
            }
            comparison::note_difference();
        }
        if !fact_words::is_marked(&value) {
            return value;
        }
        self.progress().has_words = true;
        if self.words_are_booleans { fact_words::boolean(value) } else { value }
    }

    fn rendered(self: &Arc<Self>, name: &str, node: &Node) -> Result<Value, TemplateError> {
        let _level =
            Level::enter(self.address(), name).map_err(|error| error.at(Some(&node.span)))?;
        let value = with_enough_stack(|| self.templar.render_in(node, self))?;
        self.scope.convert(name, node, value)
    }

    /// Records that a map or object does not have an attribute.
    pub fn record_missing_attribute(&self, parent: &Value, name: &str, message: String) {
        self.progress().undefined_values.push(UndefinedValue {
            error: TemplateError::undefined_name(name, message),
            name: name.to_owned(),
            parent: Some(parent.clone()),
        });
    }

    /// Records an undefined value with its own message.
    pub fn record_undefined(&self, message: String) {
        self.progress().undefined_values.push(UndefinedValue {
            error: TemplateError::undefined(message),
            name: String::new(),
            parent: None,
        });
    }

    /// Removes the last recorded undefined value, because it has been handled.
    pub fn forget_last_undefined(&self) {
        self.progress().undefined_values.pop();
    }

    pub fn mark(&self) -> usize {
        self.progress().undefined_values.len()
    }

    /// Removes the undefined values recorded since the mark and returns the last one.
    pub fn take_undefined(&self, mark: usize) -> Option<UndefinedValue> {
        let mut progress = self.progress();
        let last = (progress.undefined_values.len() > mark)
            .then(|| progress.undefined_values.last().cloned())
            .flatten();
        progress.undefined_values.truncate(mark);
        last
    }

    /// Returns the error for the last recorded undefined value.
    pub fn undefined(&self) -> TemplateError {
        let last = self.progress().undefined_values.last().cloned();
        last.map_or_else(
            || TemplateError::undefined("a value is undefined"),
            |miss| self.explain(miss, |_| None),
        )
    }

    /// Returns the error for an undefined value, with its position and the most similar name.
    pub fn explain(
        &self,
        miss: UndefinedValue,
        place: impl FnOnce(&str) -> Option<Span>,
    ) -> TemplateError {
        if miss.error.span.is_some() || miss.name.is_empty() {
            return miss.error;
        }
        let known: Vec<String> = match &miss.parent {
            None => self.scope.names(),
            Some(parent) => super::python::entries(parent)
                .unwrap_or_default()
                .iter()
                .map(|(key, _)| super::python::text(key))
                .collect(),
        };
        let near = crate::source::suggest(&miss.name, known.iter().map(String::as_str));
        let help = near.map(|near| format!("did you mean '{near}'?"));
        let span = place(&miss.name);
        miss.error.at(span.as_ref()).with_help(help)
    }
}

impl Object for Context {
    fn get_value(self: &Arc<Self>, key: &Value) -> Option<Value> {
        self.get_value_by_str(key.as_str()?)
    }

    fn get_value_by_str(self: &Arc<Self>, name: &str) -> Option<Value> {
        cancellation::check();
        if name == HANDLE {
            return Some(self.as_value());
        }
        if name == mutable::IS_CHANGING {
            return None;
        }
        if let Some(value) = self.variable(name) {
            return Some(value);
        }
        if name == "vars" {
            return Some(Value::from_object(LazyMap { context: self.clone(), hides: |_| false }));
        }
        if !self.templar.is_global(name) {
            self.progress().undefined_values.push(UndefinedValue {
                error: TemplateError::undefined_name(name, format!("'{name}' is undefined")),
                name: name.to_owned(),
                parent: None,
            });
        }
        None
    }
}

/// A scope with the variables of a lookup, which take precedence over those of its task.
#[derive(Debug)]
struct Overlay {
    extra: Value,
    scope: Arc<dyn Scope>,
}

impl Scope for Overlay {
    fn lookup(&self, name: &str) -> Option<Variable> {
        let own = self.extra.get_attr(name).ok().filter(|value| !value.is_undefined());
        own.map(Variable::Data).or_else(|| self.scope.lookup(name))
    }

    fn names(&self) -> Vec<String> {
        let own = super::python::items(&self.extra).unwrap_or_default();
        own.iter().map(super::python::text).chain(self.scope.names()).collect()
    }

    fn convert(&self, name: &str, node: &Node, value: Value) -> Result<Value, TemplateError> {
        self.scope.convert(name, node, value)
    }
}

/// The variables of a scope as a map. Each is rendered on access.
#[derive(Debug)]
pub(super) struct LazyMap {
    pub context: Arc<Context>,
    /// Returns whether only other variables can use this one.
    pub hides: fn(&str) -> bool,
}

impl LazyMap {
    /// Returns a variable for a template with the context `outer`. If it refers to an undefined
    /// variable, it is undefined, too, except for ansible-core 2.18.
    pub(super) fn item(&self, key: &Value, outer: &Context) -> Option<Value> {
        let name = key.as_str().filter(|name| !(self.hides)(name))?;
        let mark = self.context.mark();
        let value = self.context.variable(name)?;
        if let Some(miss) = self.context.take_undefined(mark).filter(|_| value.is_undefined()) {
            if self.context.templar.settings().dialect().version == Version::V2_18
                && let Some(Variable::Source(node)) = self.context.scope.lookup(name)
            {
                return Some(self.partly_rendered(&node));
            }
            outer.progress().undefined_values.push(miss);
        }
        Some(value)
    }

    /// Renders a variable, and keeps the templates that fail as they are written.
    fn partly_rendered(&self, node: &Node) -> Value {
        let inner = |node| self.partly_rendered(node);
        match &node.value {
            Yaml::Seq(items) => items.iter().map(inner).collect(),
            Yaml::Map(entries) => Value::from_pairs(
                entries.iter().map(|(key, value)| (from_json(&key.to_json()), inner(value))),
            ),
            _ => {
                let rendered = self.context.templar.render_in(node, &self.context);
                rendered.unwrap_or_else(|_| from_json(&node.to_json()))
            }
        }
    }
}

impl Object for LazyMap {
    /// Returns a variable. If it refers to an undefined one, returns it unrendered, so that all
    /// variables together can be printed.
    fn get_value(self: &Arc<Self>, key: &Value) -> Option<Value> {
        let name = key.as_str().filter(|name| !(self.hides)(name))?;
        let mark = self.context.mark();
        let value = self.context.variable(name)?;
        match self.context.scope.lookup(name) {
            Some(Variable::Source(node)) if value.is_undefined() => {
                self.context.take_undefined(mark);
                Some(from_json(&node.to_json()))
            }
            _ => Some(value),
        }
    }

    /// Returns the names of the variables, except those that contain all others, because iterating
    /// over them would not end.
    fn enumerate(self: &Arc<Self>) -> Enumerator {
        let scope = &self.context.scope;
        let there = |name: &String| {
            !matches!(name.as_str(), "vars" | "hostvars")
                && !(self.hides)(name)
                && scope.lookup(name).is_some()
        };
        let names = scope.names().into_iter().filter(there);
        Enumerator::Values(names.map(Value::from).collect())
    }

    /// minijinja would print the error of a variable as its value, for example with `~`.
    fn render(self: &Arc<Self>, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&super::python::repr(&Value::from_dyn_object(self.clone())))
    }
}
