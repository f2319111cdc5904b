//! The variable with the state of a run.

use std::fmt::Debug;
use std::sync::Arc;

use super::{Layer, TaskScope};
use crate::template::Value;

/// Name of the variable. Like a magic variable, it cannot be set.
pub const STATE: &str = "kup";

/// Provider of the variable [`STATE`].
pub trait StateVariable: Debug + Send + Sync {
    /// Returns the value that a task sees.
    fn value(&self, scope: &TaskScope) -> Value;

    /// Returns variables that show parts of the state under other names. They have the lowest
    /// precedence.
    fn aliases(&self) -> Arc<Layer>;
}
