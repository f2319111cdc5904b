//! Objects that worked before an earlier run, and do not now.

use super::finding::{Finding, Id};
use super::input::World;
use crate::kubernetes::health::{Baseline, Demands, Unhealthy};
use crate::kubernetes::{Api, ApiError, Node};
use kup_node::certificate::minute;

pub(super) async fn examine(api: &Api, world: &World) -> Result<Vec<Finding>, ApiError> {
    let Some(stored) = Baseline::read(api).await?.filter(Baseline::has_demands) else {
        return Ok(Vec::new());
    };
    let demands = Demands {
        stored: Some(stored.clone()),
        target: world.plan.last.or(Some(world.target)),
        ignored: world.plan.drain.health_ignore.clone(),
        ..Demands::default()
    };
    let now = demands.survey(api).await?;
    let comparison = demands.compare(&now);

    // The run returns such a node to service, and its gates then wait for the objects, as they do for a rollout.
    let has_held_node = now.nodes.iter().any(|node| node.is_held() || is_left_cordoned(node));
    let is_error = |one: &Unhealthy| {
        !has_held_node && (one.rolled_out.is_none() || stored.has_seen_broken(one))
    };

    let since = stored.since().map(|at| format!(" (at {})", minute(at))).unwrap_or_default();
    let broken = comparison.still_broken.iter().map(|one| {
        let evidence = format!("it worked before an earlier run{since}: {}", one.reason);
        Finding::warning(Id::StillBroken, &one.object, evidence)
            .fix(format!(
                "repair it or roll back; to accept it as it is, add -e health_ignore={}",
                one.object
            ))
            .error_if(is_error(one))
            .may_heal_if(is_error(one))
    });
    let suspect = comparison.suspect.iter().map(|one| {
        Finding::warning(Id::StillBroken, &one.object, &one.reason)
            .fix("ask its owner; the upgrade does not wait for it")
    });
    Ok(broken.chain(suspect).collect())
}

fn is_left_cordoned(node: &Node) -> bool {
    node.is_cordoned() && node.is_cordoned_by_run()
}
