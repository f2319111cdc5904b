//! Objects that were healthy at the start of the run, or before the upgrade.

use serde::Deserialize;
use serde_json::Value as Json;

use super::reason::{Kind, Reason};
use crate::actions::{Context, Error};
use crate::kubernetes::health::{self, Demands, Health, Unhealthy};
use crate::kubernetes::{Api, ApiError};
use crate::upgrade::cluster::ClusterContext;
use crate::upgrade::precheck::{Id, Ignore};

/// The arguments with which a task compares the health.
pub(crate) struct Expectation<'a> {
    /// A registered result of `k8s_health`. Without one, a step of a procedure compares with the start of its run.
    pub before: Option<&'a Json>,
    pub ignored: &'a [String],
    /// Findings that the precheck ignores.
    pub findings: &'a [String],
}

impl Expectation<'_> {
    /// Returns the objects that have to work, without those of the cluster's baseline.
    pub(crate) fn demands(&self, context: &Context) -> Result<Demands, Error> {
        let of_run = context.clusters().run().demands(None);
        // A task that was skipped has registered no health.
        let start = match self.before.filter(|result| result.get("unhealthy").is_some()) {
            Some(result) => Some(Health::deserialize(result).map_err(|error| {
                Error::failed(format!("before must be a registered result of k8s_health: {error}"))
            })?),
            None => of_run.start.filter(|_| context.run().is_some()),
        };
        let findings = Ignore::from_names(self.findings).map_err(Error::failed)?;
        let accepted = Ignore::patterns(&findings, Id::StillBroken);
        Ok(Demands { start, ignored: self.ignored.to_vec(), accepted, ..of_run })
    }
}

/// Returns the objects that are not healthy any more.
pub(super) async fn reasons(api: &Api, demands: &Demands) -> Result<Vec<Reason>, ApiError> {
    if demands.start.is_none() && demands.stored.is_none() {
        return Ok(Vec::new());
    }
    let reason = |one: &Unhealthy, when: &str| Reason {
        kind: if one.is_on_probation { Kind::Probation } else { Kind::Health },
        text: format!("{} was healthy before{when}: {}", one.object, one.explanation()),
        state: Some(one.state()),
    };

    let comparison = demands.compare(&demands.survey(api).await?);
    let when = format!(" an earlier run ({})", Id::StillBroken);
    let broken = comparison.broken.iter().map(|one| reason(one, ""));
    let earlier = comparison.still_broken.iter().map(|one| reason(one, &when));

    let all = [&comparison.broken[..], &comparison.still_broken].concat();
    let startup = health::startup(api, &all).await?.map(|startup| Reason {
        kind: Kind::Startup,
        text: startup.to_string(),
        state: None,
    });
    Ok(broken.chain(earlier).chain(startup).collect())
}
