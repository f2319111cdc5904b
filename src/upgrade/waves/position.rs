//! Module `fleet_position`: what `--clusters` has to know about a cluster.

use std::time::Duration;

use jiff::Timestamp;
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use super::{OldFaults, Versions, problems};
use crate::actions::{
    Action, ClusterEffect, Context, Declaration, Error, Locking, Outcome, Repeat,
};
use crate::kubernetes::health::{Baseline, Survey, Upgrade};
use crate::kubernetes::lease::Observer;
use crate::kubernetes::run_record::{End, LastRuns, RunRecord};
use crate::upgrade::cluster;
use kup_host::module_utils::args::{Number, Text, TextList};
use kup_host::version::Version;

/// Time for an answer of the API.
const PATIENCE: Duration = Duration::from_secs(30);

/// Returns the wave of a cluster with its versions and its health, or with the reason why these are unknown.
#[derive(Debug, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub(crate) struct FleetPosition {
    /// Number of the cluster's wave. Default: none.
    wave: Option<Number>,
    /// Seconds for which earlier waves have to run a version.
    delay: Number,
    /// The version that the cluster would choose itself; empty if that is unknown.
    target: Text,
    /// For a cluster without a baseline, the objects that did not work at an earlier time: `at` and `unhealthy`. Default: none.
    #[serde(default)]
    baseline: OldFaults,
    /// Patterns for objects whose health does not matter.
    ignore: TextList,
}

#[derive(Clone, Debug, Serialize, Deserialize)]
pub(crate) struct Position {
    pub wave: Option<i64>,
    /// Seconds.
    pub delay: i64,
    pub target: Option<Version>,
    pub state: Result<State, String>,
}

#[derive(Clone, Debug, Serialize, Deserialize)]
pub(crate) struct State {
    pub versions: Versions,
    /// End of the last upgrade, if that has installed what the control plane runs.
    pub since: Option<Timestamp>,
    /// The upgrade that its baseline belongs to.
    pub upgrade: Option<Upgrade>,
    /// Reasons why later waves must not follow it.
    pub problems: Vec<String>,
    /// The run that holds its lock.
    pub holder: Option<String>,
}

impl Action for FleetPosition {
    const DECLARATION: Declaration =
        Declaration::new("fleet_position", Repeat::Reads, Locking::None, ClusterEffect::None)
            .step();
    const ONCE: bool = true;
    const INTERRUPTIBLE: bool = true;

    async fn run(self, context: &Context) -> Result<Outcome, Error> {
        Ok(Outcome::from_output(&Position {
            wave: self.wave.map(|wave| wave.0),
            delay: self.delay.0,
            target: Version::parse(&self.target.0),
            state: self.state(context).await.map_err(Error::message),
        }))
    }
}

impl FleetPosition {
    async fn state(&self, context: &Context) -> Result<State, Error> {
        let api = cluster::api(context).await?.with_patience(PATIENCE);
        let now = Survey::read(&api).await?;
        let versions = Versions::read(&api, &now.nodes).await?;
        let stored = Baseline::read(&api).await?;

        let last = LastRuns::read(&api).await?.upgrade.filter(|run| {
            run.end == Some(End::Finished)
                && run.target.as_deref().and_then(Version::parse) == Some(versions.control_plane)
        });
        let lock = RunRecord::current(&api, &mut Observer::default()).await?;
        Ok(State {
            holder: lock.map(|(holder, _)| holder.identity),
            versions,
            since: last.and_then(|run| run.ended?.parse().ok()),
            upgrade: stored.as_ref().and_then(|stored| stored.upgrade.clone()),
            problems: problems(&now, stored, versions, &self.baseline, &self.ignore.0),
        })
    }
}
