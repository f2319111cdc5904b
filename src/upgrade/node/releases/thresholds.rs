//! The minor versions of Kubernetes from which its programs behave differently.

use kup_host::version::Version;

/// Minor versions that need a special treatment, which later ones do not get.
pub struct Range {
    pub first: u32,
    pub last: u32,
    /// Latest minor version for which it was decided whether it belongs to the range. A test compares it with
    /// `COMPLETE_TO`, so that a treatment cannot end unnoticed.
    pub reviewed_to: u32,
}

// kubeadm's commands and flags

/// First minor version in which `kubeconfig user` is not below `alpha`.
pub const KUBECONFIG_USER: u32 = 22;
/// First minor version in which `--experimental-patches` is called `--patches`.
pub const PATCHES_FLAG: u32 = 22;
/// First minor version whose kubeadm has patches for the kubelet's configuration.
pub const PATCHES_KUBELET: u32 = 25;
/// First minor version whose kubeadm has patches for CoreDNS.
pub const PATCHES_COREDNS: u32 = 31;
/// First minor version whose `kubeadm upgrade plan` prints JSON.
pub const PLAN_AS_JSON: u32 = 25;
/// First minor version whose `kubeadm certs check-expiration` prints JSON.
pub const CERTS_AS_JSON: u32 = 30;
/// First minor version whose kubeadm prints the objects of add-ons.
pub const PRINTS_ADDONS: u32 = 25;
/// First minor version whose kubeadm prints the objects of add-ons for a configuration, and not only for flags.
pub const PRINTS_WITH_CONFIG: u32 = 32;
/// First minor version whose `kubeadm upgrade` has a phase for each add-on.
pub const PHASES_SINCE: u32 = 32;
/// Minor versions whose `kubeadm upgrade` runs the hidden phase `kubeconfig` by default. kubeadm refuses to skip a phase
/// that it lacks, and its source marks this one for removal.
pub const KUBECONFIG_PHASE: Range = Range { first: 33, last: 38, reviewed_to: 38 };

// kubeadm's configuration

/// First minor version whose kubeadm reads `kubeadm.k8s.io/v1beta3`.
pub const WITH_KUBEADM_V1BETA3: u32 = 22;
/// First minor version whose kubeadm reads `kubeadm.k8s.io/v1beta4`.
pub const WITH_KUBEADM_V1BETA4: u32 = 31;
/// First minor version whose kubeadm cannot read `kubeadm.k8s.io/v1beta3`.
pub const WITHOUT_KUBEADM_V1BETA3: u32 = 37;
/// The minor version whose `kubeadm upgrade` refuses `--config` together with `--yes` (kubernetes/kubeadm#3054).
/// Later ones take an `UpgradeConfiguration`, also in `upgrade node`.
pub const REFUSES_CONFIG: u32 = 30;
/// First minor version whose ConfigMap `kubelet-config` does not have the version in its name.
pub const UNVERSIONED_KUBELET_MAP: u32 = 24;
/// First minor version whose kubeadm keeps the address of the container runtime in `instance-config.yaml` by default.
pub const INSTANCE_FILE_SINCE: u32 = 34;

// The kubelet and the container runtime

/// First minor version whose kubelet looks only every 10 to 15 seconds whether a static pod's predecessor has ended.
pub const DELAYS_PODS: u32 = 22;
/// First minor version without dockershim.
pub const WITHOUT_DOCKERSHIM: u32 = 24;
/// First minor version of CRI-O that refuses a short name which several registries could have.
pub const WITHOUT_SHORT_NAMES: u32 = 34;
/// First minor version whose kubelet refuses cgroup v1 by default.
pub const WITHOUT_CGROUP_V1: u32 = 35;
/// First minor version whose kubelet keeps the readiness of its pods when it restarts.
pub const KEEPS_READINESS: u32 = 35;

/// Returns whether a kubelet refuses a range for user namespaces that includes the last ID, 2^32 - 1.
pub fn refuses_last_id(kubelet: Version) -> bool {
    matches!((kubelet.minor, kubelet.patch), (35, 11..) | (36, 7..) | (37, 3..) | (38.., _))
}

// The control plane

/// First minor version whose disruption controller accepts pods without a controller under relative budgets
/// (kubernetes/kubernetes#103414).
pub const COUNTS_RELEASED_PODS: u32 = 23;
/// First minor version that has all flags for the emulation of an earlier version.
pub const EMULATION_SINCE: u32 = 33;
/// First minor version whose API server refuses the keys of an OIDC issuer if one is an RSA key of more than 4096 bits.
pub const LIMITS_OIDC_KEYS: u32 = 38;

// The objects of users

/// First minor version that always uses the CSI driver for Portworx volumes.
pub const NEEDS_PORTWORX_DRIVER: u32 = 33;
/// First minor version whose kubelet does not mount `gitRepo` volumes by default, and the first that never does.
pub const WITHOUT_GIT_REPO: [u32; 2] = [33, 36];
/// First minor version whose Pod Security Standards forbid `host` in probes and hooks.
pub const FORBIDS_PROBE_HOSTS: u32 = 34;
/// First minor version whose kubelet refuses static pods that refer to objects of the API by default, and the first that
/// always does.
pub const REFUSES_STATIC_REFERENCES: [u32; 2] = [34, 37];
pub const DEPRECATES_IPVS: u32 = 35;
pub const DEPRECATES_PREFER_CLOSE: u32 = 35;
pub const DEPRECATES_EXTERNAL_IPS: u32 = 36;
/// First minor version whose kubeadm does not give the controller manager the drivers of FlexVolumes.
pub const WITHOUT_FLEX_VOLUME_MOUNT: u32 = 36;
/// First minor version that mounts all volumes with their pod's SELinux label.
pub const MOUNTS_WITH_LABELS: u32 = 37;
/// First minor version that refuses a pod whose init container has a higher limit than the pod.
pub const LIMITS_INIT_CONTAINERS: u32 = 38;
