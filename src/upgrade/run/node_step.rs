//! The parameters with which a playbook has imported `tasks/node.yml`.

use std::sync::Arc;

use super::Run;
use crate::template::{self, Scope, TemplateError, Value, Variable, python_text};
use crate::vars::TaskScope;
use kup_host::boolean;

/// The step on one node that a task belongs to. Variables with the names of its parameters in the inventory, on the command line
/// or from `register` are the user's own.
#[derive(Debug)]
pub(crate) struct NodeStep {
    /// None outside of `tasks/node.yml`.
    pub procedure: Option<String>,
    pub version: Option<String>,
    pub gate: Option<String>,
    pub has_api: bool,
    pub has_drain: bool,
}

impl NodeStep {
    pub(crate) fn read(scope: &TaskScope, run: &Run) -> Result<Self, TemplateError> {
        let text = |name| Ok(parameter(scope, name)?.as_ref().map(python_text));
        let flag = |name| parameter(scope, name)?.map(|value| to_flag(name, &value)).transpose();

        let has_api = flag("node_has_api")?.unwrap_or(!run.lacks_api);
        let wants_drain = flag("node_drain")?.unwrap_or(true);
        Ok(Self {
            procedure: text("node_procedure")?,
            version: text("node_version")?,
            gate: text("node_gate")?,
            has_api,
            has_drain: has_api && wants_drain,
        })
    }
}

/// Returns a variable that an import or an include passes to a task.
pub(crate) fn parameter(scope: &TaskScope, name: &str) -> Result<Option<Value>, TemplateError> {
    let value = match scope.parameter(name) {
        None => return Ok(None),
        Some(Variable::Data(value)) => value,
        Some(Variable::Source(node)) => {
            let dynamic: Arc<dyn Scope> = Arc::new(scope.clone());
            scope.manager().templar().render(&node, &dynamic)?
        }
    };
    Ok(Some(value).filter(|value| !template::is_omit(value)))
}

fn to_flag(name: &str, value: &Value) -> Result<bool, TemplateError> {
    boolean::parse(&python_text(value))
        .ok_or_else(|| TemplateError::new(format!("'{name}' must be true or false, not '{value}'")))
}
