//! `script`, the part that runs on the host: runs a script that the controller sent.

use std::fs;
use std::os::unix::fs::PermissionsExt;
use std::path::Path;

use schemars::JsonSchema;
use serde::Deserialize;

use crate::module_utils::args::HostPath;
use crate::module_utils::glob::files_matching;
use crate::module_utils::process::{Output, Process};
use crate::module_utils::{
    ClusterEffect, Context, Declaration, Failure, Locking, Module, Outcome, Repeat, bounded_output,
};

/// Runs a script from this machine on the managed host.
#[derive(Debug, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct Script {
    /// Path of the script in the agent's scratch directory.
    script: HostPath,
    /// Command line of the task, which begins with the name of the script.
    command: String,
    /// Name of the script in `command`.
    name: String,
    /// Path or pattern of a file: if it exists, the script is not run.
    creates: Option<HostPath>,
    /// Path or pattern of a file: if it does not exist, the script is not run.
    removes: Option<HostPath>,
    /// Directory to change to before running the script.
    chdir: Option<HostPath>,
    /// Program that runs the script. Default: the interpreter in its first line.
    executable: Option<String>,
}

impl Module for Script {
    const DECLARATION: Declaration =
        Declaration::new("script", Repeat::Command, Locking::None, ClusterEffect::None)
            .harmless_with("`creates` or `removes`");

    fn repeat(&self) -> Repeat {
        Self::DECLARATION.repeat.with_markers([self.creates.as_deref(), self.removes.as_deref()])
    }

    fn run(self, context: &Context) -> Result<Outcome, Failure> {
        if let Some(reason) = self.not_needed() {
            return Ok(skipped(reason));
        }
        if let Some(dir) = self.chdir.as_ref().filter(|dir| dir.is_relative()) {
            return Err(Failure::new(format!(
                "chdir {} must be an absolute path for a Unix-aware remote node",
                dir.display()
            )));
        }
        if context.check {
            return Ok(match (&self.creates, &self.removes) {
                (None, None) => skipped("Check mode is not supported for this task.".to_owned()),
                _ => Outcome::changed(true),
            });
        }
        let output = self.process(context)?.run()?;
        let success = output.success();
        let outcome = outcome(output);
        if success {
            return Ok(outcome);
        }
        let msg = "non-zero return code".to_owned();
        Err(Failure { msg, changed: true, result: outcome.result, ..Failure::default() })
    }
}

impl Script {
    fn not_needed(&self) -> Option<String> {
        let exists = |path: &Path| !files_matching(path).is_empty();
        if let Some(path) = self.creates.as_deref().filter(|path| exists(path)) {
            return Some(format!("{} exists, matching creates option", path.display()));
        }
        let path = self.removes.as_deref().filter(|path| !exists(path))?;
        Some(format!("{} does not exist, matching removes option", path.display()))
    }

    /// Creates the process. The script keeps its own name, which it may depend on, and a shell
    /// parses the command line with that name replaced by the path.
    fn process(&self, context: &Context) -> Result<Process, Failure> {
        let prepared = || {
            let dir = context.scratch.join("script");
            fs::create_dir_all(&dir)?;
            let path = dir.join(Path::new(&self.name).file_name().unwrap_or("script".as_ref()));
            fs::rename(&self.script, &path)?;
            fs::set_permissions(&path, fs::Permissions::from_mode(0o700))?;
            Ok::<_, std::io::Error>(path)
        };
        let path = prepared()
            .map_err(|error| Failure::new(format!("cannot install the script: {error}")))?;
        let line = self.command.trim().replacen(&self.name, &path.to_string_lossy(), 1);
        let line = match &self.executable {
            Some(executable) => format!("{executable} {line}"),
            None => line,
        };
        let process = Process::shell(line).in_context(context);
        Ok(match &self.chdir {
            Some(dir) => process.cwd(&**dir),
            None => process,
        })
    }
}

fn skipped(msg: String) -> Outcome {
    Outcome::default().with("skipped", true).with("msg", msg)
}

fn outcome(output: Output) -> Outcome {
    Outcome::changed(true)
        .with("rc", output.rc)
        .with("stdout_lines", bounded_output::lines(&output.stdout))
        .with("stdout", output.stdout)
        .with("stderr_lines", bounded_output::lines(&output.stderr))
        .with("stderr", output.stderr)
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    fn script(more: serde_json::Value, check: bool) -> Result<Outcome, Failure> {
        let scratch = tempfile::tempdir().expect("create temporary directory");
        let sent = scratch.path().join("sent");
        fs::write(&sent, "#!/bin/sh\necho \"$(basename \"$0\"):$1\"; exit ${2:-0}\n")
            .expect("write file");
        let mut arguments = json!({"script": sent, "name": "my it.sh"});
        let map = arguments.as_object_mut().expect("mapping");
        map.extend(more.as_object().expect("mapping").clone());
        let context = Context { check, scratch: scratch.path().into(), ..Context::default() };
        serde_json::from_value::<Script>(arguments).expect("arguments").run(&context)
    }

    #[test]
    fn script_arguments_are_parsed_by_a_shell() {
        let outcome = script(json!({"command": "'my it.sh' \"a  b\""}), false).expect("run");
        assert_eq!(outcome.result["stdout"], "my it.sh:a  b\n");
        assert_eq!(outcome.result["stdout_lines"], json!(["my it.sh:a  b"]));
        let failure = script(json!({"command": "'my it.sh' x 3"}), false).expect_err("must fail");
        assert_eq!((failure.msg.as_str(), failure.changed), ("non-zero return code", true));
        assert_eq!(failure.result["rc"], 3);
    }

    #[test]
    fn skipped_script_has_a_reason() {
        let msg = |more: serde_json::Value, check: bool| {
            script(more, check).expect("no failure").result.get("msg").cloned()
        };
        let line = "'my it.sh'";
        assert_eq!(
            msg(json!({"command": line, "creates": "/etc/passwd"}), false),
            Some(json!("/etc/passwd exists, matching creates option"))
        );
        assert_eq!(
            msg(json!({"command": line, "removes": "/nonexistent"}), false),
            Some(json!("/nonexistent does not exist, matching removes option"))
        );
        assert_eq!(
            msg(json!({"command": line}), true),
            Some(json!("Check mode is not supported for this task."))
        );
        let would = script(json!({"command": line, "creates": "/nonexistent"}), true);
        assert!(would.expect("run in check mode").changed);
    }
}
