//! The groups above groups and hosts, and the order in which their variables win.

use std::cmp::Ordering;
use std::sync::{Arc, OnceLock};

use indexmap::IndexSet;

use super::Inventory;
use super::data::{ALL, VariableSources};

/// Properties of a group that depend on its ancestors. Computed when first asked for, and kept
/// until something changes above the group.
#[derive(Clone, Debug, Default)]
pub(super) struct Ancestry(OnceLock<Known>);

#[derive(Clone, Debug)]
struct Known {
    /// The number of groups on the longest path to the group from one without parents.
    depth: usize,
    /// The groups with variables among the group and its ancestors without `all`, highest
    /// precedence last. Groups share the list of their parent when they add nothing to it.
    with_variables: Arc<[usize]>,
}

impl Inventory {
    /// The places of the groups of a host and of all groups above them, highest precedence last:
    /// by depth, then by priority and name.
    pub(super) fn groups_of(&self, host: &str) -> Vec<usize> {
        let mut groups: Vec<usize> = self.groups_above(host).into_iter().collect();
        groups.sort_by(|a, b| self.precedence(*a, *b));
        groups
    }

    /// The names of the groups of a host and of all groups above them, without `all`; sorted.
    pub fn group_names(&self, host: &str) -> Vec<String> {
        let places = self.groups_above(host).into_iter().filter(|place| *place != ALL);
        let names = places.filter_map(|place| self.groups.get_index(place));
        let mut names: Vec<&String> = names.map(|(name, _)| name).collect();
        names.sort_unstable();
        names.into_iter().cloned().collect()
    }

    /// The variables of the groups of a host and of all groups above them, without `all` and
    /// groups that have none; highest precedence last.
    pub(super) fn group_variables(&self, host: &str) -> Vec<&VariableSources> {
        let Some(host) = self.hosts.get(host) else { return Vec::new() };
        for group in &host.groups {
            self.know(*group);
        }
        let groups = self.with_variables(&host.groups);
        groups.iter().map(|place| &self.groups[*place].vars).collect()
    }

    fn groups_above(&self, host: &str) -> IndexSet<usize> {
        let mut groups = self.hosts.get(host).map(|host| host.groups.clone()).unwrap_or_default();
        let mut next = 0;
        while let Some(place) = groups.get_index(next) {
            groups.extend(&self.groups[*place].parents);
            next += 1;
        }
        groups
    }

    /// Compares two groups, the one whose variables win being the greater.
    fn precedence(&self, a: usize, b: usize) -> Ordering {
        let key = |place: usize| {
            let group = self.groups.get_index(place);
            (self.know(place).depth, group.map(|(name, group)| (group.priority, name)))
        };
        key(a).cmp(&key(b))
    }

    /// The ancestry of a group, for which that of all groups above it is computed first.
    fn know(&self, place: usize) -> &Known {
        let known = |place: usize| self.groups[place].ancestry.0.get();
        let mut open = match known(place) {
            Some(known) => return known,
            None => vec![place],
        };
        while let Some(next) = open.last().copied() {
            let count = open.len();
            let parents = self.groups[next].parents.iter().copied();
            open.extend(parents.filter(|parent| known(*parent).is_none()));
            if open.len() == count {
                self.groups[next].ancestry.0.get_or_init(|| self.known_of(next));
                open.pop();
            }
        }
        self.groups[place].ancestry.0.get_or_init(|| self.known_of(place))
    }

    /// Computes the ancestry of a group whose parents have theirs.
    fn known_of(&self, place: usize) -> Known {
        let group = &self.groups[place];
        let parents =
            group.parents.iter().filter_map(|parent| self.groups[*parent].ancestry.0.get());
        let depth = parents.map(|parent| parent.depth + 1).max().unwrap_or_default();
        let mut with_variables = self.with_variables(&group.parents);
        if place != ALL && group.vars.has_any() {
            // It is deeper than all groups above it.
            with_variables = with_variables.iter().copied().chain([place]).collect();
        }
        Known { depth, with_variables }
    }

    /// Merges what is known of several groups.
    fn with_variables(&self, groups: &IndexSet<usize>) -> Arc<[usize]> {
        let known = groups.iter().filter_map(|place| self.groups[*place].ancestry.0.get());
        let mut lists: Vec<&Arc<[usize]>> = Vec::new();
        for list in known.map(|known| &known.with_variables).filter(|list| !list.is_empty()) {
            if !lists.iter().any(|other| Arc::ptr_eq(other, list)) {
                lists.push(list);
            }
        }
        match lists.as_slice() {
            [] => Arc::default(),
            [only] => (*only).clone(),
            several => {
                let places: IndexSet<usize> =
                    several.iter().flat_map(|list| list.iter().copied()).collect();
                let mut places: Vec<usize> = places.into_iter().collect();
                if let Some(all) = several.iter().find(|list| list.len() == places.len()) {
                    return (*all).clone();
                }
                places.sort_by(|a, b| self.precedence(*a, *b));
                places.into()
            }
        }
    }

    /// Forgets the ancestry of a group and of those below it, as something has changed there.
    pub(super) fn forget_ancestry(&mut self, place: usize) {
        let mut open = vec![place];
        while let Some(place) = open.pop() {
            let group = &mut self.groups[place];
            // Groups have an ancestry only when all those above them have theirs.
            if group.ancestry.0.take().is_some() {
                open.extend(&group.children);
            }
        }
    }
}
