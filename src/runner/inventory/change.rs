//! Changes that tasks make to the inventory: `add_host` and `group_by`.

use super::Inventory;
use super::address;
use crate::source::Error;
use crate::template::{Value, Variable};

/// A change that a task has made. It is repeated when the inventory is refreshed.
#[derive(Clone, Debug)]
pub(crate) enum Change {
    Host { name: String, groups: Vec<String>, variables: Vec<(String, Variable)> },
    Group { host: String, group: String, parents: Vec<String> },
}

/// Rejects blank group names, which usually come from a variable without a value.
fn check_group_names(groups: &[String]) -> Result<(), Error> {
    match groups.iter().find(|group| group.trim().is_empty()) {
        Some(group) => {
            Err(Error::new(format!("Invalid empty/false group name provided: '{group}'")))
        }
        None => Ok(()),
    }
}

impl Inventory {
    /// Replaces the inventory with one that was read again, and repeats the changes that tasks have
    /// made.
    pub fn refresh(&mut self, mut new: Self) -> Result<(), Error> {
        for change in std::mem::take(&mut self.changes) {
            match change {
                Change::Host { name, groups, variables } => {
                    new.add_host(&name, &groups, variables)?;
                }
                Change::Group { host, group, parents } if new.contains_host(&host) => {
                    new.add_to_group(&host, &group, &parents)?;
                }
                Change::Group { .. } => {}
            }
        }
        *self = new;
        Ok(())
    }

    /// Adds a host, whose name can include a port, to `all` and to the given groups. Creates
    /// missing groups. If the host exists, the variables replace its own. Returns whether anything
    /// changed.
    pub fn add_host(
        &mut self,
        name: &str,
        groups: &[String],
        variables: impl IntoIterator<Item = (String, Variable)>,
    ) -> Result<bool, Error> {
        let mut changed = false;
        if name.trim().is_empty() {
            return Err(Error::new("name, host or hostname needs to be provided"));
        }
        check_group_names(groups)?;
        let (names, port) = address::expand(name).map_err(|error| Error::new(error.to_string()))?;
        let variables: Vec<_> = variables.into_iter().collect();
        let groups = self.used_names(groups);
        self.changes.push(Change::Host {
            name: name.to_owned(),
            groups: groups.clone(),
            variables: variables.clone(),
        });
        for name in &names {
            changed |= !self.contains_host(name);
            self.declare_host(name, "all", None);
            for group in &groups {
                changed |= !self.is_in(name, group);
                self.declare_host(name, group, None);
            }
            if let Some(port) = port {
                let port = Variable::Data(Value::from(port));
                self.set_host_variable(name, "ansible_port", port);
            }
        }
        for (variable, value) in variables {
            for name in &names {
                changed |= !self.has_variable(name, &variable, &value);
                self.set_host_variable(name, &variable, value.clone());
            }
        }
        self.complete(&groups, &names)?;
        Ok(changed)
    }

    /// Adds a host to a group and that group to `parents`, or to `all` if there are none. Returns
    /// whether anything changed.
    pub fn add_to_group(
        &mut self,
        host: &str,
        group: &str,
        parents: &[String],
    ) -> Result<bool, Error> {
        check_group_names(parents)?;
        check_group_names(&[group.to_owned()])?;
        let group = &*self.used_name(group);
        let parents = &self.used_names(parents);
        let mut changed = !self.is_in(host, group);
        self.changes.push(Change::Group {
            host: host.to_owned(),
            group: group.to_owned(),
            parents: parents.to_owned(),
        });
        for parent in parents {
            let known = self.children(parent).any(|child| child == group);
            changed |= !known && parent != "all";
            self.declare_child(parent, group).map_err(Error::new)?;
        }
        self.declare_host(host, group, None);
        let groups = parents.iter().cloned().chain([group.to_owned()]).collect::<Vec<_>>();
        self.complete(&groups, &[host.to_owned()])?;
        Ok(changed)
    }

    fn used_names(&mut self, groups: &[String]) -> Vec<String> {
        groups.iter().map(|name| self.used_name(name)).collect()
    }

    fn is_in(&self, host: &str, group: &str) -> bool {
        self.groups.get(group).is_some_and(|group| group.hosts.contains(host))
    }

    fn has_variable(&self, host: &str, name: &str, value: &Variable) -> bool {
        let known = self.hosts.get(host).and_then(|host| host.vars.inline.get(name));
        match (known, value) {
            (Some(Variable::Data(known)), Variable::Data(value)) => known == value,
            _ => false,
        }
    }

    /// Completes the groups and variables of hosts that were just added or moved.
    pub fn complete(&mut self, groups: &[String], hosts: &[String]) -> Result<(), Error> {
        let groups: Vec<_> =
            groups.iter().filter_map(|name| self.groups.get_index_of(name)).collect();
        let hosts: Vec<_> = hosts.iter().filter_map(|name| self.hosts.get_index_of(name)).collect();
        self.settle_groups(groups.iter().copied());
        self.settle_hosts(hosts.iter().copied());
        self.load_vars_files_of(groups, hosts)
    }
}
