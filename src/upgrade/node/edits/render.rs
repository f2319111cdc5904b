//! The files that kubeadm would write on this host, for any configuration.
//!
//! kubeadm writes them below a root of its own, where it finds no systemctl and no cluster, so it cannot change the host.

use std::collections::BTreeMap;
use std::fs;
use std::path::{Path, PathBuf};
use std::sync::OnceLock;
use std::time::Duration;

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use serde_json::{Value as Json, json};

use super::document::{self, Documents};
use super::patches::Patches;
use super::{API_SERVER, ETCD, KUBELET, STATIC_PODS, coredns, defaults, file};
use crate::cluster_configuration::{ClusterConfiguration, Fields};
use crate::image::Image;
use crate::layout::Root;
use crate::proxy::Proxy;
use crate::releases::{self, PRINTS_ADDONS, PRINTS_WITH_CONFIG};
use crate::static_pod::Manifest;
use crate::static_pod::proxy;
use crate::{kubelet, tree};
use kup_host::module_utils::files::cannot;
use kup_host::module_utils::memo::Memo;
use kup_host::module_utils::preflight;
use kup_host::module_utils::process::{Output, Process};
use kup_host::module_utils::{Context, Failure, programs, tasks};
use kup_host::version::Version;
use kup_host::yaml;

const TIMEOUT: Duration = Duration::from_secs(60);
const CONFIG: &str = "--config=/kubeadm.yaml";
const RESOLVED: &str = "/run/systemd/resolve/resolv.conf";
const ENDPOINT: &str = "kubeadm.kubernetes.io/kube-apiserver.advertise-address.endpoint";

/// The configuration of a cluster, from its ConfigMaps.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize, JsonSchema)]
pub struct Configuration {
    pub cluster: ClusterConfiguration,
    /// `KubeletConfiguration`
    pub kubelet: Json,
}

impl Configuration {
    /// Returns a configuration with only the defaults of kubeadm.
    pub(super) fn plain(&self) -> Self {
        let head = |it: &Json| json!({"apiVersion": it["apiVersion"], "kind": it["kind"]});
        Self { cluster: head(&self.cluster).into(), kubelet: head(&self.kubelet) }
    }
}

/// Texts of files or objects, by component.
pub type Texts = BTreeMap<String, String>;

/// Returns the files of this host that kubeadm writes anew.
pub fn live(root: Root) -> Texts {
    let components = STATIC_PODS.iter().map(|(name, _)| *name).chain([KUBELET]);
    let read =
        |name: &str| Some((name.to_owned(), fs::read_to_string(root.path(&file(name))).ok()?));
    components.filter_map(read).collect()
}

pub fn documents(texts: &Texts) -> Result<Documents, Failure> {
    let parse = |(component, text): (&String, &String)| match document::parse(component, text) {
        Ok(document) => Ok((component.clone(), document)),
        Err(error) => Err(Failure::new(format!("cannot parse {}: {error}", file(component)))),
    };
    texts.iter().map(parse).collect()
}

/// Returns the image of a component in its manifest.
pub fn image(texts: &Texts, component: &str) -> Option<String> {
    Manifest::parse(component, texts.get(component)?).image().map(str::to_owned)
}

/// Returns the version in the tag of a component's image.
pub fn version(texts: &Texts, component: &str) -> Option<Version> {
    Image::new(&image(texts, component)?).version()
}

/// A program of kubeadm, with the settings of this node.
pub struct Renderer<'a> {
    context: &'a Context,
    program: PathBuf,
    /// Version of the program.
    pub kubeadm: Version,
    pub node: Node,
    /// The program's help on `init`, which lists its feature gates.
    help: OnceLock<String>,
}

/// Settings that are this node's own.
pub struct Node {
    pub name: String,
    /// Address and port of the API server, on a control plane node.
    pub endpoint: Option<(String, u16)>,
    has_etcd: bool,
    runtime: String,
    pub(crate) proxy: Proxy,
    /// kubeadm points the kubelet to systemd-resolved, if that runs.
    has_resolved: bool,
}

impl<'a> Renderer<'a> {
    pub fn new(context: &'a Context, program: &Path, live: &Texts) -> Result<Self, Failure> {
        let kubeadm = programs::version(context, "kubeadm", program).ok_or_else(|| {
            Failure::new(format!("cannot read the version of kubeadm from {}", program.display()))
        })?;
        let node = Node::read(context, live);
        Ok(Self { context, program: program.to_owned(), kubeadm, node, help: OnceLock::new() })
    }

    /// Returns the feature gates in a `ClusterConfiguration` that this kubeadm does not know. Its upgrade ignores them, but
    /// the phases of `init` refuse them.
    pub fn unknown_gates(&self, cluster: &Json) -> Vec<String> {
        let read_help =
            || Process::new(&self.program).args(["init", "--help"]).timeout(TIMEOUT).run();
        let is_unknown = |gate: &&String| {
            let help = self.help.get_or_init(|| read_help().unwrap_or_default().stdout);
            !help.split_whitespace().any(|word| word.strip_suffix("=true|false") == Some(gate))
        };
        Fields::from(cluster).feature_gates.keys().filter(is_unknown).cloned().collect()
    }

    /// Returns the CoreDNS of this kubeadm's own version.
    pub(super) fn coredns(&self) -> Option<Version> {
        static KNOWN: Memo<Version, Version> = Memo::empty();
        KNOWN.get_or_ask(Some(self.kubeadm), || {
            coredns::bundled(self.context, &self.program, self.kubeadm)
        })
    }

    /// Returns the manifests and the kubelet's configuration for a version of Kubernetes.
    pub fn files(
        &self,
        version: Version,
        configuration: &Configuration,
        patches: &Patches,
    ) -> Result<Texts, Failure> {
        let mut phases = vec!["kubelet-start"];
        if self.node.endpoint.is_some() {
            phases.push("control-plane all");
            if self.node.has_etcd && configuration.cluster["etcd"].get("external").is_none() {
                phases.push("etcd local");
            }
        }
        let mut texts = self.once(&phases, version, configuration, patches, |root| {
            // Each phase writes its own files.
            let results = tasks::in_parallel(&phases, |phase| {
                let has_flag = is_v1beta2(&configuration.cluster)
                    && self.node.endpoint.is_some()
                    && *phase != "kubelet-start";
                let patches =
                    (has_flag && !patches.is_empty()).then_some("--experimental-patches=/patches");
                self.run(root, phase.split(' ').chain([CONFIG]).chain(patches))
            });
            results.into_iter().try_for_each(|result| result.map(drop))?;
            Ok(live(Root::new(root)))
        })?;
        if let Some(text) = texts.get_mut(KUBELET).filter(|_| self.node.has_resolved)
            && !text.contains("\nresolvConf:")
        {
            text.push_str(&format!("resolvConf: {RESOLVED}\n"));
        }
        Ok(texts)
    }

    /// Returns the fields of a configuration, and of that of kube-proxy, that kubeadm would ignore with a warning.
    pub fn unknown_fields(
        &self,
        version: Version,
        configuration: &Configuration,
        proxy: &Json,
    ) -> Result<Vec<String>, Failure> {
        let root = self.root(version, configuration, &Patches::new())?;
        if proxy.is_object() {
            let path = root.path().join("kubeadm.yaml");
            let input = format!(
                "{}---\n{}\n",
                self.input(version, configuration, false)?,
                yaml::to_json(proxy)
            );
            fs::write(&path, input).map_err(|error| cannot("write", &path, &error))?;
        }
        let warnings = self
            .output(root.path(), ["kubelet-start", CONFIG].into_iter())?
            .stderr
            .replace('\\', "");
        let fields =
            warnings.split("unknown field \"").skip(1).filter_map(|rest| rest.split('"').next());
        let mut fields: Vec<_> = fields.map(str::to_owned).collect();
        fields.sort();
        fields.dedup();
        Ok(fields)
    }

    /// Returns the objects of CoreDNS and kube-proxy, unless kubeadm is too old to print them.
    pub fn addons(
        &self,
        version: Version,
        configuration: &Configuration,
        patches: &Patches,
    ) -> Result<Vec<Json>, Failure> {
        let mut objects = Vec::new();
        if self.kubeadm.minor < PRINTS_ADDONS {
            return Ok(objects);
        }
        for (addon, section) in [("coredns", "dns"), ("kube-proxy", "proxy")] {
            if configuration.cluster.has_addon(section) {
                let options = match self.kubeadm.minor {
                    PRINTS_WITH_CONFIG.. => vec![CONFIG.to_owned()],
                    _ => self.addon_flags(section, version, &configuration.cluster),
                };
                let words = ["addon", addon, "--print-manifest"].into_iter();
                let words: Vec<_> = words.chain(options.iter().map(String::as_str)).collect();
                let texts = self.once(&words, version, configuration, patches, |root| {
                    Ok([(addon.to_owned(), self.run(root, words.iter().copied())?)].into())
                })?;
                let all = texts[addon].split("\n---").filter_map(|text| tree::read(text).ok());
                objects.extend(all.filter(|object| object.get("kind").is_some()));
            }
        }
        Ok(objects)
    }

    /// Returns the part of the configuration that an add-on depends on, as flags.
    fn addon_flags(
        &self,
        section: &str,
        version: Version,
        cluster: &ClusterConfiguration,
    ) -> Vec<String> {
        let text = |pointer: &str| cluster.pointer(pointer)?.as_str().map(str::to_owned);
        let (address, port) = self.node.endpoint.clone().unzip();
        let own = match section {
            "dns" => vec![
                ("service-cidr", text("/networking/serviceSubnet")),
                ("service-dns-domain", text("/networking/dnsDomain")),
            ],
            _ => vec![
                ("apiserver-advertise-address", address),
                ("apiserver-bind-port", port.map(|port| port.to_string())),
                ("control-plane-endpoint", text("/controlPlaneEndpoint")),
            ],
        };
        let repository =
            text(&format!("/{section}/imageRepository")).or_else(|| cluster.registry_for(version));
        let all =
            [("kubernetes-version", Some(format!("v{version}"))), ("image-repository", repository)];
        all.into_iter()
            .chain(own)
            .filter_map(|(name, value)| Some(format!("--{name}={}", value?)))
            .collect()
    }

    /// Lets kubeadm write in a new root, unless this agent has seen its output for the same input: precheck, trial and
    /// upgrade all ask for it.
    fn once(
        &self,
        words: &[&str],
        version: Version,
        configuration: &Configuration,
        patches: &Patches,
        write: impl FnOnce(&Path) -> Result<Texts, Failure>,
    ) -> Result<Texts, Failure> {
        static WRITTEN: Memo<String, Texts> = Memo::empty();
        let size = fs::metadata(&self.program).map(|it| it.len()).ok();
        let input = self.input(version, configuration, !patches.is_empty())?;
        let authorities: Vec<_> = authorities().collect();
        let host = json!([self.context.environment, self.node.proxy, authorities]);
        let key = json!([self.kubeadm.to_string(), size, words, input, patches, host]).to_string();
        WRITTEN.get_or_try(key, || write(self.root(version, configuration, patches)?.path()))
    }

    /// Creates a root with the input of kubeadm.
    fn root(
        &self,
        version: Version,
        configuration: &Configuration,
        patches: &Patches,
    ) -> Result<tempfile::TempDir, Failure> {
        let scratch = &self.context.scratch;
        let input = self.input(version, configuration, !patches.is_empty())?;
        let create = || {
            fs::create_dir_all(scratch)?;
            let root = tempfile::tempdir_in(scratch)?;
            for directory in authorities().chain(["/patches"]) {
                fs::create_dir_all(Root::new(root.path()).path(directory))?;
            }
            for (name, text) in patches {
                fs::write(root.path().join("patches").join(name), text)?;
            }
            fs::write(root.path().join("kubeadm.yaml"), &input)?;
            Ok(root)
        };
        create().map_err(|error| cannot("write to", scratch, &error))
    }

    /// Returns the configuration of `kubeadm init` for this node.
    pub(crate) fn input(
        &self,
        version: Version,
        configuration: &Configuration,
        has_patches: bool,
    ) -> Result<String, Failure> {
        let Configuration { mut cluster, kubelet } = configuration.clone();
        let unknown = self.unknown_gates(&cluster);
        if let Some(Json::Object(gates)) = cluster.get_mut("featureGates") {
            gates.retain(|gate, _| !unknown.contains(gate));
        }
        if self.node.endpoint.is_none() {
            // The kubeadm of a worker may not know the format of the cluster's configuration yet, unless that is the oldest.
            let format = match is_v1beta2(&cluster) {
                true => cluster["apiVersion"].clone(),
                false => json!(api_version(self.kubeadm)),
            };
            let networking = cluster.get("networking").cloned().unwrap_or_else(|| json!({}));
            *cluster = json!({
                "apiVersion": format,
                "kind": "ClusterConfiguration",
                "networking": networking,
                "featureGates": cluster["featureGates"],
            });
        }
        if !cluster["apiVersion"].is_string() {
            return Err(Failure::new(
                "cannot read the ClusterConfiguration in kubeadm-config: it has no apiVersion",
            ));
        }
        cluster.upgrade_to(version);
        // Without an address, kubeadm would look for one in /proc.
        let (address, port) = self.node.endpoint.clone().unwrap_or(("192.0.2.1".to_owned(), 6443));
        let mut init = json!({
            "apiVersion": cluster["apiVersion"],
            "kind": "InitConfiguration",
            "localAPIEndpoint": {"advertiseAddress": address, "bindPort": port},
            "nodeRegistration": {"name": self.node.name, "criSocket": self.node.runtime},
        });
        if has_patches && !is_v1beta2(&cluster) {
            init["patches"] = json!({"directory": "/patches"});
        }
        let documents = [init, cluster.0, kubelet].into_iter().filter(|it| it["kind"].is_string());
        let texts: Result<Vec<_>, _> = documents.map(|it| yaml::to_string(&it)).collect();
        Ok(texts.map_err(|error| Failure::new(error.to_string()))?.join("---\n"))
    }

    fn run<'w>(
        &self,
        root: &Path,
        words: impl Iterator<Item = &'w str>,
    ) -> Result<String, Failure> {
        self.output(root, words).map(|output| output.stdout)
    }

    fn output<'w>(
        &self,
        root: &Path,
        words: impl Iterator<Item = &'w str>,
    ) -> Result<Output, Failure> {
        let process = Process::new(&self.program)
            .args(["init", "phase"])
            .args(words)
            .arg("--rootfs")
            .arg(root);
        let output =
            self.node.proxy.limit(process.in_context(self.context)).timeout(TIMEOUT).run()?;
        if output.success() {
            return Ok(output);
        }
        Err(Failure::new(format!(
            "kubeadm {} refuses its input: {}",
            self.kubeadm,
            reason(&output.stderr)
        )))
    }
}

/// Returns the error in kubeadm's messages, without its log.
pub fn reason(stderr: &str) -> String {
    preflight::error_lines(stderr).join(" ")
}

/// Returns the latest format of the configuration that a kubeadm reads.
pub fn api_version(kubeadm: Version) -> String {
    let api = match kubeadm.minor {
        releases::WITH_KUBEADM_V1BETA4.. => "v1beta4",
        minor if minor >= releases::WITH_KUBEADM_V1BETA3 => "v1beta3",
        _ => "v1beta2",
    };
    format!("kubeadm.k8s.io/{api}")
}

/// Returns whether the configuration has the oldest format, which has no field for patches: kubeadm takes them as a flag.
fn is_v1beta2(cluster: &Json) -> bool {
    Fields::from(cluster).api_version == "kubeadm.k8s.io/v1beta2"
}

/// Returns this host's directories of trusted authorities, which kubeadm mounts.
fn authorities() -> impl Iterator<Item = &'static str> {
    defaults::CA_DIRECTORIES.into_iter().filter(|it| Path::new(it).exists())
}

impl Node {
    fn read(context: &Context, live: &Texts) -> Self {
        // An upgrade takes the address from this annotation.
        let annotated = || {
            let manifest = Manifest::parse(API_SERVER, live.get(API_SERVER)?);
            let (address, port) = manifest.annotation(ENDPOINT)?.rsplit_once(':')?;
            Some((address.trim_matches(['[', ']']).to_owned(), port.parse().ok()?))
        };
        let flagged = || {
            let port = flag(live, API_SERVER, "secure-port").and_then(|port| port.parse().ok());
            Some((flag(live, API_SERVER, "advertise-address")?, port.unwrap_or(6443)))
        };
        let resolved = ["is-active", "--quiet", "systemd-resolved"];
        let resolved =
            Process::new("systemctl").args(resolved).in_context(context).with_query_timeout().run();
        Self {
            name: kubelet::node_name(flag(live, ETCD, "name").as_deref()),
            endpoint: annotated().or_else(flagged),
            has_etcd: live.contains_key(ETCD),
            runtime: kubelet::runtime::endpoint_or_default(),
            proxy: proxy::in_use(context, Root::HOST),
            has_resolved: resolved.is_ok_and(|output| output.success()),
        }
    }
}

/// Returns the value of a flag in the manifest of a component.
pub fn flag(texts: &Texts, component: &str, name: &str) -> Option<String> {
    Manifest::parse(component, texts.get(component)?).flag(name).map(str::to_owned)
}
