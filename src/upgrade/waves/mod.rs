//! Waves: no cluster gets a version before all clusters of the earlier waves run it. The operator and `--clusters` share this rule.

pub(crate) mod position;
#[cfg(test)]
mod tests;

use jiff::{SignedDuration, Timestamp};
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use super::path::TargetVersion;
use super::precheck::few;
use crate::kubernetes::Node;
use crate::kubernetes::health::{Baseline, Comparison, Demands, Health, Survey, Unhealthy};
pub(crate) use crate::kubernetes::versions::Versions;
use kup_host::version::Version;

impl TargetVersion {
    /// Returns the minor version that this target means for a cluster.
    pub(crate) fn minor_for(self, own: Versions) -> u32 {
        match self {
            Self::Exact(version) => version.minor,
            Self::Minor(minor) => minor,
            Self::NextMinor if own.oldest.minor == own.control_plane.minor => {
                own.control_plane.minor + 1
            }
            Self::NextMinor | Self::Patch => own.control_plane.minor,
        }
    }
}

/// A cluster of an earlier wave.
#[derive(Clone, Debug)]
pub(crate) struct Earlier {
    pub name: String,
    /// Version that all of it runs.
    pub version: Version,
    /// Time since which it does so at least.
    pub since: Timestamp,
}

/// The reason why a wave cannot start, with the name of a cluster.
#[derive(Clone, Debug, PartialEq, thiserror::Error)]
pub(crate) enum Obstacle {
    #[error("{cluster} runs {runs}, not 1.{minor}")]
    LacksMinor { cluster: String, runs: Version, minor: u32 },
    #[error("{cluster} runs {runs}, not {version}")]
    LacksVersion { cluster: String, runs: Version, version: Version },
    #[error("{cluster} is not healthy: {}", few(problems))]
    Unhealthy { cluster: String, problems: Vec<String> },
    #[error("cannot check {cluster}: {reason}")]
    Unknown { cluster: String, reason: String },
}

/// Returns the version that a cluster installs, or `None` if it can choose any that its target allows. The error tells which
/// earlier cluster it has to wait for.
pub(crate) fn choose(
    target: TargetVersion,
    own: Versions,
    earlier: &[Earlier],
) -> Result<Option<Version>, Obstacle> {
    let Some(last) = earlier.iter().min_by_key(|cluster| cluster.version) else { return Ok(None) };
    let (cluster, runs) = (last.name.clone(), last.version);

    let minor = target.minor_for(own);
    let version = match target {
        TargetVersion::Exact(version) => version,
        _ if last.version.minor > minor => return Ok(None),
        _ if last.version.minor < minor => {
            return Err(Obstacle::LacksMinor { cluster, runs, minor });
        }
        _ if own.newest.minor != minor => last.version,
        // An upgrade that has begun is completed with its version.
        _ if own.oldest.minor < minor => own.newest,
        _ => own.newest.max(last.version),
    };
    if version > last.version && version > own.oldest {
        Err(Obstacle::LacksVersion { cluster, runs, version })
    } else {
        Ok(Some(version))
    }
}

/// Returns the time at which all earlier clusters have run their versions for this long.
pub(crate) fn end_of_delay(earlier: &[Earlier], delay: SignedDuration) -> Option<Timestamp> {
    let since = earlier.iter().map(|cluster| cluster.since).max()?;
    Some(since.checked_add(delay).unwrap_or(Timestamp::MAX))
}

/// Objects that did not work at some time. They stand in for the baseline of a cluster that has got its version without one.
#[derive(Clone, Debug, Default, Serialize, Deserialize, JsonSchema)]
pub(crate) struct OldFaults {
    /// Time in RFC 3339 format. Objects that are newer do not count, unless it is empty.
    pub at: String,
    pub unhealthy: Vec<String>,
}

/// Returns the nodes that are not Ready.
pub(crate) fn node_problems(nodes: &[Node]) -> Vec<String> {
    let down = nodes.iter().filter(|node| !node.is_ready());
    down.map(|node| format!("{} is not Ready", node.name())).collect()
}

/// Returns the reasons why later waves must not follow a cluster: nodes that are not Ready, and objects that worked before it got its
/// version.
pub(crate) fn problems(
    now: &Survey,
    stored: Option<Baseline>,
    versions: Versions,
    old_faults: &OldFaults,
    ignored: &[String],
) -> Vec<String> {
    let is_of_version = |stored: &Baseline| {
        stored.upgrade.as_ref().is_some_and(|upgrade| upgrade.to == versions.newest)
    };
    let own = stored.filter(|stored| is_of_version(stored) || stored.open_upgrade().is_some());
    let start = Health::with_unhealthy(&old_faults.at, &old_faults.unhealthy);
    let demands = Demands {
        start: own.is_none().then_some(start),
        stored: own.map(Baseline::reopened),
        ignored: ignored.to_vec(),
        ..Demands::default()
    };

    let Comparison { broken, still_broken, .. } = demands.compare(now);
    let objects = broken.iter().chain(&still_broken).map(Unhealthy::line);
    node_problems(&now.nodes).into_iter().chain(objects).collect()
}
