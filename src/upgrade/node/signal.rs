//! Signals to the processes of the host, which include those in containers.

use std::time::Duration;

use rustix::process::{Pid, Signal, kill_process, test_kill_process};

use super::wait::{self, Limit};

/// Time for a component to answer its last requests. It would wait much longer for its clients' watches.
const TIME_TO_END: Duration = Duration::from_secs(5);
const PAUSE: Duration = Duration::from_millis(50);

/// Sends SIGTERM, and SIGKILL if the process does not exit in time. Waits until it has exited.
pub(crate) fn terminate(process: u32) {
    terminate_within(process, TIME_TO_END);
}

/// Terminates a process like [`terminate`], with another time before SIGKILL.
pub(crate) fn terminate_within(process: u32, grace: Duration) {
    for (signal, time) in [(Signal::TERM, grace), (Signal::KILL, TIME_TO_END)] {
        send(process, signal);
        if wait::until(Limit::new(time, PAUSE).uninterrupted(), || !exists(process)) {
            return;
        }
    }
}

/// Sends SIGKILL, and does not wait.
pub(crate) fn kill(process: u32) {
    send(process, Signal::KILL);
}

/// Returns whether a process is running, or has not been reaped yet.
pub(crate) fn exists(process: u32) -> bool {
    pid(process).is_some_and(|pid| test_kill_process(pid).is_ok())
}

fn send(process: u32, signal: Signal) {
    if let Some(pid) = pid(process) {
        tracing::debug!(
            pid = process,
            name = name(process),
            signal = signal.as_raw(),
            "signal sent"
        );
        // It may have exited by itself.
        let _ = kill_process(pid, signal);
    }
}

fn name(process: u32) -> Option<String> {
    let name = std::fs::read_to_string(format!("/proc/{process}/comm")).ok()?;
    Some(name.trim_end().to_owned())
}

fn pid(process: u32) -> Option<Pid> {
    Pid::from_raw(i32::try_from(process).ok()?)
}

#[cfg(test)]
mod tests {
    use std::os::unix::process::ExitStatusExt;
    use std::thread;

    use super::*;
    use crate::layout::ETCD;
    use crate::testing::FakeNode;

    #[test]
    fn terminate_begins_with_sigterm() {
        let node = FakeNode::new();
        node.write_manifest(ETCD, "1", &[]);
        let mut etcd = node.start(ETCD);
        let process = etcd.id();
        let _input = etcd.stdin.take();

        let reaper = thread::spawn(move || etcd.wait().expect("a status"));
        terminate(process);

        assert_eq!(reaper.join().expect("a status").signal(), Some(Signal::TERM.as_raw()));
    }
}
