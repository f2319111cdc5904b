//! Limit on variables that double each time that a task sets them.
//!
//! A variable is stored as a copy, so its [`size`] does not show how often it has been repeated.

use std::collections::HashMap;
use std::sync::{Mutex, PoisonError};

use super::{TemplateError, Value, size};
use kup_host::limits::MAX_VALUES;

/// Size in values from which a variable is followed.
const FOLLOWED: usize = 64;
/// Number of doublings in a row that a variable must not reach with more than [`LARGE`] values.
const MAX_DOUBLINGS: usize = 10;
const LARGE: usize = 100_000;
/// Number of doublings in a row that a variable must not reach if it repeats more than [`MAX_VALUES`].
const MAX_HUGE_DOUBLINGS: usize = 2;

/// The last sizes of variables, by host and name.
#[derive(Default)]
pub struct Growth(Mutex<HashMap<(String, String), Step>>);

#[derive(Clone, Copy)]
struct Step {
    size: usize,
    /// Number of times in a row that the variable has grown by half or more.
    doublings: usize,
}

impl Growth {
    /// Records the new value of a variable. Fails if it is large and keeps doubling.
    pub fn check(&self, host: &str, name: &str, value: &Value) -> Result<(), TemplateError> {
        let size = size::check(value)?;
        let key = (host.to_owned(), name.to_owned());
        let mut steps = self.0.lock().unwrap_or_else(PoisonError::into_inner);
        if size.written < FOLLOWED {
            steps.remove(&key);
            return Ok(());
        }

        let doubled = steps.get(&key).filter(|last| size.written >= last.size + last.size / 2);
        let doublings = doubled.map_or(0, |last| last.doublings + 1);
        let repeated = size.written.saturating_sub(size.stored);
        if (doublings >= MAX_DOUBLINGS && size.written > LARGE)
            || (doublings >= MAX_HUGE_DOUBLINGS && repeated > MAX_VALUES)
        {
            let message = format!(
                "cannot set '{name}': it is too large, and has doubled {doublings} times in a row"
            );
            let help = format!("check whether the new value contains '{name}' more than once");
            return Err(TemplateError::new(message).with_help(Some(help)));
        }
        steps.insert(key, Step { size: size.written, doublings });
        Ok(())
    }
}
