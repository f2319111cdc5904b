//! The register of running tasks and their process groups, through which a task is stopped.

use std::cell::Cell;
use std::collections::{HashMap, HashSet};
use std::panic::resume_unwind;
use std::process::{Child, Command};
use std::sync::{LazyLock, Mutex, MutexGuard, PoisonError};
use std::time::{Duration, Instant};
use std::{io, thread};

use rustix::process::{Pid, Signal, kill_process_group, test_kill_process_group};

/// Time between SIGTERM and SIGKILL to a process group.
pub(super) const GRACE: Duration = Duration::from_secs(2);

/// Running process groups, by leader, with the ID of the task that started each.
#[derive(Default)]
struct Groups {
    running: HashMap<u32, Option<u64>>,
    stopped: HashSet<u64>,
    /// Set when the agent exits; nothing may be started any more.
    closed: bool,
}

static GROUPS: LazyLock<Mutex<Groups>> = LazyLock::new(Mutex::default);

thread_local! {
    static TASK: Cell<Option<u64>> = const { Cell::new(None) };
}

fn groups() -> MutexGuard<'static, Groups> {
    GROUPS.lock().unwrap_or_else(PoisonError::into_inner)
}

/// Returns the ID of this thread's task.
pub(super) fn current_task() -> Option<u64> {
    TASK.get()
}

/// Starts a command as the leader of a process group, unless its task has been stopped. Holds the
/// lock, so that a stop either sees the new group or prevents it.
pub(crate) fn start_by(spawn: impl FnOnce() -> io::Result<Child>) -> io::Result<Child> {
    let task = TASK.get();
    let mut groups = groups();
    if groups.closed || task.is_some_and(|id| groups.stopped.contains(&id)) {
        return Err(io::Error::new(io::ErrorKind::Interrupted, "the task was stopped"));
    }
    let child = spawn()?;
    groups.running.insert(child.id(), task);
    Ok(child)
}

/// Records that the leader of a group has exited and was reaped.
pub(crate) fn ended(leader: u32) {
    groups().running.remove(&leader);
}

/// Starts a command that is not terminated with its task; fails if the task is already stopped.
pub(super) fn start_apart(command: &mut Command) -> io::Result<Child> {
    let groups = groups();
    if groups.closed || TASK.get().is_some_and(|id| groups.stopped.contains(&id)) {
        return Err(io::Error::new(io::ErrorKind::Interrupted, "the task was stopped"));
    }
    command.spawn()
}

/// Gives the remaining processes of a group, whose leader has exited on request, the same time to
/// exit.
pub(super) fn terminate_rest(leader: u32) {
    let Some(pid) = i32::try_from(leader).ok().and_then(Pid::from_raw) else { return };
    let deadline = Instant::now() + GRACE;
    while test_kill_process_group(pid).is_ok() {
        if Instant::now() >= deadline {
            send(leader, Signal::KILL);
            return;
        }
        thread::sleep(Duration::from_millis(5));
    }
}

pub(crate) fn send(leader: u32, signal: Signal) {
    if let Some(pid) = i32::try_from(leader).ok().and_then(Pid::from_raw) {
        tracing::debug!(group = leader, signal = signal.as_raw(), "signal sent");
        // The group may have exited in the meantime.
        let _ = kill_process_group(pid, signal);
    }
}

/// Runs a task's module: processes started by this thread belong to the task.
pub(crate) fn in_task<R>(id: u64, work: impl FnOnce() -> R) -> R {
    TASK.set(Some(id));
    let result = work();
    TASK.set(None);
    groups().stopped.remove(&id);
    result
}

/// Does the same work for a few items at once, as a part of this thread's task. Returns the results in their order.
pub fn in_parallel<T: Sync, R: Send>(items: &[T], work: impl Fn(&T) -> R + Sync) -> Vec<R> {
    let (task, work) = (TASK.get(), &work);
    thread::scope(|scope| {
        let start = |item| {
            scope.spawn(move || {
                TASK.set(task);
                work(item)
            })
        };
        let threads: Vec<_> = items.iter().map(start).collect();
        threads
            .into_iter()
            .map(|one| one.join().unwrap_or_else(|panic| resume_unwind(panic)))
            .collect()
    })
}

/// Calls two functions in parallel. The commands that they start end with this thread's task.
pub fn join<A: Send, B>(first: impl FnOnce() -> A + Send, second: impl FnOnce() -> B) -> (A, B) {
    let task = TASK.get();
    thread::scope(|scope| {
        let first = scope.spawn(move || {
            TASK.set(task);
            first()
        });
        let second = second();
        (first.join().unwrap_or_else(|panic| resume_unwind(panic)), second)
    })
}

/// Returns whether the task of this thread is to stop, for modules that wait or loop.
pub fn stop_requested() -> bool {
    let groups = groups();
    groups.closed || TASK.get().is_some_and(|id| groups.stopped.contains(&id))
}

/// Terminates the processes of a task, first with SIGTERM, then with SIGKILL.
pub(crate) fn stop_task(id: u64) {
    groups().stopped.insert(id);
    let of_task = move |signal| {
        let groups = groups();
        let mine = groups.running.iter().filter(|(_, task)| **task == Some(id));
        mine.map(|(leader, _)| send(*leader, signal)).count()
    };
    if of_task(Signal::TERM) > 0 {
        thread::spawn(move || {
            thread::sleep(GRACE);
            of_task(Signal::KILL)
        });
    }
}

/// Terminates all started processes, and returns when they have exited.
pub(crate) fn stop_all() {
    groups().closed = true;
    let all = |signal| groups().running.keys().map(|leader| send(*leader, signal)).count();
    let deadline = Instant::now() + GRACE;
    all(Signal::TERM);
    while Instant::now() < deadline && !groups().running.is_empty() {
        thread::sleep(Duration::from_millis(10));
    }
    all(Signal::KILL);
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::module_utils::process::Process;

    #[test]
    fn parallel_commands_stop_with_their_task() {
        let id = 4_000_002;
        let sleep = |seconds: &&str| Process::new("sleep").arg(seconds).run().unwrap().rc;
        let running = thread::spawn(move || in_task(id, || in_parallel(&["60", "61"], sleep)));
        while groups().running.values().filter(|task| **task == Some(id)).count() < 2 {
            thread::sleep(Duration::from_millis(5));
        }

        stop_task(id);
        assert_eq!(running.join().unwrap(), [-15, -15]);
    }

    #[test]
    fn stopped_task_cannot_start_commands() {
        let id = u64::MAX;
        let running = thread::spawn(move || {
            in_task(id, || {
                let first = Process::new("sleep").arg("60").run().unwrap();
                (first.rc, stop_requested(), Process::new("true").run().is_err())
            })
        });
        while !groups().running.values().any(|task| *task == Some(id)) {
            thread::sleep(Duration::from_millis(5));
        }
        stop_task(id);
        assert_eq!(running.join().unwrap(), (-15, true, true));
    }
}
