//! Paths and components of a kubeadm node.

use std::path::{Path, PathBuf};

pub use kup_host::module_utils::k8s::kubectl::ADMIN_CONF;

macro_rules! below {
    ($path:literal) => {
        concat!("/etc/kubernetes", $path)
    };
}

/// Directory with the configuration of a node.
pub const CONFIGURATION: &str = below!("");
/// Directory with the manifests of static pods.
pub const MANIFESTS: &str = below!("/manifests");
/// Directory with the manifests of static pods that kup-play has stopped.
pub const STOPPED_MANIFESTS: &str = below!("/manifests.stopped");
pub const ETCD_MANIFEST: &str = below!("/manifests/etcd.yaml");
pub const KUBELET_CONF: &str = below!("/kubelet.conf");
/// Directory with certificates and keys.
pub const PKI: &str = below!("/pki");
pub const SERVICE_ACCOUNT_KEY: &str = below!("/pki/sa.pub");
pub const ETCD_PKI: &str = below!("/pki/etcd");
pub const CA_CERTIFICATE: &str = below!("/pki/ca.crt");
/// Default directory of kubeadm's patches.
pub const PATCHES: &str = below!("/patches");
/// Directory with kubeadm's own backups.
pub const KUBEADM_BACKUPS: &str = below!("/tmp");

/// The file with the `KubeletConfiguration`.
pub const KUBELET_CONFIGURATION: &str = "/var/lib/kubelet/config.yaml";

/// Directory with the kubelet's certificates.
pub const KUBELET_PKI: &str = "/var/lib/kubelet/pki";
/// Link to the kubelet's client certificate and its key.
pub const KUBELET_CERTIFICATE: &str = "/var/lib/kubelet/pki/kubelet-client-current.pem";

/// Annotation of etcd's pod with the URL at which kubeadm asks that member.
pub const ETCD_ADDRESS: &str = "kubeadm.kubernetes.io/etcd.advertise-client-urls";

pub const ETCD: &str = "etcd";
pub const API_SERVER: &str = "kube-apiserver";
pub const KUBELET: &str = "kubelet";
/// Static pods that have the version of Kubernetes.
pub const COMPONENTS: [&str; 3] = [API_SERVER, "kube-controller-manager", "kube-scheduler"];
/// All static pods that kubeadm writes.
pub const STATIC_PODS: [&str; 4] = [ETCD, COMPONENTS[0], COMPONENTS[1], COMPONENTS[2]];

/// The directory below which a node has these paths. Paths that its files name, such as a manifest's volumes, are used as
/// they are.
#[derive(Clone, Copy, Debug)]
pub struct Root<'a>(Option<&'a Path>);

impl<'a> Root<'a> {
    /// The root directory of this host.
    pub const HOST: Self = Self(None);

    pub fn new(directory: &'a Path) -> Self {
        Self(Some(directory))
    }

    /// Returns the location of an absolute path below this root.
    pub fn path(self, path: &str) -> PathBuf {
        match self.0 {
            Some(directory) => directory.join(path.trim_start_matches('/')),
            None => path.into(),
        }
    }
}

/// Returns one of these paths as it is in an archive, or below another root.
pub const fn relative(path: &'static str) -> &'static str {
    path.split_at(1).1
}

/// Returns the path of a file in the directory with the configuration.
pub fn file(name: &str) -> String {
    format!("{CONFIGURATION}/{name}")
}

/// Returns the path of a static pod's manifest.
pub fn manifest(component: &str) -> String {
    format!("{MANIFESTS}/{component}.yaml")
}

/// Returns the path of a component's manifest while its pod is stopped.
pub(crate) fn stopped_manifest(component: &str) -> String {
    format!("{STOPPED_MANIFESTS}/{component}.yaml")
}
