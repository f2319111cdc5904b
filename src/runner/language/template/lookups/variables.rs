//! Lookups for variables, environment variables and hosts.

use super::Request;
use crate::template::filters::{Flags, is_match};
use crate::template::python;
use crate::template::{TemplateError, Value};

/// The lookup `env`. If the variable is not set, returns the option `default` or an empty string.
pub(super) fn env(request: &Request<'_>) -> Result<Vec<Value>, TemplateError> {
    let default = request.option("default").cloned().unwrap_or_else(|| Value::from(""));
    let value = |name: &String| {
        // The standard library panics if the name is empty or contains `=`.
        let valid = !name.is_empty() && !name.contains(['=', '\0']);
        let found = valid.then(|| std::env::var_os(name)).flatten();
        found.map_or(default.clone(), |value| Value::from(value.to_string_lossy().into_owned()))
    };
    Ok(request.texts().iter().map(value).collect())
}

pub(super) fn vars(request: &Request<'_>) -> Result<Vec<Value>, TemplateError> {
    let mut found = Vec::new();
    for term in &request.terms {
        let name = term.as_str().ok_or_else(|| invalid(term))?;
        let mark = request.context.mark();
        match request.context.variable(name) {
            Some(value) if !value.is_undefined() => {
                found.push(python::valid(value).map_err(|error| python::convert_error(&error))?);
            }
            missing => match request.option("default") {
                Some(default) => {
                    request.context.take_undefined(mark);
                    found.push(default.clone());
                }
                None if missing.is_some() => return Err(request.context.undefined()),
                None => {
                    return Err(TemplateError::undefined(format!(
                        "No variable found with this name: {name}"
                    )));
                }
            },
        }
    }
    Ok(found)
}

fn invalid(term: &Value) -> TemplateError {
    TemplateError::new(format!(
        "Invalid setting identifier, \"{}\" is not a string, it is a {}",
        python::text(term),
        python::type_name(term)
    ))
}

/// The lookup `varnames`: returns the names of the variables that match a pattern.
pub(super) fn varnames(request: &Request<'_>) -> Result<Vec<Value>, TemplateError> {
    if let Some(term) = request.terms.iter().find(|term| term.as_str().is_none()) {
        return Err(invalid(term));
    }
    let names = request.context.scope.names();
    let mut found = Vec::new();
    for pattern in request.texts() {
        for name in &names {
            let matched = is_match(name, &pattern, Flags::default()).map_err(|error| {
                let reason = error.message;
                TemplateError::new(format!(
                    "Unable to use \"{pattern}\" as a search parameter: {reason}"
                ))
            });
            if matched? {
                found.push(Value::from(name.as_str()));
            }
        }
    }
    Ok(found)
}

/// The lookup `inventory_hostnames`: returns the hosts that match the patterns.
pub(super) fn inventory_hostnames(request: &Request<'_>) -> Result<Vec<Value>, TemplateError> {
    let Some(hosts) = &request.context.templar.settings().hosts else {
        return Err(TemplateError::new("inventory_hostnames: there is no inventory"));
    };
    // A pattern that matches nothing is not an error here, whatever the settings are.
    let names = hosts(&request.texts().join(",")).unwrap_or_default();
    Ok(names.into_iter().map(Value::from).collect())
}
