//! `shell`: runs a command line in a shell.

use std::path::Path;

use schemars::JsonSchema;
use serde::Deserialize;
use serde_json::json;

use super::command::{Invocation, rejection, yes};
use crate::module_utils::coerce;
use crate::module_utils::process::Process;
use crate::module_utils::{
    ClusterEffect, Context, Declaration, Failure, Locking, Module, Outcome, Quirks, Repeat,
};

/// Runs a command line in a shell.
#[derive(Debug, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub(super) struct Shell {
    /// Command line.
    #[serde(rename = "_raw_params")]
    raw_params: Option<String>,
    /// Command line, for a task written as a mapping.
    cmd: Option<String>,
    /// Directory to change to before running the command.
    chdir: Option<String>,
    /// Path or pattern of a file: if it exists, the command is not run.
    creates: Option<String>,
    /// Path or pattern of a file: if it does not exist, the command is not run.
    removes: Option<String>,
    /// Absolute path of the shell. Default: `/bin/sh`.
    executable: Option<String>,
    /// Text for the standard input of the command.
    stdin: Option<String>,
    /// Append a newline to `stdin`. Default: `true`.
    #[serde(default = "yes", deserialize_with = "coerce::boolean")]
    stdin_add_newline: bool,
    /// Remove trailing newlines from the output. Default: `true`.
    #[serde(default = "yes", deserialize_with = "coerce::boolean")]
    strip_empty_ends: bool,
}

impl Module for Shell {
    const DECLARATION: Declaration =
        Declaration::new("shell", Repeat::Command, Locking::None, ClusterEffect::None)
            .harmless_with("`creates` or `removes`")
            .with_quirks(Quirks { command_arguments: Some(true), ..Quirks::NONE });
    const FREE_FORM: Option<&'static str> = Some("_raw_params");

    fn repeat(&self) -> Repeat {
        let markers = [&self.creates, &self.removes];
        Self::DECLARATION.repeat.with_markers(markers.map(|path| path.as_ref().map(Path::new)))
    }

    fn run(self, context: &Context) -> Result<Outcome, Failure> {
        let line = self.raw_params.or(self.cmd).filter(|line| !line.trim().is_empty());
        let line = line.ok_or_else(|| rejection("no command given"))?;
        let shell = self.executable.unwrap_or_else(|| "/bin/sh".to_owned());
        Invocation {
            shown: json!(line),
            chdir: self.chdir,
            creates: self.creates,
            removes: self.removes,
            stdin: self.stdin,
            stdin_add_newline: self.stdin_add_newline,
            strip_empty_ends: self.strip_empty_ends,
        }
        .run(context, |_| Process::new(shell).arg("-c").arg(&line))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn command_line_is_run_by_a_shell() {
        let arguments = json!({"_raw_params": "echo a b | tr a-z A-Z && pwd", "chdir": "/usr"});
        let module: Shell = serde_json::from_value(arguments).unwrap();
        let outcome = module.run(&Context::default()).unwrap();
        assert_eq!(outcome.result["stdout"], "A B\n/usr");
        assert_eq!(outcome.result["cmd"], "echo a b | tr a-z A-Z && pwd");
    }

    #[test]
    fn executable_selects_the_shell() {
        let arguments = json!({"cmd": "echo $0", "executable": "/bin/bash"});
        let module: Shell = serde_json::from_value(arguments).unwrap();
        assert_eq!(module.run(&Context::default()).unwrap().result["stdout"], "/bin/bash");
    }
}
