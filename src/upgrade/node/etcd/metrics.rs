//! Latency of the disk with etcd's data, from the metrics of this host's member.

use std::fs;
use std::time::Duration;

use ureq::Agent;

use crate::layout::{ETCD, ETCD_MANIFEST, Root};
use crate::static_pod::Manifest;

/// Address of the metrics, unless the manifest sets another one.
const ADDRESS: &str = "http://127.0.0.1:2381";
const TIMEOUT: Duration = Duration::from_secs(5);
const FSYNC: &str = "etcd_disk_wal_fsync_duration_seconds";
const COMMIT: &str = "etcd_disk_backend_commit_duration_seconds";

/// Returns the time in seconds within which 99 % of the writes to the log were complete, and the same
/// for the database, since the member has started.
pub(super) fn latencies(root: Root) -> Option<(f64, f64)> {
    let manifest = fs::read_to_string(root.path(ETCD_MANIFEST)).ok()?;
    let manifest = Manifest::parse(ETCD, &manifest);
    let urls = manifest.flag("listen-metrics-urls").unwrap_or(ADDRESS);
    let address = urls.split(',').next().unwrap_or(urls);

    let config = Agent::config_builder().proxy(None).timeout_global(Some(TIMEOUT)).build();
    let answer = Agent::from(config).get(format!("{address}/metrics")).call();
    let metrics = answer.ok()?.body_mut().read_to_string().ok()?;
    Some((quantile(&metrics, FSYNC)?, quantile(&metrics, COMMIT)?))
}

/// Returns the 99 % quantile of a histogram, interpolated within its bucket.
fn quantile(metrics: &str, name: &str) -> Option<f64> {
    let buckets = metrics.lines().filter_map(|line| {
        let (limit, count) =
            line.strip_prefix(name)?.strip_prefix("_bucket{le=\"")?.split_once("\"}")?;
        let limit = limit.replace("+Inf", "inf").parse::<f64>().ok()?;
        Some((limit, count.trim().parse::<f64>().ok()?))
    });
    let buckets: Vec<_> = buckets.collect();
    let wanted = buckets.last()?.1 * 0.99;
    let (mut from, mut below) = (0.0, 0.0);
    for (limit, count) in buckets {
        if count >= wanted && count > below {
            let part = (wanted - below) / (count - below);
            return Some(if limit.is_finite() { from + (limit - from) * part } else { from });
        }
        (from, below) = (limit, count);
    }
    None
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn quantile_is_interpolated_within_its_bucket() {
        let metrics = "\
# TYPE etcd_disk_wal_fsync_duration_seconds histogram
etcd_disk_wal_fsync_duration_seconds_bucket{le=\"0.001\"} 900
etcd_disk_wal_fsync_duration_seconds_bucket{le=\"0.002\"} 980
etcd_disk_wal_fsync_duration_seconds_bucket{le=\"0.004\"} 1000
etcd_disk_wal_fsync_duration_seconds_bucket{le=\"+Inf\"} 1000
etcd_disk_wal_fsync_duration_seconds_sum 0.9
";
        assert_eq!(quantile(metrics, FSYNC), Some(0.003));
        assert_eq!(quantile(metrics, COMMIT), None);
        let endless =
            metrics.replace("} 1000", "} 100000").replace("0.004\"} 100000", "0.004\"} 985");
        assert_eq!(quantile(&endless, FSYNC), Some(0.004));
    }
}
