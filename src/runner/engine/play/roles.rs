//! Roles of a play, and the progress of each host in them.

use std::collections::{HashSet, VecDeque};
use std::sync::Arc;

use indexmap::IndexSet;

use crate::playbook::Role;

/// Pairs of a role's identity and a host.
type Marks = HashSet<(String, String)>;

#[derive(Default)]
pub(super) struct Roles {
    /// Roles whose variables all tasks see.
    pub public: Vec<Arc<Role>>,
    /// Roles in `ansible_play_role_names`: those of the play, and included ones.
    pub named: Vec<Arc<Role>>,
    /// Hosts that have run a task of a role.
    started: Marks,
    completed: Marks,
    /// Hosts that have left a role by `meta: end_role`.
    ended: Marks,
}

fn mark(role: &Role, host: &str) -> (String, String) {
    (role.identity.clone(), host.to_owned())
}

impl Roles {
    pub(super) fn new(roles: &[Arc<Role>]) -> Self {
        let mut all = Self::default();
        all.add(roles);
        all
    }

    /// Adds roles to the play.
    pub(super) fn add(&mut self, roles: &[Arc<Role>]) {
        self.public.extend(roles.iter().filter(|role| role.public).cloned());
        self.named.extend_from_slice(roles);
    }

    /// Returns the names of the direct and indirect dependencies, each once.
    pub(super) fn dependency_names(&self) -> Vec<String> {
        let mut names = IndexSet::new();
        let mut pending: VecDeque<_> =
            self.named.iter().flat_map(|role| &role.dependencies).collect();
        while let Some(role) = pending.pop_front() {
            names.insert(&role.body.name);
            pending.extend(&role.dependencies);
        }
        names.into_iter().cloned().collect()
    }

    /// Returns the same roles without any progress.
    pub(super) fn without_progress(&self) -> Self {
        Self { public: self.public.clone(), named: self.named.clone(), ..Self::default() }
    }

    pub(super) fn begin(&mut self, role: &Role, host: &str) {
        self.started.insert(mark(role, host));
    }

    pub(super) fn end(&mut self, role: &Role, host: &str) {
        self.ended.insert(mark(role, host));
    }

    /// Returns the hosts that have not completed the role.
    pub(super) fn without_completed(&self, role: &Role, mut hosts: Vec<String>) -> Vec<String> {
        hosts.retain(|host| !self.completed.contains(&mark(role, host)));
        hosts
    }

    /// Lets hosts that have left the role run it again.
    pub(super) fn enter(&mut self, role: &Role) {
        self.ended.retain(|(identity, _)| *identity != role.identity);
    }

    /// Marks a role as completed on a host, if the host has run one of its tasks.
    pub(super) fn complete(&mut self, role: &Role, host: &str) {
        let mark = mark(role, host);
        if self.started.contains(&mark) {
            self.completed.insert(mark);
        }
    }

    pub(super) fn has_ended(&self, host: &str, role: Option<&Role>) -> bool {
        role.is_some_and(|role| self.ended.contains(&mark(role, host)))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn role_is_completed_only_where_a_task_has_run() {
        let role = Role {
            body: Arc::default(),
            parents: Vec::new(),
            includers: Vec::new(),
            dependencies: Vec::new(),
            public: false,
            allow_duplicates: false,
            from_include: false,
            identity: "web".to_owned(),
        };
        let mut roles = Roles::default();
        roles.begin(&role, "a");
        roles.complete(&role, "a");
        roles.complete(&role, "b");
        let hosts = ["a", "b"].map(str::to_owned).to_vec();
        assert_eq!(roles.without_completed(&role, hosts), ["b"]);
        roles.end(&role, "b");
        assert!(roles.has_ended("b", Some(&role)));
        roles.enter(&role);
        assert!(!roles.has_ended("b", Some(&role)));
    }
}
