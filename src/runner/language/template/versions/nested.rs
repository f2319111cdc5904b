//! Templates in the results of templates, such as `"{{ path | default('{{ home }}/bin') }}"`.
//!
//! ansible-core 2.18 renders them in the arguments of lookups, in variables from `set_fact`, in the items of `loop` and in
//! `environment`; later versions only in a whole quoted string that is a term of a lookup. A result can contain what a host has
//! sent, which must never run as a template. So a string is rendered only if each of its tags stands in a quoted string that the
//! user has written, or is the name of a variable and made only of the user's variables.

use std::collections::HashSet;
use std::convert::Infallible;
use std::sync::Arc;

use minijinja::value::ValueKind;

use super::Version;
use super::comparison::is_trial;
use super::origins::{Origins, has_string, has_tag, quoted};
use crate::source::{Node, Span, Yaml};
use crate::template::context::Context;
use crate::template::syntax::scan::{Delimiters, Kind, scan};
use crate::template::templar::Mode;
use crate::template::{Scope, Templar, TemplateError, Value, python, to_json};

const DIFFERENCE: &str = "renders the template inside this quoted string";

/// Function that replaces a string with tags, which was written at this place.
type Replace<'a, E> = &'a mut dyn FnMut(&str, &Span) -> Result<Value, E>;

/// The way in which an argument is passed to a lookup.
#[derive(Clone, Copy, PartialEq)]
pub(in crate::template) enum Passed {
    AsTerm,
    AsOption,
}

impl Templar {
    /// Renders the templates in the value of a node once more.
    pub fn render_nested(
        &self,
        written: &Node,
        value: Value,
        scope: &Arc<dyn Scope>,
    ) -> Result<Value, TemplateError> {
        let mut render = |text: &str, span: &Span| self.render_text(text, Some(span), scope);
        self.replace_nested(written, value, scope, &mut render)
    }

    /// Returns the value of a node as a node whose templates are rendered on each use. Returns `None` if it has none.
    pub fn nested_node(
        &self,
        written: &Node,
        value: &Value,
        scope: &Arc<dyn Scope>,
    ) -> Option<Node> {
        let mut templates = HashSet::new();
        let mut collect = |text: &str, _: &Span| {
            templates.insert(text.to_owned());
            Ok::<_, Infallible>(Value::from(text))
        };
        let Ok(_) = self.replace_nested(written, value.clone(), scope, &mut collect);
        if templates.is_empty() {
            return None;
        }
        let mut node = Node::from_json(&to_json(value).ok()?, &written.span);
        make_templates(&mut node, &templates);
        Some(node)
    }

    fn replace_nested<E>(
        &self,
        written: &Node,
        value: Value,
        scope: &Arc<dyn Scope>,
        replace: Replace<'_, E>,
    ) -> Result<Value, E> {
        let is_possible = self.has_seen_quoted() && self.version() != Version::V2_19;
        if !is_possible || !has_string(&value, &has_tag) {
            return Ok(value);
        }
        match (&written.value, value.kind()) {
            (Yaml::Str(text), _) => {
                self.replace_in_result(text, &written.span, value, scope, replace)
            }
            (Yaml::Seq(nodes), ValueKind::Seq) if value.len() == Some(nodes.len()) => {
                let pairs = nodes.iter().zip(python::items(&value).unwrap_or_default());
                pairs.map(|(node, item)| self.replace_nested(node, item, scope, replace)).collect()
            }
            (Yaml::Map(_), ValueKind::Map) => {
                let mut entries = python::entries(&value).unwrap_or_default();
                for (key, item) in &mut entries {
                    if let Some(node) = key.as_str().and_then(|key| written.get(key)) {
                        *item = self.replace_nested(node, item.clone(), scope, replace)?;
                    }
                }
                Ok(Value::from_pairs(entries))
            }
            _ => Ok(value),
        }
    }

    /// Replaces the strings with tags in the result of one template.
    fn replace_in_result<E>(
        &self,
        text: &str,
        span: &Span,
        result: Value,
        scope: &Arc<dyn Scope>,
        replace: Replace<'_, E>,
    ) -> Result<Value, E> {
        let origins = Origins::new(text, Mode::Template, scope);
        let (mut texts, mut unsafe_texts) = (vec![text], Vec::new());
        for node in &origins.strings {
            match &node.value {
                Yaml::Str(text) => texts.push(text),
                _ => unsafe_texts.extend(node.as_str()),
            }
        }
        let strings: Vec<_> = texts.iter().flat_map(|text| quoted(text, Mode::Template)).collect();
        let has_strings = |value: &Value| has_string(value, &|_| true);
        let is_unsafe = origins.has_lookup
            || unsafe_texts.iter().any(|text| has_tag(text))
            || origins.of_hosts(scope).into_iter().any(has_strings);
        if strings.is_empty() || is_unsafe {
            return Ok(result);
        }
        let is_plain = |value: &Value| {
            matches!(value.kind(), ValueKind::Bool | ValueKind::Number | ValueKind::None)
        };
        let is_own =
            unsafe_texts.is_empty() && origins.data.iter().all(|(_, value)| is_plain(value));
        map_templates(result, &mut |text| {
            let is_allowed = |tag: &str| is_in(tag, &strings) || is_own && is_variable(tag);
            if !self.is_valid(text, span) {
                return Ok(Value::from(text));
            }
            match (has_only(text, is_allowed), self.version()) {
                (true, Version::V2_18) => return replace(text, span),
                (true, _) => self.warn_about_version(DIFFERENCE, Some(span)),
                (false, _) => self.warn(format!(
                    "the result of this template contains a template, which ansible-core 2.18 may render; it is not \
                     rendered, because parts of it can come from a host\n  --> {span}"
                )),
            }
            Ok(Value::from(text))
        })
    }

    /// Renders the templates in an argument of a lookup once more.
    pub(in crate::template) fn render_argument(
        &self,
        argument: Value,
        passed: Passed,
        context: &Arc<Context>,
    ) -> Result<Value, TemplateError> {
        let written = context.written();
        if written.is_empty() {
            return Ok(argument);
        }
        let written: Vec<_> = written.iter().map(|it| (quoted(&it.text, it.mode), it)).collect();
        let all: Vec<_> = written.iter().flat_map(|(strings, _)| strings.clone()).collect();
        map_templates(argument, &mut |text| {
            if !has_only(text, |tag| is_in(tag, &all)) {
                return Ok(Value::from(text));
            }
            let has_first = |strings: &[String]| tags(text).iter().any(|tag| is_in(tag, strings));
            let place = written.iter().rfind(|(strings, _)| has_first(strings));
            let span = place.and_then(|(_, written)| written.span.as_ref());
            if span.is_some_and(|span| !self.is_valid(text, span)) {
                return Ok(Value::from(text));
            }
            let is_whole_term = passed == Passed::AsTerm && is_one_of(text, &all);
            if is_whole_term || self.version() == Version::V2_18 {
                return context.nested(text, span);
            }
            if self.version() != Version::V2_19 {
                self.warn_about_version(DIFFERENCE, span);
            }
            Ok(Value::from(text))
        })
    }

    fn version(&self) -> Version {
        if is_trial() { Version::V2_18 } else { self.settings().dialect().version }
    }

    /// Returns whether a string is a template of Jinja, and not one for a program such as `docker inspect`.
    fn is_valid(&self, text: &str, span: &Span) -> bool {
        self.check(&Node::new(Yaml::Str(text.to_owned()), span.clone())).is_ok()
    }
}

/// Returns the tags of a text, and the texts between them that have the start of a tag.
fn tags(text: &str) -> Vec<&str> {
    let delimiters = Delimiters::default();
    let parts = scan(text, &delimiters).into_iter().map(|part| (part.kind, &text[part.outer]));
    let tags = parts.filter(|(kind, part)| *kind != Kind::Data || delimiters.found_in(part));
    tags.map(|(_, part)| part).collect()
}

/// Returns whether all tags of a text are complete and allowed.
fn has_only(text: &str, is_allowed: impl Fn(&str) -> bool) -> bool {
    let is_complete = |tag: &str| tag.starts_with('{') && tag.ends_with('}');
    tags(text).into_iter().all(|tag| is_complete(tag) && is_allowed(tag))
}

fn is_in(tag: &str, strings: &[String]) -> bool {
    strings.iter().any(|string| string.contains(tag))
}

/// Returns whether a text is all that stands between the quotes of one of the strings.
fn is_one_of(text: &str, strings: &[String]) -> bool {
    let quotes = ['\'', '"'];
    strings
        .iter()
        .filter_map(|it| it.strip_prefix(quotes)?.strip_suffix(quotes))
        .any(|it| it == text)
}

/// Returns whether a tag prints a variable or an attribute of one.
fn is_variable(tag: &str) -> bool {
    let code = tag.strip_prefix("{{").and_then(|rest| rest.strip_suffix("}}"));
    code.is_some_and(|code| code.trim().chars().all(|c| c.is_alphanumeric() || "_.".contains(c)))
}

/// Replaces each string with a tag in a value.
fn map_templates<E>(
    value: Value,
    replace: &mut dyn FnMut(&str) -> Result<Value, E>,
) -> Result<Value, E> {
    if !has_string(&value, &has_tag) || python::check_writable(&value).is_err() {
        return Ok(value);
    }
    match (value.as_str(), value.kind()) {
        (Some(text), _) => replace(text),
        (_, ValueKind::Seq) => {
            let items = python::items(&value).unwrap_or_default().into_iter();
            items.map(|item| map_templates(item, replace)).collect()
        }
        _ => {
            let entries = python::entries(&value).unwrap_or_default().into_iter();
            let entries = entries.map(|(key, item)| Ok((key, map_templates(item, replace)?)));
            Ok(Value::from_pairs(entries.collect::<Result<Vec<_>, E>>()?))
        }
    }
}

/// Turns these strings in a node into templates.
fn make_templates(node: &mut Node, templates: &HashSet<String>) {
    match &mut node.value {
        Yaml::Unsafe(text) if templates.contains(text) => {
            node.value = Yaml::Str(std::mem::take(text));
        }
        Yaml::Seq(items) => items.iter_mut().for_each(|item| make_templates(item, templates)),
        Yaml::Map(entries) => {
            entries.iter_mut().for_each(|(_, value)| make_templates(value, templates));
        }
        _ => {}
    }
}
