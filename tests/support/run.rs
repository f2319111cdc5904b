//! A command that runs, and its result.

use std::fmt;
use std::fs;
use std::process::{Child, Command, ExitStatus};
use std::sync::Arc;
use std::time::{Duration, Instant};

use tempfile::{NamedTempFile, TempDir};

use super::test::OnExit;

/// The result of a command.
#[derive(Clone, Debug, PartialEq)]
pub(crate) struct Output {
    /// None after a signal.
    pub(crate) code: Option<i32>,
    pub(crate) stdout: String,
    pub(crate) stderr: String,
}

impl Output {
    pub(crate) fn is_success(&self) -> bool {
        self.code == Some(0)
    }

    /// Whether the text is in standard output or standard error.
    pub(crate) fn contains(&self, text: &str) -> bool {
        self.stdout.contains(text) || self.stderr.contains(text)
    }

    /// Both streams in one line, without the line ends of wrapped warnings.
    pub(crate) fn unwrapped(&self) -> String {
        self.to_string().split_whitespace().collect::<Vec<_>>().join(" ")
    }
}

/// Standard output, then standard error.
impl fmt::Display for Output {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(formatter, "{}{}", self.stdout, self.stderr)
    }
}

/// A command that was started with [`Test::start`](super::test::Test::start).
pub(crate) struct Run {
    child: Child,
    stdout: NamedTempFile,
    stderr: NamedTempFile,
    on_exit: OnExit,
    /// Keeps the directory until the command has ended.
    _directory: Arc<TempDir>,
}

impl Run {
    pub(super) fn start(mut command: Command, directory: Arc<TempDir>, on_exit: OnExit) -> Self {
        let [stdout, stderr] = [(); 2].map(|()| NamedTempFile::new().expect("cannot create a log"));
        let child = command
            .stdout(stdout.reopen().expect("cannot open a log"))
            .stderr(stderr.reopen().expect("cannot open a log"))
            .spawn()
            .unwrap_or_else(|error| panic!("cannot run {command:?}: {error}"));
        Self { child, stdout, stderr, on_exit, _directory: directory }
    }

    /// The output so far.
    pub(crate) fn output(&self) -> Output {
        let [stdout, stderr] = [&self.stdout, &self.stderr].map(|log| {
            let bytes = fs::read(log.path()).expect("cannot read a log");
            String::from_utf8_lossy(&bytes).into_owned()
        });
        Output { code: None, stdout, stderr }
    }

    /// The exit status if the command has ended.
    pub(crate) fn status(&mut self) -> Option<ExitStatus> {
        self.child.try_wait().expect("cannot read the status")
    }

    /// Waits until the condition holds while the command runs, for ten minutes at most.
    pub(crate) fn wait_until(&mut self, what: &str, condition: impl Fn() -> bool) {
        let start = Instant::now();
        while start.elapsed() < Duration::from_secs(600) {
            let began = Instant::now();
            if condition() {
                return;
            }
            let status = self.status();
            assert!(status.is_none(), "{status:?} before: {what}\n{}", self.output());
            // A condition that is expensive leaves most of the cores to the command.
            std::thread::sleep(
                Duration::from_millis(100).max(2 * began.elapsed()).min(Duration::from_secs(1)),
            );
        }
        panic!("timed out waiting for: {what}\n{}", self.output());
    }

    /// Waits until the command has printed this text.
    pub(crate) fn wait_for(&mut self, text: &str) {
        let logs = [&self.stdout, &self.stderr].map(|log| log.path().to_owned());
        let has_text = |log| fs::read_to_string(log).is_ok_and(|printed| printed.contains(text));
        self.wait_until(text, || logs.iter().any(has_text));
    }

    /// Waits until the command ends.
    pub(crate) fn end(mut self) -> Output {
        let status = self.child.wait().expect("cannot wait for the command");
        let output = Output { code: status.code(), ..self.output() };
        (self.on_exit)(&output);
        output
    }

    /// Sends SIGKILL. The command must still be running.
    pub(crate) fn kill(&mut self) {
        let status = self.try_kill();
        assert!(status.is_none(), "{status:?} before it was killed\n{}", self.output());
    }

    /// Sends SIGKILL, and returns the exit status if the command had already ended.
    pub(crate) fn try_kill(&mut self) -> Option<ExitStatus> {
        self.child.kill().expect("cannot kill the command");
        let status = self.child.wait().expect("cannot wait for the command");
        Some(status).filter(|status| status.code().is_some())
    }

    /// Sends a signal, by a name such as `INT`.
    pub(crate) fn signal(&self, name: &str) {
        let kill = Command::new("kill").args(["-s", name, &self.child.id().to_string()]).status();
        assert!(kill.is_ok_and(|status| status.success()), "cannot send SIG{name}");
    }
}
