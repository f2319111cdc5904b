//! Versions of etcd that kubeadm installs, and the flags with which they do not start.
//!
//! Sources: `cmd/kubeadm/app/constants/constants.go` of Kubernetes; CHANGELOG-3.6.md and CHANGELOG-3.7.md of etcd;
//! <https://etcd.io/docs/v3.7/upgrades/upgrade_3_7/>

use crate::image::Image;
use kup_host::version::Version;

/// First minor version of Kubernetes with etcd 3.5, which is older than those in [`RELEASES`].
pub const WITH_ETCD_3_5: u32 = 22;

/// A minor version of etcd that an upgrade of Kubernetes installs.
pub struct Release {
    /// Minor version of Kubernetes that introduces it.
    pub kubernetes: u32,
    pub minor: u32,
    /// Oldest version of the minor version before from which it can be reached safely.
    pub safe_from: Version,
    /// Removed flags, each with its replacement, which the minor version before already knows.
    pub removed_flags: &'static [(&'static str, &'static str)],
    /// Whether it also refuses the old names in `etcd_flags`.
    pub needs_new_names: bool,
}

pub const V3_6: Release = Release {
    kubernetes: 34,
    minor: 6,
    // It corrects the list of members which etcd 3.6 uses. Without that, removed members return after the upgrade,
    // and others become learners again.
    safe_from: Version { major: 3, minor: 5, patch: 26 },
    removed_flags: &[
        ("enable-v2", ""),
        ("experimental-enable-v2v3", ""),
        ("proxy", ""),
        ("proxy-dial-timeout", ""),
        ("proxy-failure-wait", ""),
        ("proxy-read-timeout", ""),
        ("proxy-refresh-interval", ""),
        ("proxy-write-timeout", ""),
    ],
    needs_new_names: false,
};

pub const V3_7: Release = Release {
    kubernetes: 37,
    minor: 7,
    safe_from: Version { major: 3, minor: 6, patch: 11 },
    removed_flags: &[
        ("discovery", "discovery-token and discovery-endpoints"),
        ("discovery-proxy", "discovery-token and discovery-endpoints"),
    ],
    needs_new_names: true,
};

/// Minor versions of etcd in their order.
pub const RELEASES: [&Release; 2] = [&V3_6, &V3_7];

/// Returns whether kubeadm installs etcd 3.7 or later, for a version of Kubernetes and the tag that the configuration pins.
pub fn installs_3_7(kubernetes: Version, pinned: Option<Version>) -> bool {
    pinned.map_or(kubernetes.minor >= V3_7.kubernetes, |etcd| etcd.minor >= V3_7.minor)
}

/// Returns the image of another version from the repository of a running one.
pub fn image_like(running: &str, version: Version) -> String {
    let running = Image::new(running);
    // The etcd project tags its images like its releases, and Kubernetes adds a revision.
    let tag = match running.tag.is_some_and(|tag| tag.starts_with('v')) {
        true => format!("v{version}"),
        false => format!("{version}-0"),
    };
    running.with_tag(&tag)
}

/// Returns whether a member has a patch version of 3.6 from which the step to 3.7 is not safe.
pub fn needs_patch(member: Version) -> bool {
    member.minor == V3_7.safe_from.minor && member < V3_7.safe_from
}

/// Returns whether an upgrade leads to the first version that crashes on data of the v2 API.
pub fn drops_v2(old: Version, new: Version) -> bool {
    old.minor < V3_6.minor && new.minor >= V3_6.minor
}

/// Returns whether an upgrade leads to a version that crashes when it replays the entries that 3.5 writes to its log at each
/// start (etcd-io/etcd#22804).
pub fn crashes_on_old_log(old: Version, new: Version) -> bool {
    old.minor < V3_7.minor && new.minor == V3_7.minor && new.patch < 4
}

/// Oldest external etcd that kubeadm supports, from a minor version of Kubernetes on, latest first.
pub const OLDEST_EXTERNAL: [(u32, &str); 4] =
    [(33, "3.5.24"), (31, "3.5.11"), (28, "3.4.13"), (0, "3.2.18")];

/// First minor version whose kubeadm writes the flags of etcd 3.6, whatever version the configuration pins.
pub const IGNORES_PINNED_TAG: u32 = 36;
