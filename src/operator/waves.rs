//! Waves: upgrades of several clusters, one group after the other, with checks in between.

use jiff::{SignedDuration, Timestamp};
use kube::ResourceExt;
use kube::core::DynamicObject;

use super::Operator;
use super::resource::ClusterUpgrade;
use super::{start, stored};
use crate::kubernetes::health::Health;
use crate::kubernetes::{ApiError, node};

/// Time after a change in which the earlier waves are expected to change too: `kubectl apply` and others send
/// one object after the other.
const SETTLE: SignedDuration = SignedDuration::from_secs(10);
/// Number of objects that a message names.
const NAMED: usize = 3;

/// Checks that all earlier waves are upgraded and healthy. Returns the objects of this cluster that do not
/// work already, or the reason to wait.
pub(super) async fn check(
    operator: &Operator,
    upgrade: &ClusterUpgrade,
    changed: Option<Timestamp>,
    all: &[DynamicObject],
) -> Result<Vec<String>, String> {
    let Some(wave) = upgrade.spec.wave else { return Ok(Vec::new()) };
    let now = super::now();
    if changed.is_some_and(|changed| now.duration_since(changed) < SETTLE) {
        return Err("waits for changes of earlier waves".to_owned());
    }
    let is_earlier = |other: &&DynamicObject| {
        other.data["spec"]["wave"].as_u64().is_some_and(|other| other < u64::from(wave))
    };
    let read = |other: &DynamicObject| {
        let invalid = |_| format!("waits for an earlier wave: {} is invalid", other.name_any());
        stored::read(other).map_err(invalid)
    };
    let earlier = all.iter().filter(is_earlier).map(read).collect::<Result<Vec<_>, _>>()?;
    for other in &earlier {
        if let Some(reason) = start::unfinished(other, now) {
            return Err(format!("waits for an earlier wave: {} {reason}", other.name_any()));
        }
    }
    for other in &earlier {
        let problem = match health(operator, other).await {
            Ok((_, broken)) if broken.is_empty() => continue,
            Ok((_, broken)) => summary(&broken),
            Err(error) => error.to_string(),
        };
        return Err(format!(
            "waits for an earlier wave: {} is not healthy: {problem}",
            other.name_any()
        ));
    }
    let before = health(operator, upgrade).await;
    before
        .map(|(unhealthy, _)| unhealthy)
        .map_err(|error| format!("cannot check the cluster: {error}"))
}

/// Returns the objects of a cluster that do not work, and those of them that worked before its last run.
async fn health(
    operator: &Operator,
    upgrade: &ClusterUpgrade,
) -> Result<(Vec<String>, Vec<String>), ApiError> {
    let api = operator.cluster(upgrade).await?;
    let nodes = node::all(&api).await?;
    let down = nodes.iter().filter(|node| !node.is_ready());
    let down: Vec<_> = down.map(|node| node.name().to_owned()).collect();
    // The operator may not read the applications of its own cluster.
    if upgrade.spec.kubeconfig.is_none() {
        return Ok((Vec::new(), down));
    }
    let now = Health::read(&api).await?;
    let run = upgrade.status.as_ref().and_then(|status| status.run.as_ref());
    let broken = run.map_or_else(Vec::new, |run| {
        let began = run.started.map(|time| time.to_string()).unwrap_or_default();
        now.broken_since(&Health::with_unhealthy(&began, &run.unhealthy))
    });
    let broken = broken.into_iter().map(|one| format!("{}: {}", one.object, one.reason));
    let unhealthy = now.unhealthy.into_iter().map(|one| one.object).collect();
    Ok((unhealthy, down.into_iter().chain(broken).collect()))
}

fn summary(objects: &[String]) -> String {
    let named = objects.iter().take(NAMED).cloned().collect::<Vec<_>>().join("; ");
    match objects.len().saturating_sub(NAMED) {
        0 => named,
        more => format!("{named} and {more} more"),
    }
}
