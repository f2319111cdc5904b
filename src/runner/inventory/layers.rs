//! The variables of a host by their level in Ansible's "Understanding variable precedence".

use std::sync::{Arc, LazyLock};

use super::Inventory;
use super::data::{VariableSources, is_localhost};
use crate::template::{Layer, Value, Variable};

/// Source of an inventory variable. Later ones take precedence.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Level {
    /// Variables next to a built-in playbook, whose files cannot be edited.
    BuiltIn,
    /// `group_vars/` and `host_vars/` in the directory in which a built-in playbook is run.
    Working,
    /// Variables of groups in the inventory sources (3).
    GroupSource,
    /// `group_vars/all` next to the inventory (4).
    InventoryAll,
    /// `group_vars/all` next to the playbook (5).
    PlaybookAll,
    /// `group_vars/*` next to the inventory (6).
    InventoryGroup,
    /// `group_vars/*` next to the playbook (7).
    PlaybookGroup,
    /// Variables of the host in the inventory sources (8).
    HostSource,
    /// `host_vars/*` next to the inventory (9).
    InventoryHost,
    /// `host_vars/*` next to the playbook (10).
    PlaybookHost,
}

/// Variables of the implicit localhost: it needs no SSH connection, and modules written in Python
/// run with the first `python3` in `PATH`.
static IMPLICIT: LazyLock<Arc<Layer>> = LazyLock::new(|| {
    let variable = |name: &str, value: &str| (name.to_owned(), Variable::Data(Value::from(value)));
    let mut layer = Layer::from([variable("ansible_connection", "local")]);
    let path = std::env::var_os("PATH").unwrap_or_default();
    let python = std::env::split_paths(&path).map(|directory| directory.join("python3"));
    if let Some(python) = python.into_iter().find(|python| python.is_file()) {
        layer.extend([variable("ansible_python_interpreter", &python.display().to_string())]);
    }
    Arc::new(layer)
});

/// Returns the variables of the groups at a level, without empty layers.
fn given_by<'a>(
    groups: &'a [&'a VariableSources],
    level: Level,
    layer: impl Fn(&VariableSources) -> &Arc<Layer> + 'a,
) -> impl Iterator<Item = (Level, Arc<Layer>)> + 'a {
    let layers = groups.iter().map(move |sources| layer(sources));
    layers.filter(|layer| !layer.is_empty()).map(move |layer| (level, layer.clone()))
}

impl Inventory {
    /// Returns the variables of [`Level::BuiltIn`]: the defaults that are saved with the built-in playbooks.
    pub fn built_in_defaults(&self) -> Arc<Layer> {
        let all = self.groups.get("all").filter(|_| self.directories.playbook_is_built_in);
        all.map(|group| group.vars.playbook.clone()).unwrap_or_default()
    }

    /// Returns the variables of a host, lowest level first. Within a level, groups are sorted by
    /// depth, priority and name. A host that is in no source has the variables of `all`.
    pub fn layers(&self, host: &str) -> Vec<(Level, Arc<Layer>)> {
        let all = self.groups.get("all").map(|group| group.vars.clone()).unwrap_or_default();
        let groups = self.group_variables(host);
        let defaults = self.built_in_defaults();
        let playbook =
            if self.directories.playbook_is_built_in { Arc::default() } else { all.playbook };
        let mut layers = vec![(Level::BuiltIn, defaults), (Level::Working, all.working)];
        layers.extend(given_by(&groups, Level::Working, |sources| &sources.working));
        layers.extend(self.hosts.get(host).map(|host| (Level::Working, host.vars.working.clone())));
        layers.push((Level::GroupSource, all.inline));
        layers.extend(given_by(&groups, Level::GroupSource, |sources| &sources.inline));
        layers.push((Level::InventoryAll, all.inventory));
        layers.push((Level::PlaybookAll, playbook));
        layers.extend(given_by(&groups, Level::InventoryGroup, |sources| &sources.inventory));
        layers.extend(given_by(&groups, Level::PlaybookGroup, |sources| &sources.playbook));
        match self.hosts.get(host) {
            Some(host) => {
                layers.push((Level::HostSource, host.vars.inline.clone()));
                layers.push((Level::InventoryHost, host.vars.inventory.clone()));
                layers.push((Level::PlaybookHost, host.vars.playbook.clone()));
            }
            None if is_localhost(host) => {
                layers.push((Level::HostSource, IMPLICIT.clone()));
                let (inventory, playbook) = self.directories.loaded_localhost(host);
                layers.push((Level::InventoryHost, inventory));
                layers.push((Level::PlaybookHost, playbook));
            }
            None => {}
        }
        layers.retain(|(_, layer)| !layer.is_empty());
        layers
    }

    /// Returns the variables of the group itself, lowest level first.
    pub fn group_layers(&self, group: &str) -> Vec<(Level, Arc<Layer>)> {
        let Some(group) = self.groups.get(group) else {
            return Vec::new();
        };
        vec![
            (Level::GroupSource, group.vars.inline.clone()),
            (Level::InventoryGroup, group.vars.inventory.clone()),
            (Level::PlaybookGroup, group.vars.playbook.clone()),
        ]
    }

    /// Returns the names of all variables of a host.
    pub fn names(&self, host: &str) -> Vec<String> {
        let layers = self.layers(host);
        layers.iter().flat_map(|(_, layer)| layer.keys().cloned()).collect()
    }
}
