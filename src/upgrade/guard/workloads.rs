//! Objects that were healthy at the start of the run.

use serde::Deserialize;
use serde_json::Value as Json;

use super::reason::{Kind, Reason};
use crate::actions::Error;
use crate::kubernetes::health::{self, Health, Unhealthy};
use crate::kubernetes::{Api, ApiError};

/// Reads a registered result of `k8s_health`. A task that was skipped has registered no health.
pub(crate) fn baseline(result: Option<&Json>) -> Result<Option<Health>, Error> {
    let result = result.filter(|result| result.get("unhealthy").is_some());
    result.map(Health::deserialize).transpose().map_err(|error| {
        Error::failed(format!("before must be a registered result of k8s_health: {error}"))
    })
}

/// Returns the objects that are not healthy any more.
pub(super) async fn reasons(
    api: &Api,
    before: Option<&Health>,
    ignored: &[String],
) -> Result<Vec<Reason>, ApiError> {
    let Some(before) = before else { return Ok(Vec::new()) };
    let reason = |one: &Unhealthy| Reason {
        kind: Kind::Health,
        text: format!("{} was healthy before: {}", one.object, one.reason),
        state: Some(one.state()),
    };

    let broken = Health::read_since(api, before).await?.without(ignored).broken_since(before);
    let startup = health::startup(api, &broken).await?;
    let startup = startup.map(|startup| Reason {
        kind: Kind::Startup,
        text: startup.to_string(),
        state: None,
    });
    Ok(broken.iter().map(reason).chain(startup).collect())
}
