//! Pool of all connections of a run.

use std::collections::{HashMap, HashSet};
use std::hash::Hash;
use std::io;
use std::path::PathBuf;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::Instant;

use kup_host::system;
use tokio::sync::OnceCell;
use tokio::task::JoinSet;

use super::agent::Agent;
use super::bootstrap::{self, Started, cannot_read};
use super::channel::Link;
use super::connection_usage::ConnectionUsage;
use super::payload::{self, Payload};
use super::raw::{self, RawOutput};
use super::runtime_directory::RuntimeDirectory;
use super::ssh::{Master, unreachable};
use super::{Become, ConnectionError, ConnectionKind, Endpoint};
use crate::events::{Event, Events};

/// Settings shared by all connections.
#[derive(Clone, Debug, Default)]
pub struct Settings {
    /// Executable of the agent for hosts with the controller's architecture; defaults to this
    /// program. Executables for other architectures are next to it, named `kup-play-ARCH` (as
    /// printed by `uname -m`).
    pub executable: Option<PathBuf>,

    /// Cache directory for the compressed agent; defaults to the user's cache directory.
    pub cache: Option<PathBuf>,
    /// Line about the run for the log of each host.
    pub log_line: Option<String>,
    /// Receives a line for each agent that is started, for `-vvv`.
    pub events: Option<Events>,
}

/// Describes how an agent is started. The options of ssh are left out, because a proxy's command can contain secrets.
fn start_line(endpoint: &Endpoint, target: Option<&Become>) -> String {
    let mut line = "EXEC the agent".to_owned();
    if endpoint.connection == ConnectionKind::Ssh {
        line.push_str(" over ssh");
        line.extend(endpoint.user.iter().map(|user| format!(" as {user}")));
        line.extend(endpoint.port.map(|port| format!(" on port {port}")));
    }
    line.extend(
        target.map(|target| {
            format!(", as {} with {}", target.user, super::privilege::program(target))
        }),
    );
    line
}

/// Connections of a run. They are opened on first use, shared, and kept until there are too many
/// ([`Pool::keep_at_most`]) or until [`Pool::close`]. When a connection is lost, its current users
/// receive an error, and the next use opens a new one.
#[derive(Debug)]
pub struct Pool {
    settings: Settings,
    masters: Slots<Endpoint, Master>,
    agents: Slots<(Endpoint, Option<Become>), Agent>,
    payloads: Mutex<HashMap<String, Arc<OnceCell<Payload>>>>,
    /// Directory for control sockets; each master also holds it, so that it outlives them.
    runtime: Mutex<Option<Arc<RuntimeDirectory>>>,
    connection_usage: Mutex<ConnectionUsage>,
    /// Hosts whose log has a line about the run, by address and port; this machine is empty.
    logged: Mutex<HashSet<String>>,
    /// Connections that are being closed.
    closing: Mutex<JoinSet<()>>,
}

impl Pool {
    /// Creates an empty pool.
    pub fn new(settings: Settings) -> Self {
        Self {
            settings,
            masters: Slots::default(),
            agents: Slots::default(),
            payloads: Mutex::default(),
            runtime: Mutex::default(),
            connection_usage: Mutex::default(),
            logged: Mutex::default(),
            closing: Mutex::default(),
        }
    }

    /// Limits the number of open connections. When a new connection exceeds the limit, the least
    /// recently used one is closed, unless it is in use or carries a tunnel.
    pub fn keep_at_most(&self, connections: usize) {
        lock(&self.connection_usage).limit(connections);
    }

    /// Returns the agent on a host for a user. Concurrent callers share the same attempt to start
    /// it, and the same error.
    pub async fn agent(
        &self,
        endpoint: &Endpoint,
        target: Option<&Become>,
    ) -> Result<Arc<Agent>, ConnectionError> {
        self.make_room(endpoint);
        let key = (endpoint.clone(), target.cloned());
        let is_dead = async |agent: &Agent| agent.is_dead();
        self.agents.get(&key, is_dead, || self.start_logged_agent(endpoint, target)).await
    }

    /// Runs a command line in the user's login shell, without the agent.
    pub async fn raw(
        &self,
        endpoint: &Endpoint,
        target: Option<&Become>,
        command: &str,
        stdin: &[u8],
    ) -> Result<RawOutput, ConnectionError> {
        self.make_room(endpoint);
        raw::run(&self.link(endpoint).await?, target, command, stdin).await
    }

    /// Forwards a local port to an address as seen from the host, until the pool is closed; returns the local host and port.
    /// If sshd refuses that, the agent of `target` carries the connections.
    pub async fn forward(
        &self,
        endpoint: &Endpoint,
        target: Option<&Become>,
        host: &str,
        port: u16,
    ) -> Result<(String, u16), ConnectionError> {
        let Link::Ssh(master) = self.link(endpoint).await? else {
            return Ok((host.to_owned(), port));
        };
        let local = match master.forward_port(host, port).await? {
            Some(local) => local,
            None => self.agent(endpoint, target).await?.forward(host, port).await?,
        };
        Ok(("127.0.0.1".to_owned(), local))
    }

    /// Returns a directory of this run that other users cannot access. It is deleted with the pool, or by the next run.
    pub fn private_directory(&self) -> io::Result<Arc<RuntimeDirectory>> {
        self.runtime_directory()
    }

    /// Closes all connections to a host, so that the next use reconnects (`meta: reset_connection`,
    /// reboots).
    pub async fn reset(&self, endpoint: &Endpoint) {
        let agents = self.agents.take(|(other, _)| other == endpoint).await;
        futures::future::join_all(agents.iter().map(|agent| agent.close())).await;
        drop(agents);
        self.masters.take(|other| other == endpoint).await;
        lock(&self.connection_usage).forget(endpoint);
    }

    /// Stops the agents that run on a host as this privilege escalation user.
    pub async fn stop_agents(&self, endpoint: &Endpoint, user: &str) {
        let is_theirs =
            |target: &Option<Become>| target.as_ref().is_some_and(|target| target.user == user);
        // This machine has agents for each working directory.
        let is_same_host = |other: &Endpoint| {
            other == endpoint
                || [other, endpoint].iter().all(|it| it.connection == ConnectionKind::Local)
        };
        let agents =
            self.agents.take(|(other, target)| is_same_host(other) && is_theirs(target)).await;
        futures::future::join_all(agents.iter().map(|agent| agent.close())).await;
    }

    /// Closes all agents and connections. The pool can be used again afterwards.
    pub async fn close(&self) {
        let agents = self.agents.take(|_| true).await;
        futures::future::join_all(agents.iter().map(|agent| agent.close())).await;
        drop(agents);
        // A master is closed when its last user drops it.
        self.masters.take(|_| true).await;
        let closing = std::mem::take(&mut *lock(&self.closing));
        closing.join_all().await;
        lock(&self.connection_usage).clear();
        lock(&self.runtime).take();
    }

    /// Records the use of a connection. If there are too many, idle ones are closed in the
    /// background.
    fn make_room(&self, endpoint: &Endpoint) {
        let (candidates, surplus) = lock(&self.connection_usage).note(endpoint);
        for old in candidates.iter().filter(|old| self.close_idle(old)).take(surplus) {
            lock(&self.connection_usage).forget(old);
        }
    }

    /// Closes a connection in the background if it is idle; returns true if it was.
    fn close_idle(&self, endpoint: &Endpoint) -> bool {
        let is_free = |master: &Arc<Master>| !master.carries_tunnels();
        let is_idle = |agent: &Arc<Agent>| Arc::strong_count(agent) == 1 && agent.is_idle();
        if !self.masters.are_all(|other| other == endpoint, is_free) {
            return false;
        }
        let Some(agents) = self.agents.take_if(|(other, _)| other == endpoint, is_idle) else {
            return false;
        };
        // A caller that has obtained the connection in the meantime keeps it until it is done.
        let masters = self.masters.take_if(|other| other == endpoint, is_free).unwrap_or_default();
        let mut closing = lock(&self.closing);
        while closing.try_join_next().is_some() {}
        closing.spawn(async move {
            futures::future::join_all(agents.iter().map(|agent| agent.close())).await;
            drop(agents);
            drop(masters);
        });
        true
    }

    /// Starts an agent. The first one on each host writes a line about the run to the host's log.
    async fn start_logged_agent(
        &self,
        endpoint: &Endpoint,
        target: Option<&Become>,
    ) -> Result<Agent, ConnectionError> {
        if let Some(events) = &self.settings.events {
            let message = start_line(endpoint, target);
            events.emit(Event::Progress { host: endpoint.address.clone(), message, verbosity: 3 });
        }
        let agent = self.start_agent(endpoint, target).await?;
        let host = match endpoint.connection {
            ConnectionKind::Local => String::new(),
            _ => format!("{} {:?}", endpoint.address, endpoint.port),
        };
        if let Some(line) = &self.settings.log_line
            && lock(&self.logged).insert(host)
        {
            agent.log(line).await;
        }
        Ok(agent)
    }

    async fn start_agent(
        &self,
        endpoint: &Endpoint,
        target: Option<&Become>,
    ) -> Result<Agent, ConnectionError> {
        let link = self.link(endpoint).await?;
        if let (Link::Local(directory), None) = (&link, target) {
            let channel = Link::program(directory, &self.executable(), "agent")?;
            return Ok(Agent::new(
                bootstrap::greet(&link, channel).await?,
                link,
                &endpoint.address,
            ));
        }
        let payload = self.payload(payload::first_guess(matches!(link, Link::Local(_)))).await?;
        match bootstrap::start(&link, target, &payload).await? {
            Started::Agent(greeted) => Ok(Agent::new(*greeted, link, &endpoint.address)),
            Started::OtherArch(arch) => {
                let payload = self.payload(&arch).await?;
                match bootstrap::start(&link, target, &payload).await? {
                    Started::Agent(greeted) => Ok(Agent::new(*greeted, link, &endpoint.address)),
                    Started::OtherArch(now) => Err(ConnectionError::Agent(format!(
                        "The host reported architecture {arch}, but then {now}"
                    ))),
                }
            }
        }
    }

    async fn link(&self, endpoint: &Endpoint) -> Result<Link, ConnectionError> {
        if let ConnectionKind::Missing(name) = endpoint.connection {
            let msg = format!("connection plugin '{name}' is not supported: use ssh or local");
            return Err(ConnectionError::Missing(msg));
        }
        if endpoint.connection == ConnectionKind::Local {
            let directory = match &endpoint.directory {
                Some(directory) => directory.clone(),
                None => std::env::current_dir().unwrap_or_else(|_| PathBuf::from("/")),
            };
            return Ok(Link::Local(directory));
        }
        let is_dead = async |master: &Master| !master.is_alive().await;
        let open = async || {
            let runtime = self.runtime_directory();
            let runtime = runtime.map_err(|e| {
                unreachable(&format!("cannot create a directory for control sockets: {e}"), "")
            })?;
            Master::open(endpoint, &self.askpass(), runtime).await
        };
        Ok(Link::Ssh(self.masters.get(endpoint, is_dead, open).await?))
    }

    /// Returns the agent for an architecture. The file is read and hashed only once.
    async fn payload(&self, arch: &str) -> Result<Payload, ConnectionError> {
        let cell = Arc::clone(lock(&self.payloads).entry(arch.to_owned()).or_default());
        let load = || async {
            let path =
                payload::program_for(self.executable(), arch).map_err(ConnectionError::Agent)?;
            let (file, arch) = (path.clone(), arch.to_owned());
            let cache = self.settings.cache.clone();
            let loading = tokio::task::spawn_blocking(move || Payload::load(&file, &arch, cache));
            let loaded = loading.await.map_err(io::Error::other).and_then(|payload| payload);
            loaded.map_err(|error| cannot_read(&path, &error))
        };
        cell.get_or_try_init(load).await.cloned()
    }

    fn executable(&self) -> PathBuf {
        self.settings.executable.clone().unwrap_or_else(system::own_program)
    }

    /// Returns a path of this program that ssh can execute.
    fn askpass(&self) -> PathBuf {
        self.settings.executable.clone().unwrap_or_else(system::own_program_for_others)
    }

    /// Returns the private runtime directory of this process. If somebody has deleted it, there is a new one.
    fn runtime_directory(&self) -> io::Result<Arc<RuntimeDirectory>> {
        let mut runtime = lock(&self.runtime);
        if let Some(directory) = runtime.as_ref().filter(|directory| directory.path().is_dir()) {
            return Ok(Arc::clone(directory));
        }
        let directory = RuntimeDirectory::create()?;
        Ok(Arc::clone(runtime.insert(Arc::new(directory))))
    }
}

/// Resources that are opened once per key.
#[derive(Debug)]
struct Slots<K, T>(Mutex<HashMap<K, Arc<Slot<T>>>>);

type Slot<T> = tokio::sync::Mutex<SlotState<T>>;

#[derive(Debug)]
struct SlotState<T> {
    open: Option<Arc<T>>,
    failed: Option<(Instant, ConnectionError)>,
}

impl<K, T> Default for Slots<K, T> {
    fn default() -> Self {
        Self(Mutex::default())
    }
}

impl<T> Default for SlotState<T> {
    fn default() -> Self {
        Self { open: None, failed: None }
    }
}

impl<K: Eq + Hash + Clone, T> Slots<K, T> {
    /// Returns the resource of a key, and opens it if there is none or it is dead.
    async fn get(
        &self,
        key: &K,
        is_dead: impl AsyncFn(&T) -> bool,
        open: impl AsyncFnOnce() -> Result<T, ConnectionError>,
    ) -> Result<Arc<T>, ConnectionError> {
        let asked = Instant::now();
        let slot = Arc::clone(lock(&self.0).entry(key.clone()).or_default());
        let mut slot = slot.lock().await;
        if let Some(there) = &slot.open
            && !is_dead(there).await
        {
            return Ok(Arc::clone(there));
        }
        slot.open = None;
        // Callers that waited for a failed attempt get its error instead of trying again.
        if let Some((when, error)) = &slot.failed
            && *when >= asked
        {
            return Err(error.clone());
        }
        match open().await {
            Ok(opened) => {
                slot.failed = None;
                Ok(Arc::clone(slot.open.insert(Arc::new(opened))))
            }
            Err(error) => {
                slot.failed = Some((Instant::now(), error.clone()));
                Err(error)
            }
        }
    }

    /// Returns true if `so` holds for all open resources with matching keys; false while one is
    /// being opened.
    fn are_all(&self, matches: impl Fn(&K) -> bool, so: impl Fn(&Arc<T>) -> bool) -> bool {
        let all = lock(&self.0);
        all.iter().filter(|(key, _)| matches(key)).all(|(_, slot)| is_free(slot, &so))
    }

    /// Removes and returns the resources with matching keys, if `so` holds for all of them and no
    /// caller is waiting for one.
    fn take_if(
        &self,
        matches: impl Fn(&K) -> bool,
        so: impl Fn(&Arc<T>) -> bool,
    ) -> Option<Vec<Arc<T>>> {
        let mut all = lock(&self.0);
        let found = all.iter().filter(|(key, _)| matches(key));
        let keys: Vec<K> = found.map(|(key, _)| key.clone()).collect();
        if !keys.iter().filter_map(|key| all.get(key)).all(|slot| is_free(slot, &so)) {
            return None;
        }
        let slots = keys.iter().filter_map(|key| all.remove(key));
        Some(slots.filter_map(|slot| slot.try_lock().ok()?.open.take()).collect())
    }

    /// Removes and returns the resources with matching keys.
    async fn take(&self, matches: impl Fn(&K) -> bool) -> Vec<Arc<T>> {
        let slots: Vec<_> = {
            let mut all = lock(&self.0);
            let keys: Vec<K> = all.keys().filter(|key| matches(key)).cloned().collect();
            keys.iter().filter_map(|key| all.remove(key)).collect()
        };
        let mut taken = Vec::new();
        for slot in slots {
            taken.extend(slot.lock().await.open.take());
        }
        taken
    }
}

/// Returns true if no caller is waiting for the slot, and `so` holds for its resource, if any.
fn is_free<T>(slot: &Arc<Slot<T>>, so: impl Fn(&Arc<T>) -> bool) -> bool {
    Arc::strong_count(slot) == 1
        && slot.try_lock().is_ok_and(|state| state.open.as_ref().is_none_or(so))
}

fn lock<T>(mutex: &Mutex<T>) -> MutexGuard<'_, T> {
    mutex.lock().unwrap_or_else(PoisonError::into_inner)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn pool_futures_are_send() {
        fn movable<T: Send>(_: T) {}
        let pool = Pool::new(Settings::default());
        let endpoint = Endpoint {
            connection: ConnectionKind::Local,
            address: "localhost".to_owned(),
            port: None,
            user: None,
            private_key: None,
            password: None,
            ssh: PathBuf::from("ssh"),
            ssh_args: Vec::new(),
            timeout: std::time::Duration::from_secs(10),
            retries: 0,
            host_key_checking: true,
            directory: None,
        };
        movable(pool.agent(&endpoint, None));
        movable(pool.raw(&endpoint, None, "true", b""));
        movable(pool.forward(&endpoint, None, "127.0.0.1", 6443));
        movable(pool.close());
    }

    #[test]
    fn lost_runtime_directory_is_replaced() {
        let pool = Pool::new(Settings::default());
        std::fs::remove_dir_all(pool.private_directory().expect("a directory").path())
            .expect("a deletion");

        assert!(pool.private_directory().expect("a directory").path().is_dir());
    }
}
