//! Handles Ctrl-C, SIGTERM and SIGHUP: the first signal lets running tasks finish and starts no new
//! ones; the second stops the program immediately.

use std::sync::Arc;

use tokio::signal::unix::{Signal, SignalKind, signal};
use tokio::sync::watch;
use tokio::task::JoinHandle;

use crate::events::Event;
use crate::events::Events;
use crate::exit_code;

/// Whether the user has asked to stop the run.
#[derive(Clone, Debug)]
pub(super) struct Interrupt {
    state: watch::Receiver<bool>,
    sender: Arc<watch::Sender<bool>>,
    listener: Arc<JoinHandle<()>>,
}

impl Interrupt {
    /// Starts listening for signals.
    pub(super) fn listen(events: Events) -> std::io::Result<Self> {
        let (sender, state) = watch::channel(false);
        let sender = Arc::new(sender);
        let mut interrupts = signal(SignalKind::interrupt())?;
        let mut terminations = signal(SignalKind::terminate())?;
        let mut hangups = hangups()?;
        let notify = sender.clone();
        let listener = Arc::new(tokio::spawn(async move {
            loop {
                let hung_up = tokio::select! {
                    _ = interrupts.recv() => false,
                    _ = terminations.recv() => false,
                    () = hung_up(&mut hangups) => true,
                };
                let again = notify.send_replace(true);
                tracing::debug!(hung_up, again, "signal received");
                if again && hung_up {
                    // A closed terminal is reported by both the kernel and the shell.
                    continue;
                }
                if again {
                    // The second signal stops immediately. The next run restores remaining cordons.
                    std::process::exit(i32::from(exit_code::INTERRUPTED));
                }
                let text = "stopping after the running tasks; \
                            press Ctrl-C again to stop immediately"
                    .to_owned();
                events.emit(Event::Warning { text });
            }
        }));
        Ok(Self { state, sender, listener })
    }

    /// Stops listening and releases the event channel.
    pub(super) fn end(&self) {
        self.listener.abort();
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

/// Listens for SIGHUP, which arrives when the terminal or the login session closes. Returns `None`
/// if it is ignored (`nohup`).
pub fn hangups() -> std::io::Result<Option<Signal>> {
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
