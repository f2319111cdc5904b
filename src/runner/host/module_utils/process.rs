//! Runs commands on the host, each in its own process group that is terminated with its task, with
//! bounded output.

use std::collections::BTreeMap;
use std::ffi::{OsStr, OsString};
use std::fs::File;
use std::io::{self, Read, Seek, Write};
use std::os::fd::{AsFd, OwnedFd};
use std::os::unix::process::{CommandExt, ExitStatusExt};
use std::path::PathBuf;
use std::process::{Child, Command, ExitStatus, Stdio};
use std::thread;
use std::time::{Duration, Instant};

use rustix::event::{PollFd, PollFlags, Timespec, poll};
use rustix::process::Signal;

use super::bounded_output::Bounded;
use super::search_path::{directories, find_elsewhere, find_in};
use super::tasks::{
    GRACE, current_task, ended, send, start_apart, start_by, stop_requested, terminate_rest,
};
use super::{Context, Failure};
use crate::{deadline, debug_log};

/// Time to wait for output of background processes after the command has exited.
const AFTER_EXIT: Duration = Duration::from_millis(100);

/// Time limit of a command that only asks the host something. It is long enough for an overloaded host.
const QUERY_TIMEOUT: Duration = Duration::from_secs(60);

/// Standard input of a command.
pub type Input = Box<dyn io::BufRead + Send>;

/// A command to run. It is not interpreted by a shell unless created by [`Process::shell`].
#[derive(Clone, Debug)]
pub struct Process {
    program: OsString,
    arguments: Vec<OsString>,
    environment: BTreeMap<String, String>,
    /// Names of the agent's variables that it does not inherit.
    withheld: Vec<OsString>,
    cwd: Option<PathBuf>,
    stdin: Option<Vec<u8>>,
    timeout: Option<Duration>,
    uninterrupted: bool,
}

/// Output and exit code of a command. Invalid UTF-8 is replaced.
#[derive(Clone, Debug, Default, PartialEq)]
pub struct Output {
    /// Exit code; for a command terminated by a signal, the negated signal number.
    pub rc: i32,
    pub stdout: String,
    pub stderr: String,
    /// Set if the command was terminated because it exceeded its timeout.
    pub timed_out: bool,
}

impl Output {
    pub fn success(&self) -> bool {
        self.rc == 0 && !self.timed_out
    }
}

impl Process {
    pub fn new(program: impl AsRef<OsStr>) -> Self {
        Self {
            program: program.as_ref().to_owned(),
            arguments: Vec::new(),
            environment: BTreeMap::new(),
            withheld: Vec::new(),
            cwd: None,
            stdin: None,
            timeout: None,
            uninterrupted: false,
        }
    }

    /// Creates a process that runs a script with `/bin/sh`.
    pub fn shell(script: impl AsRef<OsStr>) -> Self {
        Self::new("/bin/sh").arg("-c").arg(script)
    }

    pub fn arg(mut self, argument: impl AsRef<OsStr>) -> Self {
        self.arguments.push(argument.as_ref().to_owned());
        self
    }

    pub fn args<A: AsRef<OsStr>>(mut self, arguments: impl IntoIterator<Item = A>) -> Self {
        self.arguments.extend(arguments.into_iter().map(|a| a.as_ref().to_owned()));
        self
    }

    pub fn env(mut self, name: impl Into<String>, value: impl Into<String>) -> Self {
        self.environment.insert(name.into(), value.into());
        self
    }

    /// Adds the environment of the task to that of the agent.
    pub fn in_context(mut self, context: &Context) -> Self {
        self.environment.extend(context.environment.clone());
        self
    }

    /// Keeps it from inheriting the variables of some names. Those that are set for it still apply.
    pub fn without_inherited(mut self, is_withheld: impl Fn(&str) -> bool) -> Self {
        let names = std::env::vars_os().map(|(name, _)| name);
        self.withheld.extend(names.filter(|name| is_withheld(&name.to_string_lossy())));
        self
    }

    /// Sets the time limit of a command that only asks the host something.
    pub fn with_query_timeout(self) -> Self {
        self.timeout(QUERY_TIMEOUT)
    }

    pub fn cwd(mut self, dir: impl Into<PathBuf>) -> Self {
        self.cwd = Some(dir.into());
        self
    }

    pub fn stdin(mut self, bytes: impl Into<Vec<u8>>) -> Self {
        self.stdin = Some(bytes.into());
        self
    }

    pub fn timeout(mut self, limit: Duration) -> Self {
        self.timeout = Some(limit);
        self
    }

    /// Lets the command continue if its task is stopped or the agent exits, for commands that would
    /// leave the host broken if interrupted (a package installation, an upgrade). Its own timeout
    /// still applies. Such a command has no standard input.
    pub fn uninterrupted(mut self) -> Self {
        self.uninterrupted = true;
        self
    }

    /// Runs the command and waits for it. Returns an error only if it cannot be started, with
    /// Ansible's wording and the errno as `rc`.
    pub fn run(&self) -> Result<Output, Failure> {
        if self.uninterrupted {
            return self.run_uninterrupted().map_err(|error| self.not_started(&error));
        }
        self.run_with(self.stdin.clone().map(|bytes| Box::new(io::Cursor::new(bytes)) as Input))
    }

    /// Runs the command like [`Process::run`], with an input that need not fit into memory.
    pub fn run_with(&self, input: Option<Input>) -> Result<Output, Failure> {
        let mut command = self.command();
        command
            .stdin(if input.is_some() { Stdio::piped() } else { Stdio::null() })
            .stdout(Stdio::piped())
            .stderr(Stdio::piped());
        let mut child = start_by(|| command.spawn()).map_err(|error| self.not_started(&error))?;
        if let (Some(mut pipe), Some(mut input)) = (child.stdin.take(), input) {
            // A command may exit without reading all of its input.
            thread::spawn(move || drop(pass_on(&mut input, &mut pipe)));
        }
        let leader = child.id();
        self.log_start(leader);
        let watched = watch(&mut child, self.timeout.map(deadline::after));
        match &watched {
            Ok(output) if output.timed_out || stop_requested() => terminate_rest(leader),
            Ok(_) => {}
            Err(_) => {
                // Its output is no longer read, so it must not be left running.
                send(leader, Signal::KILL);
                let _ = child.wait();
            }
        }
        ended(leader);
        if let Ok(output) = &watched {
            log_exit(leader, output);
        }
        watched.map_err(|error| self.not_started(&error))
    }

    /// Returns the path of a program that PATH lacks, and a PATH with its directory.
    fn found_elsewhere(&self) -> Option<(PathBuf, OsString)> {
        let name = self.program.to_str().filter(|name| !name.contains('/'))?;
        let mut directories = directories(&self.environment);
        if find_in(&directories, name).is_some() {
            return None;
        }
        let program = find_elsewhere(name)?;
        directories.extend(program.parent().map(PathBuf::from));
        Some((program, std::env::join_paths(directories).ok()?))
    }

    fn command(&self) -> Command {
        let elsewhere = self.found_elsewhere();
        let program = elsewhere.as_ref().map_or(&*self.program, |(program, _)| program.as_os_str());
        let mut command = Command::new(program);
        for name in &self.withheld {
            command.env_remove(name);
        }
        command.args(&self.arguments).envs(&self.environment).process_group(0);
        if let Some((_, path)) = &elsewhere {
            // It may start others of the same directory.
            command.env("PATH", path);
        }
        if let Some(dir) = &self.cwd {
            command.current_dir(dir);
        }
        command
    }

    /// Redirects the output to unnamed files: a pipe would close with the agent, and terminate the
    /// command.
    fn run_uninterrupted(&self) -> io::Result<Output> {
        let (mut out, mut err) = (tempfile::tempfile()?, tempfile::tempfile()?);
        let mut command = self.command();
        command.stdin(Stdio::null()).stdout(out.try_clone()?).stderr(err.try_clone()?);
        let mut child = start_apart(&mut command)?;
        self.log_start(child.id());
        let mut deadline = self.timeout.map(deadline::after);
        let mut timed_out = false;
        let mut pause = Duration::from_millis(1);
        let status = loop {
            if let Some(status) = child.try_wait()? {
                break status;
            }
            if deadline.is_some_and(|at| Instant::now() >= at) {
                send(child.id(), if timed_out { Signal::KILL } else { Signal::TERM });
                deadline = Some(Instant::now() + GRACE);
                timed_out = true;
            }
            thread::sleep(pause);
            pause = (pause * 2).min(Duration::from_millis(100));
        };
        if timed_out {
            terminate_rest(child.id());
        }
        let (stdout, stderr) = (read_back(&mut out)?, read_back(&mut err)?);
        let output = Output { rc: exit_code(status), stdout, stderr, timed_out };
        log_exit(child.id(), &output);
        Ok(output)
    }

    fn log_start(&self, pid: u32) {
        tracing::debug!(
            request = current_task(),
            pid,
            command = debug_log::command_name(&self.program, &self.arguments),
            "command started"
        );
    }

    fn not_started(&self, error: &io::Error) -> Failure {
        let program = self.program.to_string_lossy();
        match error.raw_os_error() {
            Some(errno) => Failure::new(format!(
                "[Errno {errno}] {}: b'{program}'",
                error.to_string().trim_end_matches(&format!(" (os error {errno})"))
            ))
            .with("rc", errno),
            None => Failure::new(format!("{program}: {error}")).with("rc", 1),
        }
    }
}

fn log_exit(pid: u32, output: &Output) {
    tracing::debug!(pid, rc = output.rc, timed_out = output.timed_out, "command exited");
}

/// Writes the input in parts of its buffer's size. `io::copy` would wake the command for each 8 KiB.
fn pass_on(input: &mut Input, pipe: &mut impl Write) -> io::Result<()> {
    while let part @ [_, ..] = input.fill_buf()? {
        pipe.write_all(part)?;
        let length = part.len();
        input.consume(length);
    }
    Ok(())
}

/// Reads the output until the command has exited and no more data arrives.
fn watch(child: &mut Child, deadline: Option<Instant>) -> io::Result<Output> {
    let (mut stdout, mut stderr) = (child.stdout.take(), child.stderr.take());
    let (mut out, mut err) = (Bounded::default(), Bounded::default());
    let mut deadline = deadline;
    let mut timed_out = false;
    let mut status = None;
    let mut end = Exit::watch(child);
    loop {
        if status.is_some() && stdout.is_none() && stderr.is_none() {
            break;
        }
        let wait = match (&status, deadline) {
            (Some(_), _) => AFTER_EXIT,
            (None, Some(at)) => end.pause().min(at.saturating_duration_since(Instant::now())),
            (None, None) => end.pause(),
        };
        let watched = if status.is_none() { end.0.as_ref().ok() } else { None };
        let ready = wait_ready(stdout.as_ref(), stderr.as_ref(), watched, wait)?;
        if ready.stdout {
            take(&mut stdout, &mut out)?;
        }
        if ready.stderr {
            take(&mut stderr, &mut err)?;
        }
        let quiet = !ready.stdout && !ready.stderr;
        if status.is_some() && quiet {
            break;
        }
        if status.is_none() && (ready.end || quiet || (stdout.is_none() && stderr.is_none())) {
            status = child.try_wait()?;
        }
        if deadline.is_some_and(|at| Instant::now() >= at) && status.is_none() {
            send(child.id(), if timed_out { Signal::KILL } else { Signal::TERM });
            deadline = Some(Instant::now() + GRACE);
            timed_out = true;
        }
    }
    let rc = status.map_or(-1, exit_code);
    Ok(Output { rc, stdout: out.into_text(), stderr: err.into_text(), timed_out })
}

/// Detects the exit of a command: through a descriptor, or, where the system has none, by polling
/// at increasing intervals.
struct Exit(Result<OwnedFd, Duration>);

impl Exit {
    fn watch(child: &Child) -> Self {
        Self(crate::system::exit_descriptor(child).ok_or(Duration::from_millis(1)))
    }

    /// Returns how long to wait for output before checking again.
    fn pause(&mut self) -> Duration {
        match &mut self.0 {
            Ok(_) => Duration::from_secs(1),
            Err(pause) => {
                let now = *pause;
                *pause = (now * 2).min(Duration::from_millis(100));
                now
            }
        }
    }
}

/// Sources that can be read without blocking.
#[derive(Default)]
struct Ready {
    stdout: bool,
    stderr: bool,
    end: bool,
}

/// Waits for output or the exit of the command, for at most `wait`.
fn wait_ready(
    stdout: Option<&impl AsFd>,
    stderr: Option<&impl AsFd>,
    end: Option<&OwnedFd>,
    wait: Duration,
) -> io::Result<Ready> {
    let timeout = Timespec {
        tv_sec: i64::try_from(wait.as_secs()).unwrap_or(i64::MAX),
        tv_nsec: i64::from(wait.subsec_nanos()),
    };
    let mut fds = Vec::with_capacity(3);
    fds.extend(stdout.map(|stream| PollFd::new(stream, PollFlags::IN)));
    fds.extend(stderr.map(|stream| PollFd::new(stream, PollFlags::IN)));
    fds.extend(end.map(|end| PollFd::new(end, PollFlags::IN)));
    rustix::io::retry_on_intr(|| poll(&mut fds, Some(&timeout)))?;
    let mut ready = fds.iter().map(|fd| !fd.revents().is_empty());
    let mut next = |asked: bool| asked && ready.next().unwrap_or(false);
    Ok(Ready {
        stdout: next(stdout.is_some()),
        stderr: next(stderr.is_some()),
        end: next(end.is_some()),
    })
}

/// Reads once from the stream, and drops it at its end.
fn take(stream: &mut Option<impl Read>, into: &mut Bounded) -> io::Result<()> {
    let mut buffer = [0; 64 * 1024];
    let Some(reader) = stream else { return Ok(()) };
    match reader.read(&mut buffer) {
        Ok(0) => *stream = None,
        Ok(n) => into.push(buffer.get(..n).unwrap_or_default()),
        Err(error) if error.kind() == io::ErrorKind::Interrupted => {}
        Err(error) => return Err(error),
    }
    Ok(())
}

/// Reads a file from its start.
fn read_back(file: &mut File) -> io::Result<String> {
    file.seek(io::SeekFrom::Start(0))?;
    let mut kept = Bounded::default();
    let mut buffer = [0; 64 * 1024];
    loop {
        match file.read(&mut buffer)? {
            0 => return Ok(kept.into_text()),
            n => kept.push(buffer.get(..n).unwrap_or_default()),
        }
    }
}

fn exit_code(status: ExitStatus) -> i32 {
    status.code().unwrap_or_else(|| -status.signal().unwrap_or(1))
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::module_utils::tasks::{in_task, stop_task};

    #[test]
    fn run_returns_output_and_exit_code() {
        let output = Process::shell("echo out; echo err >&2; exit 3").run().unwrap();
        assert_eq!((output.rc, output.success()), (3, false));
        assert_eq!((output.stdout.as_str(), output.stderr.as_str()), ("out\n", "err\n"));
    }

    #[test]
    fn run_passes_stdin_environment_and_cwd() {
        let output = Process::shell("cat; echo $GREETING; pwd")
            .stdin("typed\n")
            .env("GREETING", "hello")
            .cwd("/usr")
            .run()
            .unwrap();
        assert_eq!(output.stdout, "typed\nhello\n/usr\n");
    }

    #[test]
    fn withheld_variable_has_only_the_value_that_is_set() {
        let process = Process::new("/usr/bin/env").without_inherited(|_| true);

        assert_eq!(process.run().unwrap().stdout, "");
        assert_eq!(process.env("PATH", "own").run().unwrap().stdout, "PATH=own\n");
    }

    #[test]
    fn missing_command_fails_with_ansibles_message() {
        let failure = Process::new("nosuchcmd").run().unwrap_err();
        assert_eq!(failure.msg, "[Errno 2] No such file or directory: b'nosuchcmd'");
        assert_eq!(failure.result["rc"], 2);
    }

    #[test]
    fn timeout_terminates_the_process_group() {
        let run = |milliseconds| {
            let process = Process::shell("sleep 600 & echo $!; wait; echo ended");
            process.timeout(Duration::from_millis(milliseconds)).run().unwrap()
        };
        // On a busy machine, the time can be up before the shell has started the command.
        let mut outputs = [200, 2_000, 20_000].into_iter().map(run);
        let output = outputs.find(|output| !output.stdout.is_empty()).expect("no output");
        assert!(output.timed_out && !output.success() && !output.stdout.contains("ended"));

        let deadline = Instant::now() + Duration::from_secs(60);
        while is_running(&output.stdout) {
            assert!(Instant::now() < deadline, "the background command still runs");
            thread::sleep(Duration::from_millis(10));
        }
    }

    fn is_running(pid: &str) -> bool {
        let stat = std::fs::read_to_string(format!("/proc/{}/stat", pid.trim()));
        stat.is_ok_and(|stat| !stat.contains(") Z"))
    }

    #[test]
    fn uninterrupted_command_outlives_its_task() {
        let dir = tempfile::tempdir().unwrap();
        let script = "echo begun > begun; sleep 1; echo said; echo ended > ended";
        let process = Process::shell(script).cwd(dir.path()).uninterrupted();
        let id = 4_000_001;
        let task = thread::spawn(move || in_task(id, || process.run()));
        while !dir.path().join("begun").exists() {
            thread::sleep(Duration::from_millis(10));
        }
        stop_task(id);
        let output = task.join().unwrap().unwrap();
        assert_eq!((output.rc, output.stdout.as_str()), (0, "said\n"));
        assert!(dir.path().join("ended").exists());
    }

    #[test]
    fn timeout_terminates_an_uninterrupted_command() {
        let process = Process::new("sleep").arg("30").uninterrupted();
        let output = process.timeout(Duration::from_millis(100)).run().unwrap();
        assert!(output.timed_out && !output.success());
    }

    #[test]
    fn run_does_not_wait_for_background_processes() {
        let output = Process::shell("sleep 60 & echo $!").run().unwrap();
        assert!(output.success() && is_running(&output.stdout), "{}", output.stdout);
        Process::shell(format!("kill {}", output.stdout)).run().unwrap();
    }
}
