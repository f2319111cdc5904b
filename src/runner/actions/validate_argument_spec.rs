//! Module `validate_argument_spec`: validates variables against the argument specification of a
//! role.

use schemars::JsonSchema;
use serde::Deserialize;
use serde_json::{Map, Value as Json, json};

use super::argument_spec::{self, Spec};
use super::{
    Action, ClusterEffect, Context, Declaration, Error, Failure, Locking, Outcome, Quirks, Repeat,
};
use crate::template::{self, Variable};

/// Fails if an argument is missing, has the wrong type, or is not one of its choices.
#[derive(Debug, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub(super) struct ValidateArgumentSpec {
    /// Specifications by argument name: type, choices and so on.
    argument_spec: Map<String, Json>,
    /// Values that take precedence over variables with the same names. Default: none.
    #[serde(default)]
    provided_arguments: Map<String, Json>,
    /// Context of the specification, which is included in the result. Default: none.
    validate_args_context: Option<Json>,
}

impl Action for ValidateArgumentSpec {
    const DECLARATION: Declaration = Declaration::new(
        "validate_argument_spec",
        Repeat::InRun,
        Locking::None,
        ClusterEffect::None,
    )
    .with_quirks(Quirks { ignores_unknown_arguments: true, ..Quirks::NONE });

    async fn run(self, context: &Context) -> Result<Outcome, Error> {
        let data = Json::Object(self.argument_spec);
        let spec: Spec = serde_json::from_value(data.clone())
            .map_err(|error| Error::failed(format!("invalid argument_spec: {error}")))?;
        let mut values = Map::new();
        for name in spec.keys() {
            if let Some(value) = variable(context, name)? {
                values.insert(name.clone(), value);
            }
        }
        values.extend(self.provided_arguments);
        let errors = argument_spec::errors(&spec, &values, &[]);
        let about = self.validate_args_context.unwrap_or_else(|| json!({}));
        if errors.is_empty() {
            return Ok(Outcome::default()
                .with("msg", "The arg spec validation passed")
                .with("validate_args_context", about));
        }
        let msg = format!("Validation of arguments failed:\n{}", errors.join("\n"));
        Err(Failure::new(msg)
            .with("argument_errors", errors)
            .with("argument_spec_data", data)
            .with("validate_args_context", about)
            .into())
    }
}

fn variable(context: &Context, name: &str) -> Result<Option<Json>, Error> {
    let failed = |error: template::TemplateError| Error::failed(error.to_string());
    let value = match context.scope.lookup(name) {
        None => return Ok(None),
        Some(Variable::Data(value)) => value,
        Some(Variable::Source(node)) => {
            context.templar.render(&node, &context.scope).map_err(failed)?
        }
    };
    if template::is_omit(&value) || value.is_undefined() {
        return Ok(None);
    }
    template::to_json(&value).map(Some).map_err(failed)
}
