//! The modules of scripted hosts.

use std::fs::{self, File};
use std::path::PathBuf;
use std::time::SystemTime;

use base64::Engine;
use base64::engine::general_purpose::STANDARD;
use flate2::Compression;
use flate2::write::GzEncoder;
use serde_json::{Value as Json, json};
use sha1::Sha1;
use sha2::Sha256;
use tempfile::TempDir;

use super::faults::etcd_status;
use super::{Fault, Host, Script, System, number};
use kup_host::agent::protocol::Request;
use kup_host::module_utils::files::digest_of;
use kup_host::module_utils::{Failure, Milestone, Outcome, Reply};
use kup_node::directory_probe::{Directories, Storage};
use kup_node::edits::survey::Survey;
use kup_node::etcd_snapshot::Snapshot;
use kup_node::host_state::{Listed, Now, Versions};
use kup_node::image_probe::Unavailable;
use kup_node::image_pull::Pulled;
use kup_node::join_host::Bundle;
use kup_node::kubeadm::Checked;
use kup_node::layout::ADMIN_CONF;
use kup_node::node_probe::{Answers, Errors, Kernel, PauseImage, Targets};
use kup_node::precheck_host::{Facts, Manifest};
use kup_node::recovery_host::{Description, Packed};
use kup_node::trial_host::Started;

/// The files that a backup fetches.
pub(super) struct Files(TempDir);

impl Files {
    pub(super) fn create() -> Self {
        let files = Self(TempDir::new().expect("a temporary directory"));
        fs::write(files.snapshot(), "data").expect("cannot write the snapshot");

        let file = File::create(files.archive()).expect("cannot create the archive");
        let mut archive = tar::Builder::new(GzEncoder::new(file, Compression::fast()));
        archive.append_path_with_name(files.snapshot(), "file").expect("cannot write the archive");
        archive.into_inner().and_then(GzEncoder::finish).expect("cannot complete the archive");
        files
    }

    fn snapshot(&self) -> PathBuf {
        self.0.path().join("snapshot.db")
    }

    fn archive(&self) -> PathBuf {
        self.0.path().join("state.tar.gz")
    }
}

impl Script {
    /// Runs a module on a host.
    pub(super) fn run(&mut self, name: &str, host: &mut Host, request: &Request) -> Reply {
        let arguments = Json::Object(request.arguments.clone());
        let operation = arguments["state"].as_str().or(arguments["command"].as_str());
        let before = host.clone();

        let result = match (request.module.as_str(), operation) {
            ("kube_packages", None | Some("installed")) => {
                self.install(name, host, &arguments, request.check);
                json!({})
            }
            ("kubeadm", Some("apply" | "node")) if !request.check => {
                self.run_kubeadm(name, host, &arguments)?;
                json!({})
            }
            ("systemd", _) => {
                host.kubelet = host.packages["kubelet"].clone();
                json!({})
            }
            ("host_state", Some("saved")) => {
                host.is_saved = true;
                json!({"archive": self.files.archive(), "version": host.kubelet, "packages": host.packages})
            }
            ("node_certificates", Some("renewed")) => {
                host.certificate = Some("3000-01-01T00:00:00Z");
                json!({})
            }
            ("settings_host", Some("applied")) => {
                host.has_broken_etcd = host.reconfigured == Some("etcd");
                json!({})
            }
            ("node_probe", _) => self.probe(name, &arguments["question"]),
            ("host_updates", Some(state)) => {
                host.system.update(state, self.objects.is_cordoned(name))
            }
            (module, _) => self.read(name, host, module, &arguments)?,
        };

        let Json::Object(result) = result else { panic!("not a mapping: {result}") };
        let milestones = Milestone::packages(&before.packages, &host.packages);
        let outcome = Outcome { result, changed: before != *host, ..Outcome::default() };
        let saved = (request.module == "host_state" && operation == Some("saved")).then(|| {
            Milestone::Saved {
                version: before.kubelet.clone(),
                at: String::new(),
                is_repository_switched: false,
            }
        });
        Ok(outcome
            .with_milestones(saved)
            .with_milestones(milestones.into_iter().filter(|_| before.packages != host.packages)))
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
                ..facts(host)
            }),
            "boot_host" => json!({"obstacles": host.system.obstacles}),
            "containerd_change" => System::containerd(),
            "host_state" => json!(Listed { versions: versions(host), ..Listed::default() }),
            "kube_versions" => json!({"versions": self.offered, "errors": {}}),
            "kube_images" => json!({"images": ["pause:3.10"]}),
            "kubelet_status" => json!({"seconds": 3600, "node": (!is_wiped).then_some(name)}),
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
            "etcd_snapshot" => {
                let path = self.files.snapshot();
                json!(Snapshot {
                    path: path.display().to_string(),
                    sha256: digest_of::<Sha256>(&path).expect("a checksum"),
                    hash: 0,
                    revision: 1,
                    total_keys: 1,
                    size: 1,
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
            "image_pull" => json!(Pulled::default()),
            "slurp" if arguments["src"] == ADMIN_CONF && !is_wiped => {
                let mut kubeconfig: Json = serde_json::from_str(&self.admin_conf).expect("JSON");
                if host.fault == Some(Fault::Expired) {
                    kubeconfig["users"][0]["user"]["token"] = json!("expired");
                }
                json!({"content": STANDARD.encode(kubeconfig.to_string())})
            }
            "cluster_lock" => json!({"held": true}),
            "changes_host"
            | "etcd_member"
            | "kube_packages"
            | "kube_repository"
            | "kube_repository_key"
            | "kubeadm"
            | "ping"
            | "setup"
            | "stored_files"
            | "wait_for" => json!({}),
            _ => {
                return Err(Failure::new(format!(
                    "scripted hosts have no module {module}: {arguments}"
                )));
            }
        })
    }

    fn probe(&self, name: &str, question: &Json) -> Json {
        let is_cut = (self.has_no_network)(name, &self.hosts);
        let result = || if is_cut { Err("no answer".to_owned()) } else { Ok(()) };
        match question.as_str() {
            Some("pause_image") => json!(PauseImage { image: Some("pause:3.10".to_owned()) }),
            Some("kernel") => json!(Kernel { boot_id: "scripted".to_owned(), forwards: true }),
            Some("errors") => json!(Errors { lines: vec!["kubelet: a scripted error".to_owned()] }),
            _ => {
                let targets: Targets =
                    serde_json::from_value(question["network"].clone()).expect("targets");
                let connections = targets.addresses.iter().map(|_| result()).collect();
                json!(Answers { connections, lookup: targets.resolves.then(result) })
            }
        }
    }

    fn install(&mut self, name: &str, host: &mut Host, arguments: &Json, check: bool) {
        let version = arguments["version"].as_str().expect("a version").trim_end_matches("-*");
        for package in arguments["packages"].as_array().expect("packages") {
            let package = package.as_str().expect("a name");
            if !check && package == "kubelet" && !self.objects.is_cordoned(name) {
                self.violations.push(format!("{name} got its kubelet without a drain"));
            }
            host.packages.insert(package.to_owned(), version.to_owned());
        }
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
        if !host.is_saved {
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
    let manifest =
        |name: &String| Manifest { file: format!("{name}.yaml"), pod: Some(name.clone()) };
    let manifests = host.components.keys().map(manifest).collect();
    Facts { clock, manifests, versions: Some(versions(host)), ..Facts::default() }
}

fn versions(host: &Host) -> Versions {
    let now = Now {
        packages: host.packages.clone(),
        kubeadm: Some(host.packages["kubeadm"].clone()),
        kubelet: Some(host.packages["kubelet"].clone()),
        components: host.components.clone(),
        ..Now::default()
    };
    let saved = host.is_saved.then(|| number(crate::support::versions::old()).to_owned());
    Versions { now, saved: saved.into_iter().collect(), interrupted: None }
}
