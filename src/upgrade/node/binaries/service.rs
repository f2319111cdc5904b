//! A systemd service that runs one binary.

use std::fs;
use std::path::{Path, PathBuf};
use std::time::Duration;

use crate::wait::{self, Attempt, Limit};
use kup_host::module_utils::files::is_same_file;
use kup_host::module_utils::{Context, Failure, commands, processes, shell_words};
use kup_host::version::Version;

const PAUSE: Duration = Duration::from_millis(500);
/// Time for systemd to stop the service, and to start its process again.
const RESTART: Limit = Limit::new(Duration::from_mins(5), PAUSE).with_backoff();
/// The values of `SubState` without a process.
const EXITED: [&str; 4] = ["auto-restart", "auto-restart-queued", "dead", "failed"];

#[derive(Clone, Copy)]
pub(crate) struct Service<'a> {
    /// Name of the unit, and of its binary.
    pub name: &'static str,
    pub context: &'a Context,
}

impl Service<'_> {
    /// Returns the values of a property of the unit. Most have one.
    fn properties(self, name: &str) -> Vec<String> {
        let shown = commands::query(self.context, "systemctl", ["show", "-p", name, self.name]);
        let shown = shown.unwrap_or_default();
        let values = shown.lines().map(|line| line.trim_start_matches(&format!("{name}=")).trim());
        values.filter(|value| !value.is_empty()).map(str::to_owned).collect()
    }

    fn property(self, name: &str) -> String {
        self.properties(name).pop().unwrap_or_default()
    }

    /// Returns the path of the binary that the unit starts, and its description of the whole command.
    pub(crate) fn command(self) -> Option<(String, String)> {
        let command = self.property("ExecStart");
        let path = command.split("path=").nth(1)?.split(' ').next()?.to_owned();
        Some((path, command))
    }

    /// Returns the variables that the unit itself sets, as `NAME=VALUE`.
    pub(crate) fn variables(self) -> Vec<String> {
        shell_words::split(&self.property("Environment")).unwrap_or_default()
    }

    /// Returns the unit's readable files of variables, with their text.
    pub(crate) fn environment_files(self) -> Vec<(PathBuf, String)> {
        // Each is listed as `PATH (ignore_errors=no)`.
        let files = self.properties("EnvironmentFiles").into_iter().filter_map(|line| {
            let path = PathBuf::from(line.split(" (").next()?);
            let text = fs::read_to_string(&path).ok()?;
            Some((path, text))
        });
        files.collect()
    }

    /// Returns the binary that the unit starts, without links. Fails if a new file there would not be the next to run.
    pub(crate) fn program(self) -> Result<PathBuf, Failure> {
        let name = self.name;
        let refuse = |reason: String| Failure::new(format!("cannot replace {name}: {reason}"));
        let (path, _) =
            self.command().ok_or_else(|| refuse(format!("the host has no {name}.service")))?;
        let program =
            fs::canonicalize(&path).map_err(|error| refuse(format!("{path}: {error}")))?;

        // The kernel adds ` (deleted)` to a file that was replaced.
        let is_same = |running: PathBuf| {
            Path::new(running.to_string_lossy().trim_end_matches(" (deleted)")) == program
        };
        if !Path::new(&path).ends_with(name) || !self.running().is_none_or(is_same) {
            return Err(refuse(format!("{name}.service starts it through {path}")));
        }
        if super::is_packaged(self.context, &program) {
            return Err(refuse(format!("{path} belongs to a package")));
        }
        Ok(program)
    }

    /// Returns whether the installed binary has this version or a later one, and is the one that runs.
    pub(crate) fn runs_at_least(self, version: Version) -> Result<bool, Failure> {
        let program = self.program()?;
        Ok(super::version(self.context, &program)? >= version && self.running() == Some(program))
    }

    /// Returns the processes outside of this service that run its binary.
    pub(crate) fn other_users(self) -> Result<Vec<u32>, Failure> {
        let (program, own) = (self.program()?, self.property("MainPID"));
        let runs_program = |process: &u32| {
            process.to_string() != own
                && is_same_file(Path::new(&format!("/proc/{process}/exe")), &program)
        };
        Ok(processes::all().map(|(process, _)| process).filter(runs_program).collect())
    }

    /// Returns the file of the running process.
    pub(crate) fn running(self) -> Option<PathBuf> {
        fs::read_link(self.process().join("exe")).ok()
    }

    /// Returns the arguments of the running process.
    pub(crate) fn arguments(self) -> Vec<String> {
        self.words("cmdline").into_iter().skip(1).collect()
    }

    /// Returns the environment of the running process, as `NAME=VALUE`.
    pub(crate) fn environment(self) -> Vec<String> {
        self.words("environ")
    }

    fn words(self, file: &str) -> Vec<String> {
        let bytes = fs::read(self.process().join(file)).unwrap_or_default();
        String::from_utf8_lossy(&bytes).split_terminator('\0').map(str::to_owned).collect()
    }

    fn process(self) -> PathBuf {
        Path::new("/proc").join(self.property("MainPID"))
    }

    fn start_time(self) -> String {
        self.property("ExecMainStartTimestampMonotonic")
    }

    pub(super) fn stop(self) -> Result<(), Failure> {
        commands::must(self.context, "systemctl", ["stop", self.name]).map(drop)
    }

    /// Returns when a new process has started. A blocking call would wait for its readiness, which may never come.
    pub(super) fn restart(self) -> Result<(), Failure> {
        let before = self.start_time();
        // systemd refuses to start a unit that has failed too often.
        commands::run(self.context, "systemctl", ["reset-failed", self.name])?;
        commands::must(self.context, "systemctl", ["restart", "--no-block", self.name])?;

        // A stopped unit that systemd has unloaded has the time 0.
        if wait::until(RESTART, || ![before.as_str(), "0"].contains(&self.start_time().as_str())) {
            return Ok(());
        }
        Err(Failure::new(format!("systemd has not restarted {}", self.name)))
    }

    /// Waits until the running process passes a check. Fails at once if it exits.
    pub(super) fn wait(
        self,
        time: Duration,
        check: impl Fn() -> Result<(), Failure>,
    ) -> Result<(), Failure> {
        let started = self.start_time();
        wait::poll(Limit::new(time, PAUSE), || {
            let checked = check();
            if EXITED.contains(&self.property("SubState").as_str()) || self.start_time() != started
            {
                return Attempt::Final(Err(Failure::new("its process has exited")));
            }
            if checked.is_ok() { Attempt::Final(checked) } else { Attempt::Pending(checked) }
        })
    }
}
