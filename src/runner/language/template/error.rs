//! Errors of templates.

use std::error::Error as _;
use std::fmt;

use kup_host::module_utils::{EXPLANATION, Failure};

use crate::source::{self, Span};

/// Reason why a template could not be rendered.
#[derive(Clone, Debug, PartialEq)]
pub struct TemplateError {
    pub message: String,
    /// Position in the user's file, as exact as possible.
    pub span: Option<Span>,
    pub help: Option<String>,
    /// Set if the reason is an undefined variable. `debug: var=` prints it and continues.
    pub undefined: bool,
    /// Name of the undefined variable or attribute, if it is known.
    pub undefined_name: Option<String>,
    /// Name of the Python exception, which results report as `exception`.
    pub exception: Option<&'static str>,
}

impl TemplateError {
    pub fn new(message: impl Into<String>) -> Self {
        Self {
            message: message.into(),
            span: None,
            help: None,
            undefined: false,
            undefined_name: None,
            exception: None,
        }
    }

    /// Creates an error about an undefined value.
    pub fn undefined(message: impl Into<String>) -> Self {
        Self { undefined: true, ..Self::new(message) }
    }

    /// Creates an error about an undefined variable or attribute.
    pub fn undefined_name(name: &str, message: impl Into<String>) -> Self {
        Self { undefined_name: Some(name.to_owned()), ..Self::undefined(message) }
    }

    /// Sets the position, unless a more exact one is already known.
    pub fn at(mut self, span: Option<&Span>) -> Self {
        if self.span.is_none() {
            self.span = span.cloned();
        }
        self
    }

    pub fn with_help(mut self, help: Option<String>) -> Self {
        self.help = self.help.or(help);
        self
    }

    /// Returns the original error if minijinja has wrapped one.
    pub fn find_in(error: &minijinja::Error) -> Option<Self> {
        let mut source = error.source();
        while let Some(cause) = source {
            if let Some(own) = cause.downcast_ref::<TemplateError>() {
                return Some(own.clone());
            }
            source = cause.source();
        }
        None
    }
}

impl std::error::Error for TemplateError {}

impl fmt::Display for TemplateError {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.message)
    }
}

impl From<TemplateError> for source::Error {
    fn from(error: TemplateError) -> Self {
        Self { span: error.span, help: error.help, ..Self::new(error.message) }
    }
}

/// Puts Ansible's message into the result, and an explanation with the source location for the
/// user.
impl From<TemplateError> for Failure {
    fn from(error: TemplateError) -> Self {
        let explanation = source::Error::from(error.clone());
        let failure = Self::new(error.to_string());
        let failure = match error.exception {
            Some(exception) => failure.with("exception", format!("{exception}: {error}")),
            None => failure,
        };
        failure.with(EXPLANATION, explanation.to_string())
    }
}

/// Wraps the error for minijinja.
impl From<TemplateError> for minijinja::Error {
    fn from(error: TemplateError) -> Self {
        let kind = if error.undefined {
            minijinja::ErrorKind::UndefinedError
        } else {
            minijinja::ErrorKind::InvalidOperation
        };
        minijinja::Error::new(kind, error.message.clone()).with_source(error)
    }
}
