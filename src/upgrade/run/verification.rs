//! The settings of the verification that ends a procedure. It runs after the last play, so the tasks that read the health render
//! them, with the variables of their play.

use serde::{Deserialize, Serialize};
use serde_json::{Map, Value as Json};

use super::settings;
use crate::actions::{Failure, output};
use crate::vars::{TaskLayers, TaskScope};
use kup_host::module_utils::args::{Flag, Number, TextList};

const TIMEOUT: &str = "ready_timeout";
const NAMES: [&str; 5] =
    ["health_ignore", "precheck_ignore", TIMEOUT, "verify_settle", "node_test"];

#[derive(Deserialize)]
pub(crate) struct Settings {
    pub health_ignore: TextList,
    pub precheck_ignore: TextList,
    pub ready_timeout: Number,
    /// Whether the timeout counts from the last progress, because the user has not set it.
    #[serde(skip)]
    pub extends_timeout: bool,
    pub verify_settle: Number,
    pub node_test: Flag,
}

/// The values that the user has set, by name, as the journal stores them.
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
pub(crate) struct GivenSettings(Map<String, Json>);

/// A rendered setting.
#[derive(PartialEq)]
struct Setting {
    value: Json,
    is_default: bool,
}

impl GivenSettings {
    /// Renders the settings as a task has them. Of the inventory's values, those of the first control plane node count, also if the task
    /// runs on a worker.
    pub(crate) fn from_task(task: &TaskScope, first: Option<&str>) -> Result<Self, Failure> {
        let without_play =
            |host| task.manager().task_scope(host, task.batch(), &TaskLayers::default());

        let mut verification = Map::new();
        for name in NAMES {
            let mut setting = render(task, name)?;
            if let Some(first) = first.filter(|first| *first != task.host())
                && render(&without_play(task.host()), name).is_ok_and(|own| own == setting)
            {
                setting = render(&without_play(first), name)?;
            }
            if !setting.is_default {
                verification.insert(name.to_owned(), setting.value);
            }
        }
        Ok(Self(verification))
    }

    pub(crate) fn is_empty(&self) -> bool {
        self.0.is_empty()
    }

    /// Adds the values of a later task.
    pub(super) fn extend(&mut self, later: Self) {
        self.0.extend(later.0);
    }

    /// Takes the other settings from a scope outside of any play. Fails if one cannot be rendered there.
    pub(crate) fn complete(self, scope: &TaskScope) -> Result<Settings, Failure> {
        let (mut values, mut extends_timeout) = (self.0, false);
        for name in NAMES {
            if !values.contains_key(name) {
                let Setting { value, is_default } = render(scope, name)?;
                extends_timeout |= name == TIMEOUT && is_default;
                values.insert(name.to_owned(), value);
            }
        }
        let settings = output::parse(&values).map_err(|error| Failure::new(error.message()))?;
        Ok(Settings { extends_timeout, ..settings })
    }
}

fn render(scope: &TaskScope, name: &str) -> Result<Setting, Failure> {
    let value = settings::declared(scope, name)?;
    Ok(Setting { value, is_default: settings::is_default(scope, name)? })
}
