//! Host modules that work on a node of a kubeadm cluster. `layout` has the paths of its files.

pub mod agent;
mod apt_hold;
pub mod archive;
mod binaries;
pub mod boot_host;
pub mod certificate;
pub mod changes;
pub mod cluster_configuration;
pub mod cluster_lock;
pub mod containerd_archive;
pub mod containerd_change;
pub mod deletion;
pub mod directory_probe;
pub mod edits;
pub mod edits_host;
pub mod emulation;
mod etcd;
mod etcd_archive;
mod etcd_downgrade;
pub mod etcd_flags;
mod etcd_member;
pub mod etcd_snapshot;
pub mod etcd_status;
mod exit_reason;
pub mod flags;
pub mod host_state;
pub mod host_updates;
pub mod image;
pub mod image_probe;
pub mod image_pull;
mod images;
pub mod join_host;
pub mod k8s_target;
mod kube_images;
mod kube_packages;
mod kube_repository;
mod kube_repository_key;
mod kube_repository_migration;
pub mod kube_versions;
pub mod kubeadm;
pub mod kubeconfig;
pub mod kubectl;
mod kubelet;
pub mod kubelet_status;
pub mod last_changes;
pub mod layout;
pub mod metadata;
mod mount_table;
pub mod new_kubeadm;
pub mod node_certificates;
mod node_files;
pub mod node_probe;
pub mod object;
mod own_packages;
pub mod partial;
mod pki;
pub mod precheck_host;
pub mod profile;
mod proxy;
pub mod recovery_host;
pub mod releases;
pub mod room;
pub mod roster_host;
mod rpm_hold;
mod search_path;
mod served;
pub mod settings_host;
mod signal;
pub mod start_host;
mod static_pod;
mod static_pods;
mod stored_files;
pub mod test_pod;
#[cfg(test)]
mod testing;
mod tree;
pub mod trial_host;
mod unit_file;
mod unit_log;
mod upgrade_process;
pub mod virtual_address;
mod wait;

pub use self::kubelet::flags_file::{FILE as KUBELET_FLAGS_FILE, FlagsFile};
pub use self::kubelet::runtime::has_instance_file;
pub use self::static_pod::Manifest;
pub use self::unit_log::brief_error;
use kup_host::module_utils::Spec;
use kup_host::modules::{Modules, OnHost, spec};

/// All modules of the agent.
pub static HOST_MODULES: Modules = Modules(&[kup_host::modules::MODULES, MODULES]);

/// To add a module, declare it above and add it here.
static MODULES: &[Spec<OnHost>] = &[
    spec::<apt_hold::AptHold>(),
    spec::<boot_host::BootHost>(),
    spec::<changes::objects::ChangesHost>(),
    spec::<cluster_lock::ClusterLock>(),
    spec::<containerd_archive::ContainerdArchive>(),
    spec::<containerd_change::ContainerdChange>(),
    spec::<directory_probe::DirectoryProbe>(),
    spec::<edits_host::EditsHost>(),
    spec::<etcd_archive::EtcdArchive>(),
    spec::<etcd_downgrade::EtcdDowngrade>(),
    spec::<etcd_member::EtcdMember>(),
    spec::<etcd_snapshot::EtcdSnapshot>(),
    spec::<etcd_status::EtcdStatus>(),
    spec::<host_state::HostState>(),
    spec::<host_updates::HostUpdates>(),
    spec::<image_probe::ImageProbe>(),
    spec::<image_pull::ImagePull>(),
    spec::<join_host::JoinHost>(),
    spec::<k8s_target::K8sTarget>(),
    spec::<kube_images::KubeImages>(),
    spec::<kube_packages::KubePackages>(),
    spec::<kube_repository::KubeRepository>(),
    spec::<own_packages::OwnPackages>(),
    spec::<kube_repository_key::KubeRepositoryKey>(),
    spec::<kube_repository_migration::KubeRepositoryMigration>(),
    spec::<kube_versions::KubeVersions>(),
    spec::<kubeadm::Kubeadm>(),
    spec::<kubeadm::PreflightHost>(),
    spec::<kubelet_status::KubeletStatus>(),
    spec::<node_certificates::KubeletHost>(),
    spec::<node_certificates::NodeCertificates>(),
    spec::<node_probe::NodeProbe>(),
    spec::<precheck_host::PrecheckHost>(),
    spec::<recovery_host::RecoveryHost>(),
    spec::<roster_host::RosterHost>(),
    spec::<rpm_hold::RpmHold>(),
    spec::<settings_host::SettingsHost>(),
    spec::<start_host::StartHost>(),
    spec::<static_pods::StaticPods>(),
    spec::<stored_files::StoredFiles>(),
    spec::<trial_host::TrialHost>(),
    spec::<virtual_address::VirtualAddress>(),
];
