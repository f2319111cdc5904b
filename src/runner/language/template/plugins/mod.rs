//! Filters, tests, lookups and modules that are written in Python. One Python process on this machine runs the
//! plugins and packs the modules. It is started when the first one is needed. Actions have processes of their own.

mod action;
mod overrides;
mod process;

use std::cell::RefCell;
use std::collections::HashMap;
use std::path::{Path, PathBuf};
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, Mutex, PoisonError, RwLock};
use std::time::Duration;

use base64::Engine as _;
use base64::prelude::BASE64_STANDARD;
use serde::Deserialize;
use serde_json::{Value as Json, json};

use super::context::Context;
use super::syntax::rewrite::{PLUGIN, Role};
use super::versions::comparison::refuse_trial;
use super::{TemplateError, Value, from_json, lookups, to_json};
use crate::collections::{ansible_program, installed};
use crate::template::python::call::{Call, Plugin};
pub use action::{ActionCall, ActionHost, ModuleCall};
use process::{Message, Process};

/// Names with spaces, which no argument of a plugin can have.
const PARAMETERS: &[&str] = &["plugin value", NAME, "*", "**"];
const NAME: &str = "plugin name";

pub(super) const FILTERS: &[Plugin] =
    &[Plugin::new(PLUGIN, PARAMETERS, |call| run(call, Role::Filter))];
pub(super) const TESTS: &[Plugin] =
    &[Plugin::new(PLUGIN, PARAMETERS, |call| run(call, Role::Test))];

/// Time in which a module is packed.
const PACKING: Duration = Duration::from_secs(120);

/// Options of the plugins in Python.
#[derive(Clone, Debug, Default)]
pub struct PluginOptions {
    /// If false, a task that needs a plugin in Python fails.
    pub allowed: bool,
    /// Whether the user's filters and tests override built-in ones.
    pub is_first: bool,
    /// Time that a plugin may take.
    pub timeout: Duration,
    pub playbook_directory: PathBuf,
    /// Directories of the settings, which are searched last.
    pub filters: Vec<PathBuf>,
    pub tests: Vec<PathBuf>,
    pub lookups: Vec<PathBuf>,
    pub module_utils: Vec<PathBuf>,
    pub collections: Vec<PathBuf>,
}

/// The plugins in Python that a run can use.
#[derive(Default)]
pub struct Plugins {
    options: PluginOptions,
    /// Directories of playbooks and roles, which contain directories of plugins.
    places: RwLock<Vec<PathBuf>>,
    process: Mutex<Option<Process>>,
    /// Processes that have run an action, and wait for the next one.
    idle: Mutex<Vec<Process>>,
    modules: Mutex<HashMap<String, Arc<PackedModule>>>,
    names: overrides::Names,
    announced: AtomicBool,
}

/// A module with the parts of Ansible's library that it needs.
#[derive(Deserialize)]
pub struct PackedModule {
    pub path: PathBuf,
    #[serde(deserialize_with = "decoded")]
    pub archive: Vec<u8>,
}

fn decoded<'de, D: serde::Deserializer<'de>>(text: D) -> Result<Vec<u8>, D::Error> {
    BASE64_STANDARD.decode(String::deserialize(text)?).map_err(serde::de::Error::custom)
}

/// Messages of the process before its result or error.
#[derive(Default)]
struct Notes {
    /// File of the plugin.
    file: Option<PathBuf>,
    warnings: Vec<String>,
}

thread_local! {
    /// The process whose plugin waits for a variable that this thread renders. The variable may need a plugin, too.
    static WAITING: RefCell<Option<Process>> = const { RefCell::new(None) };
}

impl Plugins {
    pub fn new(options: PluginOptions) -> Self {
        Self { options, ..Self::default() }
    }

    /// Adds the plugins next to a playbook or in a role.
    pub fn add(&self, place: &Path) {
        let mut places = self.places.write().unwrap_or_else(PoisonError::into_inner);
        if !places.iter().any(|known| known == place) {
            places.push(place.to_owned());
        }
    }

    /// Returns the directories of a collection, in the order in which they are searched.
    pub fn collection(&self, namespace: &str, name: &str) -> Vec<PathBuf> {
        let places = self.places.read().unwrap_or_else(PoisonError::into_inner);
        installed(namespace, name, &places, &self.options.collections)
    }

    /// Starts Python, which searches collections next to the first playbook and the others that have some.
    fn start(&self) -> Result<Process, String> {
        let places = self.places.read().unwrap_or_else(PoisonError::into_inner).clone();
        let others = places.into_iter().filter(|place| place.join("collections").is_dir());
        let first = self.options.playbook_directory.clone();
        Process::start(&std::iter::once(first).chain(others).collect::<Vec<_>>())
    }

    /// Returns the existing directories with this name, and those of the settings.
    fn directories(&self, name: &str, configured: &[PathBuf]) -> Vec<PathBuf> {
        let places = self.places.read().unwrap_or_else(PoisonError::into_inner);
        let own = places.iter().map(|place| place.join(name));
        own.chain(configured.iter().cloned()).filter(|directory| directory.is_dir()).collect()
    }

    fn directories_of(&self, role: Role) -> Vec<PathBuf> {
        match role {
            Role::Filter => self.directories("filter_plugins", &self.options.filters),
            Role::Test => self.directories("test_plugins", &self.options.tests),
            Role::Lookup => self.directories("lookup_plugins", &self.options.lookups),
        }
    }

    /// Returns whether a plugin may exist, without Python. The names of filters and tests are only known to their
    /// files, and those of collections to Ansible.
    pub(super) fn may_have(&self, role: Role, name: &str) -> bool {
        let directories = self.directories_of(role);
        let is_file = || directories.iter().any(|dir| dir.join(format!("{name}.py")).is_file());
        match role {
            _ if name.matches('.').count() > 1 => {
                let mut parts = name.split('.');
                let (namespace, collection) = (parts.next(), parts.next());
                !self
                    .collection(namespace.unwrap_or_default(), collection.unwrap_or_default())
                    .is_empty()
            }
            Role::Filter | Role::Test => !directories.is_empty(),
            Role::Lookup => is_file(),
        }
    }

    /// Runs a plugin. Its error names the plugin and its file.
    fn call(
        &self,
        role: Role,
        name: &str,
        arguments: &[Value],
        options: &[(String, Value)],
        context: &Arc<Context>,
    ) -> Result<Json, TemplateError> {
        if !name.chars().all(|c| c.is_alphanumeric() || matches!(c, '_' | '.' | '-')) {
            return Err(TemplateError::new(format!(
                "TemplateSyntaxError: Could not load \"{name}\": 'invalid plugin name: ansible.builtin.{name}'"
            )));
        }
        if !self.may_have(role, name) {
            return Err(TemplateError::new(format!("no {role} named '{name}'")));
        }
        if !self.options.allowed {
            return Err(TemplateError::new(format!(
                "the {role} '{name}' is a plugin in Python, which --python-plugins=never turns off"
            )));
        }
        let arguments = arguments.iter().map(to_json).collect::<Result<Vec<_>, _>>()?;
        let options = options.iter().map(|(name, value)| Ok((name.clone(), to_json(value)?)));
        let request = json!({
            "kind": role.to_string(),
            "name": name,
            "arguments": arguments,
            "options": options.collect::<Result<serde_json::Map<_, _>, TemplateError>>()?,
            "directories": self.directories_of(role),
            "base": context.play_directory(),
        });
        let mut notes = Notes::default();
        let result = self.request(&request, self.options.timeout, &mut notes, &|name| match name {
            Some(name) => variable(context, name),
            None => names(context),
        });
        for warning in notes.warnings {
            context.templar.warn(warning);
        }
        let place = notes.file.map(|file| format!(" ({})", file.display())).unwrap_or_default();
        let result = result
            .map_err(|error| TemplateError::new(format!("the {role} '{name}'{place}: {error}")))?;
        if let Some(note) = self.announcement(&format!("the {role} '{name}'{place}")) {
            context.templar.warn(note);
        }
        Ok(result)
    }

    /// Runs a lookup, which returns a list.
    pub(super) fn lookup(
        &self,
        name: &str,
        request: &lookups::Request<'_>,
    ) -> Result<Vec<Value>, TemplateError> {
        let found =
            self.call(Role::Lookup, name, &request.terms, &request.options, request.context)?;
        Ok(found.as_array().into_iter().flatten().map(from_json).collect())
    }

    /// Packs a module for the hosts. Without a path, it is searched in the installed collections. Returns `None` if this
    /// machine has no Ansible or must not use it, and an error that names the module.
    pub fn module(
        &self,
        name: &str,
        path: Option<&Path>,
    ) -> Result<Option<Arc<PackedModule>>, String> {
        if !self.options.allowed {
            return Ok(None);
        }
        let key = path.map_or_else(|| name.to_owned(), |path| path.display().to_string());
        let mut modules = self.modules.lock().unwrap_or_else(PoisonError::into_inner);
        if let Some(module) = modules.get(&key) {
            return Ok(Some(module.clone()));
        }
        let shown = path.map(|path| format!(" ({})", path.display())).unwrap_or_default();
        let error = |reason| format!("cannot run the module '{name}'{shown}: {reason}");
        let directories = self.directories("module_utils", &self.options.module_utils);
        let request =
            json!({"kind": "module", "name": name, "path": path, "directories": directories});
        let packed = self
            .request(&request, PACKING, &mut Notes::default(), &|_| Json::Null)
            .map_err(error)?;
        let packed: Option<PackedModule> =
            serde_json::from_value(packed).map_err(|invalid| error(invalid.to_string()))?;
        let packed = packed.map(Arc::new);
        if let Some(module) = &packed {
            modules.insert(module.path.display().to_string(), module.clone());
            modules.insert(key, module.clone());
        }
        Ok(packed)
    }

    /// Returns a note about the first use of Python.
    pub fn announcement(&self, plugin: &str) -> Option<String> {
        let is_first = !self.announced.swap(true, Ordering::Relaxed);
        is_first.then(|| {
            format!("{plugin} runs in Python, as others may; --python-plugins=never turns this off")
        })
    }

    /// Sends a request to the process and answers its questions about variables.
    fn request(
        &self,
        request: &Json,
        limit: Duration,
        notes: &mut Notes,
        answer: &dyn Fn(Option<&str>) -> Json,
    ) -> Result<Json, String> {
        if let Some(process) = WAITING.take() {
            let (process, result) = converse(process, request, limit, notes, answer);
            WAITING.set(process);
            return result;
        }
        let mut idle = self.process.lock().unwrap_or_else(PoisonError::into_inner);
        let process = match idle.take() {
            Some(process) => process,
            None => self.start()?,
        };
        let (process, result) = converse(process, request, limit, notes, answer);
        *idle = process;
        result
    }
}

/// Returns the result of a request, and the process unless it cannot be used any more.
fn converse(
    mut process: Process,
    request: &Json,
    limit: Duration,
    notes: &mut Notes,
    answer: &dyn Fn(Option<&str>) -> Json,
) -> (Option<Process>, Result<Json, String>) {
    let mut sent = process.send(request);
    loop {
        let name = match sent.and_then(|()| process.receive(limit)) {
            Ok(Message::Result(result)) => return (Some(process), Ok(result)),
            Ok(Message::Error(error)) => return (Some(process), Err(error)),
            Ok(Message::File(path)) => {
                notes.file = Some(path);
                sent = Ok(());
                continue;
            }
            Ok(Message::Warning(text)) => {
                notes.warnings.push(text);
                sent = Ok(());
                continue;
            }
            Ok(Message::Variable(name)) => Some(name),
            Ok(Message::Variables(())) => None,
            Ok(Message::Module(_) | Message::Printed(_)) => {
                return (None, Err("only actions can use the host".to_owned()));
            }
            Err(error) => return (None, Err(error)),
        };
        WAITING.set(Some(process));
        let value = answer(name.as_deref());
        let Some(waiting) = WAITING.take() else {
            return (
                None,
                Err(format!(
                    "a plugin in the variable {} has ended Python",
                    name.unwrap_or_default()
                )),
            );
        };
        process = waiting;
        sent = process.send(&json!({ "answer": value }));
    }
}

/// Returns the names of the variables that are set.
fn names(context: &Context) -> Json {
    let names = context.scope.names().into_iter();
    names.filter(|name| context.scope.lookup(name).is_some()).collect()
}

/// Returns a list with the variable, or null if it is undefined or cannot be rendered.
fn variable(context: &Arc<Context>, name: &str) -> Json {
    let mark = context.mark();
    let value = context.variable(name).filter(|value| !value.is_undefined());
    let value = value.and_then(|value| to_json(&value).ok());
    context.take_undefined(mark);
    value.map_or(Json::Null, |value| json!([value]))
}

/// Applies a filter or test in Python.
fn run(call: &mut Call, role: Role) -> Result<Value, TemplateError> {
    refuse_trial()?;
    lookups::count_access();
    let name = call.text(NAME)?;
    let mut arguments = vec![call.value()?.clone()];
    arguments.extend(call.rest.iter().cloned());
    let context = call.context()?;
    let plugins = &context.templar.settings().plugins;
    let result = plugins.call(
        role,
        name.trim_start_matches(overrides::OWN),
        &arguments,
        &call.keywords,
        &context,
    )?;
    Ok(match role {
        Role::Test => Value::from(from_json(&result).is_true()),
        _ => from_json(&result),
    })
}

/// Passes the call of a built-in filter on to Ansible's own. Returns `None` if this machine has no Ansible or must not
/// use it.
pub(super) fn filter_of_ansible(call: &Call) -> Result<Option<Value>, TemplateError> {
    let templar = &call.context()?.templar;
    let plugins = &templar.settings().plugins;
    if !plugins.options.allowed || ansible_program().is_none() {
        return Ok(None);
    }
    let name = format!("ansible.builtin.{}", call.name);
    let options = call.named().map(|(name, value)| Ok((name.to_owned(), to_json(value)?)));
    let options = options.collect::<Result<serde_json::Map<_, _>, TemplateError>>()?;
    let request = json!({"kind": "filter", "name": name, "arguments": [], "options": options, "directories": []});
    let result =
        plugins.request(&request, plugins.options.timeout, &mut Notes::default(), &|_| Json::Null);
    if let Some(note) = plugins.announcement(&format!("the filter '{name}'")) {
        templar.warn(note);
    }
    Ok(Some(from_json(&result.map_err(TemplateError::new)?)))
}
