//! `gather_facts`: runs the configured fact modules sequentially or in parallel, and merges their
//! results.

use std::sync::Arc;

use futures::future::join_all;
use serde_json::{Map, Value as Json, json};

use super::invocation::{self, Invocation, argument_failure};
use crate::actions::{Context, Error, Failure};
use crate::engine::result::{self, Result as TaskResult};
use crate::engine::services::Services;
use crate::playbook::{Task, normalise};
use crate::template::{self, Scope, Templar};
use kup_host::agent::protocol::Request;
use kup_host::boolean;
use kup_host::module_utils::Module;
use kup_host::modules::setup::Setup;

/// Arguments that only `setup` accepts, with their names in warnings.
const SETUP_ARGUMENTS: &[(&str, &str)] =
    &[("gather_subset", "subset"), ("gather_timeout", "timeout"), ("filter", "filter")];
/// Fact that records that facts were gathered. Results do not contain it.
pub(crate) const GATHERED: &str = "_ansible_facts_gathered";

/// Modules that gather the facts of a host.
pub(crate) struct FactModules {
    modules: Vec<FactModule>,
    parallel: bool,
    warnings: Vec<String>,
}

struct FactModule {
    /// Name as written in the settings.
    name: String,
    invocation: Invocation,
    /// Time limit in seconds for a module without an argument for it.
    limit: Option<u64>,
}

impl FactModules {
    /// Resolves the fact modules. `arguments` are those of `gather_facts`, including its
    /// `module_defaults`.
    pub(crate) fn new(
        services: &Services,
        task: &Task,
        mut arguments: Map<String, Json>,
        templar: &Templar,
        scope: &Arc<dyn Scope>,
        target_scope: &Arc<dyn Scope>,
    ) -> Result<Self, Failure> {
        arguments.retain(|_, value| !value.is_null());
        let names = names(services, templar, scope)?;
        let given = arguments.shift_remove("parallel");
        let parallel = match variable("ansible_facts_parallel", templar, scope)?.or(given) {
            Some(Json::Bool(parallel)) => parallel,
            Some(other) => other.as_str().and_then(boolean::parse).unwrap_or(false),
            None => names.len() > 1,
        };
        let limit = arguments.get("gather_timeout").and_then(seconds).filter(|_| parallel);
        let mut warnings = Vec::new();
        let mut module = |name: String| {
            let short = normalise(&name);
            let mut own = arguments.clone();
            if !services.catalogue.declaration(&short).quirks.gathers_facts {
                for (argument, called) in SETUP_ARGUMENTS {
                    let Some(value) = own.shift_remove(*argument) else { continue };
                    if *argument != "gather_subset" || (value != "all" && value != json!(["all"])) {
                        let value = template::python_text(&template::from_json(&value));
                        warnings.push(format!("Not passing {called}({value}) to {name}"));
                    }
                }
            }
            for (argument, value) in defaults(task, &short, templar, scope)? {
                own.entry(argument).or_insert(value);
            }
            let limit = limit.filter(|_| !own.contains_key("gather_timeout"));
            let invocation = Invocation::from_module(services, &short, own, templar, target_scope)?;
            Ok(FactModule { name, invocation, limit })
        };
        let modules = names.into_iter().map(&mut module).collect::<Result<_, Failure>>()?;
        Ok(Self { modules, parallel, warnings })
    }

    /// Returns the module if there is only one. Only then can it run asynchronously, because
    /// nothing would merge the results of several jobs.
    pub(crate) fn single(&self) -> Option<&Invocation> {
        match self.modules.as_slice() {
            [only] => Some(&only.invocation),
            _ => None,
        }
    }
    pub(crate) async fn run(&self, context: &Context) -> TaskResult {
        let results = if self.parallel {
            join_all(self.modules.iter().map(|module| module.run(context))).await
        } else {
            let mut results = Vec::new();
            for module in &self.modules {
                results.push(module.run(context).await);
            }
            results
        };
        if let Some(lost) = results.iter().find(|result| result::flag(result, "unreachable")) {
            return lost.clone();
        }
        let names = self.modules.iter().map(|module| module.name.as_str());
        merge_results(names.zip(results), &self.warnings)
    }
}

impl FactModule {
    async fn run(&self, context: &Context) -> TaskResult {
        let outcome = match invocation::request(&self.invocation) {
            Some((name, arguments, files)) => {
                let request = context.request(name, arguments);
                let timeout = self.limit.or(request.timeout);
                let answer = context.remote.call(Request { timeout, ..request }, files).await;
                answer.map_err(Error::from).and_then(|reply| reply.map_err(Error::from))
            }
            None => Err(Error::failed(format!("{} gathers no facts on a host", self.name))),
        };
        let mut result = invocation::task_result(&self.invocation, outcome);
        if self.limit.is_some() && result.contains_key("timedout") {
            result.insert("msg".to_owned(), json!("Timeout exceeded"));
        }
        result
    }
}

/// Returns the names in the variable `ansible_facts_modules`, or else those in the settings.
fn names(
    services: &Services,
    templar: &Templar,
    scope: &Arc<dyn Scope>,
) -> Result<Vec<String>, Failure> {
    let named = match variable("ansible_facts_modules", templar, scope)? {
        Some(Json::String(text)) => text.split(',').map(|name| name.trim().to_owned()).collect(),
        Some(Json::Array(names)) => {
            names.iter().filter_map(Json::as_str).map(str::to_owned).collect()
        }
        _ => services.settings.facts_modules.clone(),
    };
    let (smart, mut names): (Vec<_>, Vec<_>) = named.into_iter().partition(|name| name == "smart");
    // `smart` comes after the modules that are named explicitly.
    if !smart.is_empty() {
        names.push(format!("ansible.legacy.{}", Setup::DECLARATION.name));
    }
    Ok(names)
}

fn variable(
    name: &str,
    templar: &Templar,
    scope: &Arc<dyn Scope>,
) -> Result<Option<Json>, Failure> {
    let value = templar.evaluate(&format!("{name} | default(none)"), None, scope);
    let value = template::to_json(&value.map_err(Failure::from)?).map_err(Failure::from)?;
    Ok(Some(value).filter(|value| !value.is_null()))
}

fn seconds(value: &Json) -> Option<u64> {
    value.as_u64().or_else(|| value.as_str()?.trim().parse().ok()).filter(|seconds| *seconds > 0)
}

/// Returns the `module_defaults` for a module; the innermost ones replace the others.
fn defaults(
    task: &Task,
    module: &str,
    templar: &Templar,
    scope: &Arc<dyn Scope>,
) -> Result<Map<String, Json>, Failure> {
    let mut entries =
        task.keywords.module_defaults.iter().flat_map(|node| node.as_map().unwrap_or_default());
    let is_named = |name: &str| normalise(name) == module;
    let Some((_, node)) = entries.rfind(|(key, _)| key.as_str().is_some_and(is_named)) else {
        return Ok(Map::new());
    };
    let value = templar.render_arguments(node, scope).map_err(argument_failure)?;
    match template::to_json(&value).map_err(argument_failure)? {
        Json::Object(defaults) => Ok(defaults),
        _ => Ok(Map::new()),
    }
}

/// Merges the results of several modules into the result of `gather_facts`.
fn merge_results<'a>(
    results: impl Iterator<Item = (&'a str, TaskResult)>,
    warnings: &[String],
) -> TaskResult {
    let mut found = Map::from_iter([
        ("ansible_facts".to_owned(), json!({})),
        ("warnings".to_owned(), json!(warnings)),
        ("deprecations".to_owned(), json!([])),
    ]);
    let (mut failed, mut skipped, mut count) = (Map::new(), Map::new(), 0);
    for (name, mut result) in results {
        count += 1;
        if result::flag(&result, "failed") {
            failed.insert(name.to_owned(), Json::Object(result));
        } else if result::flag(&result, "skipped") {
            skipped.insert(name.to_owned(), Json::Object(result));
        } else {
            result.retain(|key, _| found.contains_key(key));
            merge(&mut found, result);
        }
    }
    found.insert("changed".to_owned(), json!(false));
    let list = |modules: &Map<String, Json>| {
        let names: Vec<_> = modules.keys().map(String::as_str).collect();
        names.join(", ")
    };
    if !skipped.is_empty() {
        let msg = format!("The following modules were skipped: {}\n", list(&skipped));
        found.insert("msg".to_owned(), json!(msg));
        if skipped.len() == count {
            found.insert("skipped".to_owned(), json!(true));
        }
        found.insert("skipped_modules".to_owned(), Json::Object(skipped));
    }
    if !failed.is_empty() {
        let msg = format!("The following modules failed to execute: {}\n", list(&failed));
        found.insert("msg".to_owned(), json!(msg));
        found.insert("failed".to_owned(), json!(true));
        found.insert("failed_modules".to_owned(), Json::Object(failed));
    }
    found
}

/// Merges mappings recursively; later values override earlier ones. In lists, items that only the
/// earlier list has come first.
fn merge(into: &mut Map<String, Json>, more: Map<String, Json>) {
    for (key, value) in more {
        match (into.get_mut(&key), value) {
            (Some(Json::Object(known)), Json::Object(value)) => merge(known, value),
            (Some(Json::Array(known)), Json::Array(value)) => {
                known.retain(|item| !value.contains(item));
                known.extend(value);
            }
            (_, value) => drop(into.insert(key, value)),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn object(value: Json) -> TaskResult {
        value.as_object().cloned().unwrap_or_default()
    }

    #[test]
    fn later_fact_modules_override_earlier_ones() {
        let one = json!({"ansible_facts": {"a": 1, "d": {"x": 1, "y": 1}, "l": [1, 3, 3]}});
        let two = json!({"ansible_facts": {"a": 2, "d": {"y": 2}, "l": [1, 2, 2]}});
        let found = merge_results([("one", object(one)), ("two", object(two))].into_iter(), &[]);
        assert_eq!(
            found["ansible_facts"],
            json!({"a": 2, "d": {"x": 1, "y": 2}, "l": [3, 3, 1, 2, 2]})
        );
    }

    #[test]
    fn failed_fact_module_keeps_facts_of_others() {
        let one = object(json!({"ansible_facts": {"a": 1}}));
        let two = object(json!({"failed": true, "msg": "no"}));
        let found = merge_results([("one", one), ("two", two)].into_iter(), &[]);
        assert!(result::flag(&found, "failed"));
        assert_eq!(found["msg"], "The following modules failed to execute: two\n");
        assert_eq!(found["failed_modules"]["two"]["msg"], "no");
        assert_eq!(found["ansible_facts"]["a"], 1);
    }
}
