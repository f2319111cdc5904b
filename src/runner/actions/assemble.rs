//! Module `assemble`: builds a file from fragments on the host or the controller.

use schemars::JsonSchema;
use serde::Deserialize;
use serde_json::{Map, json};

use super::copy::{Placement, Put, arguments_of};
use super::{Action, Context, Declaration, Error, Outcome, files};
use crate::vault;
use kup_host::module_utils::Module;
use kup_host::module_utils::args::{Flag, Text};
use kup_host::modules;
use kup_host::modules::assemble::Choice;

/// Concatenates the files in a directory, sorted by name, into one file on the host.
#[derive(Debug, Deserialize, JsonSchema)]
pub(super) struct Assemble {
    /// Directory with the fragments: on the host, or on this machine if `remote_src` is false.
    src: String,
    /// Text to insert between two fragments. Default: none.
    delimiter: Option<Text>,
    /// Regular expression for the names of the files to include. Default: all files.
    regexp: Option<Text>,
    /// Skip files whose names begin with a dot. Default: false.
    #[serde(default)]
    ignore_hidden: Flag,
    /// Read the fragments on the host instead of this machine. Default: true.
    #[serde(default = "Flag::yes")]
    remote_src: Flag,
    /// Decrypt vault-encrypted fragments from this machine. Default: true.
    #[serde(default = "Flag::yes")]
    decrypt: Flag,
    #[serde(flatten)]
    placement: Placement,
}

impl Action for Assemble {
    const DECLARATION: Declaration = modules::assemble::Assemble::DECLARATION;

    async fn run(self, context: &Context) -> Result<Outcome, Error> {
        if context.check {
            let msg = "This action (assemble) does not support check mode.";
            return Ok(Outcome::default().with("skipped", true).with("msg", msg));
        }
        if self.remote_src.0 {
            let mut arguments = arguments_of(&self.placement);
            arguments.insert("src".to_owned(), json!(self.src));
            arguments.insert("ignore_hidden".to_owned(), json!(self.ignore_hidden));
            for (name, value) in [("delimiter", &self.delimiter), ("regexp", &self.regexp)] {
                if let Some(value) = value {
                    arguments.insert(name.to_owned(), json!(value));
                }
            }
            return context.module("assemble", arguments, Vec::new()).await;
        }
        let src = files::find(context, "files", &self.src)?;
        if !src.is_dir() {
            return Err(Error::failed(format!("Source ({}) is not a directory", src.display())));
        }
        let choice =
            Choice::new(self.delimiter.as_ref(), self.regexp.as_ref(), self.ignore_hidden)?;
        let text = choice.assembled(&src, |path| match self.decrypt.0 {
            true => vault::read(path).map_err(std::io::Error::other),
            false => std::fs::read(path),
        });
        let text = text.map_err(|error| {
            Error::failed(format!("cannot read {} on this machine: {error}", src.display()))
        })?;
        let put = Put { placement: self.placement, source: text.into(), extra: Map::new() };
        put.place(context).await
    }
}
