//! The logs of a static pod.

use std::fs::{self, File};
use std::io::{Read, Seek, SeekFrom};
use std::path::{Path, PathBuf};

use kup_host::module_utils::process::Process;

const LINES: usize = 10;
/// Maximum number of bytes that are read from the end of a log.
const MAX_BYTES: u64 = 64 * 1024;
const PODS: &str = "/var/log/pods";

/// Returns the last lines of the component's latest log in `/var/log/pods`, or else from crictl.
pub(crate) fn last_lines(component: &str) -> Vec<String> {
    let lines = from_files(Path::new(PODS), component);
    if lines.is_empty() { from_crictl(component) } else { lines }
}

/// Returns how often the container of the component's latest pod was restarted, which is the name of its log.
pub(crate) fn restarts(component: &str) -> Option<u32> {
    latest(Path::new(PODS), component)?.file_stem()?.to_str()?.parse().ok()
}

fn from_files(pods: &Path, component: &str) -> Vec<String> {
    latest(pods, component).map(|path| last(&read_tail(&path))).unwrap_or_default()
}

fn latest(pods: &Path, component: &str) -> Option<PathBuf> {
    let newest = |dir: &Path, matches: &dyn Fn(&str) -> bool| {
        let entries = fs::read_dir(dir).ok()?.flatten();
        entries
            .filter(|entry| matches(&entry.file_name().to_string_lossy()))
            // A container that has just started has not written anything.
            .filter(|entry| entry.metadata().is_ok_and(|it| it.is_dir() || it.len() > 0))
            .max_by_key(|entry| entry.metadata().and_then(|metadata| metadata.modified()).ok())
            .map(|entry| entry.path())
    };
    let prefix = format!("kube-system_{component}-");
    newest(pods, &|name| name.starts_with(&prefix))
        .and_then(|pod| newest(&pod, &|name| name == component))
        .and_then(|container| newest(&container, &|name| name.ends_with(".log")))
}

fn from_crictl(component: &str) -> Vec<String> {
    let run = |words: &[&str]| Process::new("crictl").args(words).run().ok();
    let listed = run(&["ps", "-a", "-q", "--name", component]);
    let Some(id) = listed.and_then(|output| output.stdout.lines().next().map(str::to_owned)) else {
        return Vec::new();
    };
    // crictl prints the stderr of a container to its own stderr.
    let logs = run(&["logs", "--tail", &LINES.to_string(), &id])
        .filter(kup_host::module_utils::process::Output::success);
    logs.map(|output| last(&(output.stdout + &output.stderr))).unwrap_or_default()
}

fn read_tail(path: &Path) -> String {
    let mut bytes = Vec::new();
    let read = File::open(path).and_then(|mut file| {
        let size = file.metadata()?.len();
        file.seek(SeekFrom::Start(size.saturating_sub(MAX_BYTES)))?;
        file.read_to_end(&mut bytes)
    });
    match read {
        Ok(_) => String::from_utf8_lossy(&bytes).into_owned(),
        Err(_) => String::new(),
    }
}

/// Returns the last lines, without the prefix of the container runtime.
fn last(text: &str) -> Vec<String> {
    let lines: Vec<_> = text.lines().filter(|line| !line.trim().is_empty()).collect();
    let last = lines.get(lines.len().saturating_sub(LINES)..).unwrap_or_default();
    last.iter().map(|line| without_prefix(line).to_owned()).collect()
}

/// Removes the prefix of a line: `2026-11-23T17:53:58.1Z stderr F message`.
fn without_prefix(line: &str) -> &str {
    let mut parts = line.splitn(4, ' ');
    match (parts.next(), parts.next(), parts.next(), parts.next()) {
        (Some(time), Some("stderr" | "stdout"), Some("F" | "P"), Some(rest))
            if time.contains('T') =>
        {
            rest
        }
        _ => line,
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn latest_log_of_the_component_is_read() {
        let pods = tempfile::tempdir().expect("create temporary directory");
        let dir = pods.path().join("kube-system_kube-apiserver-cp1_0961/kube-apiserver");
        fs::create_dir_all(&dir).expect("create");
        let lines: String =
            (0..20).map(|n| format!("2026-11-23T17:53:58.1Z stderr F line {n}\n")).collect();
        fs::write(dir.join("0.log"), lines).expect("write file");
        let last = from_files(pods.path(), "kube-apiserver");
        assert_eq!((last.len(), last[9].as_str()), (LINES, "line 19"));
        assert!(from_files(pods.path(), "etcd").is_empty());
    }
}
