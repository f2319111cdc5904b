//! Scripted hosts, on which the built-in playbooks run. They have versions instead of packages and
//! files, and report them to the API as kubelets and static pods would.

mod agent;
mod faults;
mod kube_proxy;
mod lock_files;
mod modules;
mod objects;
mod pause;
mod proxies;
mod restore;
mod states;
mod system;

use std::collections::{BTreeMap, BTreeSet};
use std::fs;
use std::os::unix::fs::PermissionsExt;
use std::sync::{Arc, Mutex, MutexGuard};
use std::thread;
use std::time::Duration;

use kup_host::agent::protocol::Request;
use kup_host::module_utils::{Failure, Reply};
use serde_json::json;

pub(crate) use self::faults::Fault;
use self::modules::Files;
use self::objects::Objects;
pub(crate) use self::pause::Moment;
use self::pause::Pause;
use self::proxies::Proxies;
pub(crate) use self::proxies::Restart;
use self::restore::Member;
use self::states::States;
use self::system::System;
use super::Cluster;
use super::nodes::is_control_plane;
use crate::support::test::{Test, UNREACHABLE};
use crate::support::versions::{minor, new, old};

/// The hosts of a cluster.
#[derive(Clone)]
pub(crate) struct Hosts {
    script: Arc<Mutex<Script>>,
    pause: Arc<Pause>,
    names: Vec<String>,
    port: u16,
}

/// Tells from the state of all hosts whether the pods of one reach nothing.
type NetworkFault = fn(&str, &BTreeMap<String, Host>) -> bool;

struct Script {
    hosts: BTreeMap<String, Host>,
    /// Versions in the package repositories.
    offered: Vec<String>,
    calls: Vec<Call>,
    states: BTreeMap<String, States>,
    /// The call that fails, until it has.
    fault: Option<Call>,
    /// The call with which a host loses its connection, until it is healed.
    loss: Option<Call>,
    /// Hosts that answer no call.
    cut: BTreeSet<String>,
    has_repository: bool,
    has_no_network: NetworkFault,
    /// Tells the same of the host's own network.
    has_no_services: NetworkFault,
    /// Hosts whose next streak of connections loses a packet.
    lost_packets: Vec<String>,
    /// Whether the kubelets have a name server, which a run then asks all the time.
    has_dns: bool,
    /// The module whose next call breaks the Deployment `app`.
    breaks_app: Option<&'static str>,
    /// Steps that ran without their protection, or in a wrong order.
    violations: Vec<String>,
    /// The records of the Nodes from before a restore, by host.
    rosters: BTreeMap<String, serde_json::Value>,
    proxies: Proxies,
    /// Whether kubeadm upgrades kube-proxy.
    manages_proxy: bool,
    /// Returns the time that a call takes.
    pace: fn(&Request) -> Duration,
    objects: Objects,
    files: Files,
    admin_conf: String,
}

/// The versions on a host, without `v`.
#[derive(Clone, Debug, PartialEq)]
pub(crate) struct Host {
    /// kubeadm, kubelet and kubectl.
    pub(crate) packages: BTreeMap<String, String>,
    /// The kubelet that runs.
    pub(crate) kubelet: String,
    /// Static pods of Kubernetes; only on the control plane node.
    pub(crate) components: BTreeMap<String, String>,
    /// Minor version of its package repository.
    pub(crate) repository: String,
    /// Packages of its saved states that no repository has any more.
    pub(crate) dropped_packages: Vec<String>,
    pub(crate) member: Member,
    /// End of the validity of its only certificate; `None` if it has none.
    pub(crate) certificate: Option<&'static str>,
    pub(crate) fault: Option<Fault>,
    /// A new kubelet does not start.
    pub(crate) has_broken_kubelet: bool,
    /// Nothing listens at the address in its admin.conf.
    pub(crate) has_no_api_server: bool,
    /// ID of the cluster of etcd that its member belongs to.
    pub(crate) etcd_id: &'static str,
    /// A component to which each change of settings adds a flag.
    pub(crate) reconfigured: Option<&'static str>,
    /// Set for good by a change of etcd's settings.
    has_broken_etcd: bool,
    pub(crate) system: System,
}

/// A call of a module, which is the same in each run.
#[derive(Clone, Debug, PartialEq)]
pub(crate) struct Call {
    pub(crate) host: String,
    pub(crate) module: String,
    /// Number of earlier calls of the module on the host.
    pub(crate) turn: usize,
}

impl Call {
    pub(crate) fn first(host: &str, module: &str) -> Self {
        Self { host: host.to_owned(), module: module.to_owned(), turn: 0 }
    }
}

impl Host {
    fn new(name: &str, version: &str) -> Self {
        let with_version = |name: &&str| ((*name).to_owned(), version.to_owned());
        let components = kup_node::layout::COMPONENTS.iter().filter(|_| is_control_plane(name));
        Self {
            packages: ["kubeadm", "kubelet", "kubectl"].iter().map(with_version).collect(),
            kubelet: version.to_owned(),
            components: components.map(with_version).collect(),
            repository: minor(version).to_owned(),
            member: Member::default(),
            certificate: Some("2999-01-01T00:00:00Z"),
            fault: None,
            has_no_api_server: false,
            dropped_packages: Vec::new(),
            has_broken_kubelet: false,
            etcd_id: "first",
            reconfigured: None,
            has_broken_etcd: false,
            system: System::default(),
        }
    }
}

/// Returns a version without its `v`.
pub(crate) fn number(version: &str) -> &str {
    version.trim_start_matches('v')
}

impl Cluster {
    /// Starts a cluster with these nodes, and their hosts.
    pub(crate) fn with_hosts(nodes: &[&str]) -> (Self, Hosts) {
        let cluster =
            Self::with_nodes(&nodes.iter().map(|name| (*name).to_owned()).collect::<Vec<_>>());
        let hosts = cluster.hosts();
        (cluster, hosts)
    }

    /// Starts scripted hosts with the old version, and creates the objects of kubeadm.
    pub(crate) fn hosts(&self) -> Hosts {
        let script = Arc::new(Mutex::new(Script {
            hosts: BTreeMap::new(),
            offered: vec![number(new()).to_owned()],
            calls: Vec::new(),
            states: BTreeMap::new(),
            fault: None,
            loss: None,
            cut: BTreeSet::new(),
            has_repository: true,
            breaks_app: None,
            has_no_network: |_, _| false,
            has_no_services: |_, _| false,
            lost_packets: Vec::new(),
            has_dns: false,
            violations: Vec::new(),
            rosters: BTreeMap::new(),
            proxies: Proxies::default(),
            manages_proxy: false,
            pace: |_| Duration::ZERO,
            objects: Objects::create(self),
            files: Files::create(self.control_plane.scratch()),
            admin_conf: self.control_plane.kubeconfig.clone(),
        }));
        let pause = Arc::new(Pause::default());
        let shared = (script.clone(), pause.clone());
        let port = agent::serve(move |host, request| {
            shared.1.admit(host, &request.module);

            // Other hosts answer during these waits.
            let pace = lock(&shared.0).pace;
            thread::sleep(pace(request));
            if kube_proxy::awaits_rollout(request) {
                let objects = lock(&shared.0).objects.clone();
                objects.release_proxy();
            }
            lock(&shared.0).answer(host, request)
        });

        let hosts = Hosts { script, pause, names: self.nodes.clone(), port };
        hosts.reset();
        hosts
    }
}

fn lock(script: &Mutex<Script>) -> MutexGuard<'_, Script> {
    script.lock().expect("a scripted host has panicked")
}

impl Hosts {
    /// Returns a new user whose inventory has these hosts.
    pub(crate) fn user(&self, cluster: &Cluster) -> Test {
        let user = cluster.user().file("sudo", agent::SUDO);
        let sudo = user.path("sudo");
        fs::set_permissions(&sudo, fs::Permissions::from_mode(0o755))
            .expect("cannot change a mode");

        let line = |name: &String| match self.host(name).fault {
            Some(Fault::Off) => format!("{name} ansible_connection=ssh {UNREACHABLE}\n"),
            _ => format!("{name} ansible_become_flags='{name} {}'\n", self.port),
        };
        let group = |of_planes: bool| -> String {
            self.names.iter().filter(|name| is_control_plane(name) == of_planes).map(line).collect()
        };
        let (planes, workers) = (group(true), group(false));
        let inventory = format!(
            "[kube_control_plane]\n{planes}[kube_node]\n{workers}\
             [all:vars]\nansible_connection=local\nverify_settle=0\nansible_become_exe={}\n",
            sudo.display()
        );
        user.file("inventory", inventory).current_dir(user.directory())
    }

    /// Returns the command of a user for whom only `$KUBECONFIG` names the cluster.
    pub(crate) fn without_inventory(&self, user: &Test) -> Test {
        let settings = json!({
            "ansible_connection": "local", "verify_settle": 0, "ansible_become_exe": user.path("sudo"),
            "ansible_become_flags": format!("{{{{ inventory_hostname }}}} {}", self.port),
        });
        user.file("group_vars/all.yml", settings.to_string())
            .env("ANSIBLE_INVENTORY", "")
            .env("KUBECONFIG", user.path("kubeconfig"))
    }

    /// Gives all hosts the old version again, and forgets their calls.
    pub(crate) fn reset(&self) {
        let mut script = lock(&self.script);
        script.calls.clear();
        script.objects.set_configured_version(number(old()));
        for name in &self.names {
            script.states.insert(name.clone(), States::default());
            script.set(name, Host::new(name, number(old())));
        }
    }

    /// Changes a host, as a person would.
    pub(crate) fn change(&self, name: &str, change: impl FnOnce(&mut Host)) {
        let mut script = lock(&self.script);
        let mut host = script.hosts[name].clone();
        change(&mut host);
        script.set(name, host);
    }

    pub(crate) fn host(&self, name: &str) -> Host {
        lock(&self.script).hosts[name].clone()
    }

    /// Writes a version to kubeadm's configuration.
    pub(crate) fn configure(&self, version: &str) {
        lock(&self.script).objects.set_configured_version(number(version));
    }

    /// Adds a version to the package repositories.
    pub(crate) fn offer(&self, version: &str) {
        lock(&self.script).offered.push(version.to_owned());
    }

    /// Lets calls take time, for a benchmark.
    pub(crate) fn set_pace(&self, pace: fn(&Request) -> Duration) {
        lock(&self.script).pace = pace;
    }

    /// Lets a call fail once.
    pub(crate) fn fail(&self, call: Call) {
        lock(&self.script).fault = Some(call);
    }

    /// Disconnects a host at its next call of a module. That call has no effect, and neither have the later ones.
    pub(crate) fn cut_at(&self, host: &str, module: &str) {
        let mut script = lock(&self.script);
        script.loss = Some(script.next_call(host, module));
    }

    /// Disconnects a host from now on, or connects it again.
    pub(crate) fn set_cut(&self, host: &str, is_cut: bool) {
        let cut = &mut lock(&self.script).cut;
        cut.retain(|other| other != host);
        cut.extend(is_cut.then(|| host.to_owned()));
    }

    /// Lets all downloads of packages fail, or succeed again.
    pub(crate) fn set_repository(&self, exists: bool) {
        lock(&self.script).has_repository = exists;
    }

    /// Lets the Deployment `app` lose its pods at the next call of a module.
    pub(crate) fn break_app_at(&self, module: &'static str) {
        lock(&self.script).breaks_app = Some(module);
    }

    pub(crate) fn heal(&self) {
        lock(&self.script).loss = None;
    }

    /// Lets the connections and lookups of pods fail on some hosts.
    pub(crate) fn cut_pods(&self, when: NetworkFault) {
        lock(&self.script).has_no_network = when;
    }

    /// Lets the connections and lookups of some hosts themselves fail.
    pub(crate) fn cut_services(&self, when: NetworkFault) {
        lock(&self.script).has_no_services = when;
    }

    pub(crate) fn lose_packet(&self, host: &str) {
        lock(&self.script).lost_packets.push(host.to_owned());
    }

    pub(crate) fn enable_dns(&self) {
        lock(&self.script).has_dns = true;
    }

    /// Returns whether the call of [`Self::fail`] has failed, and cancels it otherwise.
    pub(crate) fn has_failed(&self) -> bool {
        lock(&self.script).fault.take().is_none()
    }

    pub(crate) fn calls(&self) -> Vec<Call> {
        lock(&self.script).calls.clone()
    }

    /// Returns the hosts on which a module has run, in order.
    pub(crate) fn callers(&self, module: &str) -> Vec<String> {
        self.calls()
            .into_iter()
            .filter(|call| call.module == module)
            .map(|call| call.host)
            .collect()
    }

    pub(crate) fn is_upgraded(&self) -> bool {
        self.has_version(new())
    }

    pub(crate) fn has_version(&self, version: &str) -> bool {
        self.with_other_version(version).is_empty()
    }

    /// Checks that all hosts have a version in their packages, repositories and processes, and that each step was safe.
    #[track_caller]
    pub(crate) fn assert_version(&self, version: &str) {
        assert_eq!(self.with_other_version(version), []);
        assert_eq!(lock(&self.script).objects.configured_version(), number(version));
        assert_eq!(self.take_violations(), [""; 0]);
    }

    fn with_other_version(&self, version: &str) -> Vec<(String, Host)> {
        let hosts = lock(&self.script).hosts.clone().into_iter();
        let differs = |(name, host): &(String, Host)| {
            let member = Member { restored: host.member.restored.clone(), ..Member::default() };
            *host
                != Host { member, system: host.system.clone(), ..Host::new(name, number(version)) }
        };
        hosts.filter(differs).collect()
    }

    /// Returns the versions of the kubelets, with `v`.
    pub(crate) fn kubelets(&self) -> Vec<String> {
        self.names.iter().map(|name| format!("v{}", self.host(name).kubelet)).collect()
    }

    /// Returns the steps that have run on a host without a backup or a drain, or in a wrong order, and forgets them.
    pub(crate) fn take_violations(&self) -> Vec<String> {
        std::mem::take(&mut lock(&self.script).violations)
    }
}

impl Script {
    fn set(&mut self, name: &str, host: Host) {
        if self.hosts.get(name) != Some(&host) {
            self.objects.report(name, &host);
            self.hosts.insert(name.to_owned(), host);
        }
    }

    fn next_call(&self, host: &str, module: &str) -> Call {
        let earlier = self.calls.iter().filter(|call| call.host == host && call.module == module);
        Call { turn: earlier.count(), ..Call::first(host, module) }
    }

    /// Returns the reply to a request, or `None` if the host has no connection.
    fn answer(&mut self, name: &str, request: &Request) -> Option<Reply> {
        let call = self.next_call(name, &request.module);
        self.calls.push(call.clone());
        let is_lost = |loss: &Call| loss.host == name && self.calls.contains(loss);
        if self.cut.contains(name) || self.loss.as_ref().is_some_and(is_lost) {
            return None;
        }
        if self.fault.take_if(|fault| *fault == call).is_some() {
            return Some(Err(Failure::new("the scripted fault")));
        }
        if self.breaks_app.take_if(|module| *module == call.module).is_some() {
            self.objects.break_app();
        }
        if let Err(problem) = check_arguments(request) {
            // The task may ignore failures.
            self.violations.push(format!("{name}: {problem}"));
            return Some(Err(Failure::new(problem)));
        }

        let mut host = self.hosts[name].clone();
        let states = self.states.clone();
        let reply = self.run(name, &mut host, request);
        if request.check {
            self.states = states;
        } else {
            self.set(name, host);
        }
        Some(reply)
    }
}

/// Parses the arguments as the real module does.
fn check_arguments(request: &Request) -> Result<(), String> {
    let name = &request.module;
    let module = kup_node::HOST_MODULES
        .find(name)
        .ok_or_else(|| format!("the agent has no module {name}"))?;
    (module.validate)(request.arguments.clone().into())
        .map_err(|error| format!("wrong arguments for {name}: {error}"))
}
