//! State shared by all actions of a run.

use std::collections::HashMap;
use std::sync::Arc;
use std::sync::atomic::AtomicBool;

use tokio::sync::Mutex;

use super::control_planes::SilentHosts;
use super::decrypted_copy;
use super::lock::{self, Guard};
use super::node_names::KnownNames;
use super::node_test::SurroundingsReader;
use super::undo::Undo;
use super::{Failure, Remote};
use crate::events::{Event, Events};
use crate::kubernetes::Api;
use crate::kubernetes::drain::handover::Turns;
use crate::template::Value;
use crate::transport::{Become, Pool};

/// State and services that a run provides to its actions.
pub(crate) struct Session {
    pub pool: Arc<Pool>,
    pub events: Events,
    pub hosts: Arc<dyn Hosts>,
    pub undo: Undo,
    /// Locks of clusters.
    pub guard: Guard,
    /// API clients of connected clusters, by the source of their kubeconfig.
    pub clusters: Mutex<HashMap<String, Api>>,
    pub node_names: KnownNames,
    pub silent_hosts: SilentHosts,
    /// Whether the user knows that the API is down, or expects it.
    pub is_outage_reported: Arc<AtomicBool>,
    /// Coordination of concurrent drains.
    pub turns: Arc<Turns>,
    /// Coordination of concurrent tests of nodes.
    pub surroundings: SurroundingsReader,
    /// Maximum size in bytes of files that are shown in diffs.
    pub diff_limit: u64,
    /// True if the user's own playbooks run under Ansible's name.
    pub is_ansible: bool,
}

/// Access to the other hosts of the inventory.
pub(crate) trait Hosts: Send + Sync {
    /// Returns the connection to a host, with the privileges that its variables define, or else the inherited ones.
    fn remote(&self, host: &str, inherited: Option<&Become>) -> Result<Remote, Failure>;
    /// Returns the hosts of a group in the order of the inventory; empty if there is no such group.
    fn group(&self, name: &str) -> Vec<String>;
    /// Returns the hosts that a pattern selects in the whole inventory.
    fn matching(&self, pattern: &str) -> Result<Vec<String>, Failure>;
    /// Returns those of these hosts that `--limit` selects.
    fn within_limit(&self, hosts: Vec<String>) -> Vec<String>;
    /// Returns a variable of a host, with its templates rendered.
    fn variable(&self, host: &str, name: &str) -> Option<Value>;
}

/// The hosts of a cluster, by their role.
#[derive(Clone, Debug, Default)]
pub(crate) struct Roles {
    pub control_planes: Vec<String>,
    /// Without the control plane nodes, which are often in both groups.
    pub workers: Vec<String>,
}

impl Roles {
    pub(crate) fn new(control_planes: Vec<String>, mut workers: Vec<String>) -> Self {
        workers.retain(|host| !control_planes.contains(host));
        Self { control_planes, workers }
    }
}

impl Session {
    /// Returns the hosts in the groups with these names.
    pub(crate) fn roles(&self, control_planes: &str, workers: &str) -> Roles {
        Roles::new(self.hosts.group(control_planes), self.hosts.group(workers))
    }

    pub(crate) fn new(
        pool: Arc<Pool>,
        events: Events,
        hosts: Arc<dyn Hosts>,
        run: lock::GuardedRun,
        diff_limit: u64,
        is_ansible: bool,
    ) -> Self {
        if let Err(error) = decrypted_copy::delete_abandoned() {
            let text = format!("cannot delete the decrypted backup of an earlier run: {error}");
            events.emit(Event::Warning { text });
        }
        let (guard, undo, clusters) = (Guard::new(run), Undo::default(), Mutex::default());
        Self {
            pool,
            events,
            hosts,
            undo,
            guard,
            clusters,
            node_names: KnownNames::default(),
            silent_hosts: SilentHosts::default(),
            is_outage_reported: Arc::default(),
            turns: Arc::default(),
            surroundings: SurroundingsReader::default(),
            diff_limit,
            is_ansible,
        }
    }
}
