//! Lookups that run a command on this machine.

use std::process::{Command, Stdio};

use kup_host::limits;

use super::Request;
use crate::template::{TemplateError, Value, python};

/// The lookup `pipe`: returns the output of each command without trailing line feeds.
pub(super) fn pipe(request: &Request<'_>) -> Result<Vec<Value>, TemplateError> {
    let texts = request.texts();
    texts.iter().map(|text| Ok(Value::from(output(request, text, "pipe")?.trim_end()))).collect()
}

pub(super) fn lines(request: &Request<'_>) -> Result<Vec<Value>, TemplateError> {
    let mut found = Vec::new();
    for text in request.texts() {
        let output = output(request, &text, "lines")?;
        python::check_items(found.len() + output.lines().count())?;
        found.extend(output.lines().map(Value::from));
    }
    Ok(found)
}

fn output(request: &Request<'_>, command: &str, lookup: &str) -> Result<String, TemplateError> {
    let mut shell = Command::new("/bin/sh");
    shell.arg("-c").arg(command).stdin(Stdio::null()).stderr(Stdio::inherit());
    let directory = request.context.play_directory();
    if directory.is_dir() {
        shell.current_dir(directory);
    }
    let failed = |reason: String| {
        TemplateError::new(format!("lookup_plugin.{lookup}({command}) returned {reason}"))
    };
    let output = limits::output(&mut shell).map_err(|error| {
        TemplateError::new(format!("cannot look up {lookup}({command}): {error}"))
    })?;
    if !output.status.success() {
        return Err(failed(
            output.status.code().map_or("no exit code".to_owned(), |code| code.to_string()),
        ));
    }
    Ok(String::from_utf8_lossy(&output.stdout).into_owned())
}
