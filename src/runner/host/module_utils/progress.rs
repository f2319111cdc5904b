//! Messages of a module that is still running.

use std::fmt;
use std::sync::Arc;

type Receiver = dyn Fn(&str) + Send + Sync;

/// The receiver of a module's messages about what it waits for. By default, they are discarded.
#[derive(Clone, Default)]
pub struct Progress(Option<Arc<Receiver>>);

impl Progress {
    pub fn new(receiver: impl Fn(&str) + Send + Sync + 'static) -> Self {
        Self(Some(Arc::new(receiver)))
    }

    /// Sends a message, which replaces the previous one. It is printed, so it must not contain arguments of the task.
    pub fn report(&self, message: &str) {
        if let Some(receiver) = &self.0 {
            receiver(message);
        }
    }
}

impl fmt::Debug for Progress {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("Progress")
    }
}
