//! Module `template`: renders a local Jinja2 template for the host.

use std::path::PathBuf;

use schemars::JsonSchema;
use serde::Deserialize;
use serde_json::{Map, json};

use super::copy::{Placement, Put};
use super::{
    Action, ClusterEffect, Context, Declaration, Error, HostCall, Locking, Outcome, Quirks,
    ReadFile, Repeat, files,
};
use crate::template::{Charset, Delimiters, FileOptions};
use crate::{binary, source};
use kup_host::module_utils::args::Flag;

/// Renders a template and writes the result to the host. It differs from Ansible's as `copy` does.
#[derive(Debug, Deserialize, JsonSchema)]
pub struct Template {
    /// Template on this machine. A relative path is searched in `templates/` and next to the
    /// playbook.
    src: String,
    #[serde(flatten)]
    syntax: Syntax,
    /// Encoding of the result, by its name in Python. Default: UTF-8.
    output_encoding: Option<String>,
    #[serde(flatten)]
    placement: Placement,
}

/// Delimiters and whitespace handling of a template.
#[derive(Debug, Default, Deserialize, JsonSchema)]
pub struct Syntax {
    /// Start of a block. Default: `{%`.
    block_start_string: Option<String>,
    /// End of a block. Default: `%}`.
    block_end_string: Option<String>,
    /// Start of an expression. Default: `{{`.
    variable_start_string: Option<String>,
    /// End of an expression. Default: `}}`.
    variable_end_string: Option<String>,
    /// Start of a comment. Default: `{#`.
    comment_start_string: Option<String>,
    /// End of a comment. Default: `#}`.
    comment_end_string: Option<String>,
    /// Remove the first newline after a block. Default: true.
    trim_blocks: Option<Flag>,
    /// Remove whitespace before a block at the start of a line. Default: false.
    lstrip_blocks: Option<Flag>,
    /// Newline in the result: `\n`, `\r` or `\r\n`. Default: `\n`.
    newline_sequence: Option<String>,
}

impl Action for Template {
    const DECLARATION: Declaration =
        Declaration::new("template", Repeat::Converges, Locking::None, ClusterEffect::None)
            .with_quirks(Quirks {
                lists_diffs: true,
                reads_file: Some(ReadFile { argument: "src", directory: "templates" }),
                ..Quirks::NONE
            });
    const GOES_AHEAD: bool = true;

    async fn run(self, context: &Context) -> Result<Outcome, Error> {
        self.put(context)?.place(context).await
    }

    fn ahead(&self, context: &Context) -> Result<Option<HostCall>, Error> {
        self.put(context)?.ask(context)
    }
}

impl Template {
    fn put(&self, context: &Context) -> Result<Put, Error> {
        let destination = Some(self.placement.dest.clone());
        let (path, text) = self.syntax.render(context, &self.src, destination)?;
        let mut extra = Map::new();
        if let Some(name) = path.file_name().and_then(|name| name.to_str()) {
            extra.insert("original_basename".to_owned(), json!(name));
        }
        extra.insert("diff_header".to_owned(), json!(path.display().to_string()));
        let placement = self.placement.with_mode_of(&path)?;
        Ok(Put { placement, source: self.encoded(text)?.into(), extra })
    }

    fn encoded(&self, text: String) -> Result<Vec<u8>, Error> {
        let name = self.output_encoding.as_ref().filter(|name| !name.is_empty());
        let Some(name) = name else { return Ok(binary::to_bytes(text)) };
        let bytes = Charset::named(name)?.encode(&text);
        bytes.ok_or_else(|| {
            Error::failed(format!(
                "cannot encode the text as {name}: it contains unsupported characters"
            ))
        })
    }
}

impl Syntax {
    /// Renders a template on this machine; returns its path and the result.
    pub fn render(
        &self,
        context: &Context,
        src: &str,
        destination: Option<String>,
    ) -> Result<(PathBuf, String), Error> {
        let path = files::find(context, "templates", src)?;
        let source = source::read_text(&path)
            .map_err(|e| Error::failed(format!("cannot read {}: {e}", path.display())))?;
        let options = FileOptions {
            path: Some(path.clone()),
            written_path: Some(src.to_owned()),
            destination,
            search_path: context.search.clone(),
            ..self.options()?
        };
        let text = context.templar.render_file(&source, &options, &context.scope)?;
        Ok((path, text))
    }

    fn options(&self) -> Result<FileOptions, Error> {
        let defaults = FileOptions::default();
        let or = |given: &Option<String>, default: String| given.clone().unwrap_or(default);
        let Delimiters { variable, block, comment } = defaults.delimiters;
        Ok(FileOptions {
            trim_blocks: self.trim_blocks.map_or(defaults.trim_blocks, |flag| flag.0),
            lstrip_blocks: self.lstrip_blocks.map_or(defaults.lstrip_blocks, |flag| flag.0),
            newline_sequence: self.line_end()?.unwrap_or(defaults.newline_sequence),
            delimiters: Delimiters {
                variable: (
                    or(&self.variable_start_string, variable.0),
                    or(&self.variable_end_string, variable.1),
                ),
                block: (or(&self.block_start_string, block.0), or(&self.block_end_string, block.1)),
                comment: (
                    or(&self.comment_start_string, comment.0),
                    or(&self.comment_end_string, comment.1),
                ),
            },
            ..FileOptions::default()
        })
    }

    /// Parses the newline sequence, given as characters or as escape sequences: YAML does not
    /// interpret `'\r\n'` in single quotes.
    fn line_end(&self) -> Result<Option<String>, Error> {
        Ok(Some(match self.newline_sequence.as_deref() {
            None => return Ok(None),
            Some("\n" | "\\n") => "\n".to_owned(),
            Some("\r" | "\\r") => "\r".to_owned(),
            Some("\r\n" | "\\r\\n") => "\r\n".to_owned(),
            Some(_) => {
                let msg = "newline_sequence needs to be one of: \\n, \\r or \\r\\n";
                return Err(Error::failed(msg));
            }
        }))
    }
}
