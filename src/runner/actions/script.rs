//! Module `script`: runs a local script on the host.

use std::path::Path;

use schemars::JsonSchema;
use serde::Deserialize;
use serde_json::{Map, json};

use super::{Action, Context, Declaration, Error, Outcome, Repeat, files};
use crate::transport::FileSource;
use kup_host::module_utils::Module;
use kup_host::module_utils::args::Flag;
use kup_host::module_utils::shell_words;
use kup_host::modules;

/// Transfers a script to the host and runs it there.
#[derive(Debug, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub(super) struct Script {
    /// Script on this machine, followed by its arguments. A relative path is searched in `files/`
    /// and next to the playbook.
    #[serde(rename = "_raw_params")]
    raw_params: Option<String>,
    /// Same as the free-form text, for tasks written as a mapping.
    cmd: Option<String>,
    /// Path on the host; the script is skipped if it exists. Default: none.
    creates: Option<String>,
    /// Path on the host; the script is skipped if it does not exist. Default: none.
    removes: Option<String>,
    /// Working directory on the host. Default: the home directory of the user.
    chdir: Option<String>,
    /// Program that runs the script. Default: the one in its first line.
    executable: Option<String>,
    /// Accepted for compatibility; encrypted scripts are not supported.
    #[serde(default, rename = "decrypt")]
    _decrypt: Flag,
}

impl Action for Script {
    const DECLARATION: Declaration = modules::script::Script::DECLARATION;
    const FREE_FORM: Option<&'static str> = Some("_raw_params");

    fn repeat(&self) -> Repeat {
        let markers = [&self.creates, &self.removes];
        Self::DECLARATION.repeat.with_markers(markers.map(|path| path.as_ref().map(Path::new)))
    }

    async fn run(self, context: &Context) -> Result<Outcome, Error> {
        let line = self.raw_params.or(self.cmd).unwrap_or_default();
        let name = shell_words::split(&line).map_err(Error::failed)?.into_iter().next();
        let name = name
            .ok_or_else(|| Error::failed("one of the following is required: _raw_params, cmd"))?;
        let path = files::find(context, "files", &name)?;
        let mut arguments =
            Map::from_iter([("command".to_owned(), json!(line)), ("name".to_owned(), json!(name))]);
        for (key, value) in [
            ("creates", self.creates),
            ("removes", self.removes),
            ("chdir", self.chdir),
            ("executable", self.executable),
        ] {
            if let Some(value) = value {
                arguments.insert(key.to_owned(), json!(value));
            }
        }
        let files = vec![("script".to_owned(), FileSource::Path(path))];
        context.module("script", arguments, files).await
    }
}
