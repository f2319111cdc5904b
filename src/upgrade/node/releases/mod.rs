//! The differences between the releases of Kubernetes: tables of what they remove or change, and the versions from
//! which programs behave differently. "Add a Kubernetes release" in CONTRIBUTING.md lists the steps for a new one.

pub mod apis;
pub mod containerd;
pub(crate) mod defaults;
pub mod etcd;
pub mod settings;
pub mod skew;
mod thresholds;
pub mod version_changes;

use jiff::civil::Date;

pub use self::thresholds::*;
use kup_host::version::Version;

/// Latest minor version that these tables cover. They take nothing from pre-releases, which differ from the release.
pub const COMPLETE_TO: u32 = 38;

/// Last day on which each minor version gets patches (kubernetes.io/releases). Earlier ones have ended.
pub const ENDS_OF_SUPPORT: &[(u32, Date)] = &[
    (32, Date::constant(2026, 2, 28)),
    (33, Date::constant(2026, 6, 28)),
    (34, Date::constant(2026, 10, 27)),
    (35, Date::constant(2027, 2, 28)),
    (36, Date::constant(2027, 6, 28)),
    (37, Date::constant(2027, 10, 28)),
    (38, Date::constant(2028, 2, 28)),
];

/// Volume plugins, each with the first minor version without it. No migration to a CSI driver replaces them.
pub const REMOVED_PLUGINS: [(&str, u32); 7] = [
    ("scaleIO", 22),
    ("flocker", 25),
    ("quobyte", 25),
    ("storageos", 25),
    ("glusterfs", 26),
    ("cephfs", 31),
    ("rbd", 31),
];

/// A defect that a later patch version fixes.
pub struct Defect {
    /// Last patch version with the defect; all of the same minor version before have it too.
    pub last: Version,
    pub harm: &'static str,
    pub source: &'static str,
}

const fn misplaces_etcd(minor: u32, patch: u32) -> Defect {
    Defect {
        last: Version { major: 1, minor, patch },
        harm: "if the upgrade of etcd fails, kubeadm restores its data to a directory in which etcd does not find them",
        source: "https://github.com/kubernetes/kubernetes/pull/143087",
    }
}

pub const DEFECTS: &[Defect] = &[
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
    misplaces_etcd(35, 10),
    misplaces_etcd(36, 6),
    misplaces_etcd(37, 2),
];

/// Returns the defects of a version.
pub fn defects(version: Version) -> impl Iterator<Item = &'static Defect> {
    DEFECTS.iter().filter(move |Defect { last, .. }| {
        (version.major, version.minor) == (last.major, last.minor) && version <= *last
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    const RANGES: [(&str, Range); 1] = [("KUBECONFIG_PHASE", KUBECONFIG_PHASE)];

    #[test]
    fn ranges_do_not_end_before_the_tables() {
        for (name, range) in RANGES {
            assert!(
                range.reviewed_to >= COMPLETE_TO,
                "{name} ends at 1.{}: decide whether 1.{COMPLETE_TO} belongs to it, and set reviewed_to",
                range.last
            );
            assert!(range.first <= range.last && range.last <= range.reviewed_to, "{name}");
        }
    }

    #[test]
    fn each_range_is_listed() {
        let declared = include_str!("thresholds.rs").matches(": Range =").count();

        assert_eq!(declared, RANGES.len());
    }

    #[test]
    fn tables_have_each_release_up_to_the_latest_known_one() {
        let refused: Vec<_> = settings::REFUSED.iter().map(|refused| refused.minor).collect();
        let supported: Vec<_> = ENDS_OF_SUPPORT.iter().map(|(minor, _)| *minor).collect();

        assert_eq!(refused, (refused[0]..=COMPLETE_TO).collect::<Vec<_>>());
        assert_eq!(supported, (supported[0]..=COMPLETE_TO).collect::<Vec<_>>());
        assert_eq!(apis::removed_between(COMPLETE_TO, u32::MAX).next(), None);
        assert_eq!(version_changes::after(COMPLETE_TO).next(), None);
    }
}
