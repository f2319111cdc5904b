//! Finds the places where a run would do something else with the values of ansible-core 2.18.
//!
//! A template that has used a value which 2.18 converts is rendered a second time, as a trial with the values of that version.
//! A trial has no effects: it is abandoned if it needs a command, the time or Python.

use std::cell::Cell;
use std::collections::{HashMap, VecDeque};
use std::sync::{Arc, PoisonError, RwLock};

use minijinja::value::ValueKind;

use crate::source::{Node, Span};
use crate::template::{Scope, Templar, TemplateError, Value, fact_words, legacy, python};

/// Maximum number of values of one variable, on all hosts, whose counterparts are kept.
const MAX_VALUES: usize = 64;

#[derive(Clone, Copy, PartialEq, Eq)]
enum Trial {
    None,
    Running,
    Abandoned,
}

thread_local! {
    static TRIAL: Cell<Trial> = const { Cell::new(Trial::None) };
    /// Number of values that this thread has used and that may be others in 2.18.
    static DIFFERENCES: Cell<u64> = const { Cell::new(0) };
}

/// Ends the trial when it is dropped, also when the stack is unwound.
struct EndOfTrial;

impl Drop for EndOfTrial {
    fn drop(&mut self) {
        TRIAL.set(Trial::None);
    }
}

/// Returns whether this thread renders a trial.
pub(in crate::template) fn is_trial() -> bool {
    TRIAL.get() != Trial::None
}

/// Returns an error that ends the trial, if this thread renders one. Called before anything that has effects or
/// changing results.
pub(in crate::template) fn refuse_trial() -> Result<(), TemplateError> {
    if !is_trial() {
        return Ok(());
    }
    TRIAL.set(Trial::Abandoned);
    Err(TemplateError::new("cannot repeat this for a comparison"))
}

/// Records the use of a value that may be another one in 2.18.
pub(in crate::template) fn note_difference() {
    DIFFERENCES.set(DIFFERENCES.get() + 1);
}

/// Also returns whether the function has used a value that may be another one in 2.18.
pub(in crate::template) fn noting<T>(render: impl FnOnce() -> T) -> (T, bool) {
    let before = DIFFERENCES.get();
    let rendered = render();
    (rendered, DIFFERENCES.get() != before)
}

/// Pairs of a variable's value and the one that it has in 2.18, by the variable's name. Tasks store only the first.
#[derive(Default)]
pub(in crate::template) struct Counterparts(RwLock<HashMap<String, VecDeque<(Value, Value)>>>);

impl Counterparts {
    pub(in crate::template) fn get(&self, name: &str, value: &Value) -> Option<Value> {
        let all = self.0.read().unwrap_or_else(PoisonError::into_inner);
        let (_, old) = all.get(name)?.iter().find(|(known, _)| is_equal(known, value))?;
        Some(old.clone())
    }

    fn set(&self, name: &str, value: &Value, old: Option<Value>) {
        let old = old.filter(|old| !is_equal(old, value));
        if old.is_none() && self.get(name, value).is_none() {
            return;
        }
        let mut all = self.0.write().unwrap_or_else(PoisonError::into_inner);
        let pairs = all.entry(name.to_owned()).or_default();
        pairs.retain(|(known, _)| !is_equal(known, value));
        pairs.extend(old.map(|old| (value.clone(), legacy::keep_strings(old))));
        if pairs.len() > MAX_VALUES {
            pairs.pop_front();
        }
    }
}

impl Templar {
    /// Returns the result of the function with the values of 2.18. Returns `None` if it has none, or if the run does not
    /// compare versions.
    pub fn trial<T, E>(&self, render: impl FnOnce() -> Result<T, E>) -> Option<T> {
        if !self.settings().compares_versions() {
            return None;
        }
        TRIAL.set(Trial::Running);
        let _end = EndOfTrial;
        render().ok().filter(|_| TRIAL.get() == Trial::Running)
    }

    /// Renders variables that a task sets, and keeps the values that they have in 2.18 for later trials.
    pub fn render_variables(
        &self,
        node: &Node,
        scope: &Arc<dyn Scope>,
    ) -> Result<Value, TemplateError> {
        let (variables, differs) = noting(|| self.render_arguments(node, scope));
        let variables = variables?;
        if !self.settings().compares_versions() {
            return Ok(variables);
        }
        for (name, value) in python::entries(&variables).unwrap_or_default() {
            let name = python::text(&name);
            let old = node.get(&name).filter(|_| differs).and_then(|written| {
                let is_template = written.as_str().is_some_and(|text| self.is_template(text));
                let guess = || is_template.then(|| legacy::converted(value.clone()));
                self.trial(|| self.render(written, scope)).or_else(guess)
            });
            let word = fact_words::word(old.as_ref().unwrap_or(&value)).map(|(_, word)| word);
            self.counterparts().set(&name, &value, word.map(Value::from).or(old));
        }
        Ok(variables)
    }

    /// Returns the items of a loop with this variable, and keeps the values that they have in 2.18 for later trials.
    pub fn compared_items<E>(
        &self,
        variable: &str,
        render: impl Fn() -> Result<Vec<Value>, E>,
    ) -> Result<Vec<Value>, E> {
        let (items, differs) = noting(&render);
        let items = items?;
        if self.settings().compares_versions() {
            let old = differs.then(|| self.trial(&render)).flatten();
            let mut old = old.filter(|old| old.len() == items.len()).into_iter().flatten();
            for item in &items {
                self.counterparts().set(variable, item, old.next());
            }
        }
        Ok(items)
    }

    /// Evaluates a condition, and warns if it has the other result in 2.18. The function uses a new context each time.
    pub(in crate::template) fn compared_condition(
        &self,
        span: &Span,
        evaluate: impl Fn() -> Result<bool, TemplateError>,
    ) -> Result<bool, TemplateError> {
        let (result, differs) = noting(&evaluate);
        let result = result?;
        if differs && self.trial(&evaluate) == Some(!result) {
            self.warn_about_version("gives this condition the opposite result", Some(span));
        }
        Ok(result)
    }

    /// Renders a template, and warns if it has a condition and another result in 2.18. `again` uses a new context.
    pub(in crate::template) fn compared_template(
        &self,
        text: &str,
        span: Option<&Span>,
        render: impl FnOnce() -> Result<Value, TemplateError>,
        again: impl FnOnce() -> Result<Value, TemplateError>,
    ) -> Result<Value, TemplateError> {
        if !self.settings().compares_versions() {
            return render();
        }
        let (value, differs) = noting(render);
        let value = value?;
        if differs
            && ["if ", "if(", "ternary"].iter().any(|word| text.contains(word))
            && self.trial(again).is_some_and(|old| !is_printed_alike(&value, &old, 0))
        {
            self.warn_about_version("gives this template another result", span);
        }
        if legacy::may_convert(&value) {
            note_difference();
        }
        Ok(value)
    }
}

fn is_equal(one: &Value, other: &Value) -> bool {
    one.kind() == other.kind() && one == other
}

/// Returns whether two values differ in nothing but the types that 2.18 loses by printing them.
fn is_printed_alike(one: &Value, other: &Value, depth: usize) -> bool {
    let [one, other] = [one, other].map(|value| legacy::converted(Value::clone(value)));
    let are_alike = |ones: Vec<Value>, others: Vec<Value>| {
        let mut pairs = ones.iter().zip(&others);
        ones.len() == others.len() && pairs.all(|(a, b)| is_printed_alike(a, b, depth + 1))
    };
    let items = |value| python::items(value).unwrap_or_default();
    let entries = |value| {
        let entries = python::entries(value).unwrap_or_default();
        entries.into_iter().flat_map(<[Value; 2]>::from).collect()
    };
    match (one.kind(), other.kind()) {
        _ if depth > python::MAX_DEPTH || is_lazy(&one) => true,
        (ValueKind::Seq, ValueKind::Seq) => are_alike(items(&one), items(&other)),
        (ValueKind::Map, ValueKind::Map) => are_alike(entries(&one), entries(&other)),
        // A string that a filter such as `to_json` has returned is marked only in the trial.
        (_, ValueKind::String) if other.is_safe() => {
            is_printed_alike(&one, &Value::from(python::text(&other)), depth + 1)
        }
        _ => python::text(&one) == python::text(&other),
    }
}

/// Returns whether the value renders variables when it is read.
pub(super) fn is_lazy(value: &Value) -> bool {
    value.downcast_object_ref::<crate::template::context::LazyMap>().is_some()
}
