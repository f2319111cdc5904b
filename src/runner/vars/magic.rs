//! Magic variables, which Ansible sets itself. Only local variables, such as the item of a loop,
//! take precedence over them.

use std::sync::Arc;

use indexmap::IndexSet;

use super::manager::NO_HOST;
use super::scope::TaskScope;
use super::{ConnectionVars, HostList, Manager, STATE, TaskLayers};
use crate::inventory::{self, short_name};
use crate::template::{Scope, Value, Variable, Version};
use kup_host::modules::setup::FACT_PREFIX;

/// Values that apply to the whole run.
#[derive(Clone, Debug, Default)]
pub struct RunVars {
    pub cluster_source: Option<&'static dyn inventory::ClusterSource>,
    pub declarations: Option<fn() -> &'static super::Declarations>,
    pub check: bool,
    pub diff: bool,
    pub forks: usize,
    pub verbosity: u8,
    pub run_tags: Vec<String>,
    pub skip_tags: Vec<String>,
    pub limit: Option<String>,
    pub inventory_sources: Vec<String>,
    pub connection: ConnectionVars,
    /// Defines each fact as a variable with the prefix `ansible_`.
    pub inject_facts: bool,
    /// Merges dictionaries that are defined at several levels instead of replacing them.
    pub merge_hashes: bool,
    /// Path of the `ansible.cfg` in use.
    pub config_file: Option<String>,
    pub repeated_options: String,
    /// Current directory, if the run's playbook is built in.
    pub own_directory: Option<String>,
}

/// Values that apply to a play's batch of hosts.
#[derive(Clone, Debug, Default)]
pub struct BatchVars {
    /// False in `hostvars`, which has no access to the variables of the play.
    pub of_play: bool,
    pub play_name: String,
    pub playbook_dir: String,
    /// All hosts of the play.
    pub play_hosts_all: HostList,
    /// The same hosts in the order of their batches, to which the keyword `order` applies.
    pub run_order: HostList,
    /// The hosts of the play that have not failed.
    pub play_hosts: HostList,
    /// The hosts of this batch.
    pub batch: HostList,
    /// Roles of the play, without their dependencies.
    pub role_names: Vec<String>,
    pub dependent_role_names: Vec<String>,
}

const NAMES: &[&str] = &[
    "inventory_hostname",
    "inventory_hostname_short",
    "group_names",
    "groups",
    "hostvars",
    "vars",
    "ansible_facts",
    "ansible_play_name",
    "ansible_play_hosts_all",
    "ansible_play_hosts",
    "play_hosts",
    "ansible_play_batch",
    "ansible_check_mode",
    "ansible_diff_mode",
    "ansible_forks",
    "ansible_verbosity",
    "ansible_run_tags",
    "ansible_skip_tags",
    "ansible_limit",
    "ansible_version",
    "ansible_playbook_python",
    "ansible_inventory_sources",
    "ansible_config_file",
    "inventory_dir",
    "inventory_file",
    "playbook_dir",
    "role_name",
    "role_path",
    "ansible_collection_name",
    "ansible_role_name",
    "ansible_parent_role_names",
    "ansible_parent_role_paths",
    "role_names",
    "ansible_role_names",
    "ansible_play_role_names",
    "ansible_dependent_role_names",
    "ansible_search_path",
];

pub(super) fn names() -> impl Iterator<Item = String> {
    NAMES.iter().map(|name| (*name).to_owned())
}

/// Returns whether the program itself may define a variable: a magic one, a fact, or one of a
/// connection or a failure.
pub fn is_magic(name: &str) -> bool {
    NAMES.contains(&name)
        || ["omit", "environment"].contains(&name)
        || name.starts_with(FACT_PREFIX)
        || name.starts_with("kup_play_")
}

/// Returns whether a magic variable describes the play.
fn is_of_play(name: &str) -> bool {
    matches!(
        name,
        "ansible_play_name"
            | "ansible_play_hosts_all"
            | "ansible_play_hosts"
            | "play_hosts"
            | "ansible_play_batch"
            | "role_names"
            | "ansible_play_role_names"
            | "ansible_dependent_role_names"
            | "ansible_role_names"
    )
}

/// Returns the value of a magic variable in `scope`.
pub(super) fn lookup(scope: &TaskScope, name: &str) -> Option<Value> {
    let manager = scope.manager();
    let run = manager.run();
    let batch = scope.batch();
    let host = scope.host();
    Some(match name {
        "inventory_hostname"
        | "inventory_hostname_short"
        | "group_names"
        | "ansible_facts"
        | "inventory_dir"
        | "inventory_file"
            if host == NO_HOST =>
        {
            return None;
        }
        "inventory_hostname" => Value::from(host),
        "inventory_hostname_short" => Value::from(short_name(host)),
        "group_names" => list(&manager.inventory().group_names(host)),
        "groups" => manager.groups(),
        "hostvars" => {
            Value::from_object(HostVars { manager: manager.clone(), batch: batch.clone() })
        }
        "vars" => lazy(manager, scope.clone()),
        "ansible_facts" => facts(manager, host),
        name if !batch.of_play && is_of_play(name) => return None,
        "ansible_play_name" => Value::from(batch.play_name.clone()),
        "ansible_play_hosts_all" => batch.play_hosts_all.value(),
        "ansible_play_hosts" => batch.play_hosts.value(),
        "ansible_play_batch" | "play_hosts" => batch.batch.value(),
        "playbook_dir" => Value::from(batch.playbook_dir.clone()),
        "ansible_check_mode" => Value::from(run.check),
        "ansible_diff_mode" => Value::from(run.diff),
        "ansible_forks" => Value::from(run.forks),
        "ansible_verbosity" => Value::from(run.verbosity),
        "ansible_run_tags" => list(&run.run_tags),
        "ansible_skip_tags" => list(&run.skip_tags),
        "ansible_limit" => Value::from(run.limit.clone()?),
        "ansible_config_file" => run.config_file.clone().map_or(Value::from(()), Value::from),
        "ansible_version" => version(manager.templar().settings().dialect().reported),
        // Inventories use it as the interpreter of local hosts. kup-play does not run it.
        "ansible_playbook_python" => Value::from("/usr/bin/python3"),
        "ansible_inventory_sources" => list(&run.inventory_sources),
        "inventory_dir" => Value::from(manager.inventory().source_dir(host)?),
        "inventory_file" => Value::from(manager.inventory().source_file(host)?),
        // Not in NAMES, because Ansible has no such variables.
        STATE => manager.state()?.value(scope),
        "kup_play_run_order" => batch.run_order.value(),
        "kup_play_dir" => {
            Value::from(run.own_directory.as_deref().unwrap_or(top_of_copy(&batch.playbook_dir)))
        }
        "kup_play_defaults" => scope.unset_settings().into_iter().map(Value::from).collect(),
        "kup_play_options" => Value::from(run.repeated_options.trim_start()),
        "kup_play_cluster" => cluster_name(scope).unwrap_or_else(|| Value::from("")),
        "ansible_search_path" => {
            let search = scope.place().search.iter();
            search.map(|path| Value::from(path.display().to_string())).collect()
        }
        "role_names" | "ansible_play_role_names" => list(&batch.role_names),
        "ansible_dependent_role_names" => list(&batch.dependent_role_names),
        "ansible_role_names" => {
            let all = batch.role_names.iter().chain(&batch.dependent_role_names);
            let names: IndexSet<&String> = all.collect();
            names.into_iter().map(|name| Value::from(name.as_str())).collect()
        }
        _ => return role_variable(scope, name),
    })
}

/// Returns the directory with a copy of the playbooks, also for a play in `procedures/NAME`.
fn top_of_copy(playbook_dir: &str) -> &str {
    let procedure =
        playbook_dir.rsplit_once("/procedures/").filter(|(_, name)| !name.contains('/'));
    procedure.map_or(playbook_dir, |(top, _)| top)
}

/// Returns the name of the cluster: the variable `cluster_name`, or else what its inventory is called.
fn cluster_name(scope: &TaskScope) -> Option<Value> {
    let set = lazy(scope.manager(), scope.clone()).get_attr("cluster_name").ok();
    let set = set.filter(|name| name.as_str().is_some_and(|name| !name.trim().is_empty()));
    let run = scope.manager().run();
    let of_inventory = || run.cluster_source?.name(&run.inventory_sources);
    match set {
        // For Kubespray, the variable is the DNS domain, which most clusters share.
        Some(set) if set.as_str() == Some("cluster.local") => {
            Some(of_inventory().map_or(set, |name| format!("{name} (cluster.local)").into()))
        }
        set => set.or_else(|| of_inventory().map(Value::from)),
    }
}

/// Returns the value of a variable that only exists in the tasks of a role.
fn role_variable(scope: &TaskScope, name: &str) -> Option<Value> {
    let role = scope.place().role.as_ref()?;
    Some(match name {
        // `role_name` of a collection's role is the last part of its full name.
        "role_name" => Value::from(in_collection(&role.body.name).1),
        "ansible_collection_name" => {
            in_collection(&role.body.name).0.map_or(().into(), Value::from)
        }
        "ansible_role_name" => Value::from(role.body.name.as_str()),
        "role_path" => Value::from(role.body.path.display().to_string()),
        "ansible_parent_role_names" if !role.includers.is_empty() => {
            role.includers.iter().rev().map(|parent| Value::from(parent.name.as_str())).collect()
        }
        "ansible_parent_role_paths" if !role.includers.is_empty() => {
            let paths = role.includers.iter().rev().map(|parent| parent.path.display().to_string());
            paths.map(Value::from).collect()
        }
        _ => return None,
    })
}

/// Splits the name of a role into its collection, if it has one, and its short name.
fn in_collection(name: &str) -> (Option<&str>, &str) {
    let is_word = |part: &str| {
        !part.is_empty() && part.chars().all(|c| c.is_ascii_alphanumeric() || c == '_')
    };
    let dots: Vec<usize> = name.match_indices('.').map(|(at, _)| at).collect();
    match (dots.get(1), dots.last()) {
        (Some(second), Some(last)) if name.split('.').all(is_word) => {
            (name.get(..*second), name.get(last + 1..).unwrap_or_default())
        }
        _ => (None, name),
    }
}

/// Wraps a scope in a value that renders variables on access.
pub(crate) fn lazy(manager: &Manager, scope: TaskScope) -> Value {
    let scope: Arc<dyn Scope> = Arc::new(scope);
    manager.templar().lazy(&scope)
}

fn list(items: &[String]) -> Value {
    items.iter().map(|item| Value::from(item.as_str())).collect()
}

/// Returns the facts without their prefix, which only the injected variables have.
fn facts(manager: &Manager, host: &str) -> Value {
    let facts = manager.facts(host);
    Value::from_pairs(facts.iter().filter_map(|(name, fact)| {
        let Variable::Data(value) = fact else {
            return None;
        };
        let name = match name.as_str() {
            // The only fact that keeps its prefix.
            "ansible_local" => "ansible_local",
            name => name.strip_prefix(FACT_PREFIX).unwrap_or(name),
        };
        Some((name.to_owned(), value.clone()))
    }))
}

/// Returns the emulated version of ansible-core. Playbooks check it.
fn version(reported: Option<Version>) -> Value {
    // The patch versions that the results were compared with.
    let (minor, revision) = if reported == Some(Version::V2_19) { (19, 15) } else { (18, 20) };
    let full = format!("2.{minor}.{revision}");
    minijinja::context! {
        full => full.clone(), major => 2, minor => minor, revision => revision, string => full,
    }
}

/// The variable `hostvars`: the variables of every host, rendered on access.
#[derive(Debug)]
struct HostVars {
    manager: Arc<Manager>,
    /// Variables of other hosts can use those of the play, such as `ansible_play_hosts_all`.
    batch: Arc<BatchVars>,
}

impl minijinja::value::Object for HostVars {
    fn get_value(self: &Arc<Self>, key: &Value) -> Option<Value> {
        let host = key.as_str().filter(|host| self.manager.inventory().contains_host(host))?;
        let scope = self.manager.task_scope(host, &self.batch, &TaskLayers::default());
        let scope: Arc<dyn Scope> = Arc::new(scope);
        Some(self.manager.templar().lazy_hiding(&scope, is_of_play))
    }

    fn enumerate(self: &Arc<Self>) -> minijinja::value::Enumerator {
        let hosts = self.manager.inventory().host_names();
        minijinja::value::Enumerator::Values(hosts.into_iter().map(Value::from).collect())
    }

    fn enumerator_len(self: &Arc<Self>) -> Option<usize> {
        Some(self.manager.inventory().count_hosts())
    }
}
