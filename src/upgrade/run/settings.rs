//! Reads a setting that no argument of a module has. A setting that cannot be rendered is an error.

use std::sync::Arc;

use serde::de::DeserializeOwned;

use crate::actions::Failure;
use crate::template::{self, Scope, Templar};
use crate::vars::TaskScope;

/// Returns the value of a variable; `None` if nothing sets it, as in the user's own playbooks.
pub(crate) fn read<T: DeserializeOwned>(
    templar: &Templar,
    scope: &Arc<dyn Scope>,
    name: &str,
) -> Result<Option<T>, Failure> {
    if scope.lookup(name).is_none() {
        return Ok(None);
    }
    let failed =
        |error: &dyn std::fmt::Display| Failure::new(format!("cannot use '{name}': {error}"));

    let value = templar.evaluate(name, None, scope).and_then(|value| template::to_json(&value));
    serde_json::from_value(value.map_err(|error| failed(&error))?).map_err(|error| failed(&error))
}

/// Returns a setting of the built-in playbooks, which always has a value.
pub(crate) fn declared<T: DeserializeOwned>(scope: &TaskScope, name: &str) -> Result<T, Failure> {
    let dynamic: Arc<dyn Scope> = Arc::new(scope.clone());
    let value = read(scope.manager().templar(), &dynamic, name)?;
    value.ok_or_else(|| Failure::new(format!("cannot use '{name}': it has no value")))
}
