//! Validation of a task's arguments against its module.

use serde_json::{Map, Value as Json};

use super::action::{Action, defers_errors};
use super::keyword_values::has_template;
use super::keywords::list_of;
use super::load::{Context, Loader};
use super::statement::Statement;
use crate::source::{Error, Node, suggest};
use kup_host::module_utils::Spec;

impl Loader<'_> {
    pub(crate) fn check_arguments(
        &self,
        task: &Node,
        key: &Node,
        action: &Action,
        module: &Spec,
        context: &Context,
    ) -> Result<(), Error> {
        let arguments = action.arguments.as_ref();
        let pairs = arguments.and_then(Node::as_map).unwrap_or_default();
        if Statement::find(&action.module) == Some(Statement::IncludeTasks)
            && pairs.is_empty()
            && action.free_form.is_none()
        {
            return Err(task.span.error(format!("No file specified for {}", action.written)));
        }
        pairs.iter().try_for_each(|(name, _)| not_reserved(name, action))?;
        if defers_errors(task, context) {
            return Ok(());
        }
        let extra = action.free_form.as_ref().filter(|_| module.free_form.is_none());
        // Ansible reads the options of imports and includes, and words without templates, when it loads the task.
        if let Some(node) = extra.filter(|node| !has_template(node)) {
            return Err(extra_words(node, action));
        }
        let statement = Statement::find(&action.module);
        if statement.is_some_and(|it| !matches!(it, Statement::GatherFacts | Statement::Meta)) {
            pairs.iter().try_for_each(|(name, value)| known_option(name, value, action, module))?;
        }
        let checked = match extra {
            Some(node) => Err(extra_words(node, action)),
            None => self.check_values(key, action, module),
        };
        let Err(error) = checked else { return Ok(()) };
        self.names.argument_error(error, &context.keywords.inherit(task, "Task")?)
    }

    /// Checks what Ansible checks when the task runs.
    fn check_values(&self, key: &Node, action: &Action, module: &Spec) -> Result<(), Error> {
        let arguments = action.arguments.as_ref();
        let pairs = arguments.and_then(Node::as_map).unwrap_or_default();
        if let Some(node) = &action.free_form {
            self.names.check_template(node)?;
        }
        if let Some(node) = arguments.filter(|node| node.as_map().is_none()) {
            return self.names.check_template(node);
        }
        for (name, value) in pairs {
            match known_argument(name, action, module) {
                Err(error) if module.declaration.quirks.ignores_unknown_arguments => {
                    self.names.overlooked(error)?;
                }
                known => known.and_then(|()| self.check_argument(module, name, value))?,
            }
        }
        if let Some(node) = &action.variable_arguments {
            return self.names.check_template(node);
        }
        let dynamic = action.free_form.iter().chain(arguments).any(has_template);
        if dynamic || !action.default_arguments.is_empty() {
            Ok(())
        } else {
            validate(key, action, module)
        }
    }

    fn check_argument(&self, module: &Spec, name: &Node, value: &Node) -> Result<(), Error> {
        let quirks = module.declaration.quirks;
        let name = name.as_str().unwrap_or_default();

        if [quirks.conditions, quirks.expression].contains(&Some(name)) {
            return list_of(value).iter().try_for_each(|node| self.names.check_condition(node));
        }
        self.names.check_template(value)
    }
}

fn extra_words(node: &Node, action: &Action) -> Error {
    node.span.error(format!(
        "this task '{}' has extra params, which is only allowed in modules with a free form: {}",
        action.written,
        node.as_str().unwrap_or_default()
    ))
}

/// Checks an option of an import or an include.
fn known_option(name: &Node, value: &Node, action: &Action, module: &Spec) -> Result<(), Error> {
    known_argument(name, action, module)?;
    let name = name.as_str().unwrap_or_default();
    if name.ends_with("_from") && value.as_str().is_none() {
        let kind = value.kind();
        return Err(value
            .span
            .error(format!("Expected a string for {name} but got {kind} instead")));
    }
    Ok(())
}

fn not_reserved(name: &Node, action: &Action) -> Result<(), Error> {
    match name.as_str() {
        Some(text) if text.starts_with("_ansible_") => Err(name
            .span
            .error(format!(
                "Invalid parameter specified beginning with keyword '_ansible_' for action '{}': \
             '{text}'. The prefix '_ansible_' is reserved for internal use only.",
                action.written
            ))
            .refused()),
        _ => Ok(()),
    }
}

fn known_argument(name_node: &Node, action: &Action, module: &Spec) -> Result<(), Error> {
    let Some(name) = name_node.as_str() else {
        return Err(name_node.span.error("the name of an argument must be a string"));
    };
    let known = (module.arguments)();
    if known.is_empty() || known.contains(&name) {
        return Ok(());
    }
    let mut known: Vec<_> = known.iter().copied().filter(|name| !name.starts_with('_')).collect();
    known.sort_unstable();
    let including = action.module.starts_with("include_") || action.module.starts_with("import_");
    let error = name_node.span.error(if including {
        format!("Invalid options for {}: {name}", action.written)
    } else {
        format!("Unsupported parameters for ({}) module: {name}.", action.written)
    });
    Err(match suggest(name, known.iter().copied()) {
        Some(nearest) => error.with_help(format!("did you mean '{nearest}'?")),
        None if known.is_empty() => error.with_help("remove it: the module has no arguments"),
        None => error.with_help(format!("Supported parameters include: {}", known.join(", "))),
    })
}

/// Validates literal arguments with the module itself.
fn validate(key: &Node, action: &Action, module: &Spec) -> Result<(), Error> {
    let mut arguments = match action.arguments.as_ref().map(Node::to_json) {
        Some(Json::Object(map)) => map,
        _ => Map::new(),
    };
    arguments.retain(|name, value| !value.is_null() && !module.ignores(name));
    if let (Some(node), Some(name)) = (&action.free_form, module.free_form) {
        arguments.insert(name.to_owned(), node.to_json());
    }
    let Err(message) = (module.validate)(Json::Object(arguments.clone())) else {
        return Ok(());
    };
    Err(match culprit(&message, &arguments, module) {
        Some(name) => wrong_value(&name, &message, action, key),
        None => match missing(&message) {
            Some(name) => key.span.error(format!("missing required arguments: {name}")),
            None => key.span.error(format!("{}: {message}", action.written)),
        },
    })
}

/// Finds the argument that caused the error: without it, validation returns another message.
fn culprit(message: &str, arguments: &Map<String, Json>, module: &Spec) -> Option<String> {
    if missing(message).is_some() {
        return None;
    }
    let changes = |name: &&String| {
        let mut others = arguments.clone();
        others.shift_remove(name.as_str());
        (module.validate)(Json::Object(others)).err().as_deref() != Some(message)
    };
    arguments.keys().find(changes).cloned()
}

/// Returns the name in serde's error "missing field `name`".
fn missing(message: &str) -> Option<&str> {
    message.strip_prefix("missing field `")?.split('`').next()
}

fn wrong_value(name: &str, message: &str, action: &Action, key: &Node) -> Error {
    let given = action.arguments.as_ref().and_then(|arguments| arguments.get(name));
    let span = given.or(action.free_form.as_ref()).map_or(&key.span, |node| &node.span);
    let written = given.and_then(Node::as_str).unwrap_or_default();
    let choices: Vec<&str> = match message.strip_prefix("unknown variant `") {
        // "unknown variant `a`, expected one of `b`, `c`"
        Some(rest) => rest.split('`').skip(2).step_by(2).filter(|c| !c.is_empty()).collect(),
        None => Vec::new(),
    };
    if choices.is_empty() {
        return span.error(format!("{}: invalid value for '{name}': {message}", action.written));
    }
    let error = span
        .error(format!("value of {name} must be one of: {}, got: {written}", choices.join(", ")));
    match suggest(written, choices) {
        Some(nearest) => error.with_help(format!("did you mean '{nearest}'?")),
        None => error,
    }
}
