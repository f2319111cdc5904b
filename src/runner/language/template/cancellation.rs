//! Abandons long renderings when the user has asked to stop.
//!
//! A rendering is abandoned by unwinding the stack up to [`catch`]. An error would not do: `default`, `errors='ignore'` and
//! `ignore_errors` could handle it, and the run would go on with a wrong value.

use std::cell::Cell;
use std::panic::{AssertUnwindSafe, catch_unwind, resume_unwind};
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::mpsc::{self, Receiver, RecvTimeoutError};
use std::time::{Duration, Instant};

/// Time that each rendering still gets, because running tasks need templates such as `changed_when` to finish.
const GRACE: Duration = Duration::from_secs(1);
/// Interval at which a rendering that waits looks for a request.
const INTERVAL: Duration = Duration::from_millis(100);

static IS_REQUESTED: AtomicBool = AtomicBool::new(false);

thread_local! {
    /// Whether this thread is within [`catch`].
    static IS_ALLOWED: Cell<bool> = const { Cell::new(false) };
    /// Number of renderings within each other on this thread.
    static DEPTH: Cell<usize> = const { Cell::new(0) };
    /// Time at which the outermost rendering has noticed the request.
    static NOTICED: Cell<Option<Instant>> = const { Cell::new(None) };
}

/// Payload of the unwinding.
struct Cancelled;

/// Sets whether the user has asked to stop.
pub fn set_requested(is_requested: bool) {
    IS_REQUESTED.store(is_requested, Ordering::Relaxed);
}

/// Runs a function whose renderings may be abandoned. Returns `None` if one was.
pub fn catch<T>(work: impl FnOnce() -> T) -> Option<T> {
    let outer = IS_ALLOWED.replace(true);
    let result = catch_unwind(AssertUnwindSafe(work));
    IS_ALLOWED.set(outer);
    match result {
        Ok(value) => Some(value),
        Err(payload) if payload.is::<Cancelled>() => None,
        Err(panic) => resume_unwind(panic),
    }
}

/// Runs a function whose renderings are completed.
pub fn prevent<T>(work: impl FnOnce() -> T) -> T {
    let outer = IS_ALLOWED.replace(false);
    let result = work();
    IS_ALLOWED.set(outer);
    result
}

/// Guard for the time of a rendering.
pub(super) struct Rendering;

impl Rendering {
    pub(super) fn begin() -> Self {
        if DEPTH.replace(DEPTH.get() + 1) == 0 {
            NOTICED.set(None);
        }
        let guard = Self;
        check();
        guard
    }
}

impl Drop for Rendering {
    fn drop(&mut self) {
        DEPTH.set(DEPTH.get() - 1);
    }
}

/// Abandons the current rendering if its time after a request has passed.
pub(super) fn check() {
    if !IS_REQUESTED.load(Ordering::Relaxed) || !IS_ALLOWED.get() || DEPTH.get() == 0 {
        return;
    }
    match NOTICED.get() {
        None => NOTICED.set(Some(Instant::now())),
        Some(noticed) if noticed.elapsed() > GRACE => resume_unwind(Box::new(Cancelled)),
        Some(_) => {}
    }
}

/// Waits for a message like [`Receiver::recv_timeout`], unless the rendering is abandoned.
pub(super) fn receive<T>(receiver: &Receiver<T>, limit: Duration) -> Result<T, RecvTimeoutError> {
    let start = Instant::now();
    loop {
        match receiver.recv_timeout(limit.saturating_sub(start.elapsed()).min(INTERVAL)) {
            Err(RecvTimeoutError::Timeout) if start.elapsed() < limit => check(),
            received => return received,
        }
    }
}

/// Runs a function that blocks. If the rendering is abandoned, it goes on in the background.
pub(super) fn wait_for<T: Send + 'static>(work: impl FnOnce() -> T + Send + 'static) -> T {
    let (sender, ended) = mpsc::channel::<()>();
    let thread = std::thread::spawn(move || {
        let _sender = sender;
        work()
    });
    // Returns when the sender is dropped.
    let _ = receive(&ended, Duration::MAX);
    thread.join().unwrap_or_else(|panic| resume_unwind(panic))
}
