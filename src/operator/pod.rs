//! The process in the pod of a Job. It starts or resumes the run, and prints its whole log, with that of earlier pods, and its report.

use std::ffi::OsString;
use std::fs::{self, File, OpenOptions};
use std::io::{self, BufRead, BufReader, Write};
use std::os::unix::fs::{MetadataExt, OpenOptionsExt};
use std::os::unix::process::ExitStatusExt;
use std::path::{Path, PathBuf};
use std::process::Stdio;
use std::time::Duration;

use anyhow::{Context, Result, bail};
use rustix::fs::Access;
use rustix::process::{Pid, Signal, geteuid, kill_process};
use serde::Deserialize;
use serde_json::Value as Json;
use tokio::signal::unix::{SignalKind, signal};

use super::job::{CREATE_DIRECTORY, PRECHECK};
use crate::exit_code;
use crate::journal::{State, Store, Summary};
use crate::kubernetes::run_result::Verdict;
use crate::upgrade::options::OPERATOR_RUN;
use crate::upgrade::precheck::{Finding, Id, Report};
use crate::upgrade::report::RunReport;
use kup_host::hinted;
use kup_host::private_directory::{self, Own};

/// Exit status of a pod that cannot use its volume without being root.
pub(super) const NEEDS_ROOT: u8 = 77;
/// Line between the log and the report.
pub(super) const REPORT_TITLE: &str = "== Report of the run";

/// Columns of the findings in the log.
const WIDTH: usize = 120;
/// The log has only the findings, and no lines about what was not checked.
const GAPS: &str = "";

/// The output of a command that has failed before its result.
#[derive(Deserialize)]
struct Refusal {
    error: String,
}
/// Time between two looks at the run of an earlier pod.
const PAUSE: Duration = Duration::from_secs(2);
/// File in which the kubelet expects the reason for the end, and the number of bytes that it reads.
const TERMINATION_LOG: (&str, usize) = ("/dev/termination-log", 4096);
/// Time for the rest of the output: connections that outlast the run keep its pipe open.
const REST: Duration = Duration::from_secs(1);

/// Runs the Job's work, and returns its exit status.
pub(crate) fn run(arguments: Vec<OsString>) -> Result<u8> {
    if let [option, directory] = &arguments[..]
        && option == CREATE_DIRECTORY
    {
        // The next container reports a volume that it cannot use.
        let _ = fs::create_dir(directory);
        return Ok(0);
    }

    if arguments.first().is_some_and(|command| command == PRECHECK) {
        return precheck(&arguments);
    }

    let run = std::env::var("KUP_PLAY_RUN").unwrap_or_default();
    let state = std::env::var_os("KUP_PLAY_STATE_DIR").map(PathBuf::from);
    if let Some(reason) = state.as_deref().and_then(volume_problem) {
        if geteuid().is_root() {
            bail!(hinted!(
                "cannot use the volume as root: {reason}";
                hint: "remove spec.runAsRoot, or give the files to root"
            ));
        }
        println!("{reason}");
        return Ok(NEEDS_ROOT);
    }

    let store = Store::find()?;
    let last = await_earlier_pod(&store, &run)?;
    let mut log = Log::open(state.as_deref(), &run)?;
    let code = match last {
        // The pod ended before the operator could see its result.
        Some(last) if last.state == State::Finished => {
            log.write(format!("run {} has finished\n", last.id).as_bytes());
            0
        }
        Some(last) if last.state != State::Finished => {
            log.write(format!("resuming run {}\n", last.id).as_bytes());
            execute(vec!["resume".into(), last.id.into()], &mut log)?
        }
        _ => execute([arguments, vec!["--short-output".into()]].concat(), &mut log)?,
    };

    let journal = last_journal(&store, &run).ok().flatten();
    let report = journal.and_then(|run| Some(RunReport::new(&run, run.history.as_ref().ok()?)));
    // The operator gets the result from there. The file exists only in a pod.
    if let Ok(mut file) = OpenOptions::new().write(true).open(TERMINATION_LOG.0) {
        let _ = file.write_all(&termination_message(report.as_ref(), code).unwrap_or(log.end));
    }
    if let Some(report) = report.filter(|_| code != exit_code::INTERRUPTED) {
        println!("\n{REPORT_TITLE}\n{}", report.text().trim_end());
    }
    Ok(code)
}

/// Runs the precheck, and ends with the first finding that would stop the run.
fn precheck(arguments: &[OsString]) -> Result<u8> {
    let program = std::env::current_exe().context("cannot find kup-play's own binary")?;
    let mut command = std::process::Command::new(program);
    let output =
        command.args(arguments).args(["--format", "json"]).stderr(Stdio::inherit()).output();
    let output = output.context("cannot start the precheck")?;

    let problem = match serde_json::from_slice::<Report>(&output.stdout) {
        Ok(report) => {
            print!("{}", report.text(WIDTH, GAPS));
            // A person could still give the password, but a run of the operator cannot.
            let stops =
                |finding: &&Finding| finding.stops() || finding.id == Id::BackupPasswordMissing;
            report.findings.iter().find(stops).map(Finding::line)
        }
        Err(_) => Some(match serde_json::from_slice(&output.stdout) {
            Ok(Refusal { error }) => error,
            Err(_) => "it has ended without a result".to_owned(),
        }),
    };
    let Some(problem) = problem else { return Ok(0) };

    println!("{problem}");
    if let Ok(mut file) = OpenOptions::new().write(true).open(TERMINATION_LOG.0) {
        let _ = file.write_all(crate::terminal::on_one_line(&problem).as_bytes());
    }
    Ok(exit_code::FAILED)
}

/// Returns the result as JSON, unless the process has ended before its run could begin or continue.
fn termination_message(report: Option<&RunReport>, code: u8) -> Option<Vec<u8>> {
    let mut result = report.filter(|report| report.exit_code == Some(code))?.outcome.clone()?;
    let cause = result.end.cause().unwrap_or_default().to_owned();
    // The cause names the broken objects, and the message is short.
    if let Verdict::Broken(objects) = &mut result.health {
        objects.truncate(1);
    }
    serde_json::to_vec(&result.abridged(cause)).ok().filter(|text| text.len() <= TERMINATION_LOG.1)
}

/// Returns the reason why this user cannot use the directory that has the journals and the backups. Even root cannot read the
/// files of another user here.
fn volume_problem(state: &Path) -> Option<String> {
    let (work, user) = (state.parent()?, geteuid().as_raw());
    for path in [state, &work.join("backups")] {
        let Ok(found) = fs::metadata(path) else { continue };
        // A server of files can map all users to one.
        let is_of_root = found.uid() == 0 && user != 0;
        if is_of_root || rustix::fs::access(path, Access::READ_OK | Access::WRITE_OK).is_err() {
            return Some(format!("{} belongs to user {}", path.display(), found.uid()));
        }
    }
    let is_closed =
        !state.exists() && work.exists() && rustix::fs::access(work, Access::WRITE_OK).is_err();
    is_closed.then(|| format!("user {user} cannot write to {}", work.display()))
}

/// Returns the journal that earlier pods of this run have left.
fn await_earlier_pod(store: &Store, run: &str) -> Result<Option<Summary>> {
    let mut is_told = false;
    loop {
        match last_journal(store, run)? {
            Some(last) if last.state == State::Running => {
                if !std::mem::replace(&mut is_told, true) {
                    println!("waiting for the end of an earlier pod with run {}", last.id);
                }
                std::thread::sleep(PAUSE);
            }
            last => return Ok(last),
        }
    }
}

fn last_journal(store: &Store, run: &str) -> Result<Option<Summary>> {
    let is_own =
        |known: &io::Result<Summary>| known.as_ref().map_or(true, |known| belongs_to(known, run));
    Ok(store.runs()?.rfind(is_own).transpose()?)
}

/// Returns whether a journal is that of a run of the operator.
fn belongs_to(known: &Summary, run: &str) -> bool {
    let start = known.history.as_ref().ok().and_then(|history| history.start.as_ref());
    start.is_some_and(|start| {
        start.extra_vars.iter().any(|text| {
            let variables: Json = serde_json::from_str(text).unwrap_or_default();
            variables[OPERATOR_RUN] == run
        })
    })
}

/// The output of all pods of a run.
struct Log {
    file: Option<File>,
    /// The last bytes of this pod.
    end: Vec<u8>,
}

impl Log {
    /// Prints the output of earlier pods.
    fn open(state: Option<&Path>, run: &str) -> Result<Self> {
        let Some(directory) = state.map(|state| state.join("logs")) else {
            return Ok(Self { file: None, end: Vec::new() });
        };
        // The stages of a soak add a number to the ID.
        let path =
            directory.join(format!("{}.log", run.split('-').take(2).collect::<Vec<_>>().join("-")));
        let open = || {
            private_directory::create(&directory, Own::Files(&["/*.log"]))?;
            let mut file =
                OpenOptions::new().read(true).append(true).create(true).mode(0o600).open(&path)?;
            io::copy(&mut file, &mut io::stdout()).map(|_| file)
        };
        Ok(Self {
            file: Some(open().with_context(|| format!("cannot write {}", path.display()))?),
            end: Vec::new(),
        })
    }

    /// A full volume or a closed output must not stop the run.
    fn write(&mut self, line: &[u8]) {
        let _ = io::stdout().write_all(line);
        if let Some(file) = &mut self.file {
            let _ = file.write_all(line);
        }
        self.end.extend(line);
        self.end.drain(..self.end.len().saturating_sub(TERMINATION_LOG.1));
    }
}

/// Runs this program with its output in the log, and passes signals on to it.
#[tokio::main(flavor = "current_thread")]
async fn execute(arguments: Vec<OsString>, log: &mut Log) -> Result<u8> {
    let (mut terminated, mut interrupted) =
        (signal(SignalKind::terminate())?, signal(SignalKind::interrupt())?);
    let (output, input) = io::pipe()?;
    let program = std::env::current_exe().context("cannot find kup-play's own binary")?;
    // The lock of a pod that was killed expires.
    let mut child = tokio::process::Command::new(program)
        .args(arguments)
        .arg("--break-lock")
        .stdin(Stdio::null())
        .stdout(input.try_clone()?)
        .stderr(input)
        .spawn()
        .context("cannot start the run")?;
    let pid = child.id().and_then(|id| Pid::from_raw(id.try_into().ok()?));

    let (sender, mut lines) = tokio::sync::mpsc::unbounded_channel();
    std::thread::spawn(move || {
        let lines = BufReader::new(output).split(b'\n').map_while(Result::ok);
        lines.map(|line| [line, vec![b'\n']].concat()).try_for_each(|line| sender.send(line))
    });
    let pass_on = |signal| {
        // A process that has just ended needs no signal.
        let _ = pid.map(|pid| kill_process(pid, signal));
    };
    let status = loop {
        tokio::select! {
            Some(line) = lines.recv() => log.write(&line),
            _ = terminated.recv() => pass_on(Signal::TERM),
            _ = interrupted.recv() => pass_on(Signal::INT),
            status = child.wait() => break status?,
        }
    };
    while let Ok(Some(line)) = tokio::time::timeout(REST, lines.recv()).await {
        log.write(&line);
    }

    let code = status.code().or(status.signal().map(|signal| 128 + signal));
    Ok(code.and_then(|code| u8::try_from(code).ok()).unwrap_or(exit_code::ERROR))
}
