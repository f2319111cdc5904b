//! The modules of scripted hosts.

use std::fs::{self, File};
use std::net::{IpAddr, Ipv4Addr};
use std::path::{Path, PathBuf};
use std::time::SystemTime;

use base64::Engine;
use base64::engine::general_purpose::STANDARD;
use flate2::Compression;
use flate2::write::GzEncoder;
use serde_json::{Value as Json, json};
use sha1::Sha1;
use tempfile::TempDir;

use super::faults::etcd_status;
use super::{Fault, Host, Script, System, number};
use crate::support::versions::minor;
use kup_host::agent::protocol::Request;
use kup_host::module_utils::files::digest_of;
use kup_host::module_utils::{Failure, Milestone, Outcome, Proof, Reply};
use kup_host::version::Version;
use kup_node::directory_probe::{Directories, Storage};
use kup_node::edits::survey::Survey;
use kup_node::image_probe::Unavailable;
use kup_node::join_host::Bundle;
use kup_node::kubeadm::Checked;
use kup_node::layout::ADMIN_CONF;
use kup_node::node_probe::{
    Answers, Connection, ControlPlane, CrashLoop, Errors, Kernel, Lookup, PauseImage, Pressure,
    Resolver, Streak, Streaks, Targets,
};
use kup_node::precheck_host::{Facts, Links, Manifest};
use kup_node::recovery_host::{Description, Packed};
use kup_node::trial_host::Started;

/// The name server that CoreDNS uses.
const UPSTREAM: IpAddr = IpAddr::V4(Ipv4Addr::new(192, 0, 2, 53));

/// The files that a backup fetches.
pub(super) struct Files(TempDir);

impl Files {
    pub(super) fn create(parent: &Path) -> Self {
        let files = Self(TempDir::new_in(parent).expect("a temporary directory"));
        fs::write(files.path("file"), "data").expect("cannot write a file");

        let file = File::create(files.archive()).expect("cannot create the archive");
        let mut archive = tar::Builder::new(GzEncoder::new(file, Compression::fast()));
        archive
            .append_path_with_name(files.path("file"), "file")
            .expect("cannot write the archive");
        archive.into_inner().and_then(GzEncoder::finish).expect("cannot complete the archive");
        files
    }

    pub(super) fn path(&self, name: &str) -> PathBuf {
        self.0.path().join(name)
    }

    pub(super) fn archive(&self) -> PathBuf {
        self.path("state.tar.gz")
    }
}

impl Script {
    /// Runs a module on a host.
    pub(super) fn run(&mut self, name: &str, host: &mut Host, request: &Request) -> Reply {
        let arguments = Json::Object(request.arguments.clone());
        let before = host.clone();
        let mut outcome = match request.module.as_str() {
            "cluster_lock" if self.has_lock_files() => self.cluster_lock(name, arguments)?,
            "host_state" => self.host_state(name, host, &arguments)?,
            "kube_images" => {
                let images = vec!["pause:3.10".to_owned()];
                Outcome::default().with("images", images.clone()).proving(Proof::Images(images))
            }
            _ => Outcome::from_output(&self.change(name, host, request, &arguments)?),
        };
        if !request.check {
            self.check_skew(name, &before, host);
        }

        outcome.changed |= before != *host;
        let packages = Milestone::packages(&before.packages, &host.packages);
        let is_switched = request.module == "kube_repository" && outcome.changed;
        Ok(outcome
            .with_milestones(is_switched.then_some(Milestone::Repository))
            .with_milestones(packages.into_iter().filter(|_| before.packages != host.packages)))
    }

    /// Notes an API server that has become older than a kubelet which kup-play has upgraded, and which is in service.
    fn check_skew(&mut self, name: &str, before: &Host, host: &Host) {
        let server = |host: &Host| Version::parse(host.components.get("kube-apiserver")?);
        if server(host) >= server(before) {
            return;
        }
        for (node, other) in &self.hosts {
            let first =
                self.states[node].saved.first().and_then(|record| record.host.kubelet.as_ref());
            let is_ahead =
                Version::parse(&other.kubelet) > server(host) && first != Some(&other.kubelet);
            if is_ahead && !self.objects.is_cordoned(node) {
                self.violations
                    .push(format!("{name} was rolled back before the kubelet of {node}"));
            }
        }
    }

    /// Notes a step that has moved pods while a node did not follow their endpoints.
    fn check_proxies(&mut self, step: &str) {
        self.violations
            .extend(self.proxies.lagging().map(|node| format!("{step} while {node} lagged")));
    }

    fn change(
        &mut self,
        name: &str,
        host: &mut Host,
        request: &Request,
        arguments: &Json,
    ) -> Result<Json, Failure> {
        let operation = arguments["state"].as_str().or(arguments["command"].as_str());
        let mut packages =
            arguments["packages"].as_array().into_iter().flatten().filter_map(Json::as_str);
        Ok(match (request.module.as_str(), operation) {
            ("kube_packages", _) if packages.any(|package| package.starts_with("acme")) => {
                return Err(Failure::new("the repositories do not have the package"));
            }
            ("kube_packages", None | Some("installed")) => {
                self.install(name, host, arguments, request.check)?;
                json!({})
            }
            ("kube_packages", Some("downloaded")) if !self.has_repository => {
                return Err(Failure::new("cannot read the package repository: 404 Not Found"));
            }
            ("kube_repository", _) => {
                minor(arguments["version"].as_str().map(number).expect("a version"))
                    .clone_into(&mut host.repository);
                json!({})
            }
            ("kubeadm", Some("apply" | "node")) if !request.check => {
                self.run_kubeadm(name, host, arguments)?;
                let holds_coredns = arguments["hold_coredns"] == true && self.proxies.interrupt();
                self.proxies.holds_coredns |= holds_coredns;
                let holds_proxy = self.manages_proxy && arguments["hold_proxy"] == true;
                if holds_proxy {
                    self.objects.hold_proxy(&host.packages["kubeadm"]);
                }
                json!({"holds_coredns": holds_coredns, "holds_proxy": holds_proxy})
            }
            ("kubeadm", Some("proxy")) => json!({}),
            ("kubeadm", Some("coredns")) => {
                self.check_proxies("CoreDNS was upgraded");
                self.proxies.holds_coredns = false;
                json!({})
            }
            ("systemd", Some("restarted"))
                if arguments["name"] == "kubelet" && !host.has_broken_kubelet =>
            {
                self.check_proxies(&format!("{name} was drained"));
                if !host.components.is_empty() && host.kubelet != host.packages["kubelet"] {
                    self.proxies.interrupt();
                }
                host.kubelet = host.packages["kubelet"].clone();
                if self.hosts.values().any(|host| host.member.restored.is_some()) {
                    self.objects.report_first_status(name, host);
                }
                json!({})
            }
            ("changes_host", _) => self.states(name).record(arguments),
            ("etcd_snapshot", _) => self.etcd_snapshot(name, host, arguments)?,
            ("roster_host", _) => self.roster_host(name, host, arguments),
            ("static_pods", _) => {
                self.static_pods(name, host, arguments, request.check);
                json!({})
            }
            ("node_certificates", Some("renewed")) => {
                host.certificate = Some("3000-01-01T00:00:00Z");
                json!({})
            }
            ("settings_host", Some("applied")) => {
                host.has_broken_etcd = host.reconfigured == Some("etcd");
                host.reconfigured.take_if(|component| *component == "kubelet");
                json!({})
            }
            ("node_probe", _) if arguments["question"].get("crash_loop").is_some() => {
                json!(CrashLoop {
                    error: host.has_broken_kubelet.then(|| "a scripted exit".to_owned())
                })
            }
            ("node_probe", _) => self.probe(name, &host.system, &arguments["question"]),
            ("image_pull", _) => json!(host.system.pull(&arguments["images"])),
            ("host_updates", Some(state)) => {
                host.system.update(state, self.objects.is_cordoned(name))
            }
            (module, _) => self.read(name, host, module, arguments)?,
        })
    }

    /// Returns the result of a module that changes no version.
    fn read(
        &self,
        name: &str,
        host: &Host,
        module: &str,
        arguments: &Json,
    ) -> Result<Json, Failure> {
        let is_wiped = host.fault == Some(Fault::Wiped);
        Ok(match module {
            "precheck_host" => json!(Facts {
                node: Some(name.to_owned()),
                etcd: etcd_status(name, &self.hosts).etcd,
                versions: Some(self.states[name].versions(host)),
                ..facts(host)
            }),
            "boot_host" => json!({"obstacles": host.system.obstacles}),
            "start_host" => host.system.next_start(arguments),
            "containerd_change" => host.system.containerd(),
            "containerd_archive" => json!({}),
            "kube_versions" => json!({"versions": self.offered, "errors": {}}),

            "kubelet_status" => {
                json!({"seconds": 3600, "lacks_api_server": host.has_no_api_server, "node": (!is_wiped).then_some(name)})
            }
            "etcd_status" => json!(etcd_status(name, &self.hosts)),
            "recovery_host" => json!(Packed {
                description: Description::default(),
                archive: STANDARD.encode(fs::read(self.files.archive()).expect("the archive")),
            }),
            "join_host" if arguments["state"] == "described" => {
                json!({"kubeadm": host.packages["kubeadm"], "patches": {}, "is_node": !is_wiped})
            }
            "join_host" => json!(Bundle::default()),
            "edits_host" if arguments["state"] == "compared" => {
                let kubeadm = host.reconfigured.map(|_| host.packages["kubeadm"].clone());
                json!({"answer": Survey { kubeadm: kubeadm.unwrap_or_default(), ..Survey::default() }})
            }
            "settings_host" => {
                let change = |component| {
                    let path = match component {
                        "kubelet" => vec!["clusterDNS"],
                        _ => vec!["spec", "containers", component, "flags", "a"],
                    };
                    json!({"edit": {"component": component, "path": path, "value": ["1"]}})
                };
                json!({"changes": Vec::from_iter(host.reconfigured.map(change)), "names": {"added": [], "removed": []}})
            }
            "trial_host" => {
                json!(Started {
                    skipped: Some("the host is scripted".to_owned()),
                    ..Started::default()
                })
            }
            "stat" => {
                let checksum = digest_of::<Sha1>(&self.files.archive()).expect("a checksum");
                json!({"stat": {
                    "exists": true, "isreg": true, "readable": true, "mode": "0600",
                    "path": arguments["path"], "checksum": checksum,
                }})
            }
            "node_certificates" if arguments["state"] == "listed" => {
                let entry = |expires| json!({"name": "apiserver", "path": "apiserver.crt", "expires": expires, "fate": "renewed"});
                json!({"certificates": Vec::from_iter(host.expires().map(entry))})
            }
            "node_certificates" | "kubelet_certificates" => json!({}),
            "kubelet_host" => json!({"is_renewed": false}),
            "preflight_host" => json!(Checked::default()),
            "directory_probe" => {
                let paths =
                    arguments["paths"].as_array().into_iter().flatten().filter_map(Json::as_str);
                json!(Directories {
                    storage: paths.map(|path| (path.to_owned(), Storage::Local)).collect()
                })
            }
            "image_probe" => json!(Unavailable::default()),
            "slurp" if arguments["src"] == ADMIN_CONF && !is_wiped => {
                let mut kubeconfig: Json = serde_json::from_str(&self.admin_conf).expect("JSON");
                if host.fault == Some(Fault::Expired) {
                    kubeconfig["users"][0]["user"]["token"] = json!("expired");
                }
                if host.has_no_api_server {
                    kubeconfig["clusters"][0]["cluster"]["server"] = json!("https://127.0.0.1:9");
                }
                json!({"content": STANDARD.encode(kubeconfig.to_string())})
            }
            "etcd_member" => json!({"initial_cluster": "scripted"}),
            "cluster_lock" => json!({"held": true}),
            "copy"
            | "file"
            | "kube_packages"
            | "kube_repository_key"
            | "kubeadm"
            | "ping"
            | "setup"
            | "stored_files"
            | "systemd"
            | "virtual_address"
            | "wait_for" => json!({}),
            _ => {
                return Err(Failure::new(format!(
                    "scripted hosts have no module {module}: {arguments}"
                )));
            }
        })
    }

    fn probe(&mut self, name: &str, system: &System, question: &Json) -> Json {
        let with_parameters = question.as_object().and_then(|question| question.keys().next());
        match question.as_str().or(with_parameters.map(String::as_str)) {
            Some("api_server") => json!(ControlPlane { api_server: self.proxies.api_server() }),
            Some("connection") => json!(Connection { is_connected: self.proxies.follows(name) }),
            Some("lookup") => json!(Lookup {
                is_resolved: self.has_dns.then(|| !(self.has_no_services)(name, &self.hosts))
            }),
            Some("reach") => {
                let error =
                    (self.has_no_services)(name, &self.hosts).then(|| "no answer".to_owned());
                let streak = Streak { successes: usize::from(error.is_none()), error };
                let streak = match self.lost_packets.pop_if(|host| host == name) {
                    Some(_) => Streak { successes: 3, error: Some("no answer".to_owned()) },
                    None => streak,
                };
                let addresses = question["reach"]["addresses"].as_array().map_or(0, Vec::len);
                json!(Streaks {
                    connections: vec![streak.clone(); addresses],
                    lookup: Some(streak)
                })
            }
            Some("pause_image") => json!(PauseImage {
                image: (!system.lacks_pause).then(|| "pause:3.10".to_owned()),
                missing_sandbox: system.missing_sandbox.clone()
            }),
            Some("resolver") => json!(Resolver {
                file: "/etc/resolv.conf".to_owned(),
                servers: Some(vec![system.name_server.unwrap_or(UPSTREAM)]),
                in_use: vec![UPSTREAM],
            }),
            Some("kernel") => json!(Kernel {
                boot_id: "scripted".to_owned(),
                forwards: true,
                now: jiff::Timestamp::now()
            }),
            Some("pressure") => json!(Pressure { full: system.full_disk.clone() }),
            Some("errors") => json!(Errors { lines: vec!["kubelet: a scripted error".to_owned()] }),
            _ => {
                let is_cut = (self.has_no_network)(name, &self.hosts);
                let result = || if is_cut { Err("no answer".to_owned()) } else { Ok(()) };
                let targets: Targets =
                    serde_json::from_value(question["network"].clone()).expect("targets");
                let connections = targets.addresses.iter().map(|_| result()).collect();
                json!(Answers { connections, lookup: targets.resolves.then(result) })
            }
        }
    }

    fn install(
        &mut self,
        name: &str,
        host: &mut Host,
        arguments: &Json,
        check: bool,
    ) -> Result<(), Failure> {
        let version = arguments["version"].as_str().expect("a version").trim_end_matches("-*");
        if !check && minor(version) != host.repository {
            return Err(Failure::new(format!(
                "the repository of {} has no version {version}",
                host.repository
            )));
        }

        for package in arguments["packages"].as_array().expect("packages") {
            let package = package.as_str().expect("a name");
            if !check
                && package == "kubelet"
                && host.packages[package] != version
                && !self.objects.is_cordoned(name)
            {
                self.violations.push(format!("{name} got its kubelet without a drain"));
            }
            host.packages.insert(package.to_owned(), version.to_owned());
        }
        Ok(())
    }

    fn run_kubeadm(
        &mut self,
        name: &str,
        host: &mut Host,
        arguments: &Json,
    ) -> Result<(), Failure> {
        let version = arguments["version"].as_str().expect("a version");
        if host.packages["kubeadm"] != version {
            return Err(Failure::new(format!("kubeadm is {}", host.packages["kubeadm"])));
        }
        if self.states[name].saved.is_empty() {
            self.violations.push(format!("{name} ran kubeadm without a backup"));
        }
        if host.components.is_empty() && host.kubelet != version && !self.objects.is_cordoned(name)
        {
            self.violations.push(format!("{name} got a new configuration before its drain"));
        }

        host.components.values_mut().for_each(|component| version.clone_into(component));
        if arguments["command"] == "apply" {
            self.objects.set_configured_version(version);
        }
        Ok(())
    }
}

fn facts(host: &Host) -> Facts {
    let clock = SystemTime::UNIX_EPOCH.elapsed().expect("a time").as_secs_f64();
    let manifest = |name: &String| Manifest {
        file: format!("{name}.yaml"),
        pod: Some(name.clone()),
        refers_to_api: false,
    };
    let manifests = host.components.keys().map(manifest).collect();
    let links = Links { works: !host.has_no_api_server, ..Links::default() };
    let components = host.components.keys().map(|name| (name.clone(), links.clone())).collect();
    Facts { clock, manifests, components, ..Facts::default() }
}
