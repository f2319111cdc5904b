//! The parts of a task that ansible-core 2.18 treats differently: modes, the environment, and templates in new variables.

use std::sync::Arc;

use crate::actions::Effect;
use crate::playbook::Task;
use crate::source::Node;
use crate::template::{Scope, Templar, Value, Variable};

/// Arguments in which a number is a mode as it is, and a string is octal.
const MODES: [&str; 2] = ["mode", "directory_mode"];

/// Warns if a mode is a number that 2.18 has printed, and then reads as octal.
pub(super) fn warn_about_modes(
    templar: &Templar,
    written: &Node,
    arguments: &Value,
    scope: &Arc<dyn Scope>,
) {
    for name in MODES {
        let node = written.get(name).unwrap_or(written);
        if node.as_str().is_none() {
            continue;
        }
        let mode = arguments.get_attr(name).ok().and_then(|mode| mode.as_i64());
        // Below 8, both ways give the same mode.
        let Some(mode) = mode.filter(|mode| *mode >= 8) else { continue };
        let old = templar.trial(|| templar.render(node, scope));
        let old = if written.as_map().is_some() {
            old
        } else {
            old.and_then(|it| it.get_attr(name).ok())
        };
        if old.is_some_and(|old| old.as_str().is_some()) {
            let difference = format!("takes the {name} {mode} as 0{mode}, not as 0{mode:o}");
            templar.warn_about_version(&difference, Some(&node.span));
        }
    }
}

/// Warns if a variable of the environment is null, and so `None`, but empty in 2.18.
pub(super) fn warn_about_null(
    templar: &Templar,
    written: &Node,
    name: &str,
    scope: &Arc<dyn Scope>,
) {
    let old = templar.trial(|| templar.render(written, scope));
    if old.and_then(|old| old.get_attr(name).ok()).is_some_and(|old| old.as_str() == Some("")) {
        let span = &written.get(name).unwrap_or(written).span;
        templar.warn_about_version(&format!("sets {name} to nothing, not to None"), Some(span));
    }
}

/// Makes templates of the variables that a task sets to strings with templates, where 2.18 renders those on each use.
pub(super) fn keep_templates(
    templar: &Templar,
    task: &Task,
    effects: &mut [Effect],
    scope: &Arc<dyn Scope>,
) {
    let Some(arguments) = &task.arguments else { return };
    for effect in effects {
        let Effect::Variables(variables) = effect else { continue };
        for (name, variable) in variables {
            if let (Some(written), Variable::Data(value)) = (arguments.get(name), &*variable)
                && let Some(node) = templar.nested_node(written, value, scope)
            {
                *variable = Variable::Source(Arc::new(node));
            }
        }
    }
}
