//! `tempfile`: creates temporary files and directories.

use std::fs;
use std::os::unix::fs::PermissionsExt;

use schemars::JsonSchema;
use serde::Deserialize;

use crate::module_utils::args::{HostPath, Text};
use crate::module_utils::files;
use crate::module_utils::{
    ClusterEffect, Context, Declaration, Failure, Locking, Module, Outcome, Repeat,
};

/// Creates a temporary file or directory with a unique name, which only its owner can access.
#[derive(Debug, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub(super) struct Tempfile {
    /// Type to create: `file` or `directory`. Default: `file`.
    #[serde(default)]
    state: State,
    /// Directory in which it is created. Default: the system's directory for temporary files.
    path: Option<HostPath>,
    /// Prefix of the name. Default: `ansible.`.
    #[serde(default = "prefix")]
    prefix: Text,
    /// Suffix of the name.
    #[serde(default)]
    suffix: Text,
}

fn prefix() -> Text {
    Text("ansible.".to_owned())
}

#[derive(Clone, Copy, Debug, Default, PartialEq, Deserialize, JsonSchema)]
#[serde(rename_all = "lowercase")]
enum State {
    #[default]
    File,
    Directory,
}

impl Module for Tempfile {
    const DECLARATION: Declaration =
        Declaration::new("tempfile", Repeat::Converges, Locking::None, ClusterEffect::None);

    fn run(self, context: &Context) -> Result<Outcome, Failure> {
        if context.check {
            let msg = "remote module (tempfile) does not support check mode";
            return Ok(Outcome::default().with("skipped", true).with("msg", msg));
        }
        let dir = match self.path {
            Some(HostPath(path)) => path,
            None => std::env::temp_dir(),
        };
        let mode = if self.state == State::File { 0o600 } else { 0o700 };
        let mut builder = ::tempfile::Builder::new();
        builder
            .prefix(&self.prefix.0)
            .suffix(&self.suffix.0)
            .permissions(fs::Permissions::from_mode(mode));
        let error = |error: std::io::Error| files::cannot("create", &dir, &error);
        let path = match self.state {
            State::File => {
                let file = builder.tempfile_in(&dir).map_err(error)?;
                file.into_temp_path().keep().map_err(|kept| error(kept.error))?
            }
            State::Directory => builder.tempdir_in(&dir).map_err(error)?.keep(),
        };
        let outcome = Outcome::changed(true).with("path", path.display().to_string());
        Ok(files::describe(outcome, &path))
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use serde_json::json;

    #[test]
    fn file_has_the_given_directory_prefix_and_suffix() {
        let dir = ::tempfile::tempdir().expect("create temporary directory");
        let arguments =
            json!({"state": "directory", "path": dir.path(), "prefix": "a", "suffix": "z"});
        let module: Tempfile = serde_json::from_value(arguments).expect("arguments");
        let outcome = module.run(&Context::default()).expect("create");
        let path = outcome.result["path"].as_str().expect("path").to_owned();
        let name = path.rsplit('/').next().expect("name");
        assert!(name.starts_with('a') && name.ends_with('z'));
        assert_eq!(outcome.result["mode"], "0700");
    }
}
