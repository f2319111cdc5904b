//! The groups and hosts of the inventory, and queries on them.

use std::borrow::Cow;
use std::path::{Path, PathBuf};
use std::sync::Arc;

use indexmap::{IndexMap, IndexSet};

use super::ancestry::Ancestry;
use super::change::Change;
use super::locked::LockedFile;
use super::settings::{GroupNames, Mismatch, plain};
use super::vars_files::VarsDirectories;
use crate::source::{Error, Node, Yaml};
use crate::template::{Layer, Variable, put};

/// Names of the local machine, which need no inventory source.
pub(super) const LOCALHOST: &[&str] = &["localhost", "127.0.0.1", "::1"];

/// Returns whether a name refers to the local machine.
pub fn is_localhost(name: &str) -> bool {
    LOCALHOST.contains(&name)
}

/// Indexes of the two groups that every inventory has.
pub(super) const ALL: usize = 0;
const UNGROUPED: usize = 1;

/// The hosts of a run and their groups, in the order in which they were read. They are never
/// removed, so their indexes identify them.
#[derive(Clone, Debug)]
pub struct Inventory {
    pub(super) cluster_source: Option<&'static dyn super::ClusterSource>,
    pub(crate) groups: IndexMap<String, Group>,
    pub hosts: IndexMap<String, Host>,
    pub(crate) directories: VarsDirectories,
    /// Changes made by tasks. They are repeated when the sources are read again.
    pub(crate) changes: Vec<Change>,
    pub(crate) group_names: GroupNames,
    /// Original group names that are not valid variable names.
    pub(crate) invalid_group_names: IndexSet<String>,
    pub(crate) mismatch: Mismatch,
    /// Variable names that are not strings in the source, with their original values.
    pub(crate) non_string_names: IndexMap<String, Node>,
    /// Merges dictionaries that are defined twice instead of replacing them.
    pub(crate) merge_hashes: bool,
}

#[derive(Clone, Debug)]
pub(crate) struct Group {
    pub hosts: IndexSet<String>,
    /// Indexes of the direct child groups.
    pub(crate) children: IndexSet<usize>,
    /// Indexes of the direct parent groups.
    pub(crate) parents: IndexSet<usize>,
    pub(crate) vars: VariableSources,
    /// `ansible_group_priority`: among groups of the same depth, the highest takes precedence.
    pub priority: i64,
    pub(super) ancestry: Ancestry,
}

impl Default for Group {
    fn default() -> Self {
        let (hosts, children, parents, vars, ancestry) = Default::default();
        Self { hosts, children, parents, vars, priority: DEFAULT_PRIORITY, ancestry }
    }
}

/// Default value of `ansible_group_priority`.
pub(super) const DEFAULT_PRIORITY: i64 = 1;

#[derive(Clone, Debug, Default)]
pub struct Host {
    pub(crate) vars: VariableSources,
    /// First source that defines the host. `None` for `-i a,b` and `add_host`.
    pub source: Option<PathBuf>,
    /// Indexes of the groups that contain the host directly.
    pub(crate) groups: IndexSet<usize>,
}

/// The variables of a group or a host, by their source.
#[derive(Clone, Debug, Default)]
pub(crate) struct VariableSources {
    /// Variables in the inventory sources.
    pub inline: Arc<Layer>,
    /// Variables in group_vars/ or host_vars/ next to the sources.
    pub inventory: Arc<Layer>,
    /// Variables in group_vars/ or host_vars/ next to the playbook.
    pub playbook: Arc<Layer>,
    /// The same in the working directory.
    pub working: Arc<Layer>,
    /// One of these files, if it cannot be decrypted.
    pub locked: Option<Arc<LockedFile>>,
    /// Set when the files have been read.
    pub files_read: bool,
}

impl VariableSources {
    pub(crate) fn has_any(&self) -> bool {
        !self.working.is_empty()
            || self.locked.is_some()
            || [&self.inline, &self.inventory, &self.playbook].iter().any(|layer| !layer.is_empty())
    }
}

impl Default for Inventory {
    fn default() -> Self {
        let all = Group { children: IndexSet::from([UNGROUPED]), ..Group::default() };
        let ungrouped = Group { parents: IndexSet::from([ALL]), ..Group::default() };
        Self {
            groups: IndexMap::from([("all".to_owned(), all), ("ungrouped".to_owned(), ungrouped)]),
            hosts: IndexMap::new(),
            directories: VarsDirectories::default(),
            changes: Vec::new(),
            group_names: GroupNames::default(),
            invalid_group_names: IndexSet::new(),
            cluster_source: None,
            mismatch: Mismatch::default(),
            non_string_names: IndexMap::new(),
            merge_hashes: false,
        }
    }
}

/// Operations for the parsers of sources. The caller adds the position to the errors.
impl Inventory {
    /// Returns the names of the groups in the order of their declaration.
    pub fn declared_groups(&self) -> impl Iterator<Item = &str> + Clone {
        self.groups.keys().map(String::as_str)
    }

    /// Returns the name under which a group is stored. Invalid characters may be replaced in it.
    pub(crate) fn used_name(&mut self, name: &str) -> String {
        let used = self.group_names.name(name).into_owned();
        if used != name {
            self.invalid_group_names.insert(name.to_owned());
        }
        used
    }

    /// Returns the index of a group and creates the group if it does not exist.
    fn place(&mut self, name: &str) -> usize {
        let name = self.used_name(name);
        if let Some(place) = self.groups.get_index_of(&name) {
            return place;
        }
        if matches!(plain(&name), Cow::Owned(_)) {
            self.invalid_group_names.insert(name.clone());
        }
        self.groups.insert_full(name, Group::default()).0
    }

    pub fn declare_group(&mut self, name: &str) {
        self.place(name);
    }

    pub fn declare_host(&mut self, name: &str, group: &str, source: Option<&Path>) {
        let place = self.place(group);
        let host = self
            .hosts
            .entry(name.to_owned())
            .or_insert_with(|| Host { source: source.map(PathBuf::from), ..Host::default() });
        if host.groups.insert(place) {
            self.groups[place].hosts.insert(name.to_owned());
        }
    }

    pub fn declare_child(&mut self, parent: &str, child: &str) -> Result<(), String> {
        let (child, parent) = (self.place(child), self.place(parent));
        let name = |place| self.groups.get_index(place).map_or("", |(name, _)| name.as_str());
        if parent == child {
            return Err(format!("can't add group to itself: {}", name(child)));
        }
        if self.is_above(child, parent) {
            return Err(format!(
                "Adding group '{}' as child to '{}' creates a recursive dependency loop.",
                name(child),
                name(parent)
            ));
        }
        self.put_below(parent, child);
        Ok(())
    }

    fn put_below(&mut self, parent: usize, child: usize) {
        self.groups[parent].children.insert(child);
        if self.groups[child].parents.insert(parent) {
            self.forget_ancestry(child);
        }
    }

    /// Returns whether one group is an ancestor of another. Searches from both ends and stops as
    /// soon as one side has no more groups, which is fast for sources that define long chains in
    /// either order.
    fn is_above(&self, upper: usize, lower: usize) -> bool {
        let (mut below, mut above) = (IndexSet::from([upper]), IndexSet::from([lower]));
        let mut next = 0;
        while let (Some(down), Some(up)) = (below.get_index(next), above.get_index(next)) {
            let (down, up) = (&self.groups[*down].children, &self.groups[*up].parents);
            if down.is_empty() && next + 1 == below.len()
                || up.is_empty() && next + 1 == above.len()
            {
                return false;
            }
            if down.contains(&lower) || up.contains(&upper) {
                return true;
            }
            below.extend(down);
            above.extend(up);
            next += 1;
        }
        false
    }

    pub(crate) fn set_group_variable(
        &mut self,
        group: &str,
        name: &str,
        value: Node,
    ) -> Result<(), Error> {
        let merge = self.merge_hashes;
        let place = self.place(group);
        self.forget_ancestry(place);
        let group = &mut self.groups[place];
        if name == "ansible_group_priority" {
            group.priority = match &value.value {
                Yaml::Int(number) => *number,
                other => text_of(other)
                    .and_then(|text| text.parse().ok())
                    .ok_or_else(|| value.span.error("ansible_group_priority must be an integer"))?,
            };
            return Ok(());
        }
        let value = Variable::Source(Arc::new(value));
        put(Arc::make_mut(&mut group.vars.inline), name, value, merge);
        Ok(())
    }

    /// Converts a YAML key to the name of a variable.
    pub(crate) fn variable_name(&mut self, key: &Node) -> Option<String> {
        let name = match key.value {
            Yaml::Bool(true) => "True".to_owned(),
            Yaml::Bool(false) => "False".to_owned(),
            _ => text_of(&key.value)?,
        };
        if key.as_str().is_none() {
            self.non_string_names.insert(name.clone(), key.clone());
        }
        Some(name)
    }

    /// Returns the original value of a variable name that is not a string in the source.
    pub fn odd_name(&self, name: &str) -> Option<&Node> {
        self.non_string_names.get(name)
    }

    pub fn set_host_variable(&mut self, host: &str, name: &str, value: Variable) {
        let host = self.hosts.entry(host.to_owned()).or_default();
        put(Arc::make_mut(&mut host.vars.inline), name, value, self.merge_hashes);
    }

    /// Adds groups without a parent to `all` and hosts without a group to `ungrouped`. Returns
    /// warnings.
    pub fn settle(&mut self) -> Vec<String> {
        self.settle_groups(0..self.groups.len());
        self.settle_hosts(0..self.hosts.len());
        let both = self.groups.keys().filter(|name| self.hosts.contains_key(*name));
        both.map(|name| format!("Found both group and host with same name: {name}")).collect()
    }

    /// Adds those of the groups that have no parent to `all`.
    pub(crate) fn settle_groups(&mut self, places: impl IntoIterator<Item = usize>) {
        for place in places {
            if place != ALL && self.groups[place].parents.is_empty() {
                self.put_below(ALL, place);
            }
        }
    }

    /// Adds those of the hosts that have no group to `ungrouped`, and removes the others from it.
    pub(crate) fn settle_hosts(&mut self, places: impl IntoIterator<Item = usize>) {
        let Self { groups, hosts, .. } = self;
        let ungrouped = &mut groups[UNGROUPED].hosts;
        let mut leave = false;
        for place in places {
            let Some((name, host)) = hosts.get_index_mut(place) else { continue };
            if host.groups.iter().any(|group| !matches!(*group, ALL | UNGROUPED)) {
                leave |= host.groups.shift_remove(&UNGROUPED);
            } else if host.groups.insert(UNGROUPED) {
                ungrouped.insert(name.clone());
            }
        }
        if leave {
            let stays = |host: &Host| host.groups.contains(&UNGROUPED);
            ungrouped.retain(|name| hosts.get(name).is_some_and(stays));
        }
    }
}

/// Queries.
impl Inventory {
    /// Returns the names of all hosts, in the order of the sources.
    pub fn host_names(&self) -> Vec<String> {
        self.hosts.keys().cloned().collect()
    }

    pub fn count_hosts(&self) -> usize {
        self.hosts.len()
    }

    /// Returns whether a host exists. The implicit localhost always does.
    pub fn contains_host(&self, name: &str) -> bool {
        self.hosts.contains_key(name) || is_localhost(name)
    }

    pub fn contains_group(&self, name: &str) -> bool {
        self.groups.contains_key(name)
    }

    /// Returns the variable `groups`: every group with its hosts and those of its descendants.
    pub fn groups(&self) -> Vec<(String, Vec<String>)> {
        let groups = self.groups.keys().enumerate();
        groups.map(|(place, name)| (name.clone(), self.hosts_below(place))).collect()
    }

    /// Returns the hosts of a group and of its descendants, or none if the group does not exist.
    pub fn group_hosts(&self, name: &str) -> Vec<String> {
        self.groups.get_index_of(name).map(|place| self.hosts_below(place)).unwrap_or_default()
    }

    /// The hosts of a group, then those of the groups below it, nearer ones first.
    fn hosts_below(&self, place: usize) -> Vec<String> {
        self.hosts_of_all([place]).into_iter().cloned().collect()
    }

    /// The same of several groups, one after the other.
    pub(crate) fn hosts_of_all(
        &self,
        places: impl IntoIterator<Item = usize>,
    ) -> IndexSet<&String> {
        let mut groups = IndexSet::new();
        let mut hosts = IndexSet::new();
        let mut next = 0;
        for place in places {
            groups.insert(place);
            while let Some(place) = groups.get_index(next) {
                let group = &self.groups[*place];
                hosts.extend(&group.hosts);
                groups.extend(&group.children);
                next += 1;
            }
        }
        hosts
    }

    /// Returns the direct children of a group.
    pub fn children(&self, group: &str) -> impl Iterator<Item = &str> {
        let children = self.groups.get(group).into_iter().flat_map(|group| &group.children);
        children.filter_map(|place| Some(self.groups.get_index(*place)?.0.as_str()))
    }

    /// Returns the direct hosts of a group.
    pub fn own_hosts(&self, group: &str) -> impl Iterator<Item = &str> {
        let group = self.groups.get(group).into_iter();
        group.flat_map(|group| group.hosts.iter().map(String::as_str))
    }

    /// Returns the `ansible_group_priority` of a group unless it is the default.
    pub fn own_priority(&self, group: &str) -> Option<i64> {
        let priority = self.groups.get(group)?.priority;
        (priority != DEFAULT_PRIORITY).then_some(priority)
    }

    /// Returns the `inventory_file` of a host.
    pub fn source_file(&self, host: &str) -> Option<String> {
        Some(self.hosts.get(host)?.source.as_ref()?.display().to_string())
    }

    /// Returns the `inventory_dir` of a host.
    pub fn source_dir(&self, host: &str) -> Option<String> {
        let source = self.hosts.get(host)?.source.as_ref()?;
        Some(source.parent()?.display().to_string())
    }
}

/// Returns a scalar value as a string.
pub(super) fn text_of(value: &Yaml) -> Option<String> {
    match value {
        Yaml::Str(text) | Yaml::Unsafe(text) => Some(text.clone()),
        Yaml::Int(number) => Some(number.to_string()),
        Yaml::Float(number) => Some(number.to_string()),
        _ => None,
    }
}
