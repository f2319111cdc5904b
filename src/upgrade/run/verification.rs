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
pub(crate) struct GivenSettings(pub(super) Map<String, Json>);

impl GivenSettings {
    /// Renders the settings as a task has them. Of the inventory's values, those of the first control plane node count, also if the task
    /// runs on a worker.
    pub(crate) fn from_task(task: &TaskScope, first: Option<&str>) -> Result<Self, Failure> {
        let without_play =
            |host| task.manager().task_scope(host, task.batch(), &TaskLayers::default());

        let mut verification = Map::new();
        for name in NAMES {
            let mut setting = given(task, name)?;
            if let Some(first) = first.filter(|first| *first != task.host())
                && given(&without_play(task.host()), name).is_ok_and(|own| own == setting)
            {
                setting = given(&without_play(first), name)?;
            }
            verification.extend(setting.map(|value| (name.to_owned(), value)));
        }
        Ok(Self(verification))
    }

    /// Takes the other settings from a scope outside of any play. Fails if one cannot be rendered there.
    pub(crate) fn complete(self, scope: &TaskScope) -> Result<Settings, Failure> {
        let mut values = self.0;
        let extends_timeout = !values.contains_key(TIMEOUT) && given(scope, TIMEOUT)?.is_none();
        for name in NAMES {
            if !values.contains_key(name) {
                values.insert(name.to_owned(), settings::declared(scope, name)?);
            }
        }
        let settings = output::parse(&values).map_err(|error| Failure::new(error.message()))?;
        Ok(Settings { extends_timeout, ..settings })
    }
}

/// Returns the value of a setting if the user has set it.
fn given(scope: &TaskScope, name: &str) -> Result<Option<Json>, Failure> {
    let unset: Vec<String> = settings::declared(scope, "kup_play_defaults")?;
    (!unset.iter().any(|own| own == name)).then(|| settings::declared(scope, name)).transpose()
}
