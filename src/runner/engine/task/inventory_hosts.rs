//! Access to other hosts for actions.

use std::sync::Arc;

use super::connection::Resolver;
use crate::actions::{Failure, Hosts, Remote};
use crate::engine::settings::Settings;
use crate::inventory::Pattern;
use crate::template::{Scope, Value, Variable};
use crate::transport::{Become, Pool};
use crate::vars::Manager;

/// The inventory as actions see it.
pub(in crate::engine) struct InventoryHosts {
    pub settings: Settings,
    pub manager: Arc<Manager>,
    pub pool: Arc<Pool>,
}

impl InventoryHosts {
    fn scope(&self, host: &str) -> Option<Arc<dyn Scope>> {
        self.manager.host_scope(host).map(|scope| Arc::new(scope) as Arc<dyn Scope>)
    }
}

impl Hosts for InventoryHosts {
    fn remote(&self, host: &str, inherited: Option<&Become>) -> Result<Remote, Failure> {
        let scope = self
            .scope(host)
            .ok_or_else(|| Failure::new(format!("host '{host}' is not in the inventory")))?;
        let templar = self.manager.templar();
        let (settings, task_scope) = (&self.settings, &scope);
        Resolver {
            settings,
            templar,
            scope: &scope,
            task_scope,
            keywords: None,
            directory: None,
            inherited,
        }
        .remote(host, &self.pool)
    }

    fn group(&self, name: &str) -> Vec<String> {
        self.manager.inventory().group_hosts(name)
    }

    fn matching(&self, pattern: &str) -> Result<Vec<String>, Failure> {
        let pattern = Pattern::new(pattern).ok_or_else(|| Failure::new("the pattern is empty"))?;
        let selected = self.manager.inventory().select(&pattern);
        selected.map(|(hosts, _)| hosts).map_err(|error| Failure::new(error.message))
    }

    fn within_limit(&self, hosts: Vec<String>) -> Vec<String> {
        match &self.settings.limit {
            // The run has not begun with an invalid limit.
            Some(limit) => self.manager.inventory().limit(hosts, limit).unwrap_or_default(),
            None => hosts,
        }
    }

    fn variable(&self, host: &str, name: &str) -> Option<Value> {
        let scope = self.scope(host)?;
        match scope.lookup(name)? {
            Variable::Data(value) => Some(value),
            Variable::Source(node) => self.manager.templar().render(&node, &scope).ok(),
        }
    }
}
