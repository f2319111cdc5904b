//! Runs a command in a terminal of its own, reads its output and types the answers.

use std::collections::{BTreeMap, VecDeque};
use std::io::{self, Read, Write};
use std::path::PathBuf;
use std::process::Child;
use std::thread;
use std::time::{Duration, Instant};

use fancy_regex::Regex;
use pty_process::blocking::{Command, Pty, open};
use pty_process::{Error, Size};
use rustix::event::{PollFd, PollFlags, Timespec, poll};
use rustix::process::Signal;
use rustix::termios::{LocalModes, OptionalActions, tcgetattr, tcsetattr};

use crate::module_utils::bounded_output::Bounded;
use crate::module_utils::{Failure, regex, tasks};

/// Maximum size in bytes of unmatched output that is searched for prompts.
const WINDOW: usize = 64 * 1024;
/// Delay before an answer. Many programs print a prompt before they are ready to read, and discard
/// input that arrives too early.
const BEFORE_ANSWER: Duration = Duration::from_millis(50);
/// Time between two ways of terminating a command.
const GRACE: Duration = Duration::from_millis(100);
/// Interval for checking whether the task has been stopped.
const POLL_INTERVAL: Duration = Duration::from_millis(500);

/// Answers to a prompt, without line ends.
#[derive(Debug)]
pub(super) enum Answers {
    Always(String),
    Each(VecDeque<String>),
}

impl Answers {
    pub(super) fn each(answers: impl Iterator<Item = String>) -> Self {
        Self::Each(answers.collect())
    }

    fn next(&mut self) -> Option<String> {
        match self {
            Self::Always(answer) => Some(answer.clone()),
            Self::Each(answers) => answers.pop_front(),
        }
    }
}

/// A pattern in the output of the command, and the answers to it.
#[derive(Debug)]
pub(super) struct Prompt {
    pattern: String,
    regex: Regex,
    answers: Answers,
}

impl Prompt {
    /// Creates a prompt. A dot in the pattern matches any character, including line ends.
    pub(super) fn new(pattern: &str, answers: Answers) -> Result<Self, Failure> {
        let regex = regex::compile(&format!("(?s){pattern}"), false)?;
        Ok(Self { pattern: pattern.to_owned(), regex, answers })
    }
}

/// A command with its prompts.
#[derive(Debug)]
pub(super) struct Dialogue {
    pub words: Vec<String>,
    pub dir: Option<PathBuf>,
    pub environment: BTreeMap<String, String>,
    pub prompts: Vec<Prompt>,
    /// Maximum time without a matching prompt.
    pub limit: Option<Duration>,
    pub echo: bool,
}

/// Result of a dialogue.
#[derive(Debug)]
pub(super) struct Ended {
    pub output: String,
    /// `None` if the command did not exit by itself.
    pub rc: Option<i32>,
    pub is_utf8: bool,
}

impl Dialogue {
    pub(super) fn run(mut self) -> Result<Ended, Failure> {
        let (mut pty, mut child) = self.start()?;
        let held = self.interact(&mut pty);
        // Tells remaining processes that their terminal is closed.
        drop(pty);
        let rc = end(&mut child);
        tasks::ended(child.id());
        let received = held?;
        let is_utf8 = received.is_utf8 && received.cut.is_empty();
        Ok(Ended { output: received.all.into_text(), rc, is_utf8 })
    }

    fn start(&self) -> Result<(Pty, Child), Failure> {
        let mut words = self.words.iter();
        let program = words.next().map_or("", String::as_str);
        let failed = |error: io::Error| match error.kind() {
            io::ErrorKind::NotFound | io::ErrorKind::PermissionDenied => {
                Failure::new(format!("The command was not found or was not executable: {program}."))
            }
            _ => Failure::new(format!("cannot run {program} in a terminal: {error}")),
        };
        let (pty, pts) = open().map_err(|error| failed(io_error(error)))?;
        // Most prompts assume a terminal of this width.
        pty.resize(Size::new(24, 80)).map_err(|error| failed(io_error(error)))?;
        if !self.echo {
            let silent = tcgetattr(&pty).and_then(|mut modes| {
                modes.local_modes.remove(LocalModes::ECHO);
                tcsetattr(&pty, OptionalActions::Now, &modes)
            });
            silent.map_err(|error| failed(error.into()))?;
        }
        let mut command = Command::new(program).args(words).envs(&self.environment);
        if let Some(dir) = &self.dir {
            if !dir.is_dir() {
                let dir = dir.display();
                return Err(Failure::new(format!("cannot change to {dir}: not a directory")));
            }
            command = command.current_dir(dir);
        }
        let child = tasks::start_by(|| command.spawn(pts).map_err(io_error)).map_err(failed)?;
        Ok((pty, child))
    }

    /// Answers prompts until the command closes its terminal, exceeds the time limit, or is
    /// stopped.
    fn interact(&mut self, pty: &mut Pty) -> Result<Received, Failure> {
        let mut received = Received::default();
        let mut since = Instant::now();
        let mut buffer = [0; 4096];
        while !tasks::stop_requested() {
            if let Some((prompt, end)) = self.find_prompt(&received.pending)? {
                let output: String = received.pending.drain(..end).collect();
                let Some(answer) = prompt.answers.next() else {
                    return Err(Failure::new(format!(
                        "No remaining responses for '{}', output was '{output}'",
                        prompt.pattern
                    )));
                };
                thread::sleep(BEFORE_ANSWER);
                let line = format!("{}\n", answer.trim_end_matches('\n'));
                // A command that has exited does not read the answer, but its output is still of
                // interest.
                let _ = pty.write_all(line.as_bytes());
                since = Instant::now();
                continue;
            }
            let left = self.limit.map(|limit| limit.saturating_sub(since.elapsed()));
            if left == Some(Duration::ZERO) {
                break;
            }
            if !is_ready(pty, left.map_or(POLL_INTERVAL, |left| left.min(POLL_INTERVAL)))? {
                continue;
            }
            match pty.read(&mut buffer) {
                Err(error) if error.kind() == io::ErrorKind::Interrupted => {}
                // Linux returns EIO when no process has the terminal open any more.
                Ok(0) | Err(_) => break,
                Ok(count) => received.push(buffer.get(..count).unwrap_or_default()),
            }
        }
        Ok(received)
    }

    /// Returns the prompt that matches first in the text, and the end of the match. Ignores empty
    /// matches, which would be answered forever.
    fn find_prompt(&mut self, text: &str) -> Result<Option<(&mut Prompt, usize)>, Failure> {
        let mut first: Option<(usize, usize, usize)> = None;
        for (index, prompt) in self.prompts.iter().enumerate() {
            let Some(found) = regex::search(&prompt.regex, text)?.and_then(|found| found.get(0))
            else {
                continue;
            };
            let earlier = first.is_none_or(|(start, ..)| found.start() < start);
            if earlier && found.end() > found.start() {
                first = Some((found.start(), found.end(), index));
            }
        }
        Ok(first.and_then(|(_, end, index)| Some((self.prompts.get_mut(index)?, end))))
    }
}

/// Output of the command.
struct Received {
    all: Bounded,
    /// Output that no prompt has matched yet.
    pending: String,
    /// The start of an incomplete UTF-8 character.
    cut: Vec<u8>,
    is_utf8: bool,
}

impl Default for Received {
    fn default() -> Self {
        Self { all: Bounded::default(), pending: String::new(), cut: Vec::new(), is_utf8: true }
    }
}

impl Received {
    fn push(&mut self, bytes: &[u8]) {
        self.all.push(bytes);
        self.cut.extend_from_slice(bytes);
        let bytes = std::mem::take(&mut self.cut);
        for chunk in bytes.utf8_chunks() {
            self.pending.push_str(chunk.valid());
            if !chunk.invalid().is_empty() {
                self.cut = chunk.invalid().to_vec();
            }
        }
        let ends_in_cut = bytes.ends_with(&self.cut) && is_incomplete(&self.cut);
        if !ends_in_cut {
            self.is_utf8 = false;
            self.cut.clear();
        }
        let surplus = self.pending.len().saturating_sub(WINDOW);
        if surplus > 0 {
            let mut ends = surplus..=self.pending.len();
            let end = ends.find(|at| self.pending.is_char_boundary(*at));
            self.pending.drain(..end.unwrap_or(surplus));
        }
    }
}

/// Returns whether the bytes are the start of a UTF-8 character.
fn is_incomplete(bytes: &[u8]) -> bool {
    std::str::from_utf8(bytes).err().is_none_or(|error| error.error_len().is_none())
}

fn is_ready(pty: &Pty, wait: Duration) -> Result<bool, Failure> {
    let timeout = Timespec {
        tv_sec: i64::try_from(wait.as_secs()).unwrap_or(i64::MAX),
        tv_nsec: i64::from(wait.subsec_nanos()),
    };
    let mut fds = [PollFd::new(pty, PollFlags::IN)];
    let ready = rustix::io::retry_on_intr(|| poll(&mut fds, Some(&timeout)));
    ready
        .map(|count| count > 0)
        .map_err(|error| Failure::new(format!("cannot wait for the terminal: {error}")))
}

/// Terminates a command that does not exit when its terminal is closed. Returns the exit code if it
/// exited by itself.
fn end(child: &mut Child) -> Option<i32> {
    for signal in [None, Some(Signal::HUP), Some(Signal::INT), Some(Signal::KILL)] {
        if let Some(signal) = signal {
            tasks::send(child.id(), signal);
        }
        let until = Instant::now() + GRACE;
        while Instant::now() < until {
            match child.try_wait() {
                Ok(Some(status)) => return status.code(),
                Ok(None) => thread::sleep(Duration::from_millis(2)),
                Err(_) => return None,
            }
        }
    }
    let _ = child.wait();
    None
}

fn io_error(error: Error) -> io::Error {
    match error {
        Error::Io(error) => error,
        Error::Rustix(error) => error.into(),
    }
}
