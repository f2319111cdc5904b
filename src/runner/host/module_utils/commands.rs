//! Finds and runs programs of the host.

use std::ffi::OsStr;
use std::path::PathBuf;

use super::process::{Output, Process};
use super::search_path::{directories, find_elsewhere, find_in, is_program};
use super::{Context, Failure};

/// Searched in addition to PATH, which for regular users lacks the system directories.
const SYSTEM: [&str; 3] = ["/sbin", "/usr/sbin", "/usr/local/sbin"];

/// Finds a program, or fails with Ansible's message.
pub fn program(context: &Context, name: &str) -> Result<PathBuf, Failure> {
    find(context, name).ok_or_else(|| {
        let paths: Vec<_> = paths(context).iter().map(|path| path.display().to_string()).collect();
        let paths = paths.join(":");
        Failure::new(format!("Failed to find required executable \"{name}\" in paths: {paths}"))
    })
}

/// Finds a program, if it is installed.
pub fn find(context: &Context, name: &str) -> Option<PathBuf> {
    if name.contains('/') {
        return Some(PathBuf::from(name)).filter(|path| is_program(path));
    }
    find_in(&paths(context), name).or_else(|| find_elsewhere(name))
}

/// Returns all programs with a name, in the order in which [`find`] looks for them.
pub fn find_all(context: &Context, name: &str) -> Vec<PathBuf> {
    let directories = paths(context).into_iter().chain(super::search_path::others());
    directories.map(|directory| directory.join(name)).filter(|path| is_program(path)).collect()
}

fn paths(context: &Context) -> Vec<PathBuf> {
    let mut paths = directories(&context.environment);
    for dir in SYSTEM.map(PathBuf::from) {
        if !paths.contains(&dir) && dir.exists() {
            paths.push(dir);
        }
    }
    paths
}

/// Returns a process for a host program, with messages in English.
pub fn command(context: &Context, name: &str) -> Result<Process, Failure> {
    let program = program(context, name)?;
    Ok(Process::new(program).in_context(context).env("LC_ALL", "C.UTF-8").env("LANGUAGE", "C"))
}

/// Runs a host program with messages in English, and returns its output whatever its exit code is.
pub fn run<A: AsRef<OsStr>>(
    context: &Context,
    name: &str,
    arguments: impl IntoIterator<Item = A>,
) -> Result<Output, Failure> {
    command(context, name)?.args(arguments).run()
}

/// Runs a host program that only reads, with a time limit. Returns its stdout, unless it is missing or fails.
pub fn query<A: AsRef<OsStr>>(
    context: &Context,
    name: &str,
    arguments: impl IntoIterator<Item = A>,
) -> Option<String> {
    let output = command(context, name).ok()?.args(arguments).with_query_timeout().run().ok()?;
    output.success().then_some(output.stdout)
}

/// Runs a host program like [`run`] and returns its stdout. If it fails, its stderr is the message, as in Ansible.
pub fn must<A: AsRef<OsStr>>(
    context: &Context,
    name: &str,
    arguments: impl IntoIterator<Item = A>,
) -> Result<String, Failure> {
    let output = run(context, name, arguments)?;
    if output.success() {
        return Ok(output.stdout);
    }
    Err(Failure::new(output.stderr.trim_end()).with_output(&output))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn missing_program_is_reported_with_the_searched_paths() {
        let context = Context::default();
        assert!(program(&context, "sh").is_ok());
        let failure = program(&context, "no-such-program").expect_err("must be missing");
        assert!(failure.msg.contains("\"no-such-program\" in paths: "), "{}", failure.msg);
    }
}
