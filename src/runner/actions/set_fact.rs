//! Module `set_fact`: sets variables of a host for the rest of the run.

use schemars::JsonSchema;
use serde::Deserialize;
use serde_json::{Map, Value as Json};

use super::{
    Action, ClusterEffect, Context, Declaration, Effect, Error, Failure, LAST_ITEM, Locking,
    Outcome, Quirks, Repeat,
};
use crate::template::{self, Value, Variable};

/// Sets variables of the host; each argument becomes a variable.
#[derive(Debug, Deserialize, JsonSchema)]
pub(super) struct SetFact {
    /// Also store the variables as facts, which a fact cache can persist. Default: false.
    #[serde(default)]
    cacheable: bool,
    #[serde(flatten)]
    variables: Map<String, Json>,
}

impl Action for SetFact {
    const DECLARATION: Declaration =
        Declaration::new("set_fact", Repeat::Reads, Locking::None, ClusterEffect::None)
            .with_quirks(Quirks { boolean_words: true, sets_variables: true, ..Quirks::NONE });
    const FREE_FORM: Option<&'static str> = Some("_raw_params");

    async fn run(self, context: &Context) -> Result<Outcome, Error> {
        if self.variables.keys().all(|name| name == "_raw_params") {
            return Err(Error::failed(
                "No key/value pairs provided, at least one is required for this action to succeed",
            ));
        }
        let mut variables = Vec::with_capacity(self.variables.len());
        for (written, json) in &self.variables {
            let name = context.variable_name(written)?;
            if !is_identifier(&name) {
                return Err(Error::failed(format!(
                    "The variable name '{name}' is not valid. Variables must start with a letter \
                     or underscore character, and contain only letters, numbers and underscores."
                )));
            }
            let mut value = match context.rendered.get_attr(written) {
                Ok(rendered) if !rendered.is_undefined() => {
                    check_growth(context, &name, &rendered)?;
                    template::to_data(&rendered)?
                }
                _ => template::from_json(json),
            };
            if !keeps_words(context) {
                value =
                    template::boolean_word(&value).map_or(value.clone(), |(_, word)| word.into());
            }
            variables.push((name, value));
        }
        let facts =
            variables.iter().map(|(name, value)| Ok((name.clone(), template::to_json(value)?)));
        let facts: Map<String, Json> = facts.collect::<Result<_, Error>>()?;
        let variables = variables.into_iter().map(|(name, value)| (name, Variable::Data(value)));
        context.effect(Effect::Variables(variables.collect()));
        if self.cacheable {
            context.effect(Effect::Facts(facts.clone()));
        }
        Ok(Outcome::default().with("ansible_facts", facts))
    }
}

/// Fails if the variable keeps doubling. The other items of a loop would only fail in the same way.
fn check_growth(context: &Context, name: &str, value: &Value) -> Result<(), Failure> {
    let checked = context.templar.growth().check(&context.host, name, value);
    checked.map_err(|error| Failure::from(error.at(context.span.as_ref())).with(LAST_ITEM, true))
}

/// Returns false if words such as `no` become booleans, as in ansible-core 2.18 without native types: if the playbook
/// asks for that version, or the user has configured templates to return only strings.
fn keeps_words(context: &Context) -> bool {
    let settings = context.templar.settings();
    if settings.is_before_2_19() {
        return false;
    }
    settings
        .config
        .as_ref()
        .and_then(|config| config("DEFAULT_JINJA2_NATIVE"))
        .is_none_or(|(value, _)| value != Json::Bool(false))
}

/// Returns true if the text is a valid Python identifier.
pub(super) fn is_identifier(name: &str) -> bool {
    let mut characters = name.chars();
    characters.next().is_some_and(|c| c.is_alphabetic() || c == '_')
        && characters.all(|c| c.is_alphanumeric() || c == '_')
}
