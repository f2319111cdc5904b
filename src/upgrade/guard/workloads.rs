//! Objects that were healthy at the start of the run.

use std::time::Duration;

use serde::Deserialize;
use serde_json::Value as Json;

use super::reason::{Kind, Reason};
use crate::actions::{Context, Error};
use crate::events::Event;
use crate::kubernetes::health::{self, Damage, Health, Unhealthy};
use crate::kubernetes::{Api, ApiError};

/// Time after which an object that a run waits for counts as broken. The run can be interrupted at any moment.
pub(crate) const TIME_TO_RECOVER: Duration = Duration::from_secs(10);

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

/// Updates the cluster's record of broken objects. A failure only warns, because the record must not stop a repair.
pub(crate) async fn record_damage(
    context: &Context,
    api: &Api,
    now: &Health,
    before: Option<&Health>,
) {
    if context.check {
        return;
    }

    let api = api.clone().with_patience(TIME_TO_RECOVER);
    let update = async {
        let known = Damage::read(&api).await?;
        let damage = known.updated(now, before);
        if damage == known { Ok(()) } else { damage.write(&api).await }
    };
    if let Err(error) = update.await {
        context.session.events.emit(Event::Warning {
            text: format!("cannot update the record of broken objects: {error}"),
        });
    }
}
