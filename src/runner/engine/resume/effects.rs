//! Variables and facts of completed tasks, as the journal stores them.

use serde_json::{Map, Value as Json};

use crate::actions::Effect;
use crate::journal::Done;
use crate::template::{self, Variable};

/// Returns the recorded effects of a task.
pub(in crate::engine) fn recorded_effects(done: &Done) -> Vec<Effect> {
    let variables = done.variables.as_ref().map(|variables| {
        let entry = |(name, value): (&String, &Json)| {
            (name.clone(), Variable::Data(template::from_json(value)))
        };
        Effect::Variables(variables.iter().map(entry).collect())
    });
    let facts = done.facts.clone().map(Effect::Facts);
    let chosen = done.chosen.clone().map(Effect::Chosen);
    let state = done.state.iter().cloned().map(Effect::Fact);
    variables.into_iter().chain(facts).chain(chosen).chain(state).collect()
}

/// Returns true if JSON can represent all variables. It has no templates, and no mappings with numbers as keys.
pub(super) fn is_json(effects: &[Effect]) -> bool {
    let variables = effects.iter().flat_map(|effect| match effect {
        Effect::Variables(variables) => variables.as_slice(),
        _ => &[],
    });
    variables.into_iter().all(|(_, variable)| match variable {
        Variable::Data(value) => {
            template::to_json(value).is_ok_and(|json| template::from_json(&json) == *value)
        }
        Variable::Source(_) => false,
    })
}

/// Returns the variables that a task has set; None if there are none.
pub(super) fn variables(effects: &[Effect]) -> Option<Map<String, Json>> {
    let mut all = Map::new();
    for effect in effects {
        if let Effect::Variables(variables) = effect {
            for (name, variable) in variables {
                let value = match variable {
                    Variable::Data(value) => template::to_json(value).unwrap_or(Json::Null),
                    Variable::Source(node) => node.to_json(),
                };
                all.insert(name.clone(), value);
            }
        }
    }
    (!all.is_empty()).then_some(all)
}

/// Returns the facts that a task has set; None if there are none.
pub(super) fn facts(effects: &[Effect]) -> Option<Map<String, Json>> {
    let mut all = Map::new();
    for effect in effects {
        if let Effect::Facts(facts) = effect {
            all.extend(facts.clone());
        }
    }
    (!all.is_empty()).then_some(all)
}

/// Returns the variables of the run that a task has chosen.
pub(super) fn chosen(effects: &[Effect]) -> Option<Map<String, Json>> {
    effects.iter().find_map(|effect| match effect {
        Effect::Chosen(variables) => Some(variables.clone()),
        _ => None,
    })
}

/// Returns the changes of the run's state.
pub(super) fn state(effects: &[Effect], has_failed: bool) -> Vec<Json> {
    let changes = effects.iter().filter_map(|effect| match effect {
        Effect::State(change) if !has_failed => Some(change.clone()),
        Effect::Fact(change) => Some(change.clone()),
        _ => None,
    });
    changes.collect()
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;
    use crate::template::Value;

    fn variable(value: Value) -> Vec<Effect> {
        vec![Effect::Variables(vec![("a".to_owned(), Variable::Data(value))])]
    }

    #[test]
    fn variables_and_facts_are_stored_apart() {
        let fact = Map::from_iter([("b".to_owned(), json!(2))]);
        let effects = [variable(Value::from(1)), vec![Effect::Facts(fact.clone())]].concat();
        assert_eq!(variables(&effects), Some(Map::from_iter([("a".to_owned(), json!(1))])));
        assert_eq!(facts(&effects), Some(fact));
        assert_eq!(chosen(&effects), None);
    }

    #[test]
    fn mapping_with_numbers_as_keys_is_not_json() {
        assert!(is_json(&variable(template::from_json(&json!({"1": [true, null]})))));
        let numbers = Value::from_pairs([(Value::from(1), Value::from("x"))]);
        assert!(!is_json(&variable(numbers)));
    }
}
