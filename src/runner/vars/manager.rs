//! The variables that persist during a run, and the scopes that are built from them.

use std::collections::HashMap;
use std::path::PathBuf;
use std::sync::atomic::{AtomicUsize, Ordering};
use std::sync::{Arc, PoisonError, RwLock};

use serde_json::{Map, Value as Json};

use super::scope::TaskPlace;
use super::{BatchVars, Declarations, FactCache, Layer, RunVars, StateVariable, TaskScope};
use crate::inventory::Inventory;
use crate::playbook::{Keywords, Role};
use crate::template::{self, NameList, Templar, Value, Variable};

/// Host name of scopes without a host.
pub(crate) const NO_HOST: &str = "";

/// The current inventory. Tasks can change it.
pub type SharedInventory = Arc<RwLock<Arc<Inventory>>>;

/// Owner of the inventory, the extra variables, and the facts and variables that tasks set per
/// host.
#[derive(Debug)]
pub struct Manager {
    inventory: SharedInventory,
    templar: Templar,
    run: RunVars,
    extra: Arc<Layer>,
    /// Defaults of the built-in playbooks' variables, if the run needs them.
    declarations: Option<&'static Declarations>,
    state: Option<Arc<dyn StateVariable>>,
    /// Values that the caller has put in place of the user's for the whole run.
    imposed: RwLock<Option<Arc<Layer>>>,
    /// Values that tasks have chosen for extra variables.
    chosen: RwLock<Arc<Layer>>,
    hosts: RwLock<HashMap<String, HostVariables>>,
    /// Number of changes to the inventory, which invalidate the computed levels of hosts.
    changes: AtomicUsize,
    /// Cached value of `groups`, which every condition on a group reads.
    groups: RwLock<Option<Value>>,
    cache: Option<FactCache>,
}

fn as_data(variables: &Map<String, Json>) -> impl Iterator<Item = (String, Variable)> {
    variables.iter().map(|(name, value)| (name.clone(), Variable::Data(template::from_json(value))))
}

/// Variables that tasks have set for a host.
#[derive(Clone, Debug, Default)]
struct HostVariables {
    /// Level 11, under the names that the modules returned (`ansible_…`).
    facts: Arc<Layer>,
    /// Level 18: `include_vars`.
    included: Arc<Layer>,
    /// Level 19: `set_fact` and registered variables.
    set: Arc<Layer>,
    /// Cached levels of the inventory, highest first, and the number of inventory changes at that
    /// time.
    inventory: Option<(usize, Arc<[Arc<Layer>]>)>,
}

/// Variables and context that a task adds to its scope, in Ansible's levels.
#[derive(Clone, Debug, Default)]
pub struct TaskLayers {
    /// The role that the task belongs to.
    pub role: Option<Arc<Role>>,
    /// Roles whose variables the whole play sees, in the order of their use.
    pub roles: Vec<Arc<Role>>,
    /// Directories searched for the task's files, nearest first.
    pub search: Vec<PathBuf>,
    /// Keywords of the task, which determine its connection variables.
    pub keywords: Option<Arc<Keywords>>,
    /// Levels 12 to 14: play vars, prompts and vars_files, highest first.
    pub play: Vec<Arc<Layer>>,
    /// Levels 16 and 17: vars of blocks and of the task, highest first.
    pub task: Vec<Arc<Layer>>,
    /// Level 21: parameters of includes, highest first.
    pub include: Vec<Arc<Layer>>,
}

impl Manager {
    pub fn new(
        inventory: SharedInventory,
        templar: Templar,
        run: RunVars,
        extra: Layer,
        cache: Option<FactCache>,
    ) -> Self {
        Self {
            inventory,
            templar,
            run,
            extra: Arc::new(extra),
            declarations: None,
            state: None,
            imposed: RwLock::default(),
            chosen: RwLock::default(),
            hosts: RwLock::default(),
            changes: AtomicUsize::new(0),
            groups: RwLock::default(),
            cache,
        }
    }

    /// Adds the defaults of the built-in playbooks' variables, which have the lowest precedence, and gives
    /// these variables their types.
    pub fn with_declarations(self) -> Self {
        Self { declarations: self.run.declarations.map(|get| get()), ..self }
    }

    /// Adds the variable with the state of the run.
    pub fn with_state(self, state: Arc<dyn StateVariable>) -> Self {
        Self { state: Some(state), ..self }
    }

    pub(super) fn state(&self) -> Option<&dyn StateVariable> {
        self.state.as_deref()
    }

    /// Returns the settings, if the run uses them.
    pub(super) fn declarations(&self) -> Option<&'static Declarations> {
        self.declarations
    }

    pub fn inventory(&self) -> Arc<Inventory> {
        self.inventory.read().unwrap_or_else(PoisonError::into_inner).clone()
    }

    /// Changes the inventory (`add_host`, `group_by`) and invalidates the computed levels of all
    /// hosts.
    pub fn change_inventory<T>(&self, change: impl FnOnce(&mut Inventory) -> T) -> T {
        let mut inventory = self.inventory.write().unwrap_or_else(PoisonError::into_inner);
        *self.groups.write().unwrap_or_else(PoisonError::into_inner) = None;
        let result = change(Arc::make_mut(&mut inventory));
        self.changes.fetch_add(1, Ordering::Release);
        result
    }

    /// Returns the variable `groups`: the hosts of every group.
    pub fn groups(&self) -> Value {
        // Holds the lock so that the inventory cannot change before the result is cached.
        let inventory = self.inventory.read().unwrap_or_else(PoisonError::into_inner);
        let known = self.groups.read().unwrap_or_else(PoisonError::into_inner).clone();
        known.unwrap_or_else(|| {
            let list = |hosts: Vec<String>| Value::from_object(NameList::from_iter(hosts));
            let groups = inventory.groups().into_iter().map(|(name, hosts)| (name, list(hosts)));
            let groups = Value::from_pairs(groups);
            *self.groups.write().unwrap_or_else(PoisonError::into_inner) = Some(groups.clone());
            groups
        })
    }

    /// Returns the extra variables (`-e`).
    pub fn extra(&self) -> &Arc<Layer> {
        &self.extra
    }

    /// Replaces variables for the whole run, also extra ones.
    pub fn impose(&self, variables: &Map<String, Json>) {
        let mut imposed = self.imposed.write().unwrap_or_else(PoisonError::into_inner);
        Arc::make_mut(imposed.get_or_insert_default()).extend(as_data(variables));
    }

    /// Replaces extra variables until the playbook is repeated.
    pub fn choose(&self, variables: &Map<String, Json>) {
        let mut chosen = self.chosen.write().unwrap_or_else(PoisonError::into_inner);
        Arc::make_mut(&mut chosen).extend(as_data(variables));
    }

    /// Forgets the variables that tasks have set, except facts, before a playbook is repeated.
    pub(crate) fn forget_variables(&self) {
        *self.chosen.write().unwrap_or_else(PoisonError::into_inner) = Arc::default();
        let mut hosts = self.hosts.write().unwrap_or_else(PoisonError::into_inner);
        for host in hosts.values_mut() {
            (host.set, host.included) = Default::default();
        }
    }

    pub fn templar(&self) -> &Templar {
        &self.templar
    }

    pub fn run(&self) -> &RunVars {
        &self.run
    }

    /// Returns the facts of a host under the names that modules returned.
    pub fn facts(&self, host: &str) -> Arc<Layer> {
        self.host(host).facts
    }

    /// Adds facts and stores them in the cache. Fails if the cache cannot be written.
    pub fn add_facts(
        &self,
        host: &str,
        facts: impl IntoIterator<Item = (String, Value)>,
    ) -> std::io::Result<()> {
        let facts = facts.into_iter().map(|(name, value)| (name, Variable::Data(value)));
        self.load_cached_facts(host);
        self.update(host, |host| Arc::make_mut(&mut host.facts).extend(facts));
        self.cache.as_ref().map_or(Ok(()), |cache| cache.store(host, &self.facts(host)))
    }

    /// Adds variables of level 18 (`include_vars`).
    pub fn include(&self, host: &str, variables: impl IntoIterator<Item = (String, Variable)>) {
        self.load_cached_facts(host);
        self.update(host, |host| Arc::make_mut(&mut host.included).extend(variables));
    }

    /// Sets variables of level 19. They persist after the task and the play.
    pub fn set(&self, host: &str, variables: impl IntoIterator<Item = (String, Variable)>) {
        self.load_cached_facts(host);
        self.update(host, |host| Arc::make_mut(&mut host.set).extend(variables));
    }

    /// Loads the cached facts of a host before anything else is stored for it.
    fn load_cached_facts(&self, host: &str) {
        let _ = self.host(host);
    }

    pub fn clear_facts(&self, host: &str) {
        if let Some(cache) = &self.cache {
            cache.forget(host);
        }
        self.update(host, |variables| variables.facts = Arc::default());
    }

    /// Returns the scope of a task on `host`.
    pub fn task_scope(
        self: &Arc<Self>,
        host: &str,
        batch: &Arc<BatchVars>,
        layers: &TaskLayers,
    ) -> TaskScope {
        self.scope(host, self.host(host), &self.inventory_layers(host), batch, layers)
    }

    /// Returns the scope of a play, before a host has been selected.
    pub fn play_scope(self: &Arc<Self>, batch: &Arc<BatchVars>, layers: &TaskLayers) -> TaskScope {
        self.scope(NO_HOST, HostVariables::default(), &[], batch, layers)
    }

    fn scope(
        self: &Arc<Self>,
        host: &str,
        variables: HostVariables,
        inventory: &[Arc<Layer>],
        batch: &Arc<BatchVars>,
        layers: &TaskLayers,
    ) -> TaskScope {
        let role = layers.role.as_ref();
        let chosen = self.chosen.read().unwrap_or_else(PoisonError::into_inner).clone();
        let mut stack = vec![chosen];
        stack.extend(self.imposed.read().unwrap_or_else(PoisonError::into_inner).clone());
        stack.push(self.extra.clone());
        stack.extend(layers.include.iter().cloned());
        stack.extend(role.iter().flat_map(|role| role.parameter_layers()));
        stack.push(variables.set);
        stack.push(variables.included);
        stack.extend(layers.task.iter().cloned());
        stack.extend(role.iter().flat_map(|role| role.variable_layers()));
        stack.extend(layers.roles.iter().rev().flat_map(|role| role.exported_layers()));
        stack.extend(layers.play.iter().cloned());
        if self.run.inject_facts {
            stack.push(variables.facts);
        }
        stack.extend(inventory.iter().cloned());
        stack.extend(role.iter().flat_map(|role| role.default_layers()));
        stack.extend(layers.roles.iter().rev().flat_map(|role| role.own_defaults()));
        stack.extend(self.declarations.map(|declared| declared.defaults.clone()));
        stack.retain(|layer| !layer.is_empty());

        // Only the state reads them.
        let parameters = self.state.iter().flat_map(|_| layers.task.iter().chain(&layers.include));
        let place = TaskPlace {
            parameters: parameters.cloned().collect(),
            role: role.cloned(),
            search: layers.search.clone(),
            keywords: layers.keywords.clone(),
        };
        TaskScope::new(self.clone(), host, batch.clone(), place, stack)
    }

    /// Returns the scope that `hostvars` shows for `host`, or `None` if the host does not exist.
    pub fn host_scope(self: &Arc<Self>, host: &str) -> Option<TaskScope> {
        self.inventory()
            .contains_host(host)
            .then(|| self.task_scope(host, &Arc::default(), &TaskLayers::default()))
    }

    fn inventory_layers(&self, host: &str) -> Arc<[Arc<Layer>]> {
        let changes = self.changes.load(Ordering::Acquire);
        if let Some((made_after, layers)) = self.host(host).inventory
            && made_after == changes
        {
            return layers;
        }
        let mut layers: Vec<_> =
            self.inventory().layers(host).into_iter().map(|(_, layer)| layer).collect();
        layers.reverse();
        let layers: Arc<[Arc<Layer>]> = layers.into();
        self.update(host, |variables| variables.inventory = Some((changes, layers.clone())));
        layers
    }

    fn host(&self, host: &str) -> HostVariables {
        let known = {
            let hosts = self.hosts.read().unwrap_or_else(PoisonError::into_inner);
            hosts.get(host).cloned()
        };
        known.unwrap_or_else(|| {
            // First access to this host.
            let facts = self.cache.as_ref().and_then(|cache| cache.load(host));
            let facts = Arc::new(facts.unwrap_or_default());
            let variables = HostVariables { facts, ..HostVariables::default() };
            self.update(host, |known| *known = variables.clone());
            variables
        })
    }

    fn update(&self, host: &str, change: impl FnOnce(&mut HostVariables)) {
        let mut hosts = self.hosts.write().unwrap_or_else(PoisonError::into_inner);
        change(hosts.entry(host.to_owned()).or_default());
    }
}
