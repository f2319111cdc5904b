//! Warnings from code that is far below a module's result. The agent adds them to that result, also if the module fails.

use std::cell::RefCell;

thread_local! {
    static PENDING: RefCell<Vec<String>> = const { RefCell::new(Vec::new()) };
}

/// Adds a warning to the result of the module that runs on this thread.
pub fn add(text: String) {
    PENDING.with_borrow_mut(|pending| pending.push(text));
}

/// Returns the warnings of this thread, and forgets them.
pub fn take() -> Vec<String> {
    PENDING.take()
}
