//! Waits for conditions.

use std::thread::sleep;
use std::time::{Duration, Instant};

/// Time after which a wait fails. It only has to end a test that would hang.
const LIMIT: Duration = Duration::from_mins(4);
const PAUSE: Duration = Duration::from_millis(100);

/// Waits until the condition holds.
#[track_caller]
pub(crate) fn until(what: &str, mut condition: impl FnMut() -> bool) {
    for_ok(what, || condition().then_some(()).ok_or_else(String::new));
}

/// Repeats an attempt until it succeeds, and returns its result. A failed wait reports the last error.
#[track_caller]
pub(crate) fn for_ok<T>(what: &str, mut attempt: impl FnMut() -> Result<T, String>) -> T {
    let began = Instant::now();
    loop {
        match attempt() {
            Ok(value) => return value,
            Err(error) => assert!(began.elapsed() < LIMIT, "timed out waiting for {what}\n{error}"),
        }
        sleep(PAUSE);
    }
}
