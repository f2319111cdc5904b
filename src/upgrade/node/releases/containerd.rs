//! Versions of containerd that the kubelet needs, and upgrades between them that containerd supports.
//!
//! Source: <https://github.com/containerd/containerd/blob/main/RELEASES.md>, and `script/setup/runc-version` in that repository.

use kup_host::version::Version;

/// First minor version of Kubernetes that needs version 1 of the container runtime interface, and the first
/// containerd that has it.
pub const NEEDS_CRI_V1: u32 = 26;
pub const WITH_CRI_V1: Version = Version { major: 1, minor: 6, patch: 0 };

/// First minor version of Kubernetes for which containerd lists none of its versions before this one.
pub const LISTS_ONLY_LATER: u32 = 35;
pub const FIRST_LISTED: Version = Version { major: 2, minor: 3, patch: 0 };

/// Versions that do not load the kubelet's plugin if the configuration has `registry.mirrors` (containerd/containerd#12612).
pub const REFUSE_MIRRORS: [Version; 2] =
    [Version { major: 2, minor: 2, patch: 0 }, Version { major: 2, minor: 2, patch: 1 }];
/// Version that ignores a `config_path` with several directories (containerd/containerd#12636).
pub const IGNORES_DIRECTORIES: Version = Version { major: 2, minor: 2, patch: 0 };

/// Version whose `ctr run` takes the flags of a container's command for its own, and splits mounts at their commas, so that it
/// cannot restore etcd (containerd/containerd#14208).
pub const BREAKS_CTR: Version = Version { major: 2, minor: 4, patch: 0 };

/// Supported upgrades that are not to the next minor version of the same major version: to 2.0, and from one LTS
/// version to the next.
const FURTHER: [((u32, u32), (u32, u32)); 3] =
    [((1, 6), (2, 0)), ((1, 7), (2, 0)), ((1, 7), (2, 3))];

/// Properties of the configuration that have outlived the version which earlier ones announce, with the minor version of 2.x
/// that lacks them.
const POSTPONED: [(&str, u32); 7] = [
    ("auths", 7),
    ("bin_dir", 4),
    ("configs", 7),
    ("enable_cdi", 4),
    ("mirrors", 7),
    ("otlp", 4),
    ("tracing", 4),
];

/// Returns the first version without the feature in one of containerd's deprecation warnings.
pub fn removal(warning: &str) -> Option<Version> {
    let property = warning.split('`').nth(1);
    if let Some((_, minor)) = POSTPONED.into_iter().find(|(name, _)| Some(*name) == property) {
        return Some(Version { major: 2, minor, patch: 0 });
    }

    let (_, announced) = warning.split_once("removed in containerd v")?;
    let mut numbers = announced.split(|c: char| !c.is_ascii_digit()).map(str::parse);
    Some(Version { major: numbers.next()?.ok()?, minor: numbers.next()?.ok()?, patch: 0 })
}

/// Returns whether containerd supports the upgrade in one step.
pub fn is_supported_step(from: Version, to: Version) -> bool {
    let (from, to) = ((from.major, from.minor), (to.major, to.minor));
    from == to || (from.0, from.1 + 1) == to || FURTHER.contains(&(from, to))
}

/// The versions of runc for a minor version of containerd.
#[derive(Clone, Copy, Debug)]
pub(crate) struct RuncNeed {
    /// Version with which its first release was tested. containerd recommends no older one.
    pub oldest: Version,
    /// Version with which its branch is tested.
    tested: Version,
}

impl RuncNeed {
    pub(crate) fn from_containerd(containerd: Version) -> Self {
        let runc = |minor, patch| Version { major: 1, minor, patch };
        let (oldest, tested) = match (containerd.major, containerd.minor) {
            (..=1, _) => (runc(1, 4), runc(3, 6)),
            (2, 0) => (runc(2, 1), runc(3, 6)),
            (2, 1) => (runc(3, 0), runc(3, 6)),
            (2, 2) => (runc(3, 3), runc(3, 6)),
            (2, 3) => (runc(4, 2), runc(5, 3)),
            _ => (runc(5, 1), runc(6, 1)),
        };
        Self { oldest, tested }
    }

    /// Returns the version that replaces the installed runc, which is never an older one.
    pub(crate) fn choose(self, installed: Version, wanted: Option<Version>) -> Option<Version> {
        let default = (installed < self.oldest).then_some(self.tested);
        wanted.or(default).filter(|version| *version > installed)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn runc_is_replaced_when_too_old_or_asked_for() {
        let version = |text| Version::parse(text).expect("a version");
        let need = RuncNeed::from_containerd(version("2.1.4"));
        for (installed, wanted, new) in [
            ("1.1.12", "", "1.3.6"),
            ("1.3.0", "", ""),
            ("1.3.0", "1.3.3", "1.3.3"),
            ("1.1.12", "1.1.12", ""),
            ("1.4.0", "1.3.3", ""),
        ] {
            let chosen = need.choose(version(installed), Version::parse(wanted));
            assert_eq!(chosen, Version::parse(new), "{installed} {wanted}");
        }
    }

    #[test]
    fn next_minor_version_and_next_lts_are_supported_steps() {
        let supported = |from: &str, to: &str| {
            let version = |text| Version::parse(text).expect("a version");
            is_supported_step(version(from), version(to))
        };
        for (from, to) in [
            ("1.6.20", "1.7.24"),
            ("1.7.24", "2.0.1"),
            ("1.7.24", "2.3.1"),
            ("2.1.4", "2.1.9"),
            ("2.1.4", "2.2.0"),
        ] {
            assert!(supported(from, to), "{from} to {to}");
        }
        for (from, to) in
            [("1.7.24", "2.1.4"), ("2.0.7", "2.2.5"), ("2.1.4", "2.0.7"), ("1.6.20", "2.3.1")]
        {
            assert!(!supported(from, to), "{from} to {to}");
        }
    }
}
