//! The cordons of `kubectl_drain`, with their records in the journal and their cleanup.

use super::kubectl_drain::State;
use super::results::Named;
use crate::actions::{Context, Error, Milestone, Outcome};
use crate::kubernetes::{Api, node};
use crate::upgrade::cluster::node_test::Tester;
use crate::upgrade::cluster::node_test::release::{self, Release};
use crate::upgrade::cluster::{ClusterContext, lock};

/// Cordons a node, and registers its restoration in case the run is interrupted.
pub(super) async fn cordon(
    api: &Api,
    name: &str,
    cluster: &str,
    context: &Context,
) -> Result<bool, Error> {
    if !context.check {
        let guard = &context.clusters().guard;
        let before = node::get(api, name).await?.is_cordoned();
        guard.record_cordon(cluster, name, before).await?;
        guard.undo_cordon(api, cluster, name, context);
    }
    let (api, name, check) = (api.clone(), name.to_owned(), context.check);
    let cordon = async move { node::cordon(&api, &name, check).await };
    match context.session.undo.complete(cordon).await {
        Some(cordoned) => Ok(cordoned?),
        None => Err(Error::failed("cannot cordon the node: the task was interrupted")),
    }
}

/// Ends the cordon of a node in the way that `state` names.
pub(super) async fn end(
    api: &Api,
    name: &str,
    cluster: &str,
    state: State,
    context: &Context,
) -> Result<Outcome, Error> {
    let node = node::get(api, name).await?;
    let back = [Milestone::NodeBack { node: name.to_owned() }];
    let named = Outcome::from_output(&Named { name });
    if state == State::Restored && !node.is_cordoned_by_run() {
        return Ok(named.with_milestones(back));
    }

    // The user's own uncordon overrides the records of a run.
    if state == State::Schedulable && !context.check {
        node::forget_cordon(api, name).await?;
    }
    if state != State::Restored && node.is_held() && !context.check {
        node::end_test(api, name).await?;
    }

    Ok(match uncordon(api, name, cluster, context).await? {
        Release::Restored(changed) => Outcome { changed, ..named }.with_milestones(back),
        // The task that has failed has told the reason.
        Release::Held(_) if node.test_failure().is_some() => named,
        Release::Held(reason) => named.with(
            "warnings",
            [format!("node {name} has failed its test, and stays cordoned: {reason}")],
        ),
    })
}

/// Restores the scheduling state of a node, unless it fails its test.
pub(super) async fn uncordon(
    api: &Api,
    name: &str,
    cluster: &str,
    context: &Context,
) -> Result<Release, Error> {
    if context.check {
        return Ok(Release::Restored(node::uncordon(api, name, true).await?));
    }

    // An uncordon lets the node controller write the taints, and old versions then restore a mark that was just removed.
    let unmarked = node::set_awaits_upgrade(api, name, false).await;
    let release = Box::pin(release::restore(&Tester::new(context, api, name))).await?;
    unmarked?;

    context.session.undo.done(&lock::undo_name(name));
    if matches!(release, Release::Restored(_)) {
        context.clusters().guard.record_uncordon(cluster, name);
    }
    Ok(release)
}
