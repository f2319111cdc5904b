//! The processes of the clusters that are being upgraded.

use std::io;
use std::os::unix::process::CommandExt;
use std::process::{Command, Output};
use std::sync::{Arc, Condvar, Mutex, MutexGuard, PoisonError};
use std::time::Duration;

use rustix::process::{Pid, Signal, kill_process};
use tokio::runtime::Runtime;
use tokio::signal::unix::{SignalKind, signal};

/// Passes the signals to this process on to its children, so that they finish their running tasks, and then starts no others.
pub(super) struct Children {
    shared: Arc<Shared>,
    _runtime: Runtime,
}

#[derive(Default)]
struct Shared {
    state: Mutex<State>,
    stopped: Condvar,
}

#[derive(Default)]
struct State {
    running: Vec<Pid>,
    is_stopped: bool,
}

impl Shared {
    fn state(&self) -> MutexGuard<'_, State> {
        self.state.lock().unwrap_or_else(PoisonError::into_inner)
    }

    fn stop(&self) {
        let mut state = self.state();
        state.is_stopped = true;
        if !state.running.is_empty() {
            println!("stopping after the running tasks; another Ctrl-C stops at once");
        }
        for child in &state.running {
            // A process that has just ended needs no signal.
            let _ = kill_process(*child, Signal::INT);
        }
        self.stopped.notify_all();
    }
}

impl Children {
    pub(super) fn new() -> io::Result<Self> {
        let shared = Arc::new(Shared::default());
        let runtime =
            tokio::runtime::Builder::new_multi_thread().worker_threads(1).enable_all().build()?;
        let guard = runtime.enter();
        let always = [signal(SignalKind::interrupt())?, signal(SignalKind::terminate())?];
        for mut signals in always.into_iter().chain(crate::engine::hangups()?) {
            let shared = shared.clone();
            runtime.spawn(async move {
                while signals.recv().await.is_some() {
                    shared.stop();
                }
            });
        }
        drop(guard);
        crate::engine::share_signals();
        Ok(Self { shared, _runtime: runtime })
    }

    pub(super) fn is_stopped(&self) -> bool {
        self.shared.state().is_stopped
    }

    /// Waits for this time, or for a signal.
    pub(super) fn sleep(&self, time: Duration) {
        drop(
            self.shared
                .stopped
                .wait_timeout_while(self.shared.state(), time, |state| !state.is_stopped),
        );
    }

    /// Runs a command to its end. Returns `None` after a signal.
    pub(super) fn run(&self, command: &mut Command) -> io::Result<Option<Output>> {
        let mut state = self.shared.state();
        if state.is_stopped {
            return Ok(None);
        }
        // In a group of its own, the process does not get the terminal's signals twice.
        let child = command.process_group(0).spawn()?;
        let pid = Pid::from_child(&child);
        state.running.push(pid);
        drop(state);

        let ended = child.wait_with_output();
        self.shared.state().running.retain(|known| *known != pid);
        ended.map(Some)
    }
}
