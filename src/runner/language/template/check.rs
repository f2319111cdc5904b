//! Validation of templates before anything runs.

use super::syntax::position::locate;
use super::syntax::rewrite::{Use, short_name};
use super::templar::{Mode, Templar};
use super::{TemplateError, python};
use crate::source::{self, Node, Span, Yaml, suggest};

impl Templar {
    /// Checks every template in a node: its syntax, and the names of its filters, tests and
    /// lookups.
    pub fn check(&self, node: &Node) -> Result<(), source::Error> {
        match &node.value {
            Yaml::Str(text) if self.is_template(text) => {
                self.check_text(text, &node.span, Mode::Template)
            }
            Yaml::Seq(items) => items.iter().try_for_each(|item| self.check(item)),
            Yaml::Map(entries) => entries.iter().try_for_each(|(key, value)| {
                self.check(key)?;
                self.check(value)
            }),
            _ => Ok(()),
        }
    }

    /// Checks conditions like [`check`](Self::check). Strings without tags are expressions.
    pub fn check_condition(&self, node: &Node) -> Result<(), source::Error> {
        match &node.value {
            Yaml::Str(text) if !text.is_empty() && !self.is_template(text) => {
                self.check_text(text, &node.span, Mode::Expression)
            }
            Yaml::Seq(items) => items.iter().try_for_each(|item| self.check_condition(item)),
            _ => self.check(node),
        }
    }

    /// Returns the variables that a bare expression reads, sorted; none if it is invalid.
    pub fn variables_of(&self, expression: &str) -> Vec<String> {
        let rewritten = self.rewrite(expression.trim(), Mode::Expression, false);
        let compiled = self.environment().compile_expression(&rewritten.text);
        let names = compiled.iter().flat_map(|it| it.undeclared_variables(false));
        let mut names: Vec<_> = names.filter(|name| !self.is_global(name)).collect();
        names.sort();
        names
    }

    fn check_text(&self, text: &str, span: &Span, mode: Mode) -> Result<(), source::Error> {
        let rewritten = self.rewrite(text, mode, mode == Mode::Template);
        if let Some(offset) = rewritten.too_deep {
            return Err(locate(span, text, offset).error("the template is nested too deeply"));
        }
        let environment = self.environment();
        let compiled = match mode {
            Mode::Template => environment.template_from_str(&rewritten.text).map(drop),
            Mode::Expression => environment.compile_expression(&rewritten.text).map(drop),
        };
        if let Err(error) = compiled {
            return Err(self.syntax_error(&error, text, span, mode).into());
        }
        rewritten.uses.iter().try_for_each(|used| self.check_name(used, text, span))
    }

    fn check_name(&self, used: &Use, text: &str, span: &Span) -> Result<(), source::Error> {
        let role = used.role;
        if role.has(&used.name) || self.settings().plugins.may_have(role, &used.name) {
            return Ok(());
        }
        let error =
            locate(span, text, used.offset).error(format!("no {role} named '{}'", used.name));
        Err(match suggest(short_name(&used.name), self.names(role)) {
            Some(near) => error.with_help(format!("did you mean '{near}'?")),
            None => error,
        })
    }

    /// Creates a syntax error that refers to the original text instead of the rewritten one.
    pub fn syntax_error(
        &self,
        error: &minijinja::Error,
        text: &str,
        span: &Span,
        mode: Mode,
    ) -> TemplateError {
        let mut environment = self.environment().clone();
        environment.set_debug(true);
        let original = match mode {
            Mode::Expression if !self.is_template(text) => {
                environment.compile_expression(text).err()
            }
            _ => environment.template_from_str(text).err(),
        };
        let error = original.as_ref().unwrap_or(error);
        let offset = error.range().map(|range| range.start).filter(|start| *start < text.len());
        let place = offset.map_or_else(|| span.clone(), |offset| locate(span, text, offset));
        TemplateError::new(format!(
            "template error while templating string: {}. String: {}",
            python::detail(error),
            text.trim_end()
        ))
        .at(Some(&place))
    }
}
