//! The last look at the cluster: its versions, and its health compared with the baseline, which it then renews or closes.

use std::collections::BTreeSet;
use std::sync::Arc;
use std::time::{Duration, Instant};

use jiff::Timestamp;

use crate::actions::{Failure, Session};
use crate::events::Event;
use crate::journal::Access;
use crate::kubernetes::health::{Baseline, Comparison, Demands, Survey, Unhealthy, recovery};
use crate::kubernetes::run_result::Verdict;
use crate::kubernetes::versions::{NodeVersions, Versions};
use crate::kubernetes::{Api, ApiError};
use crate::upgrade::cluster::{Clusters, baseline};
use crate::upgrade::inventory::{CONTROL_PLANES, WORKERS};
use crate::upgrade::precheck::{Id, Ignore};
use crate::upgrade::report::Look;
use crate::upgrade::run::ProcedureKind;
use crate::upgrade::run::verification::Settings;
use crate::upgrade::verify::health::failure;
use crate::upgrade::verify::verification::{Verification, with_misplaced};
use crate::vars::{Manager, TaskLayers};

/// Time for a look that only informs.
const BRIEF: Duration = Duration::from_secs(20);

/// The part that the look takes in its run.
#[derive(Clone, Copy, Debug)]
pub(super) struct Role {
    /// Whether the tasks have succeeded.
    pub has_succeeded: bool,
    /// Whether the run fails unless everything works. The look then gives objects time to recover.
    pub decides: bool,
    /// Whether that includes what has broken before the run. A rollback or a repair only lists it.
    pub demands_repairs: bool,
    /// Whether the run can be the cause of what has broken since its start.
    pub has_disturbed: bool,
    /// Whether the command is a verification on its own.
    pub only_verifies: bool,
    /// Whether the run has changed no node, as in a verification, or an upgrade with nothing to do.
    pub has_only_looked: bool,
    pub has_rolled_back: bool,
    /// Whether the run may write the baseline. Otherwise another one can be at work.
    pub stores: bool,
}

#[derive(Default)]
pub(super) struct LastLook {
    /// None if the cluster has not answered.
    pub look: Option<Look>,
    /// Reason why the run must not succeed.
    pub failure: Option<String>,
}

pub(super) async fn take(variables: &Arc<Manager>, session: &Session, role: Role) -> LastLook {
    if !role.decides && !role.stores {
        return LastLook::default();
    }
    let (settings, findings) = match settings(variables, session) {
        Ok(settings) => settings,
        Err(error) => {
            tracing::debug!(%error, "cannot take the last look");
            let failure = format!(
                "the cluster is not verified: {error}\nhint: correct that setting, and run kup-play verify"
            );
            return LastLook { look: None, failure: role.decides.then_some(failure) };
        }
    };

    let clusters = Clusters::from_session(session);
    let look = async {
        let api = clusters.known_api().await;
        let api = api.ok_or_else(|| ApiError::Other("no task has connected to it".to_owned()))?;
        if role.decides {
            return look(session, &api, role, &settings, &findings).await;
        }
        api.ready().await?;
        look(session, &api.with_end(Instant::now() + BRIEF), role, &settings, &findings).await
    };
    look.await.unwrap_or_else(|error| {
        tracing::debug!(%error, "cannot take the last look");
        let failure = format!(
            "the cluster is not verified: {error}\nhint: run kup-play verify when its API answers"
        );
        LastLook { look: None, failure: role.decides.then_some(failure) }
    })
}

async fn look(
    session: &Session,
    api: &Api,
    role: Role,
    settings: &Settings,
    findings: &[Ignore],
) -> Result<LastLook, ApiError> {
    let clusters = Clusters::from_session(session);
    let run = clusters.run();
    let stored = clusters.baseline.load(api, &run).await;
    // A baseline that cannot be read must not be replaced.
    let stores = role.stores && stored.is_ok();
    let stored = match stored {
        Err(error) if !run.procedure.demands_repairs() => {
            baseline::warn_unless_stored(session, Err(error));
            None
        }
        stored => stored?,
    };
    let mut demands = run.demands(stored);
    demands.start.take_if(|_| !role.has_disturbed);
    demands.ignored.extend_from_slice(&settings.health_ignore.0);
    demands.accepted.extend(Ignore::patterns(findings, Id::StillBroken));

    let options = recovery::Options {
        timeout: if role.decides { settings.ready_timeout.seconds() } else { Duration::ZERO },
        extends: role.decides && settings.extends_timeout,
        accepts_rollouts: matches!(
            run.procedure,
            ProcedureKind::Upgrade { upgrades_kubelets: false, .. }
        ),
        awaits_earlier: role.demands_repairs || !role.decides,
    };
    let progress = |message| {
        session.events.emit(Event::Progress { host: first_host(session), message, verbosity: 1 });
    };
    let verification = Verification {
        session,
        api,
        demands: &demands,
        options,
        settle: settings.verify_settle.seconds(),
        // `verify` has tested each node, and compares only with an upgrade that is still open.
        exercises: settings.node_test.0 && (!role.only_verifies || !demands.reach().is_empty()),
        is_restored: run.is_restored,
        leases: clusters.first_leases.get().filter(|_| role.has_only_looked),
        progress: &progress,
    };
    let (survey, comparison) = match role.decides {
        true => Box::pin(verification.run()).await?,
        false => Box::pin(recovery::wait(api, &demands, options, progress)).await?,
    };
    let nodes = listed_nodes(session, api, &survey).await?;
    let misplaced = verification.misplaced_nodes(&survey.nodes).await?;

    if stores {
        let stored = renew(api, &demands, &survey, &comparison, nodes.range(), role).await;
        baseline::warn_unless_stored(session, stored);
    }
    let broken = misplaced.iter().chain(&comparison.broken).chain(&comparison.still_broken);
    let broken: Vec<_> = broken.map(Unhealthy::line).collect();
    let health = match broken.is_empty() {
        false => Verdict::Broken(broken),
        true if demands.start.is_some() || role.decides => Verdict::Verified,
        true => Verdict::NotVerified,
    };
    let joined = clusters.membership.joined(&survey.nodes).into_iter();
    let joined = joined.map(|node| (node.name().to_owned(), node.kubelet())).collect();
    let without_hook = survey.nodes.iter().filter(|node| node.lacks_hook());
    let without_hook = without_hook.map(|node| node.name().to_owned()).collect();
    let mut demanded = comparison;
    demanded.still_broken.retain(|_| role.demands_repairs);
    Ok(LastLook {
        look: Some(Look { nodes, health, joined, without_hook }),
        failure: with_misplaced(&misplaced, failure(&demanded, &demands)).filter(|_| role.decides),
    })
}

fn first_host(session: &Session) -> String {
    session.hosts.group(CONTROL_PLANES).into_iter().next().unwrap_or_default()
}

fn settings(
    variables: &Arc<Manager>,
    session: &Session,
) -> Result<(Settings, Vec<Ignore>), Failure> {
    let scope = variables.host_scope(&first_host(session));
    let scope =
        scope.unwrap_or_else(|| variables.play_scope(&Arc::default(), &TaskLayers::default()));

    let settings = Clusters::from_session(session).run().verification.clone().complete(&scope)?;
    let findings = Ignore::from_names(&settings.precheck_ignore.0).map_err(Failure::new)?;
    Ok((settings, findings))
}

/// Returns the versions of the inventory's hosts. Other nodes, such as those with Windows, are not a part of any run.
async fn listed_nodes(
    session: &Session,
    api: &Api,
    survey: &Survey,
) -> Result<NodeVersions, ApiError> {
    let names =
        Clusters::from_session(session).node_names.get(&Access::default()).unwrap_or_default();
    let groups = [CONTROL_PLANES, WORKERS].map(|group| session.hosts.group(group));
    let hosts: BTreeSet<_> = groups.into_iter().flatten().collect();

    let NodeVersions(nodes) = NodeVersions::read(api, &survey.nodes).await?;
    let named = nodes.into_iter().map(|(node, versions)| (names.host(&node).to_owned(), versions));
    Ok(NodeVersions(named.filter(|(host, _)| hosts.contains(host)).collect()))
}

/// Stores what is broken and what works now, and closes the upgrade if it is complete.
async fn renew(
    api: &Api,
    demands: &Demands,
    now: &Survey,
    comparison: &Comparison,
    versions: Option<Versions>,
    role: Role,
) -> Result<(), ApiError> {
    let Comparison { broken, still_broken, .. } = comparison;
    if broken.is_empty() && !demands.stored.as_ref().is_some_and(Baseline::has_demands) {
        return Ok(());
    }

    // The comparison lacks the rollouts that the run has accepted.
    let failed: BTreeSet<_> = broken.iter().chain(still_broken).map(|one| &one.object).collect();
    let reference = now.reference(api).await?;
    let mut baseline =
        Baseline::renewed(demands, now, reference, |one| failed.contains(&one.object));

    let open = baseline.upgrade.as_mut().filter(|upgrade| upgrade.closed.is_none());
    if let Some((upgrade, versions)) = open.zip(versions) {
        if role.has_rolled_back {
            upgrade.to = upgrade.to.min(versions.newest);
        }
        let has_finished = role.has_succeeded || role.has_rolled_back;
        if has_finished && failed.is_empty() && versions.oldest >= upgrade.to {
            upgrade.closed = Some(Timestamp::now());
        }
    }
    baseline.write(api).await
}
