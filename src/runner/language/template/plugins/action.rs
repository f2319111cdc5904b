//! Action plugins. One that runs has a process to itself, because it waits for its host.

use std::path::PathBuf;
use std::sync::{Arc, PoisonError};
use std::time::Duration;

use serde::{Deserialize, Serialize};
use serde_json::{Map, Value as Json, json};

use super::process::Message;
use super::{Notes, PACKING, Plugins, names, variable};
use crate::template::context::Context;
use crate::template::{Scope, Templar};

/// Interval at which a silent plugin can be cancelled.
const INTERVAL: Duration = Duration::from_millis(100);

/// A task with an action plugin.
#[derive(Serialize)]
#[serde(tag = "kind", rename = "action")]
pub struct ActionCall {
    /// Name of the module, as the task has it.
    pub name: String,
    pub path: PathBuf,
    pub task: String,
    pub arguments: Map<String, Json>,
    pub check: bool,
    pub diff: bool,
    pub no_log: bool,
    /// Directories with the files of the task, nearest first.
    pub search: Vec<PathBuf>,
    pub is_local: bool,
}

/// A module that an action plugin runs on the task's host.
#[derive(Deserialize)]
pub struct ModuleCall {
    pub name: String,
    pub arguments: Map<String, Json>,
    pub check: bool,
}

/// The run, as far as an action plugin uses it.
pub trait ActionHost {
    /// Returns the result of a module; `None` if the task has ended.
    fn run(&self, call: ModuleCall) -> Option<Map<String, Json>>;
    fn print(&self, text: String);
    fn is_cancelled(&self) -> bool;
}

impl Plugins {
    /// Returns the file of an action plugin in an installed collection.
    pub fn find_action(&self, name: &str) -> Result<Option<PathBuf>, String> {
        if !self.options.allowed {
            return Ok(None);
        }
        let request = json!({"kind": "find_action", "name": name});
        let path = self.request(&request, PACKING, &mut Notes::default(), &|_| Json::Null)?;
        Ok(path.as_str().map(PathBuf::from))
    }
}

impl ActionCall {
    /// Runs the plugin, and blocks until it has returned its result.
    pub fn run(
        &self,
        templar: &Templar,
        scope: Arc<dyn Scope>,
        host: &dyn ActionHost,
    ) -> Result<Json, String> {
        let plugins = &templar.settings().plugins;
        if !plugins.options.allowed {
            return Err(
                "it is a plugin in Python, which --python-plugins=never turns off".to_owned()
            );
        }
        let idle = || plugins.idle.lock().unwrap_or_else(PoisonError::into_inner);
        let waiting = idle().pop();
        let mut process = waiting.map_or_else(|| plugins.start(), Ok)?;
        let context = Context::new(templar.clone(), scope);
        let cancelled = || "it was cancelled".to_owned();
        process.send(&serde_json::to_value(self).map_err(|error| error.to_string())?)?;
        let result = loop {
            let answer = match process.poll(INTERVAL)? {
                _ if host.is_cancelled() => return Err(cancelled()),
                None | Some(Message::File(_)) => continue,
                Some(Message::Printed(text)) => {
                    host.print(text);
                    continue;
                }
                Some(Message::Warning(text)) => {
                    templar.warn(text);
                    continue;
                }
                Some(Message::Result(result)) => break Ok(result),
                Some(Message::Error(error)) => break Err(error),
                Some(Message::Variable(name)) => variable(&context, &name),
                Some(Message::Variables(())) => names(&context),
                Some(Message::Module(call)) => host.run(call).ok_or_else(cancelled)?.into(),
            };
            process.send(&json!({ "answer": answer }))?;
        };
        idle().push(process);
        result
    }
}
