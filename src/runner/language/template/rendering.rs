//! Rendering of a template that has been rewritten for minijinja, and the position of its errors.

use std::error::Error as _;
use std::io;
use std::sync::Arc;

use minijinja::{Environment, ErrorKind};

use super::cancellation::Rendering;
use super::compiled::Program;
use super::context::Context;
use super::output::{self, finished};
use super::syntax::position::{locate, name_in_code, name_in_template};
use super::syntax::rewrite;
use super::syntax::scan::Delimiters;
use super::templar::{Mode, Templar};
use super::{TemplateError, Value, python};
use crate::source::{SourceFile, Span};
use kup_host::limits::MAX_DATA;

/// Function that returns the file of an included template.
type Included<'a> = dyn Fn(&str) -> Option<Arc<SourceFile>> + 'a;

/// A template or expression to render.
pub struct Piece<'a> {
    pub environment: &'a Environment<'static>,
    /// Text rewritten for minijinja.
    pub code: &'a str,
    /// The compiled code, if it is known.
    pub program: Option<&'a Program>,
    /// Original text.
    pub text: &'a str,
    pub delimiters: &'a Delimiters,
    /// Position at which the text starts.
    pub span: Option<&'a Span>,
    pub mode: Mode,
    /// Finds the files of included templates.
    pub included: Option<&'a Included<'a>>,
}

/// Maximum size of a string result in bytes. A larger one does not fit into a message to a host.
const MAX_RESULT: usize = MAX_DATA;

/// Name of the main template in minijinja.
pub(super) const MAIN: &str = "<template>";

impl Templar {
    pub fn run_piece(
        &self,
        piece: &Piece<'_>,
        context: &Arc<Context>,
    ) -> Result<Value, TemplateError> {
        let _rendering = Rendering::begin();
        let mark = context.mark();
        let result = python::with_complete_texts(|| match (piece.program, piece.mode) {
            (Some(Program::Expression(compiled)), _) => compiled.eval(piece.variables(context)),
            (_, Mode::Expression) => piece
                .environment
                .compile_expression_owned(piece.code.to_owned())
                .and_then(|compiled| compiled.eval(piece.variables(context))),
            (_, Mode::Template) => piece.written(context),
        });
        let miss = context.take_undefined(mark);
        let result = match result {
            // An inline `if` without `else` is undefined, but no undefined value was recorded.
            Ok(value) if value.is_undefined() && miss.is_none() => Ok(Value::from("")),
            Ok(value) => finished(value).map_err(minijinja::Error::from),
            Err(error) => Err(error),
        };
        let error = match result {
            Ok(value) => return check_size(value).map_err(|error| error.at(piece.span)),
            Err(error) => error,
        };
        let elsewhere = piece.place_in_included(&error);
        let span = elsewhere.as_ref().or(piece.span);
        let place = |name: &str| match &elsewhere {
            Some(span) => name_on_line(span, name),
            None => piece.place_of(name),
        };
        let own = TemplateError::find_in(&error);
        if let Some(own) = own.filter(|own| !own.undefined || own.span.is_some()) {
            return Err(own.at(span));
        }
        let undefined =
            matches!(error.kind(), ErrorKind::UndefinedError | ErrorKind::UnknownFunction)
                || elsewhere.is_some()
                || error.detail().is_some_and(|detail| detail.contains("undefined"));
        Err(match miss {
            Some(miss) if undefined => context.explain(miss, place).at(span),
            _ => self.failure(&error, piece, span),
        })
    }

    /// Converts an error of minijinja and adds its position in the user's file.
    fn failure(
        &self,
        error: &minijinja::Error,
        piece: &Piece<'_>,
        span: Option<&Span>,
    ) -> TemplateError {
        if let Some(own) = TemplateError::find_in(error) {
            return own.at(span);
        }
        let message = python::detail(innermost(error));
        if divides_by_zero(&message) {
            let exception = Some("ZeroDivisionError");
            return TemplateError { exception, ..TemplateError::new("division by zero") }.at(span);
        }
        match error.kind() {
            ErrorKind::SyntaxError => match span {
                Some(span) => self.syntax_error(error, piece.text, span, piece.mode),
                None => TemplateError::new(format!(
                    "template error while templating string: {message}. String: {}",
                    piece.text
                )),
            },
            ErrorKind::UndefinedError => TemplateError::undefined(message).at(span),
            ErrorKind::OutOfFuel => TemplateError::new(
                "the template exceeds the limit: it has too many loop iterations or creates strings that are too large",
            )
            .at(span),
            _ => TemplateError::new(message).at(span),
        }
    }
}

/// Returns whether this is minijinja's message for a division by zero, such as `unable to calculate
/// 5 / 0`.
fn divides_by_zero(message: &str) -> bool {
    let zero = |operator| {
        let divisor = message.rsplit_once(operator).and_then(|(_, b)| b.trim().parse::<f64>().ok());
        divisor == Some(0.0)
    };
    message.starts_with("unable to calculate") && (zero('/') || zero('%'))
}

/// Returns the result unless it is a string that is too large.
fn check_size(value: Value) -> Result<Value, TemplateError> {
    match value.as_str().map_or(0, str::len) {
        0..=MAX_RESULT => Ok(value),
        _ => Err(too_large()),
    }
}

fn too_large() -> TemplateError {
    TemplateError::new(format!("the result is too large: more than {MAX_RESULT} bytes"))
}

/// Buffer for a rendered string. Returns an error as soon as the string is too large.
#[derive(Default)]
struct Written {
    bytes: Vec<u8>,
    is_full: bool,
}

impl io::Write for Written {
    fn write(&mut self, bytes: &[u8]) -> io::Result<usize> {
        self.is_full = self.bytes.len() + bytes.len() > MAX_RESULT;
        if self.is_full {
            return Err(io::ErrorKind::FileTooLarge.into());
        }
        self.bytes.extend_from_slice(bytes);
        Ok(bytes.len())
    }

    fn flush(&mut self) -> io::Result<()> {
        Ok(())
    }
}

impl Piece<'_> {
    fn variables(&self, context: &Arc<Context>) -> Value {
        match self.code.contains(rewrite::CHANGE) {
            true => python::mutable::Variables::value(context.as_value()),
            false => context.as_value(),
        }
    }

    /// Renders a template to a string. If it prints nothing but a single value, returns that value.
    fn written(&self, context: &Arc<Context>) -> Result<Value, minijinja::Error> {
        let template = match self.program {
            Some(Program::Template(owner)) => owner.get_template(MAIN)?,
            _ => self.environment.template_from_named_str(MAIN, self.code)?,
        };
        let mut written = Written::default();
        let (rendered, only) = output::only_value(|| {
            template.render_captured_to(self.variables(context), &mut written).map(drop)
        });
        if written.is_full {
            return Err(too_large().into());
        }
        rendered?;
        let text = String::from_utf8_lossy(&written.bytes).into_owned();
        // A value that contains itself can only be printed.
        let is_whole =
            |value: &Value| python::text(value) == text && python::check_writable(value).is_ok();
        Ok(only.filter(is_whole).unwrap_or_else(|| Value::from(text)))
    }

    /// Returns the position at which a name is first used in the original text.
    fn place_of(&self, name: &str) -> Option<Span> {
        let offset = name_in_template(self.text, self.delimiters, name)
            .or_else(|| name_in_code(self.text, 0..self.text.len(), name))?;
        Some(locate(self.span?, self.text, offset))
    }

    /// Returns the line of an included template that an error refers to.
    fn place_in_included(&self, error: &minijinja::Error) -> Option<Span> {
        let inner = innermost(error);
        let name = inner.name().filter(|name| *name != MAIN)?;
        let file = (self.included?)(name)?;
        Some(Span { file, line: inner.line().unwrap_or(1), column: 1 })
    }
}

/// Returns the position of a name on a line, if it appears there.
fn name_on_line(span: &Span, name: &str) -> Option<Span> {
    let line = span.file.line(span.line)?;
    let at = name_in_code(line, 0..line.len(), name)?;
    let column = line.get(..at)?.chars().count() + 1;
    Some(Span { file: span.file.clone(), line: span.line, column })
}

/// Returns the original error, which is that of the innermost include.
fn innermost(error: &minijinja::Error) -> &minijinja::Error {
    let mut found = error;
    while let Some(cause) = found.source().and_then(|cause| cause.downcast_ref()) {
        found = cause;
    }
    found
}
