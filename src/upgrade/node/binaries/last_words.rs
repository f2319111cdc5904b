//! Finds the reason why a service does not work after a restart, in the system's journal.

use std::time::SystemTime;

use serde::Deserialize;

use crate::unit_log::{self, shorten};

#[derive(Deserialize)]
struct Entry {
    #[serde(rename = "MESSAGE")]
    message: String,
    #[serde(rename = "_PID", default)]
    pid: String,
}

impl Entry {
    fn is_from_systemd(&self) -> bool {
        self.pid == "1"
    }

    /// Returns whether systemd has logged it, with these words.
    fn announces(&self, words: &str) -> bool {
        self.is_from_systemd() && self.message.contains(words)
    }
}

/// Returns the last line of a unit's new process that has exited, or else the reason why containerd has no plugin for the kubelet.
pub(super) fn read(unit: &str, since: SystemTime) -> Option<String> {
    find(&unit_log::read_as(unit, since, "json"))
}

fn find(journal: &str) -> Option<String> {
    let entries: Vec<Entry> =
        journal.lines().filter_map(|line| serde_json::from_str(line).ok()).collect();
    // The previous process has logged its shutdown before.
    let stop = entries.iter().position(|entry| entry.announces("Stopped "));
    let entries = &entries[stop.unwrap_or_default()..];

    let Some(exit) = entries.iter().position(|entry| entry.announces("Main process exited")) else {
        let is_failure =
            |line: &&str| line.contains("failed to load plugin") && line.contains("cri");
        return own_lines(entries).find(is_failure).map(shorten);
    };

    // The journal can get the last lines of a process after the news of its exit.
    let until_restart = entries[exit..].iter().take_while(|entry| !entry.announces("Start"));
    let entries = &entries[..exit + until_restart.count()];
    let panic = own_lines(entries).find(|line| line.starts_with("panic: "));
    panic.or(own_lines(entries).next_back()).map(shorten)
}

fn own_lines(entries: &[Entry]) -> impl DoubleEndedIterator<Item = &str> {
    entries.iter().filter(|entry| !entry.is_from_systemd()).map(|entry| entry.message.as_str())
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    const EXIT: &str = "containerd.service: Main process exited, code=exited, status=1/FAILURE";
    const START: &str = "Starting containerd.service - containerd container runtime...";

    /// Returns the reason in a journal that has these entries after a restart, each with the ID of its process.
    fn reason(entries: &[(u32, &str)]) -> Option<String> {
        let restart = [
            (7, "Stop CRI service"),
            (1, "Stopped containerd.service - containerd container runtime."),
            (1, START),
            (1, "containerd.service: Found left-over process 5 (containerd-shim) in control group"),
            (1, "This usually indicates unclean termination of a previous run"),
        ];
        let line = |(pid, text): &(u32, &str)| {
            json!({"_PID": pid.to_string(), "MESSAGE": text}).to_string()
        };
        find(&restart.iter().chain(entries).map(line).collect::<Vec<_>>().join("\n"))
    }

    #[test]
    fn last_line_is_the_reason_before_or_after_the_news_of_the_exit() {
        let broken = Some("it is broken".to_owned());
        assert_eq!(reason(&[(8, "starting"), (8, "it is broken"), (1, EXIT)]), broken);
        assert_eq!(reason(&[(1, EXIT), (8, "it is broken"), (1, START), (9, "starting")]), broken);
        assert_eq!(reason(&[(1, EXIT)]), None);
    }

    #[test]
    fn panic_comes_before_its_stack() {
        let found = reason(&[(8, "panic: no space"), (8, "main.go:12"), (1, EXIT)]);
        assert_eq!(found.as_deref(), Some("panic: no space"));
    }

    #[test]
    fn running_process_is_explained_only_by_its_plugin_for_the_kubelet() {
        let failure = "failed to load plugin io.containerd.grpc.v1.cri";
        assert_eq!(reason(&[(8, failure), (8, "booted")]).as_deref(), Some(failure));
        assert_eq!(reason(&[(8, "failed to load plugin zfs"), (8, "booted")]), None);
    }
}
