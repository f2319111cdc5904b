//! Template files: the options of the template module, headers and includes.

use std::path::{Path, PathBuf};
use std::sync::Arc;

use minijinja::Environment;
use minijinja::syntax::SyntaxConfig;

use super::context::Context;
use super::rendering::Piece;
use super::syntax::line_statements::with_line_statements;
use super::syntax::rewrite::rewrite_template;
use super::syntax::scan::{Delimiters, Kind, scan};
use super::templar::{Mode, Templar};
use super::versions::origins::{self, Written};
use super::{Plugins, Scope, TemplateError, Value, file_vars, legacy, python};
use crate::source::{self, SourceFile, Span};

/// Start of a template file that sets its own options.
const HEADER: &str = "#jinja2:";

/// Options for rendering a template file.
#[derive(Clone, Debug)]
pub struct FileOptions {
    /// Path of the file, for errors and for `{% include %}`.
    pub path: Option<PathBuf>,
    /// Path as written in the task.
    pub written_path: Option<String>,
    /// Destination of the result, for `template_destpath`.
    pub destination: Option<String>,
    /// Directories searched by `{% include %}`, `{% import %}` and `{% extends %}`. In each,
    /// `templates/` is searched first.
    pub search_path: Vec<PathBuf>,
    pub trim_blocks: bool,
    pub lstrip_blocks: bool,
    /// Line ending of the result: `\n`, `\r\n` or `\r`.
    pub newline_sequence: String,
    pub delimiters: Delimiters,
    /// Prefix of lines that are statements.
    pub line_statement_prefix: Option<String>,
    /// Prefix of comments, which end with the line.
    pub line_comment_prefix: Option<String>,
}

impl Default for FileOptions {
    fn default() -> Self {
        Self {
            path: None,
            written_path: None,
            destination: None,
            search_path: Vec::new(),
            trim_blocks: true,
            lstrip_blocks: false,
            newline_sequence: "\n".to_owned(),
            delimiters: Delimiters::default(),
            line_statement_prefix: None,
            line_comment_prefix: None,
        }
    }
}

/// The value of an option in a header, written as a Python literal.
struct Setting {
    text: String,
    truth: bool,
}

impl Setting {
    fn read(written: &str) -> Result<Self, TemplateError> {
        let quoted = |quote: char| written.strip_prefix(quote)?.strip_suffix(quote);
        if let Some(text) = quoted('\'').or_else(|| quoted('"')) {
            // As in Python, any string except the empty one is true, even `"False"`.
            return Ok(Self { text: text.to_owned(), truth: !text.is_empty() });
        }
        let truth = match written {
            "True" => true,
            "False" | "None" => false,
            number => match number.parse::<i64>() {
                Ok(number) => number != 0,
                Err(_) => {
                    return Err(TemplateError::new(format!(
                        "failed to parse jinja2 override: '{written}' is neither True, False, a number nor a quoted string"
                    )));
                }
            },
        };
        Ok(Self { text: written.to_owned(), truth })
    }
}

impl FileOptions {
    /// Applies the options of a `#jinja2:` line and returns the remaining text.
    fn with_header(mut self, text: &str) -> Result<(Self, &str), TemplateError> {
        let Some(rest) = text.strip_prefix(HEADER) else { return Ok((self, text)) };
        let (line, rest) = rest.split_once('\n').unwrap_or((rest, ""));
        for pair in line.split(',') {
            let (key, value) = pair.split_once(':').ok_or_else(|| {
                TemplateError::new(format!(
                    "failed to parse jinja2 override '{}'. Did you use something different from colon as key-value separator?",
                    pair.trim()
                ))
            })?;
            self.set(key.trim(), &Setting::read(value.trim())?)?;
        }
        Ok((self, rest))
    }

    /// Sets an option. Ignores the Jinja2 options that have no effect here.
    fn set(&mut self, key: &str, value: &Setting) -> Result<(), TemplateError> {
        let text = || value.text.clone();
        match key {
            "trim_blocks" => self.trim_blocks = value.truth,
            "lstrip_blocks" => self.lstrip_blocks = value.truth,
            "newline_sequence" => {
                self.newline_sequence = text().replace("\\r", "\r").replace("\\n", "\n");
            }
            "variable_start_string" => self.delimiters.variable.0 = text(),
            "variable_end_string" => self.delimiters.variable.1 = text(),
            "block_start_string" => self.delimiters.block.0 = text(),
            "block_end_string" => self.delimiters.block.1 = text(),
            "comment_start_string" => self.delimiters.comment.0 = text(),
            "comment_end_string" => self.delimiters.comment.1 = text(),
            "line_statement_prefix" => self.line_statement_prefix = value.truth.then(text),
            "line_comment_prefix" => self.line_comment_prefix = value.truth.then(text),
            // Line endings are always kept, and nothing is escaped for HTML.
            "keep_trailing_newline" | "autoescape" | "optimized" | "auto_reload" => {}
            other => {
                return Err(TemplateError::new(format!("invalid template option '{other}'")));
            }
        }
        Ok(())
    }

    fn syntax(&self) -> Result<SyntaxConfig, TemplateError> {
        let pair = |(start, end): &(String, String)| (start.clone(), end.clone());
        let (variable, block, comment) = (
            pair(&self.delimiters.variable),
            pair(&self.delimiters.block),
            pair(&self.delimiters.comment),
        );
        let mut builder = SyntaxConfig::builder();
        builder.trim_blocks(self.trim_blocks).lstrip_blocks(self.lstrip_blocks);
        if self.delimiters != Delimiters::default() {
            builder
                .variable_delimiters(variable.0, variable.1)
                .block_delimiters(block.0, block.1)
                .comment_delimiters(comment.0, comment.1);
        }
        builder.build().map_err(|error| TemplateError::new(error.to_string()))
    }

    /// Converts the text to the syntax of minijinja.
    fn prepared(&self, text: &str, plugins: &Plugins) -> Result<String, TemplateError> {
        let text = with_line_ends(text, &self.delimiters, &self.newline_sequence);
        let (statement, comment) =
            (self.line_statement_prefix.as_deref(), self.line_comment_prefix.as_deref());
        let text = with_line_statements(text, &self.delimiters, statement, comment);
        let rewritten =
            plugins.with_overrides(&text, |text| rewrite_template(text, &self.delimiters, false));
        rewritten.checked().map(str::to_owned)
    }

    /// Returns the directories searched for includes. That of the template is the last.
    fn directories(&self) -> Vec<PathBuf> {
        let own = self.path.as_deref().and_then(Path::parent).map(Path::to_owned);
        let directories = self.search_path.iter().cloned().chain(own);
        directories.flat_map(|path| [path.join("templates"), path]).collect()
    }
}

/// Changes the line endings outside of tags.
fn with_line_ends(text: &str, delimiters: &Delimiters, ends: &str) -> String {
    let text = text.replace("\r\n", "\n").replace('\r', "\n");
    if ends == "\n" {
        return text;
    }
    let parts = scan(&text, delimiters).into_iter().map(|segment| {
        let part = &text[segment.outer];
        if segment.kind == Kind::Data { part.replace('\n', ends) } else { part.to_owned() }
    });
    parts.collect()
}

impl Templar {
    /// Renders the text of a template file like the template module. The position of an error
    /// refers to the template file.
    pub fn render_file(
        &self,
        text: &str,
        options: &FileOptions,
        scope: &Arc<dyn Scope>,
    ) -> Result<String, TemplateError> {
        let context = Context::new(self.clone(), scope.clone());
        let own = file_vars::variables(options, &context);
        self.file_in(text, options, &context.with_variables(own)).map(|text| python::text(&text))
    }

    /// Renders a template for the lookup, with additional variables that take precedence.
    pub fn render_lookup(
        &self,
        text: &str,
        options: &FileOptions,
        context: &Arc<Context>,
        extra: Option<Value>,
    ) -> Result<Value, TemplateError> {
        let context = context.with_variables(file_vars::variables(options, context));
        super::recursion::nested(|| match extra {
            None => self.file_in(text, options, &context),
            Some(extra) => self.file_in(text, options, &context.with_variables(extra)),
        })
    }

    fn file_in(
        &self,
        text: &str,
        options: &FileOptions,
        context: &Arc<Context>,
    ) -> Result<Value, TemplateError> {
        let path = options.path.clone().unwrap_or_else(|| PathBuf::from("<template>"));
        let file = SourceFile::new(&path, text);
        let start = Span { file: file.clone(), line: 1, column: 1 };
        let (options, body) =
            options.clone().with_header(text).map_err(|error| error.at(Some(&start)))?;
        let line = if body.len() < text.len() { 2 } else { 1 };
        let span = Span { file, line, column: 1 };
        let environment = self.file_environment(&options).map_err(|error| error.at(Some(&span)))?;
        let directories = options.directories();
        let included = |name: &str| {
            let path = found_in(&directories, name)?;
            let text = source::read_text(&path).ok()?;
            Some(SourceFile::new(&path, &text))
        };
        let piece = Piece {
            environment: &environment,
            program: None,
            code: &options
                .prepared(body, &self.settings().plugins)
                .map_err(|error| error.at(Some(&span)))?,
            text: body,
            delimiters: &options.delimiters,
            span: Some(&span),
            mode: Mode::Template,
            included: Some(&included),
        };
        let render = |context: &Arc<Context>| {
            if origins::are_needed(body, Mode::Template) {
                let (text, span) = (body.to_owned(), Some(span.clone()));
                context.add_written(Written { text, mode: Mode::Template, span });
            }
            self.run_piece(&piece, context)
        };
        let again = || render(&context.renewed());
        let rendered = self.compared_template(body, Some(&span), || render(context), again)?;
        let rendered =
            if rendered.as_str().is_some() { rendered } else { python::text(&rendered).into() };
        Ok(legacy::map_text(rendered, |text| {
            with_trailing_lines(text, body, &options.newline_sequence)
        }))
    }

    fn file_environment(
        &self,
        options: &FileOptions,
    ) -> Result<Environment<'static>, TemplateError> {
        let mut environment = self.environment().clone();
        environment.set_syntax(options.syntax()?);
        let (directories, options) = (options.directories(), options.clone());
        let plugins = self.settings().plugins.clone();
        environment.set_loader(move |name| {
            let Some(path) = found_in(&directories, name) else { return Ok(None) };
            let text = source::read_text(&path).map_err(|error| {
                TemplateError::new(format!("cannot read {}: {error}", path.display()))
            })?;
            Ok(Some(options.prepared(&text, &plugins)?))
        });
        Ok(environment)
    }
}

/// Finds the file of an included template.
fn found_in(directories: &[PathBuf], name: &str) -> Option<PathBuf> {
    directories.iter().map(|directory| directory.join(name)).find(|path| path.is_file())
}

/// Restores the line feeds at the end of the source, which Jinja2 removes, as Ansible does: it counts only those that no
/// carriage return separates.
pub(crate) fn with_trailing_lines(mut rendered: String, source: &str, line_end: &str) -> String {
    let count = |text: &str| text.len() - text.trim_end_matches('\n').len();
    let (wanted, present) = (count(source), count(&rendered));
    rendered.push_str(&line_end.repeat(wanted.saturating_sub(present)));
    rendered
}
