//! The cluster's baseline during a run: it is loaded for each comparison, opened before the first change of an upgrade, and carried
//! over a restore of etcd.

use std::sync::{Mutex, PoisonError};
use std::time::Duration;

use super::ClusterContext;
use crate::actions::{Context, Declaration, Milestone, Part, Session};
use crate::events::Event;
use crate::kubernetes::health::{Baseline, Demands, Survey};
use crate::kubernetes::versions::Versions;
use crate::kubernetes::{Api, ApiError};
use crate::upgrade::run::{Run, StoredBaseline};
use kup_host::module_utils::Unprotected;

/// Time for which a write waits for the API. The baseline must not stop a repair.
const PATIENCE: Duration = Duration::from_secs(30);

#[derive(Default)]
pub(crate) struct RunBaseline {
    is_opened: tokio::sync::Mutex<bool>,
    /// The baseline that this process has last read or written.
    last: Mutex<Option<StoredBaseline>>,
}

impl RunBaseline {
    /// Reads the baseline anew, because people can accept objects or delete it while the run waits.
    pub(crate) async fn load(&self, api: &Api, run: &Run) -> Result<Option<Baseline>, ApiError> {
        let read = Baseline::read(api).await?;

        let has_upgrade = read.as_ref().is_some_and(|read| read.upgrade.is_some());
        let baseline = run.adopted_baseline.as_deref().filter(|_| !has_upgrade).cloned().or(read);
        self.remember(baseline.clone());
        Ok(baseline)
    }

    async fn store(&self, api: &Api, baseline: Baseline) -> Result<(), ApiError> {
        baseline.write(&api.clone().with_patience(PATIENCE)).await?;
        self.remember(Some(baseline));
        Ok(())
    }

    fn remember(&self, baseline: Option<Baseline>) {
        *self.last.lock().unwrap_or_else(PoisonError::into_inner) =
            Some(StoredBaseline { baseline });
    }

    /// Replaces the baseline that a snapshot of etcd has brought back, if the run has seen the one from before.
    pub(crate) async fn write_back(&self, api: &Api, run: &Run) -> Result<(), ApiError> {
        let last = self.last.lock().unwrap_or_else(PoisonError::into_inner).clone();
        match last.or_else(|| run.stored_baseline.as_deref().cloned()) {
            Some(StoredBaseline { baseline: Some(baseline) }) => self.store(api, baseline).await,
            Some(StoredBaseline { baseline: None }) => Baseline::delete(api).await,
            None => Ok(()),
        }
    }
}

/// Opens the baseline before the first kubeadm or drain of an upgrade. If that fails, the run continues without it.
pub(crate) async fn open_before(module: &Declaration, context: &Context) {
    let is_change = matches!(module.part, Part::Kubernetes | Part::Drain);
    if !is_change || context.run().and_then(|run| run.procedure.target()).is_none() {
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
    let run = clusters.run();
    let demands = run.demands(clusters.baseline.load(&api, &run).await?);
    // The user has waived the baseline.
    if demands.start.is_none() {
        return Ok(());
    }

    let now = Survey::read(&api).await?;
    let (reference, versions) =
        tokio::try_join!(now.reference(&api), Versions::read(&api, &now.nodes))?;
    let fleet = clusters.setup.fleet.clone();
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
