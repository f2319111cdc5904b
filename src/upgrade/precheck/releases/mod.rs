//! Changes in the releases of Kubernetes that can stop an upgrade. These tables, with the versions up to which they
//! are known, are the only place to edit for a new release.

pub(crate) mod apis;
pub(crate) mod containerd;
pub(crate) mod etcd;
pub(crate) mod settings;

use kup_host::version::Version;

/// Latest minor version whose final release notes these tables cover.
pub(crate) const COMPLETE_TO: u32 = 37;
/// Latest minor version of which they have anything, from its pre-releases.
pub(crate) const KNOWN_TO: u32 = 38;

/// First minor version whose kubeadm cannot read `kubeadm.k8s.io/v1beta3`.
pub(crate) const WITHOUT_KUBEADM_V1BETA3: u32 = 37;

/// Volume plugins, each with the first minor version without it. No migration to a CSI driver replaces them.
pub(crate) const REMOVED_PLUGINS: [(&str, u32); 7] = [
    ("scaleIO", 22),
    ("flocker", 25),
    ("quobyte", 25),
    ("storageos", 25),
    ("glusterfs", 26),
    ("cephfs", 31),
    ("rbd", 31),
];

/// A defect that a later patch version fixes.
pub(crate) struct Defect {
    /// Last patch version with the defect; all of the same minor version before have it too.
    pub last: Version,
    pub harm: &'static str,
    pub source: &'static str,
}

pub(crate) const DEFECTS: &[Defect] = &[
    Defect {
        last: Version { major: 1, minor: 24, patch: 0 },
        harm: "kubeadm taints all control plane nodes, also those that run workloads",
        source: "https://github.com/kubernetes/kubernetes/blob/master/CHANGELOG/CHANGELOG-1.24.md",
    },
    Defect {
        last: Version { major: 1, minor: 35, patch: 0 },
        harm: "kubeadm fails in its last phase on a node whose kubeadm-flags.env has no flags",
        source: "https://github.com/kubernetes/kubeadm/issues/3279",
    },
    Defect {
        last: Version { major: 1, minor: 36, patch: 2 },
        harm: "the kubelet leaks memory",
        source: "https://github.com/kubernetes/kubernetes/issues/139823",
    },
    Defect {
        last: Version { major: 1, minor: 37, patch: 2 },
        harm: "if the upgrade of etcd fails, kubeadm restores its data to a directory in which etcd does not find them",
        source: "https://github.com/kubernetes/kubernetes/pull/143432",
    },
];

/// Returns the defect of a version.
pub(crate) fn defect(version: Version) -> Option<&'static Defect> {
    let has = |defect: &&Defect| {
        let last = defect.last;
        (version.major, version.minor) == (last.major, last.minor) && version <= last
    };
    DEFECTS.iter().find(has)
}
