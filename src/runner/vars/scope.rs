//! The variables of one host in one task.

use std::path::PathBuf;
use std::sync::Arc;

use indexmap::IndexSet;

use super::typed::{typed, typed_result};
use super::{BatchVars, Layer, Manager, connection, magic};
use crate::playbook::{Keywords, Role};
use crate::source::{Node, Yaml};
use crate::template::{Scope, TemplateError, Value, Variable, merged, stacked};

/// The variables of a task on a host, highest precedence first.
#[derive(Clone)]
pub struct TaskScope {
    manager: Arc<Manager>,
    host: Arc<str>,
    batch: Arc<BatchVars>,
    /// Local variables, such as the item of a loop. They take precedence over magic variables.
    locals: Arc<Layer>,
    /// Variables that the previous items of a loop have set. Only local ones take precedence.
    previous: Option<Arc<Layer>>,
    place: Arc<TaskPlace>,
    layers: Vec<Arc<Layer>>,
    /// Replaces all variables of the layers if a file of the host cannot be decrypted.
    locked: Option<Variable>,
    /// Scope of the host that the task is delegated to.
    delegate: Option<Arc<Self>>,
}

/// Context of a task.
#[derive(Debug, Default)]
pub(crate) struct TaskPlace {
    pub role: Option<Arc<Role>>,
    /// Directories searched for the task's files, nearest first.
    pub search: Vec<PathBuf>,
    /// `None` outside of tasks.
    pub keywords: Option<Arc<Keywords>>,
    /// Variables of the task, and of the blocks, imports and includes around it, innermost first.
    pub parameters: Vec<Arc<Layer>>,
}

impl TaskScope {
    pub(crate) fn new(
        manager: Arc<Manager>,
        host: &str,
        batch: Arc<BatchVars>,
        place: TaskPlace,
        layers: Vec<Arc<Layer>>,
    ) -> Self {
        let place = Arc::new(place);
        let locked = manager.inventory().locked_file(host).map(|file| file.variable.clone());
        let (host, locals) = (Arc::from(host), Arc::default());
        Self { manager, host, batch, locals, previous: None, place, layers, locked, delegate: None }
    }

    /// Returns the scope of a task that is delegated to the host of `to`, whose variables are added
    /// as `ansible_delegated_vars`.
    pub fn delegated(&self, to: Self) -> Self {
        // Templates in them are rendered for the delegating host, so `inventory_hostname` stays the
        // same.
        let name = Variable::Data(Value::from(&*self.host));
        let mut seen = Layer::from_iter([("inventory_hostname".to_owned(), name)]);
        if to.lookup_set("ansible_host").is_none() {
            seen.insert("ansible_host".to_owned(), Variable::Data(Value::from(&*to.host)));
        }
        let seen = to.with_locals(seen);
        let variables = Value::from_pairs([(to.host.to_string(), seen.as_value())]);
        let variables = ("ansible_delegated_vars".to_owned(), Variable::Data(variables));
        let scope = self.with_locals(Layer::from_iter([variables]));
        Self { delegate: Some(Arc::new(to)), ..scope }
    }

    /// Returns the scope of the host that runs the task.
    pub fn target(&self) -> &Self {
        self.delegate.as_deref().unwrap_or(self)
    }

    /// Returns a copy of the scope with additional local variables.
    pub fn with_locals(&self, locals: Layer) -> Self {
        let mut merged = (*self.locals).clone();
        merged.extend(locals);
        Self { locals: Arc::new(merged), ..self.clone() }
    }

    /// Returns a copy of the scope with the variables of the previous items of a loop.
    pub fn with_previous(&self, previous: &Arc<Layer>) -> Self {
        Self { previous: Some(previous.clone()), ..self.clone() }
    }

    /// Returns all variables as a mapping that renders them on access.
    pub fn as_value(&self) -> Value {
        magic::lazy(&self.manager, self.clone())
    }

    /// Returns the variables without the magic ones, and with their templates unrendered.
    pub fn given(&self) -> Layer {
        stacked(self.layers.iter().rev(), self.manager.run().merge_hashes)
    }

    pub fn host(&self) -> &str {
        &self.host
    }

    pub fn manager(&self) -> &Arc<Manager> {
        &self.manager
    }

    pub(crate) fn place(&self) -> &TaskPlace {
        &self.place
    }

    pub fn batch(&self) -> &Arc<BatchVars> {
        &self.batch
    }

    /// Returns a copy of the scope without the connection variables of the task.
    pub(crate) fn outside_task(&self) -> Self {
        let role = self.place.role.clone();
        let place = TaskPlace { role, search: self.place.search.clone(), ..TaskPlace::default() };
        Self { place: Arc::new(place), ..self.clone() }
    }

    /// Returns the settings of the built-in playbooks that the user has not set, not even to their defaults.
    pub(crate) fn unset_settings(&self) -> Vec<&'static str> {
        let Some(declarations) = self.manager.run().declarations else { return Vec::new() };
        let defaults = &declarations().defaults;
        let saved = self.manager.inventory().built_in_defaults();
        let layers = std::iter::once(&self.locals).chain(&self.previous).chain(&self.layers);
        let of_user: Vec<_> = layers
            .filter(|layer| !Arc::ptr_eq(layer, defaults) && !Arc::ptr_eq(layer, &saved))
            .collect();

        let names = defaults.keys().map(String::as_str);
        names.filter(move |name| !of_user.iter().any(|layer| layer.contains_key(*name))).collect()
    }

    /// Returns a variable as the playbook passes it to the task, whatever takes precedence.
    pub fn parameter(&self, name: &str) -> Option<Variable> {
        self.place.parameters.iter().find_map(|layer| layer.get(name)).cloned()
    }

    /// Returns the value of a variable that is set explicitly.
    pub(crate) fn lookup_set(&self, name: &str) -> Option<Variable> {
        if let Some(local) = self.locals.get(name).or_else(|| self.previous.as_ref()?.get(name)) {
            return Some(local.clone());
        }
        if let Some(value) = magic::lookup(self, name) {
            return Some(Variable::Data(value));
        }
        if self.locked.is_some() {
            return self.locked.clone();
        }
        let mut found = self.layers.iter().filter_map(|layer| layer.get(name));
        let first = found.next()?.clone();
        let value = match self.manager.run().merge_hashes {
            true => found.fold(first, |high, low| merged(low, high)),
            false => first,
        };
        Some(match self.manager.declarations() {
            Some(declared) => typed(declared, name, value),
            None => value,
        })
    }
}

impl Scope for TaskScope {
    fn lookup(&self, name: &str) -> Option<Variable> {
        // `environment` is always the combined value of the keywords, even if a variable has this
        // name.
        if let Some(keywords) = self.place.keywords.as_ref().filter(|_| name == "environment") {
            return Some(environment(keywords));
        }
        self.lookup_set(name).or_else(|| {
            let keywords = self.place.keywords.as_ref()?;
            connection::lookup(self, keywords, name)
        })
    }

    fn names(&self) -> Vec<String> {
        // In the order in which they were set.
        let set = self.layers.iter().rev().chain(&self.previous).chain([&self.locals]);
        let set = set.flat_map(|layer| layer.keys().cloned());
        set.chain(magic::names()).collect::<IndexSet<_>>().into_iter().collect()
    }

    fn convert(&self, name: &str, node: &Node, value: Value) -> Result<Value, TemplateError> {
        match self.manager.declarations().and_then(|declared| declared.setting(name)) {
            Some(setting) => typed_result(setting, name, node, value),
            None => Ok(value),
        }
    }
}

/// Returns the `environment` keywords of the play, the blocks and the task, outermost first.
fn environment(keywords: &Keywords) -> Variable {
    match keywords.environment.first() {
        Some(first) => {
            let all = Yaml::Seq(keywords.environment.clone());
            Variable::Source(Arc::new(Node::new(all, first.span.clone())))
        }
        None => Variable::Data(Value::from(Vec::<Value>::new())),
    }
}

impl std::fmt::Debug for TaskScope {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        // Values may be secret, and the host is sufficient for debugging.
        f.debug_struct("TaskScope").field("host", &self.host).finish_non_exhaustive()
    }
}
