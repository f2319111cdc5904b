//! Asynchronous tasks (`async`): each runs in its own process, which outlives the agent, and stores
//! its result in a file that `async_status` reads.

use std::fs;
use std::io::{self, Write};
use std::os::unix::fs::DirBuilderExt;
use std::path::{Path, PathBuf};
use std::process::{Command, Stdio};
use std::sync::mpsc::channel;
use std::thread;
use std::time::{Duration, SystemTime, UNIX_EPOCH};

use serde_json::{Map, Value as Json, json};

use super::protocol::{Job, Request};
use super::scratch::private_file;
use super::{external, task};
use crate::module_utils::{Failure, Outcome, Progress, Reply, ansible_result, tasks};
use crate::modules::{Modules, async_status};

/// The argument that starts the program as a job.
pub const COMMAND: &str = "agent-job";

/// Starts the request as a job and returns its ID.
pub fn start(request: Request, job: &Job, scratch: &Path) -> Reply {
    let jobs = async_status::directory(job.directory.as_deref());
    let id = new_id();
    let failed = |error: io::Error| {
        Failure::new(format!("cannot start a job in {}: {error}", jobs.display()))
    };
    launch(request, scratch, &jobs, &id).map_err(failed)?;
    let results = jobs.join(&id).display().to_string();
    Ok(Outcome::changed(true)
        .with("ansible_job_id", id)
        .with("started", 1)
        .with("finished", 0)
        .with("results_file", results))
}

fn launch(mut request: Request, scratch: &Path, jobs: &Path, id: &str) -> io::Result<()> {
    fs::DirBuilder::new().recursive(true).mode(0o700).create(jobs)?;
    let dir = jobs.join(format!(".{id}"));
    fs::DirBuilder::new().mode(0o700).create(&dir)?;
    // The agent's scratch directory is removed when the agent exits.
    for name in &request.files {
        let Some(Json::String(path)) = request.arguments.get_mut(name) else { continue };
        if Path::new(path.as_str()).starts_with(scratch) {
            let to = dir.join(Path::new(path.as_str()).file_name().unwrap_or_default());
            fs::copy(&*path, &to)?;
            *path = to.display().to_string();
        }
    }
    private_file(&dir.join("request"))?.write_all(&serde_json::to_vec(&request)?)?;
    let begun = json!({"started": 1, "finished": 0, "ansible_job_id": id});
    private_file(&jobs.join(id))?.write_all(&serde_json::to_vec(&begun)?)?;
    let mut child = Command::new(crate::system::own_program())
        .arg(COMMAND)
        .arg(&dir)
        .stdin(Stdio::null())
        .stdout(Stdio::null())
        .stderr(Stdio::null())
        .spawn()?;
    // Reaps the process when it exits.
    thread::spawn(move || child.wait());
    Ok(())
}

/// Returns a job ID that is unique on this host, made of the time and the process.
fn new_id() -> String {
    let since = SystemTime::now().duration_since(UNIX_EPOCH).unwrap_or_default();
    format!("j{:012}.{}", since.as_nanos() % 1_000_000_000_000, std::process::id())
}

/// Runs a job in its own process and returns the exit code.
pub(super) fn run(dir: &Path, modules: Modules) -> i32 {
    // The job must survive the end of the connection and of the agent.
    if rustix::process::setsid().is_err() {
        return 1;
    }
    match finish(dir, modules) {
        Ok(()) => 0,
        Err(_) => 1,
    }
}

fn finish(dir: &Path, modules: Modules) -> io::Result<()> {
    let path = dir.join("request");
    let mut request: Request = serde_json::from_slice(&fs::read(&path)?)?;
    if request.module == external::NAME {
        request.arguments.insert("in_background".to_owned(), json!(true));
    }
    // The request may contain secrets and is no longer needed.
    fs::remove_file(&path)?;
    let limit = request.job.as_ref().map_or(0, |job| job.limit);
    let scratch = dir.join("scratch");
    fs::DirBuilder::new().mode(0o700).create(&scratch)?;
    let (done, wait) = channel();
    thread::spawn(move || {
        let request = Request { job: None, ..request };
        // The receiver is gone if the time limit has expired.
        let reply = tasks::in_task(0, || task::run(modules, request, scratch, Progress::default()));
        let milestones = match &reply {
            Ok(outcome) => json!(outcome.milestones),
            Err(failure) => json!(failure.milestones),
        };
        let mut result = with_wrapper_keys(ansible_result::flatten(reply, false));
        result.insert(async_status::MILESTONES.to_owned(), milestones);
        let _ = done.send(result);
    });
    let result = wait.recv_timeout(Duration::from_secs(limit)).unwrap_or_else(|_| {
        tasks::stop_all();
        result([
            ("failed", json!(true)),
            ("finished", json!(1)),
            ("msg", json!("Timeout exceeded")),
            ("child_pid", json!(std::process::id())),
        ])
    });
    let stored = store(dir, &result);
    fs::remove_dir_all(dir)?;
    stored
}

/// Renames the keys of unparsable module output as Ansible's async wrapper does.
fn with_wrapper_keys(mut result: Map<String, Json>) -> Map<String, Json> {
    for (of_module, of_job) in [("module_stdout", "data"), ("module_stderr", "stderr")] {
        if let Some(text) = result.shift_remove(of_module) {
            result.insert(of_job.to_owned(), text);
        }
    }
    result
}

/// Replaces the "running" file of the job with its result.
fn store(dir: &Path, result: &Map<String, Json>) -> io::Result<()> {
    let new = dir.join("result");
    private_file(&new)?.write_all(&serde_json::to_vec(result)?)?;
    fs::rename(new, results_file(dir)?)
}

/// Returns the path of the results: file `ID` next to directory `.ID`.
fn results_file(dir: &Path) -> io::Result<PathBuf> {
    let name = dir.file_name().and_then(|name| name.to_str()).unwrap_or_default();
    let id =
        name.strip_prefix('.').ok_or_else(|| io::Error::other("not the directory of a job"))?;
    Ok(dir.with_file_name(id))
}

fn result<const N: usize>(entries: [(&str, Json); N]) -> Map<String, Json> {
    entries.into_iter().map(|(name, value)| (name.to_owned(), value)).collect()
}
