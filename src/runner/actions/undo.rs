//! Cleanup after an interrupted run: for example, a node must not stay cordoned because of a failed
//! task or Ctrl-C.

use std::sync::{Mutex, PoisonError};

use futures::future::BoxFuture;
use indexmap::IndexMap;
use tokio::task::JoinHandle;

use crate::events::Event;
use crate::events::Events;

type Step = Box<dyn FnOnce() -> BoxFuture<'static, Result<(), String>> + Send>;

/// Cleanup steps of operations in progress, by the resource that they restore.
#[derive(Default)]
pub struct Undo {
    steps: Mutex<IndexMap<String, Step>>,
    /// Steps that are due after a successful run too.
    temporary: Mutex<IndexMap<String, Step>>,
    under_way: Mutex<Vec<JoinHandle<()>>>,
}

impl Undo {
    /// Registers a cleanup step that is due until [`Undo::done`] is called for the same resource.
    /// An existing step is kept, because it restores the older state.
    pub fn register(
        &self,
        what: impl Into<String>,
        step: impl FnOnce() -> BoxFuture<'static, Result<(), String>> + Send + 'static,
    ) {
        self.steps().entry(what.into()).or_insert_with(|| Box::new(step));
    }

    /// Registers the removal of something that only exists for the time of the run, however that ends.
    pub fn register_temporary(
        &self,
        what: impl Into<String>,
        step: impl FnOnce() -> BoxFuture<'static, Result<(), String>> + Send + 'static,
    ) {
        self.temporary().entry(what.into()).or_insert_with(|| Box::new(step));
    }

    /// Makes a change that continues when its task is interrupted; cleanup starts after it. If it were cancelled, it could
    /// take effect after the cleanup. Returns `None` if the program ends before.
    pub async fn complete<T: Send + 'static>(
        &self,
        change: impl Future<Output = T> + Send + 'static,
    ) -> Option<T> {
        let (report, reported) = tokio::sync::oneshot::channel();
        let change = tokio::spawn(async move {
            let _ = report.send(change.await);
        });
        self.under_way.lock().unwrap_or_else(PoisonError::into_inner).push(change);
        reported.await.ok()
    }

    /// Removes the step for a resource that the playbook has restored itself.
    pub fn done(&self, what: &str) {
        self.steps().shift_remove(what);
        self.temporary().shift_remove(what);
    }

    /// Returns whether something that only exists for the time of the run has been registered.
    pub fn has_temporary(&self, what: &str) -> bool {
        self.temporary().contains_key(what)
    }

    /// Removes the steps that restore a previous state, after a successful run.
    pub fn forget(&self) {
        self.steps().clear();
    }

    /// Removes all steps, because another run works on the same resources.
    pub(crate) fn abandon(&self) {
        self.forget();
        self.temporary().clear();
    }

    /// Runs all due steps, latest first, and reports their results.
    pub async fn run(&self, events: &Events) {
        let under_way =
            std::mem::take(&mut *self.under_way.lock().unwrap_or_else(PoisonError::into_inner));
        // The result has already been reported to the task.
        let _ = futures::future::join_all(under_way).await;
        loop {
            let Some((what, step)) = self.steps().pop() else {
                break;
            };
            let text = match step().await {
                Ok(()) => format!("the run was interrupted: restored the previous state of {what}"),
                Err(error) => {
                    format!(
                        "the run was interrupted: cannot restore the previous state of {what}: {error}"
                    )
                }
            };
            events.emit(Event::Warning { text });
        }
        let temporary = std::mem::take(&mut *self.temporary());
        for (what, step) in temporary {
            if let Err(error) = step().await {
                events.emit(Event::Warning { text: format!("cannot remove {what}: {error}") });
            }
        }
    }

    fn temporary(&self) -> std::sync::MutexGuard<'_, IndexMap<String, Step>> {
        self.temporary.lock().unwrap_or_else(PoisonError::into_inner)
    }

    fn steps(&self) -> std::sync::MutexGuard<'_, IndexMap<String, Step>> {
        self.steps.lock().unwrap_or_else(PoisonError::into_inner)
    }
}
