//! Lookups that run a command on this machine.

use std::io;
use std::process::{Command, Output, Stdio};

use kup_host::limits;
use rustix::process::{Pid, Signal, kill_process};

use super::Request;
use crate::template::{TemplateError, Value, cancellation, python};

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
    let output = run(&mut shell).map_err(|error| {
        TemplateError::new(format!("cannot look up {lookup}({command}): {error}"))
    })?;
    if !output.status.success() {
        return Err(failed(
            output.status.code().map_or("no exit code".to_owned(), |code| code.to_string()),
        ));
    }
    Ok(String::from_utf8_lossy(&output.stdout).into_owned())
}

/// Runs a command, and terminates it if the rendering is abandoned.
fn run(command: &mut Command) -> io::Result<Output> {
    let child = command.stdout(Stdio::piped()).spawn()?;
    let _running = Running(Pid::from_child(&child));
    cancellation::wait_for(move || limits::wait_with_output(child))
}

struct Running(Pid);

impl Drop for Running {
    fn drop(&mut self) {
        if std::thread::panicking() {
            // It may have just exited.
            let _ = kill_process(self.0, Signal::TERM);
        }
    }
}
