//! The Python process that runs plugins.

use std::fs::File;
use std::io::{self, BufRead, BufReader, Read, Seek, SeekFrom, Write};
use std::path::PathBuf;
use std::process::{Child, ChildStdin, Command, Stdio};
use std::sync::mpsc::{self, Receiver, RecvTimeoutError};
use std::time::Duration;

use serde::Deserialize;
use serde_json::{Value as Json, json};

use super::ModuleCall;
use crate::collections::ansible_program;
use crate::template::cancellation;

/// Runs the program that standard input begins with. Requests follow it there.
const START: &str = "import os; source = os.fdopen(os.dup(0), 'rb'); \
     exec(compile(source.read(int(source.readline())), 'kup-play', 'exec'))";
const PROGRAM: &str = concat!(
    include_str!("packing.py"),
    "\n",
    include_str!("action.py"),
    "\n",
    include_str!("server.py")
);

/// Number of bytes of Python's last output that an error shows.
const SHOWN: u64 = 500;

/// A message of the process.
#[derive(Deserialize)]
#[serde(rename_all = "snake_case")]
pub(super) enum Message {
    /// The file with the plugin that runs next.
    File(PathBuf),
    /// Asks for a variable of the host.
    Variable(String),
    /// Asks for the names of all variables.
    Variables(()),
    /// Asks for the result of a module on the host.
    Module(ModuleCall),
    /// Output of an action.
    Printed(String),
    /// A warning of a filter, test or lookup, or about its file.
    Warning(String),
    Result(Json),
    Error(String),
}

/// A process that waits for requests. It ends when this program does, and when it is dropped.
pub(super) struct Process {
    child: Child,
    input: ChildStdin,
    output: Receiver<Option<Message>>,
    /// Unnamed file with everything that plugins print.
    errors: File,
}

impl Process {
    pub(super) fn start(playbook_directories: &[PathBuf]) -> Result<Self, String> {
        let python = interpreter();
        let failed = |error: io::Error| format!("cannot run {}: {error}", python.display());
        let errors = tempfile::tempfile().map_err(failed)?;
        let mut child = Command::new(&python)
            .args(["-c", START])
            .stdin(Stdio::piped())
            .stdout(Stdio::piped())
            .stderr(errors.try_clone().map_err(failed)?)
            .spawn()
            .map_err(failed)?;
        let (Some(input), Some(output)) = (child.stdin.take(), child.stdout.take()) else {
            return Err(failed(io::ErrorKind::BrokenPipe.into()));
        };
        let (sender, receiver) = mpsc::channel();
        std::thread::spawn(move || {
            let lines = BufReader::new(output).lines().map_while(Result::ok);
            for line in lines {
                if sender.send(serde_json::from_str(&line).ok()).is_err() {
                    return;
                }
            }
        });
        let mut process = Self { child, input, output: receiver, errors };
        let start = format!("{}\n{PROGRAM}{}\n", PROGRAM.len(), json!(playbook_directories));
        process.input.write_all(start.as_bytes()).map_err(failed)?;
        Ok(process)
    }

    pub(super) fn send(&mut self, message: &Json) -> Result<(), String> {
        let sent = self.input.write_all(format!("{message}\n").as_bytes());
        sent.map_err(|_| self.ended())
    }

    /// Waits for the next message. After an error, the process cannot be used any more.
    pub(super) fn receive(&mut self, limit: Duration) -> Result<Message, String> {
        self.poll(limit)?
            .ok_or_else(|| format!("has not finished after {} seconds", limit.as_secs()))
    }

    /// Returns the next message, if it arrives in time.
    pub(super) fn poll(&mut self, limit: Duration) -> Result<Option<Message>, String> {
        match cancellation::receive(&self.output, limit) {
            Ok(Some(message)) => Ok(Some(message)),
            Ok(None) => Err("Python has answered with something that is not JSON".to_owned()),
            Err(RecvTimeoutError::Timeout) => Ok(None),
            Err(RecvTimeoutError::Disconnected) => Err(self.ended()),
        }
    }

    /// Returns the error for a process that has ended, with the end of its output.
    fn ended(&mut self) -> String {
        let mut text = String::new();
        let start = self.errors.metadata().map_or(0, |file| file.len().saturating_sub(SHOWN));
        let read = self.errors.seek(SeekFrom::Start(start));
        let read = read.and_then(|_| self.errors.read_to_string(&mut text));
        match text.trim() {
            "" => "Python has ended".to_owned(),
            _ if read.is_err() => "Python has ended".to_owned(),
            text => format!("Python has ended: {text}"),
        }
    }
}

impl Drop for Process {
    fn drop(&mut self) {
        let _ = self.child.kill();
        let _ = self.child.wait();
    }
}

/// Returns the Python that Ansible is installed for, or else the one in PATH.
fn interpreter() -> PathBuf {
    let named = ansible_program().and_then(|program| {
        let mut line = String::new();
        BufReader::new(File::open(program).ok()?).read_line(&mut line).ok()?;
        let python = PathBuf::from(line.strip_prefix("#!")?.trim());
        (python.is_file() && python.to_string_lossy().contains("python")).then_some(python)
    });
    named.unwrap_or_else(|| "python3".into())
}
