//! The cluster's baseline during a run: it is loaded for each comparison, opened before the first change of an upgrade, and carried
//! over a restore of etcd.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::{Mutex, MutexGuard, PoisonError};
use std::time::Duration;

use jiff::Timestamp;

use super::procedure::Purpose;
use super::{ClusterContext, Clusters};
use crate::actions::{Context, Declaration, Milestone, Part, Session};
use crate::events::Event;
use crate::journal::Access;
use crate::kubernetes::health::{Baseline, Demands, Survey};
use crate::kubernetes::versions::Versions;
use crate::kubernetes::{Api, ApiError};
use kup_host::module_utils::Unprotected;

/// Time for which a write waits for the API. The baseline must not stop a repair.
const PATIENCE: Duration = Duration::from_secs(30);

#[derive(Default)]
pub(crate) struct RunBaseline {
    is_opened: tokio::sync::Mutex<bool>,
    memory: Mutex<Memory>,
}

#[derive(Clone, Default)]
pub(crate) struct Memory {
    /// Whether the run has read the baseline, and then what it was last.
    was_read: bool,
    last: Option<Baseline>,
    /// The baseline of an upgrade that an earlier release has begun.
    pub adopted: Option<Baseline>,
    /// Patterns that tasks have been told to ignore.
    pub ignored: BTreeSet<String>,
    /// Patterns of objects that may stay broken from an earlier run.
    pub accepted: BTreeSet<String>,
    /// Whether a task has compared the health with that at the start.
    pub has_compared: bool,
    /// Whether such a task has demanded the repair of earlier damage.
    pub has_verified: bool,
    /// Whether the gate has let a node be drained.
    pub has_drained: bool,
    /// The nodes that this process has changed, each with the time at which it was back in service.
    pub changed: BTreeMap<String, Timestamp>,
}

impl RunBaseline {
    pub(crate) fn memory(&self) -> MutexGuard<'_, Memory> {
        self.memory.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// Remembers the nodes that a task has returned to service.
    pub(super) fn observe(&self, milestones: &[Milestone]) {
        for milestone in milestones {
            if let Milestone::NodeBack { node } = milestone {
                self.memory().changed.insert(node.clone(), Timestamp::now());
            }
        }
    }

    /// Reads the baseline anew, because people can accept objects or delete it while the run waits.
    pub(crate) async fn load(&self, api: &Api) -> Result<Option<Baseline>, ApiError> {
        let read = Baseline::read(api).await?;

        let mut memory = self.memory();
        let has_upgrade = read.as_ref().is_some_and(|read| read.upgrade.is_some());
        let stored = match memory.adopted.clone().filter(|_| !has_upgrade) {
            Some(adopted) => Some(adopted.with_damage_of(read)),
            None => read,
        };
        (memory.was_read, memory.last) = (true, stored.clone());
        Ok(stored)
    }

    pub(crate) async fn store(&self, api: &Api, baseline: Baseline) -> Result<(), ApiError> {
        baseline.write(&api.clone().with_patience(PATIENCE)).await?;
        self.memory().last = Some(baseline);
        Ok(())
    }

    /// Replaces the baseline that a snapshot of etcd has brought back, if the run has seen the one from before.
    pub(crate) async fn write_back(&self, api: &Api) -> Result<(), ApiError> {
        let Memory { was_read, last, .. } = self.memory().clone();
        match last {
            Some(baseline) => self.store(api, baseline).await,
            None if was_read => Baseline::delete(api).await,
            None => Ok(()),
        }
    }
}

impl Clusters {
    /// Returns what the run's procedure demands of its cluster.
    pub(crate) async fn demands(&self, api: &Api) -> Result<Demands, ApiError> {
        let procedure = self.setup.procedure.as_ref();
        let purpose = procedure.map_or(Purpose::Verification, |procedure| procedure.purpose());
        let stored = match self.baseline.load(api).await {
            Err(error) if !purpose.demands_repairs() => {
                tracing::debug!(%error, "cannot read the baseline");
                None
            }
            stored => stored?,
        };

        let start = procedure.and_then(|procedure| procedure.start());
        let memory = self.baseline.memory();
        let [ignored, accepted] =
            [&memory.ignored, &memory.accepted].map(|patterns| patterns.iter().cloned().collect());
        Ok(Demands {
            start,
            stored,
            target: purpose.target(),
            ignored,
            accepted,
            changed: memory.changed.clone(),
        })
    }
}

/// Returns the purpose of the procedure that a task belongs to, unless the task names another cluster.
pub(crate) fn purpose(context: &Context) -> Option<Purpose> {
    let procedure = context.clusters().setup.procedure.as_ref()?;
    let is_own =
        procedure.supervises(context.span.as_ref()?.path()) && context.access == Access::default();
    is_own.then(|| procedure.purpose())
}

/// Opens the baseline before the first kubeadm or drain of an upgrade. If that fails, the run continues without it.
pub(crate) async fn open_before(module: &Declaration, context: &Context) {
    let is_change = matches!(module.part, Part::Kubernetes | Part::Drain);
    if !is_change || purpose(context).and_then(Purpose::target).is_none() {
        return;
    }

    // Held until it is stored, so that no other host continues before that.
    let mut is_opened = context.clusters().baseline.is_opened.lock().await;
    if std::mem::replace(&mut *is_opened, true) {
        return;
    }
    if let Err(error) = Box::pin(open(context)).await {
        context.reach(Milestone::Unprotected(Unprotected {
            protection: "baseline for later runs".to_owned(),
            is_waived: false,
            reason: error.message().lines().next().unwrap_or_default().to_owned(),
        }));
    }
}

async fn open(context: &Context) -> Result<(), crate::actions::Error> {
    let clusters = context.clusters();
    let api = super::persistent_api(context).await?.with_patience(PATIENCE);
    let demands = clusters.demands(&api).await?;
    // The user has waived the baseline.
    if demands.start.is_none() {
        return Ok(());
    }

    let now = Survey::read(&api).await?;
    let (reference, versions) =
        tokio::try_join!(now.reference(&api), Versions::read(&api, &now.nodes))?;
    let fleet = clusters.setup.procedure.as_ref().and_then(|procedure| procedure.fleet());
    let mut baseline = Baseline::opened(&demands, &now, reference, versions, fleet);
    if let Some(upgrade) = &mut baseline.upgrade {
        upgrade.followed.extend(clusters.proxies.followed(&context.access));
    }
    Ok(clusters.baseline.store(&api, baseline).await?)
}

/// Stores what a playbook of the user has seen break or recover.
pub(crate) async fn record(context: &Context, api: &Api, demands: &Demands, now: &Survey) {
    let record = async {
        let stored = Baseline::read(api).await?;
        let demands = Demands { stored, ..demands.clone() };
        if demands.stored.as_ref().is_some_and(Baseline::has_demands)
            || !demands.compare(now).broken.is_empty()
        {
            Baseline::renewed(&demands, now, now.reference(api).await?, |_| true)
                .write(api)
                .await?;
        }
        Ok(())
    };
    if !context.check {
        warn_unless_stored(&context.session, Box::pin(record).await);
    }
}

pub(crate) fn warn_unless_stored(session: &Session, result: Result<(), ApiError>) {
    if let Err(error) = result {
        let text = format!("cannot update the baseline in the cluster: {error}");
        session.events.emit(Event::Warning { text });
    }
}
