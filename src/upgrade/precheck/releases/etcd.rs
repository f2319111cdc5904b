//! Versions of etcd that kubeadm installs, and the flags with which they do not start.
//!
//! Sources: `cmd/kubeadm/app/constants/constants.go` of Kubernetes; CHANGELOG-3.6.md and CHANGELOG-3.7.md of etcd,
//! `server/embed/config.go` and `server/features/etcd_features.go` of its branches release-3.6 and release-3.7;
//! <https://etcd.io/docs/v3.7/upgrades/upgrade_3_7/>

use kup_host::version::Version;

/// A minor version of etcd that an upgrade of Kubernetes installs.
pub(crate) struct Release {
    /// Minor version of Kubernetes that introduces it.
    pub kubernetes: u32,
    pub minor: u32,
    /// Oldest version of the minor version before from which it can be reached safely.
    pub safe_from: Version,
    /// Removed flags, each with its replacement, which the minor version before already knows.
    pub removed_flags: &'static [(&'static str, &'static str)],
}

pub(crate) const V3_6: Release = Release {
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
};

pub(crate) const V3_7: Release = Release {
    kubernetes: 37,
    minor: 7,
    safe_from: Version { major: 3, minor: 6, patch: 11 },
    removed_flags: &[
        ("discovery", "discovery-token and discovery-endpoints"),
        ("discovery-proxy", "discovery-token and discovery-endpoints"),
        (
            "experimental-bootstrap-defrag-threshold-megabytes",
            "bootstrap-defrag-threshold-megabytes",
        ),
        ("experimental-compact-hash-check-enabled", "feature-gates=CompactHashCheck=true"),
        ("experimental-compact-hash-check-time", "compact-hash-check-time"),
        ("experimental-compaction-batch-limit", "compaction-batch-limit"),
        ("experimental-compaction-sleep-interval", "compaction-sleep-interval"),
        ("experimental-corrupt-check-time", "corrupt-check-time"),
        ("experimental-distributed-tracing-address", "distributed-tracing-address"),
        ("experimental-distributed-tracing-instance-id", "distributed-tracing-instance-id"),
        ("experimental-distributed-tracing-sampling-rate", "distributed-tracing-sampling-rate"),
        ("experimental-distributed-tracing-service-name", "distributed-tracing-service-name"),
        ("experimental-downgrade-check-time", "downgrade-check-time"),
        ("experimental-enable-distributed-tracing", "enable-distributed-tracing"),
        ("experimental-enable-lease-checkpoint", "feature-gates=LeaseCheckpoint=true"),
        (
            "experimental-enable-lease-checkpoint-persist",
            "feature-gates=LeaseCheckpointPersist=true",
        ),
        ("experimental-initial-corrupt-check", "feature-gates=InitialCorruptCheck=true"),
        ("experimental-memory-mlock", "memory-mlock"),
        ("experimental-peer-skip-client-san-verification", "peer-skip-client-san-verification"),
        ("experimental-snapshot-catchup-entries", "snapshot-catchup-entries"),
        ("experimental-stop-grpc-service-on-defrag", "feature-gates=StopGRPCServiceOnDefrag=true"),
        (
            "experimental-txn-mode-write-with-shared-buffer",
            "feature-gates=TxnModeWriteWithSharedBuffer=true",
        ),
        ("experimental-warning-apply-duration", "warning-apply-duration"),
        ("experimental-warning-unary-request-duration", "warning-unary-request-duration"),
        ("experimental-watch-progress-notify-interval", "watch-progress-notify-interval"),
    ],
};

/// Minor versions of etcd in their order.
pub(crate) const RELEASES: [&Release; 2] = [&V3_6, &V3_7];

/// Oldest external etcd that kubeadm supports, from a minor version of Kubernetes on, latest first.
pub(crate) const OLDEST_EXTERNAL: [(u32, &str); 4] =
    [(36, "3.5.24"), (31, "3.5.11"), (28, "3.4.13"), (0, "3.2.18")];
