//! Variables and search paths of the hosts in a batch.

use std::path::PathBuf;
use std::sync::Arc;

use indexmap::IndexSet;

use super::batch::{Batch, Position};
use super::run::Stop;
use super::vars_files;
use crate::engine::settings::Settings;
use crate::playbook::{Play, Task};
use crate::template::Scope;
use crate::vars::{BatchVars, Layer, TaskLayers, TaskScope};

impl Batch<'_> {
    /// Returns the variables of a host for a task.
    pub(super) fn scope(&self, host: &str, task: &Task, position: &Position) -> TaskScope {
        self.scope_with(host, task, position, &self.vars())
    }

    /// Like [`Self::scope`], for many hosts: `vars` are the variables that they share.
    pub(super) fn scope_with(
        &self,
        host: &str,
        task: &Task,
        position: &Position,
        vars: &Arc<BatchVars>,
    ) -> TaskScope {
        self.run.services.manager.task_scope(host, vars, &self.task_layers(host, task, position))
    }

    /// Returns the variables of a task without those of a host.
    pub(super) fn hostless_scope(&self, task: &Task, position: &Position) -> Arc<dyn Scope> {
        // If the names of `vars_files` depend on the host, those of the first host apply.
        let first = self.hosts.names.first().map_or("", String::as_str);
        let layers = self.task_layers(first, task, position);
        Arc::new(self.run.services.manager.play_scope(&self.vars(), &layers))
    }

    /// Returns the variables that a task adds for a host.
    pub(super) fn task_layers(&self, host: &str, task: &Task, position: &Position) -> TaskLayers {
        // Variables of an include override those of the enclosing include.
        let own = task.keywords.own_vars.as_ref().filter(|_| task.is_include());
        TaskLayers {
            play: self.host_layers(host),
            task: task.keywords.vars.iter().rev().cloned().collect(),
            include: own.into_iter().chain(&position.includes).cloned().collect(),
            role: task.role.clone(),
            roles: self.roles.public.clone(),
            search: search_path(&self.run.services.settings, self.play, task),
            keywords: Some(task.keywords.clone()),
        }
    }

    pub(super) fn host_layers(&self, host: &str) -> Vec<Arc<Layer>> {
        self.layers.get(host).cloned().unwrap_or_default()
    }

    pub(super) fn vars(&self) -> Arc<BatchVars> {
        // Earlier plays and batches may have lost hosts, which have no state in this one.
        let remaining = self.run.lost().remaining(&self.active_play.hosts);
        Arc::new(BatchVars {
            of_play: true,
            play_name: self.active_play.name.clone(),
            playbook_dir: self.play.directory().display().to_string(),
            play_hosts: self.hosts.in_play(&remaining),
            play_hosts_all: self.active_play.hosts.clone(),
            run_order: self.active_play.run_order.clone(),
            batch: self.hosts.in_play(&self.batch_hosts),
            role_names: self.roles.named.iter().map(|role| role.body.name.clone()).collect(),
            dependent_role_names: self.roles.dependency_names(),
        })
    }

    /// Reads the variables of the play for these hosts. Before facts have been gathered, it leaves out files whose
    /// names need them.
    pub(super) fn read_vars_files(
        &mut self,
        hosts: Vec<String>,
        has_facts: bool,
    ) -> Result<(), Stop> {
        for host in hosts {
            let layers = self.play_layers(&host, has_facts)?;
            self.layers.insert(host, layers);
        }
        Ok(())
    }

    /// Returns the variables of the play for a host. Names in `vars_files` may be templates that
    /// use the host's variables.
    fn play_layers(&self, host: &str, has_facts: bool) -> Result<Vec<Arc<Layer>>, Stop> {
        let mut layers = vec![self.active_play.answers.clone(), self.play.vars.clone()];
        for node in &self.play.vars_files {
            let known = TaskLayers { play: layers.clone(), ..TaskLayers::default() };
            let scope = self.run.services.manager.task_scope(host, &self.vars(), &known);
            let scope: Arc<dyn Scope> = Arc::new(scope);
            let is_early = !has_facts && vars_files::may_need_facts(node);
            let directory = self.play.directory();
            if let Some(layer) =
                vars_files::read(&self.run.services, node, &directory, &scope, is_early)?
            {
                layers.insert(0, layer);
            }
        }
        Ok(layers)
    }

    /// Warns about variables of the task and its blocks that have the names of keywords. In
    /// Ansible, `tags` and `when` are not variables there.
    pub(super) fn warn_about_variables(&self, task: &Task) {
        let of_role = task.role.iter().flat_map(|role| [&role.body.given, &role.body.params]);
        let names = task.keywords.vars.iter().chain(of_role).flat_map(|layer| layer.keys());
        let names: Vec<&String> =
            names.filter(|name| !matches!(name.as_str(), "tags" | "when")).collect();
        self.run.warn_about_names(&names);
    }
}

/// Returns the directories for the files of a task: those of its role, of its own file, then of
/// the playbook.
pub(super) fn search_path(settings: &Settings, play: &Play, task: &Task) -> Vec<PathBuf> {
    let own = task.span.path().parent().map(PathBuf::from);
    let mut directories = IndexSet::new();
    directories.extend(task.role.iter().flat_map(|role| role.search_path()));
    directories.extend(own);
    directories.insert(play.directory());
    directories
        .extend(settings.overlay.iter().flat_map(|overlay| overlay.search_path(task.span.path())));
    directories.into_iter().collect()
}
