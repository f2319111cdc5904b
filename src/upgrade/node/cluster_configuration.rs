//! kubeadm's `ClusterConfiguration`.

use std::ops::{Deref, DerefMut};

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use serde_json::{Map, Value as Json};

use crate::object::Object;
use crate::partial;
use crate::releases::version_changes;
use kup_host::version::Version;

/// The whole document, because its keys differ between versions, and unknown ones have to be kept. Null if there is none.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize, JsonSchema)]
#[serde(transparent)]
pub struct ClusterConfiguration(pub Json);

partial::structs! {
    /// An entry of `extraArgs`, since v1beta4.
    pub struct Argument {
        pub name: String,
        pub value: Json,
    }

    /// The fields of a `ClusterConfiguration` that decisions depend on.
    pub struct Fields {
        pub api_version: String,
        pub kubernetes_version: String,
        pub image_repository: Option<String>,
        pub control_plane_endpoint: String,
        pub networking: Networking,
        pub certificates_dir: Option<String>,
        pub(crate) feature_gates: Map<String, Json>,
        pub(crate) api_server: ApiServer,
        pub etcd: Etcd,
        dns: Addon,
        proxy: Addon,
    }

    pub struct Networking {
        pub service_subnet: String,
        pub pod_subnet: String,
        pub dns_domain: String,
    }

    pub(crate) struct ApiServer {
        #[serde(rename = "certSANs")]
        pub names: Vec<String>,
    }

    pub struct Etcd {
        pub(crate) local: LocalEtcd,
        pub external: Option<Map<String, Json>>,
    }

    pub(crate) struct LocalEtcd {
        pub data_dir: Option<String>,
        pub image_tag: String,
    }

    struct Addon {
        disabled: bool,
    }
}

impl From<&Json> for Fields {
    fn from(document: &Json) -> Self {
        partial::from_json(document)
    }
}

impl ClusterConfiguration {
    /// Its kind, which is also its key in the ConfigMap.
    pub const KIND: &str = "ClusterConfiguration";

    /// Reads the ConfigMap `kubeadm-config`.
    pub fn from_map(map: &Json) -> Self {
        Self::from_text(Object::from(map).data.get(Self::KIND).map_or("", String::as_str))
    }

    pub fn from_text(text: &str) -> Self {
        Self(crate::tree::read(text).unwrap_or_default())
    }

    pub fn fields(&self) -> Fields {
        Fields::from(&self.0)
    }

    pub fn version(&self) -> Option<Version> {
        Version::parse(&self.fields().kubernetes_version)
    }

    /// Returns the `imageRepository` that kubeadm uses in an upgrade to a version.
    pub fn registry_for(&self, target: Version) -> Option<String> {
        let configured = &*self.fields().image_repository?;
        let moved = |current| version_changes::registry(configured, current, target);
        Some(self.version().map_or(configured, moved).to_owned())
    }

    /// Makes the changes that kubeadm makes in an upgrade to a version.
    pub fn upgrade_to(&mut self, target: Version) {
        if let Some(registry) = self.registry_for(target) {
            self.0["imageRepository"] = registry.into();
        }
        self.0["kubernetesVersion"] = format!("v{target}").into();
    }

    /// Returns the `extraArgs` of a section, such as `etcd.local`, as names and values. They are a mapping up to v1beta3, and
    /// then a list.
    pub fn extra_args(&self, section: &str) -> Vec<(String, String)> {
        let text = |value: &Json| value.as_str().map_or_else(|| value.to_string(), str::to_owned);
        match self.pointer(&format!("/{}/extraArgs", section.replace('.', "/"))) {
            Some(Json::Object(all)) => {
                all.iter().map(|(name, value)| (name.clone(), text(value))).collect()
            }
            Some(Json::Array(all)) => all
                .iter()
                .map(partial::from_json)
                .map(|Argument { name, value }| (name, text(&value)))
                .collect(),
            _ => Vec::new(),
        }
    }

    /// Returns whether kubeadm manages CoreDNS.
    pub fn has_dns(&self) -> bool {
        !self.fields().dns.disabled
    }

    /// Returns whether kubeadm manages kube-proxy.
    pub fn has_proxy(&self) -> bool {
        !self.fields().proxy.disabled
    }

    /// Returns whether kubeadm manages the add-on of a section, `dns` or `proxy`.
    pub fn has_addon(&self, section: &str) -> bool {
        if section == "dns" { self.has_dns() } else { self.has_proxy() }
    }
}

impl From<Json> for ClusterConfiguration {
    fn from(document: Json) -> Self {
        Self(document)
    }
}

impl Deref for ClusterConfiguration {
    type Target = Json;

    fn deref(&self) -> &Json {
        &self.0
    }
}

impl DerefMut for ClusterConfiguration {
    fn deref_mut(&mut self) -> &mut Json {
        &mut self.0
    }
}
