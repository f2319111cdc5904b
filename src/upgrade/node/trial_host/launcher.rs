//! The process of a trial: its start by the agent, and its end.

use std::fs::File;
use std::io::{self, BufRead, BufReader, Read, Write};
use std::os::fd::AsRawFd;
use std::os::unix::process::CommandExt;
use std::path::Path;
use std::process::{Child, ChildStdin, Command, Stdio};
use std::sync::mpsc::{RecvTimeoutError, channel};
use std::sync::{Mutex, MutexGuard, PoisonError};
use std::thread;
use std::time::Duration;

use rustix::event::{PollFd, PollFlags, poll};
use rustix::io::{FdFlags, fcntl_setfd};
use serde_json::Value as Json;

use super::backup::Backup;
use super::memory::{Group, Usage};
use super::{Setup, Started, control_plane, images, isolation, preparation};
use crate::new_kubeadm::NewKubeadm;
use crate::wait::{self, Limit};
use kup_host::module_utils::tasks::stop_requested;
use kup_host::module_utils::{Context, Failure, Outcome, Reply};

/// The argument that starts the program as a trial.
pub const COMMAND: &str = "agent-trial";
/// File with everything that was prepared, in the memory of the trial.
const PREPARATION: &str = "/tmp/trial/preparation.json";
/// Time for the process to end by itself.
const GRACE: Duration = Duration::from_secs(10);
const PAUSE: Duration = Duration::from_millis(100);

/// A running trial. Its process ends when its standard input is closed.
struct Trial {
    process: Child,
    input: Option<ChildStdin>,
    group: Group,
}

/// The trial of this agent.
static TRIAL: Mutex<Option<Trial>> = Mutex::new(None);

fn current() -> MutexGuard<'static, Option<Trial>> {
    TRIAL.lock().unwrap_or_else(PoisonError::into_inner)
}

impl Drop for Trial {
    fn drop(&mut self) {
        drop(self.input.take());
        let limit = Limit::new(GRACE, PAUSE).uninterrupted();
        if !wait::until(limit, || !matches!(self.process.try_wait(), Ok(None))) {
            let _ = self.process.kill();
            let _ = self.process.wait();
        }
        self.group.remove();
    }
}

/// Starts a trial and returns its result.
pub(super) fn start(context: &Context, setup: &Setup) -> Result<Outcome, Failure> {
    stop();
    let failed = |error: io::Error| Failure::new(format!("cannot start a trial: {error}"));
    // The program's own path may have been replaced.
    let program = format!("/proc/{}/exe", std::process::id());
    // By default, unshare makes the mounts private, which cannot be undone.
    let mut process = Command::new("unshare")
        .args(["--mount", "--propagation", "slave", &program, COMMAND])
        .stdin(Stdio::piped())
        .stdout(Stdio::piped())
        .stderr(Stdio::piped())
        .process_group(0)
        .spawn()
        .map_err(failed)?;
    let (output, errors) = (process.stdout.take(), process.stderr.take());
    let mut trial = Trial { input: process.stdin.take(), process, group: setup.group.clone() };
    let text = serde_json::to_string(setup).map_err(|error| failed(error.into()))?;
    if let Some(input) = &mut trial.input {
        writeln!(input, "{text}").map_err(failed)?;
    }
    let (sender, answer) = channel();
    thread::spawn(move || {
        let mut line = String::new();
        let read = output.map(|output| BufReader::new(output).read_line(&mut line));
        if !matches!(read, Some(Ok(1..))) {
            // It has ended.
            let _ = errors.map(|mut errors| errors.read_to_string(&mut line));
        }
        let _ = sender.send(line);
    });
    let line = loop {
        match answer.recv_timeout(PAUSE) {
            Ok(line) => break line,
            Err(RecvTimeoutError::Timeout) if !stop_requested() => {}
            Err(_) => return Err(Failure::new("the task was stopped")),
        }
    };
    if let Some(problem) = trial.group.usage().and_then(|usage| usage.problem()) {
        return Err(Failure::new(problem));
    }
    let reply: Reply = serde_json::from_str(&line)
        .map_err(|_| failed(io::Error::other(line.trim().to_owned())))?;
    let value = |key: &str| reply.as_ref().ok().and_then(|outcome| outcome.result.get(key));
    if let Some(program) = value("kubeadm").and_then(Json::as_str) {
        NewKubeadm::adopt(context, &setup.package_version, Path::new(program))?;
    }
    if value("port").is_some_and(Json::is_u64) {
        *current() = Some(trial);
    }
    reply
}

/// Ends the trial of this agent, if there is one, and returns the memory that it has used.
pub(super) fn stop() -> Option<Usage> {
    current().take()?.group.usage()
}

/// Runs the process of a trial and returns its exit code. First it prepares everything. Then it starts itself again as the
/// first process of a namespace, so that its end is that of all others.
pub fn run(phase: Option<&Path>) -> i32 {
    end_with_agent();
    let reply = match phase {
        None => prepare(),
        Some(_) => start_components(),
    };
    let is_running =
        reply.as_ref().is_ok_and(|started| started.port.is_some() || started.kubeadm.is_some());
    let Ok(text) = serde_json::to_string(&reply.and_then(outcome)) else { return 1 };
    println!("{text}");
    if is_running {
        loop {
            thread::park();
        }
    }
    0
}

/// Ends the process when the agent closes its standard input, or has been killed.
fn end_with_agent() {
    thread::spawn(|| {
        let input = io::stdin();
        let mut watched = [PollFd::new(&input, PollFlags::empty())];
        // The only event is the end of the other side.
        while !matches!(poll(&mut watched, None), Ok(1..)) {}
        images::finish();
        std::process::exit(0);
    });
}

fn failed(what: &str, error: &dyn std::fmt::Display) -> Failure {
    Failure::new(format!("cannot {what} the trial: {error}"))
}

fn prepare() -> Result<Started, Failure> {
    let mut line = String::new();
    io::stdin().read_line(&mut line).map_err(|error| failed("start", &error))?;
    let setup = serde_json::from_str(&line).map_err(|error| failed("start", &error))?;
    let backup = Backup::open(&setup)?;
    isolation::enter()?;
    // The kubelet runs without privileges, and has to reach its files.
    rustix::process::umask(rustix::fs::Mode::from_raw_mode(0o022));
    let prepared = match backup {
        Some(backup) => backup.prepare(&preparation::context(&setup)?, setup)?,
        None => preparation::prepare(setup)?,
    };
    let preparation = match prepared {
        Ok(preparation) => preparation,
        Err(started) => return Ok(started),
    };
    let text = serde_json::to_vec(&preparation).map_err(|error| failed("prepare", &error))?;
    std::fs::write(PREPARATION, text).map_err(|error| failed("prepare", &error))?;
    // The trial may not see its path any more.
    let file = File::open("/proc/self/exe").map_err(|error| failed("start", &error))?;
    fcntl_setfd(&file, FdFlags::empty()).map_err(|error| failed("start", &error))?;
    let program = format!("/proc/self/fd/{}", file.as_raw_fd());
    let mut next = Command::new("unshare");
    next.args(["--pid", "--fork", "--kill-child"]).arg(program).args([COMMAND, "components"]);
    // It only returns if it fails.
    Err(failed("start", &next.exec()))
}

fn start_components() -> Result<Started, Failure> {
    let text = std::fs::read(PREPARATION).map_err(|error| failed("start", &error))?;
    let preparation = serde_json::from_slice(&text).map_err(|error| failed("start", &error))?;
    isolation::create_network()?;
    control_plane::start(preparation)
}

fn outcome(started: Started) -> Reply {
    match serde_json::to_value(started) {
        Ok(Json::Object(result)) => Ok(Outcome { result, ..Outcome::default() }),
        _ => Err(Failure::new("the trial has no result")),
    }
}
