//! One look at a cluster: its Leases, its containers, the logs on each node, and each Service from each host.

use std::collections::BTreeSet;
use std::fs;
use std::path::{Path, PathBuf};
use std::process::{Command, Stdio};
use std::thread;

use jiff::Timestamp;
use serde_json::Value as Json;

use super::Damage;
use super::objects::{KINDS, Objects, Port, full_name, items, name, text, time};
use crate::harness::KUBECTL;

/// Age in seconds above which a Lease counts as not renewed. A kubelet renews it every 10 s.
const LEASE_SECONDS: i64 = 30;
/// Connections to each port from each host in one look. They end at the first failure.
const CONNECTIONS: usize = 5;
/// Time limit in seconds for all of them. The kernel repeats a lost packet after 1 s, and again after 3 s.
const CONNECTION_SECONDS: u32 = 8;

/// The hosts of a lab.
pub(super) struct Cluster {
    ssh_config: PathBuf,
    /// The hosts that run and are connected, control plane nodes first.
    hosts: Vec<Host>,
    /// Names of the other hosts.
    unavailable: BTreeSet<String>,
    /// Whether the lab has kube-proxy, or a network plugin in its place.
    has_service_proxy: bool,
}

struct Host {
    name: String,
    address: String,
}

#[derive(Default)]
pub(super) struct Look {
    pub symptoms: Vec<Symptom>,
    pub exits: Vec<Exit>,
    /// Number of connections that were answered.
    pub connections: usize,
}

/// Damage that one look has seen.
pub(super) struct Symptom {
    pub damage: Damage,
    pub evidence: String,
}

/// An exit of a container that should keep running.
pub(super) struct Exit {
    /// `NAMESPACE/NAME`.
    pub pod: String,
    pub container: String,
    pub time: Timestamp,
}

impl Cluster {
    /// Reads the files of the lab in this directory.
    pub(super) fn new(directory: &Path, unavailable: BTreeSet<String>) -> Self {
        let read = |file| fs::read_to_string(directory.join(file)).expect("cannot read the lab");
        let ssh_config = read("ssh_config");
        let words: Vec<_> = ssh_config.split_whitespace().collect();
        let hosts = words.windows(4).filter_map(|entry| match entry {
            ["Host", name, "HostName", address] if !unavailable.contains(*name) => {
                Some(Host { name: (*name).to_owned(), address: (*address).to_owned() })
            }
            _ => None,
        });
        let hosts = hosts.collect();

        let traits = read("traits");
        let has_service_proxy = read("system").trim().is_empty()
            && (!traits.contains("no-kube-proxy") || traits.contains("network-plugin"));
        Self { ssh_config: directory.join("ssh_config"), hosts, unavailable, has_service_proxy }
    }

    /// Looks at the cluster once, for a watch that has begun at `since`.
    pub(super) fn look(&self, since: Timestamp) -> Look {
        let mut look = Look::default();
        let (control_plane, objects) = match self.read_objects() {
            Ok(answer) => answer,
            Err(error) => {
                look.add(Damage::Api, error);
                return look;
            }
        };

        self.check_nodes(&objects, &mut look);
        self.check_containers(&objects, since, &mut look);
        self.check_services(&objects, since, &mut look);
        self.check_logs(control_plane, &objects, &mut look);
        look
    }

    /// Returns the first control plane host on which kubectl works, and the objects.
    fn read_objects(&self) -> Result<(&Host, Objects), String> {
        let script = format!("{KUBECTL} --request-timeout=20s get {KINDS} -A -o json");
        let mut errors = Vec::new();
        for host in self.hosts.iter().filter(|host| host.name.starts_with("cp")) {
            let time = Timestamp::now();
            let list = self.ssh(host, &script).and_then(|output| {
                serde_json::from_str(&output).map_err(|error| error.to_string())
            });
            match list {
                Ok(list) => return Ok((host, Objects { time, list })),
                Err(error) => errors.push(format!("on {}: {error}", host.name)),
            }
        }
        Err(errors.join("; "))
    }

    fn nodes<'a>(&self, objects: &'a Objects) -> impl Iterator<Item = &'a Json> {
        objects.with_kind("Node").filter(|node| !self.unavailable.contains(name(node)))
    }

    fn is_on_unavailable_host(&self, pod: &Json) -> bool {
        self.unavailable.contains(text(&pod["spec"]["nodeName"]))
    }

    fn check_nodes(&self, objects: &Objects, look: &mut Look) {
        for node in self.nodes(objects) {
            let is_ready = items(&node["status"]["conditions"])
                .any(|condition| condition["type"] == "Ready" && condition["status"] == "True");
            let lease = objects.find("Lease", &format!("kube-node-lease/{}", name(node)));
            let renewed = lease.and_then(|lease| time(&lease["spec"]["renewTime"]));

            let evidence =
                match renewed.map(|renewed| objects.time.duration_since(renewed).as_secs()) {
                    _ if !is_ready => "it is not Ready".to_owned(),
                    None => "it is Ready, but has no Lease".to_owned(),
                    Some(age) if age > LEASE_SECONDS => {
                        format!("it is Ready, but has not renewed its Lease for {age} s")
                    }
                    Some(_) => continue,
                };
            look.add(Damage::Node(name(node).to_owned()), evidence);
        }

        for host in &self.hosts {
            // A host may have joined under another name.
            let has_node = self.nodes(objects).any(|node| {
                name(node) == host.name
                    || items(&node["status"]["addresses"]).any(|own| own["address"] == host.address)
            });
            if !has_node {
                look.add(Damage::Node(host.name.clone()), "the host has no Node".to_owned());
            }
        }
    }

    /// Takes the exits from their times. The counts of restarts jump when a kubelet corrects the status from a snapshot.
    fn check_containers(&self, objects: &Objects, since: Timestamp, look: &mut Look) {
        for pod in objects.lasting_pods().filter(|pod| !self.is_on_unavailable_host(pod)) {
            let status = &pod["status"];
            for container in
                items(&status["initContainerStatuses"]).chain(items(&status["containerStatuses"]))
            {
                if container["state"]["waiting"]["reason"] == "CrashLoopBackOff" {
                    let evidence = format!(
                        "the container {} is in CrashLoopBackOff",
                        text(&container["name"])
                    );
                    look.add(Damage::CrashLoop(full_name(pod)), evidence);
                }
            }

            for container in items(&status["containerStatuses"]) {
                let times = ["state", "lastState"]
                    .map(|state| time(&container[state]["terminated"]["finishedAt"]));
                look.exits.extend(times.into_iter().flatten().filter(|time| *time > since).map(
                    |time| Exit {
                        pod: full_name(pod),
                        container: text(&container["name"]).to_owned(),
                        time,
                    },
                ));
            }
        }
    }

    fn check_logs(&self, control_plane: &Host, objects: &Objects, look: &mut Look) {
        let kubectl = format!("{KUBECTL} --request-timeout=20s");
        for node in self.nodes(objects).map(name) {
            let pods = objects.lasting_pods().filter(|pod| pod["spec"]["nodeName"] == node);
            let commands = pods.filter_map(|pod| {
                let container = items(&pod["status"]["containerStatuses"])
                    .find(|container| container["state"]["running"].is_object())?;
                let (namespace, container) =
                    (text(&pod["metadata"]["namespace"]), text(&container["name"]));
                Some(format!("{kubectl} logs --tail=1 -n {namespace} {} -c {container}", name(pod)))
            });

            // One pod may have been removed meanwhile.
            let mut script = commands.take(2).collect::<Vec<_>>().join(" || ");
            if script.is_empty() {
                script = format!("{kubectl} get --raw /api/v1/nodes/{node}/proxy/healthz");
            }
            if let Err(error) = self.ssh(control_plane, &script) {
                look.add(Damage::Logs(node.to_owned()), error);
            }
        }
    }

    fn check_services(&self, objects: &Objects, since: Timestamp, look: &mut Look) {
        if !self.has_service_proxy {
            return;
        }
        let ports: Vec<_> = objects
            .with_kind("Service")
            // The test has created the later ones, and may not have waited for them yet.
            .filter(|service| time(&service["metadata"]["creationTimestamp"]) < Some(since))
            .filter(|service| {
                let pods = objects.backends(service);
                !pods.is_empty() && !pods.iter().any(|pod| self.is_on_unavailable_host(pod))
            })
            .flat_map(|service| objects.ports(service))
            .collect();

        let script = connection_script(&ports);
        let outputs = thread::scope(|scope| {
            let threads: Vec<_> =
                self.hosts.iter().map(|host| scope.spawn(|| self.ssh(host, &script))).collect();
            threads
                .into_iter()
                .map(|thread| thread.join().expect("ssh has panicked"))
                .collect::<Vec<_>>()
        });
        for (host, output) in self.hosts.iter().zip(outputs) {
            match output {
                Ok(output) => look.add_connections(host, &ports, &output),
                Err(error) => look.add(Damage::Node(host.name.clone()), error),
            }
        }
    }

    /// Runs a script on a host for a minute at most. Returns its output, or the last line of its errors.
    fn ssh(&self, host: &Host, script: &str) -> Result<String, String> {
        let mut ssh = Command::new("timeout");
        ssh.args(["60", "ssh", "-F"]).arg(&self.ssh_config).args([&host.name, script]);
        let output = ssh.stdin(Stdio::null()).output().expect("cannot run ssh");
        if output.status.success() {
            return Ok(String::from_utf8_lossy(&output.stdout).into_owned());
        }
        let errors = String::from_utf8_lossy(&output.stderr);
        Err(errors.lines().last().map_or_else(|| output.status.to_string(), str::to_owned))
    }
}

impl Look {
    fn add(&mut self, damage: Damage, evidence: String) {
        self.symptoms.push(Symptom { damage, evidence });
    }

    /// Adds the output of [`connection_script`].
    fn add_connections(&mut self, host: &Host, ports: &[Port], output: &str) {
        for Port { service, target, can_refuse } in ports {
            let prefix = format!("{target} ");
            let result = output.lines().find_map(|line| line.strip_prefix(&prefix));
            match result.unwrap_or("no result") {
                "connected" => self.connections += CONNECTIONS,
                "Connection refused" if *can_refuse => self.connections += 1,
                error => {
                    let evidence =
                        format!("from {} to {}: {error}", host.name, target.replace('/', ":"));
                    self.add(Damage::Service(service.clone()), evidence);
                }
            }
        }
    }
}

/// Returns a script that connects to all ports in parallel, and prints a line for each: its target, and `connected` or the error.
fn connection_script(ports: &[Port]) -> String {
    let targets: Vec<_> = ports.iter().map(|port| port.target.as_str()).collect();
    format!(
        r#"for target in {}; do
            result=$(LC_ALL=C timeout {CONNECTION_SECONDS} bash -ec \
                "for n in {{1..{CONNECTIONS}}}; do exec 3</dev/tcp/$target; done; echo connected" 2>&1 || true) &&
                result=${{result##*: }} && echo "$target ${{result:-Connection timed out}}" &
        done
        wait"#,
        targets.join(" ")
    )
}
