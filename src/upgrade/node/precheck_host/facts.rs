//! Data that a precheck collects from a host.

use std::collections::BTreeMap;

use serde::{Deserialize, Serialize};

use crate::etcd::Etcd;
use crate::images::crio::ShortNames;
use crate::kubelet::checkpoint::Checkpoint;
use crate::kubelet::settings::Pending;
use crate::pki::Certificate;
use crate::room::Disk;
use crate::search_path::Hiding;
use crate::static_pod::chain::Links;

/// The state of a host. Lists that could not be read are empty, with the reasons in `unread`.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
#[serde(default)]
pub struct Facts {
    /// Time of the host's clock at the start, in seconds since the Unix epoch.
    pub clock: f64,
    /// Duration of the collection in seconds.
    pub took: f64,
    /// Name of the kubelet's node.
    pub node: Option<String>,
    /// Swap devices and files in use.
    pub swap: Vec<String>,
    /// Set if the kubelet refuses to start while swap is enabled.
    pub fail_swap_on: bool,
    /// Set if the host uses version 1 of control groups, also in part.
    pub cgroup_v1: bool,
    /// Set if a kubelet from 1.35 on refuses that.
    pub fail_cgroup_v1: bool,
    /// File with the kubelet's configuration, unless it is the one that kubeadm writes.
    pub own_kubelet_file: Option<String>,
    /// Changes of the kubelet's settings that its next start applies.
    pub pending: Pending,
    pub enforces_selinux: bool,
    /// OIDC issuers of its API server that have an RSA key of more than 4096 bits, if the target refuses those.
    pub large_oidc_keys: Vec<String>,
    /// Set if the kubelet's range for user namespaces includes the ID 2^32 - 1.
    pub maps_last_id: bool,
    /// Options of the kubelet and of the control plane's components, each as `--NAME=VALUE`, by the
    /// file that sets them.
    pub options: BTreeMap<String, Vec<String>>,
    /// State files of the kubelet's CPU manager and memory manager.
    pub checkpoints: Vec<Checkpoint>,
    /// URL of the apiserver that the kubelet uses.
    pub kubelet_server: Option<String>,
    pub certificates: Vec<Certificate>,
    pub disks: Vec<Disk>,
    /// Path of the one among them that has the runtime's images.
    pub image_directory: String,
    /// Set if the kubelet has its driver of control groups only by default.
    pub lacks_cgroup_driver: bool,
    /// Set on a host that needs crictl to pull images, and does not have it.
    pub lacks_crictl: bool,
    /// The registries in which CRI-O looks for images with short names, unless it takes the first that has one.
    pub short_names: Option<ShortNames>,
    /// Programs and directories of the upgrade that are on a read-only file system.
    pub read_only: Vec<String>,
    /// Address of the container runtime.
    pub runtime_endpoint: Option<String>,
    pub manifests: Vec<Manifest>,
    /// State of the control plane's static pods, by component.
    pub components: BTreeMap<String, Links>,
    /// Programs that hide those which the upgrade replaces.
    pub hiding: Vec<Hiding>,
    pub packages: Option<Packages>,
    pub versions: Option<crate::host_state::Versions>,
    /// Status of the etcd cluster, if this host has a member.
    pub etcd: Option<Etcd>,
    /// Image of that member, if it is a static pod.
    pub etcd_image: Option<String>,
    /// Set if that member is a service.
    #[serde(default)]
    pub has_etcd_service: bool,
    /// Set if the host has an etcd member, and no program that could restore a snapshot.
    pub lacks_restore_program: bool,
    /// Names of the images in the container runtime.
    pub images: Option<Vec<String>>,
    /// Warnings of containerd about features that the host uses and later versions lack.
    pub runtime_deprecations: Vec<String>,
    /// Images that could not be pulled, with the reasons.
    pub refused_images: BTreeMap<String, String>,
    /// Set if the kubelet may be able to pull them nevertheless.
    pub kubelet_may_pull: bool,
    pub unread: Vec<String>,
}

/// A file that the kubelet reads as the manifest of a static pod.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
#[serde(default)]
pub struct Manifest {
    pub file: String,
    /// `metadata.name` of its pod, if there is one.
    pub pod: Option<String>,
    /// Set if the pod refers to an object of the API, such as a Secret.
    pub refers_to_api: bool,
}

/// State of the Kubernetes packages, as reported by the package manager.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
#[serde(default)]
pub struct Packages {
    /// Its name, as in the fact `pkg_mgr`.
    pub manager: String,
    /// The installed packages and those of the target, by program, if they have other names. All other fields use the
    /// names of the programs.
    #[serde(default)]
    pub names: kup_host::module_utils::packages::Names,
    #[serde(default)]
    pub new_names: kup_host::module_utils::packages::Names,
    /// Installed version of each package.
    pub installed: BTreeMap<String, String>,
    /// Packages that an upgrade of the whole system skips.
    pub held: Vec<String>,
    /// Available versions of each package, latest first.
    pub offered: BTreeMap<String, Vec<String>>,
    /// Packages without an installed or available version that matches the target.
    pub unfitting: Vec<String>,
    /// Reason why the package manager would refuse to install the target version; `None` if it
    /// would not, or was not asked.
    pub refused: Option<String>,
    /// Installed packages that a rollback could not install again, each as `NAME VERSION`.
    pub not_restorable: Vec<String>,
    /// Reason why the repositories of the installed version could not be read.
    pub previous_unread: Option<String>,
    /// Problem that prevents any installation.
    pub broken: Option<String>,
    /// Another process that uses the package manager.
    pub lock_holder: Option<String>,
    /// Version of cri-tools, if it is held.
    pub held_tools: Option<String>,
    /// A repository from before pkgs.k8s.io, unless the host has the target's packages already.
    pub former: Option<kup_host::module_utils::packages::Former>,
    /// Keys of the repositories that have expired, or do so within a month.
    pub keys: Vec<kup_host::module_utils::packages::Expiry>,
}
