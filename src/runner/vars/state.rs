//! The variable with the state of a run.

use std::fmt::Debug;

use super::TaskScope;
use crate::template::Value;

/// Name of the variable. Like a magic variable, it cannot be set.
pub const STATE: &str = "kup";

/// Provider of the variable [`STATE`].
pub trait StateVariable: Debug + Send + Sync {
    /// Returns the value that a task sees.
    fn value(&self, scope: &TaskScope) -> Value;
}
