//! Handles Ctrl-C, SIGTERM and SIGHUP. While playbooks are loaded, a signal ends the program. In a run, the first signal lets
//! running tasks finish and starts no new ones; the second stops the program immediately.

use std::future::poll_fn;
use std::io::{self, Write};
use std::pin::Pin;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::task::Poll;

use tokio::signal::unix::{Signal, SignalKind, signal};
use tokio::sync::watch;

use crate::events::Event;
use crate::events::Events;
use crate::exit_code;
use crate::template::cancellation;

/// The program's reaction to signals. A handler cannot be removed, so one listener serves all runs of a command.
struct Listener {
    is_started: bool,
    /// Set if the caller has a handler of its own, which needs the program to go on.
    is_shared: bool,
    phase: Phase,
}

enum Phase {
    Idle,
    /// Nothing has to be cleaned up.
    Loading,
    /// The run has a journal, and will stop as soon as it begins.
    Starting {
        is_requested: bool,
    },
    Running {
        sender: Arc<watch::Sender<bool>>,
        events: Events,
    },
}

fn listener() -> MutexGuard<'static, Listener> {
    static LISTENER: Mutex<Listener> =
        Mutex::new(Listener { is_started: false, is_shared: false, phase: Phase::Idle });
    LISTENER.lock().unwrap_or_else(PoisonError::into_inner)
}

impl Listener {
    /// Starts a thread that waits for signals, whatever the other threads are busy with.
    fn start(&mut self) -> io::Result<()> {
        if self.is_started {
            return Ok(());
        }
        let runtime = tokio::runtime::Builder::new_current_thread().enable_io().build()?;
        let entered = runtime.enter();
        let mut interrupts = signal(SignalKind::interrupt())?;
        let mut terminations = signal(SignalKind::terminate())?;
        let mut hangups = hangups()?;
        drop(entered);

        let listen = async move {
            loop {
                let hung_up = tokio::select! {
                    _ = interrupts.recv() => false,
                    _ = terminations.recv() => false,
                    () = hung_up(&mut hangups) => true,
                };
                listener().receive(hung_up);
            }
        };
        std::thread::Builder::new().spawn(move || runtime.block_on(listen))?;
        self.is_started = true;
        Ok(())
    }

    fn receive(&mut self, hung_up: bool) {
        let again = match &mut self.phase {
            Phase::Idle => return,
            Phase::Loading if self.is_shared => return,
            Phase::Loading => {
                // The terminal may have been closed.
                let _ = writeln!(io::stderr(), "ERROR! interrupted before the run began");
                std::process::exit(i32::from(exit_code::INTERRUPTED));
            }
            Phase::Starting { is_requested } => std::mem::replace(is_requested, true),
            Phase::Running { sender, events } => stop(sender, events),
        };
        tracing::debug!(hung_up, again, "signal received");

        // A closed terminal is reported by both the kernel and the shell.
        if again && !hung_up {
            // The second signal stops immediately. The next run restores remaining cordons.
            std::process::exit(i32::from(exit_code::INTERRUPTED));
        }
    }
}

/// Asks a run to stop. Returns whether it had been asked before.
fn stop(sender: &watch::Sender<bool>, events: &Events) -> bool {
    cancellation::set_requested(true);
    let again = sender.send_replace(true);
    if !again {
        let text = "stopping after the running tasks; press Ctrl-C again to stop immediately";
        events.emit(Event::Warning { text: text.to_owned() });
    }
    again
}

/// Makes a signal end the program with the exit code of an interrupted run, until [`end_loading`] or a run.
pub fn begin_loading() {
    let mut listener = listener();
    listener.phase = Phase::Loading;
    // The run tries again, and reports the error.
    let _ = listener.start();
}

/// Leaves the next signal to the run, because there is about to be something to clean up.
pub fn end_loading() {
    listener().phase = Phase::Starting { is_requested: false };
}

/// Leaves signals outside of runs to a handler of the caller.
pub fn share_signals() {
    listener().is_shared = true;
}

/// Whether the user has asked to stop the run.
#[derive(Clone, Debug)]
pub(super) struct Interrupt {
    state: watch::Receiver<bool>,
    sender: Arc<watch::Sender<bool>>,
}

impl Interrupt {
    /// Starts listening for signals.
    pub(super) fn listen(events: Events) -> io::Result<Self> {
        let (sender, state) = watch::channel(false);
        let sender = Arc::new(sender);
        let mut listener = listener();
        listener.start()?;

        cancellation::set_requested(false);
        if matches!(listener.phase, Phase::Starting { is_requested: true }) {
            stop(&sender, &events);
        }
        listener.phase = Phase::Running { sender: sender.clone(), events };
        Ok(Self { state, sender })
    }

    /// Stops listening and releases the event channel.
    pub(super) fn end(&self) {
        listener().phase = Phase::Idle;
    }

    /// Stops the run as the first signal does.
    pub(super) fn request(&self) {
        self.sender.send_replace(true);
    }

    pub(super) fn is_requested(&self) -> bool {
        *self.state.borrow()
    }

    /// Completes when the user asks to stop the run.
    pub(super) async fn wait(&self) {
        let mut state = self.state.clone();
        // Cannot fail, because `self` holds the sender.
        let _ = state.wait_for(|requested| *requested).await;
    }
}

/// Runs work that is given up if one of its templates takes long after a signal. Returns `None` if it was.
pub(super) async fn cancellable<F: Future>(mut work: Pin<&mut F>) -> Option<F::Output> {
    poll_fn(|context| match cancellation::catch(|| work.as_mut().poll(context)) {
        Some(polled) => polled.map(Some),
        None => Poll::Ready(None),
    })
    .await
}

/// Runs work within [`cancellable`] that must not be given up.
pub(super) async fn uncancellable<F: Future + Unpin>(mut work: F) -> F::Output {
    poll_fn(|context| cancellation::prevent(|| Pin::new(&mut work).poll(context))).await
}

/// Listens for SIGHUP, which arrives when the terminal or the login session closes. Returns `None`
/// if it is ignored (`nohup`).
pub fn hangups() -> io::Result<Option<Signal>> {
    match kup_host::system::ignores_hangups() {
        true => Ok(None),
        false => signal(SignalKind::hangup()).map(Some),
    }
}

async fn hung_up(hangups: &mut Option<Signal>) {
    match hangups {
        Some(hangups) => drop(hangups.recv().await),
        None => std::future::pending().await,
    }
}
