//! The controller for ClusterUpgrade objects. It decides when an upgrade starts; the work is done by Jobs that
//! run this program.

mod clusters;
mod job;
mod job_settings;
mod job_state;
mod leader;
pub(crate) mod manifests;
pub(crate) mod pod;
mod precheck;
mod references;
mod report;
mod resource;
mod run;
mod schedule;
mod server;
mod soak;
mod start;
mod stored;
#[cfg(test)]
mod testing;
#[cfg(test)]
mod tests;
mod validation;
mod variables;
mod waves;

use std::net::SocketAddr;
use std::sync::Arc;
use std::time::Duration;

use anyhow::Context as _;
use futures::StreamExt;
use jiff::Timestamp;
use k8s_openapi::api::batch::v1::Job;
use kube::api::{ListParams, PostParams};
use kube::core::DynamicObject;
use kube::runtime::controller::{self, Action, Controller};
use kube::runtime::events::{Event, EventType, Recorder, Reporter};
use kube::runtime::watcher;
use kube::{Resource, ResourceExt};
use serde_json::{Value as Json, json};
use tokio::signal::unix::{SignalKind, signal};
use tokio::sync::{Mutex, MutexGuard};

use self::resource::{ClusterUpgrade, Phase, UpgradeStatus};
use self::start::Start;
use crate::kubernetes::health::UPGRADE_LABEL;
use crate::kubernetes::{Api, ApiError, Source, client};
use crate::terminal::on_one_line;

/// Interval at which the progress of a run, or of earlier waves, is read.
const PROGRESS: Duration = Duration::from_secs(15);
/// Seconds after which the API server ends a watch, before the client gives up on it.
const WATCH: u32 = 45;
/// Longest time without a look at an object: clocks may be set.
const IDLE: Duration = Duration::from_secs(3600);
/// Longest time without a look at the objects that a run needs, while its start is awaited.
const NEEDS: Duration = Duration::from_secs(300);

/// Settings of the operator, which its Deployment gives in environment variables.
pub(crate) struct Settings {
    pub namespace: String,
    /// Image for the Jobs.
    pub image: String,
    /// Address for metrics and health checks.
    pub listen: SocketAddr,
}

struct Operator {
    settings: Settings,
    api: Api,
    upgrades: kube::Api<DynamicObject>,
    client: kube::Client,
    identities: clusters::Identities,
    /// Held from the check that no other run works on a cluster until the new run has been saved.
    starting: Mutex<()>,
}

impl Operator {
    fn new(client: kube::Client, settings: Settings) -> Self {
        let resource = stored::resource();
        Self {
            api: Api::new(client.clone()),
            upgrades: kube::Api::namespaced_with(client.clone(), &settings.namespace, &resource),
            client,
            settings,
            identities: Mutex::default(),
            starting: Mutex::default(),
        }
    }
}

/// Runs the controller until it loses the leadership, or is stopped.
pub(crate) async fn run(settings: Settings) -> anyhow::Result<()> {
    let client = client(&Source::Environment { context: None }).await?;
    let store = Arc::default();
    let listener = tokio::net::TcpListener::bind(settings.listen)
        .await
        .with_context(|| format!("cannot listen on {}", settings.listen))?;
    tokio::spawn(server::serve(listener, Arc::clone(&store)));

    let api = Api::new(client.clone());
    let mut stopped = signal(SignalKind::terminate())?;
    let leadership = tokio::select! {
        leadership = leader::acquire(&api, &settings.namespace) => leadership?,
        _ = stopped.recv() => return Ok(()),
    };
    let jobs = kube::Api::<Job>::namespaced(client.clone(), &settings.namespace);
    let watched = watcher::Config::default().timeout(WATCH);
    let operator = Arc::new(Operator::new(client, settings));
    let (upgrades, resource) = (operator.upgrades.clone(), stored::resource());
    let controller = Controller::new_with(upgrades.clone(), watched.clone(), resource.clone())
        .owns(jobs, watched.clone().labels(UPGRADE_LABEL));
    let known = controller.store();
    let controller = controller.watches_with(upgrades, resource, watched, move |changed| {
        waves::waiting_for(&changed, &known)
    });
    // There is only one controller.
    let _ = store.set(controller.store());
    let work = controller.shutdown_on_signal().run(reconcile, retry, operator).for_each(|done| {
        if let Err(error) = done {
            eprintln!("ERROR! {}", on_one_line(&describe(&error)));
        }
        std::future::ready(())
    });
    tokio::select! {
        () = work => leadership.release().await,
        () = leadership.lost() => anyhow::bail!("another operator has become the leader"),
    }
    Ok(())
}

/// Returns the time in seconds, as Kubernetes stores it.
fn now() -> Timestamp {
    let now = Timestamp::now();
    Timestamp::from_second(now.as_second()).unwrap_or(now)
}

#[derive(Debug, thiserror::Error)]
enum Error {
    #[error("{0}")]
    Api(#[from] ApiError),
    #[error("{0}")]
    Kube(#[from] kube::Error),
}

/// Describes an error without the response of the API server, which the errors of kube repeat.
fn describe(error: &controller::Error<Error, watcher::Error>) -> String {
    let (what, error) = match error {
        controller::Error::ReconcilerFailed(error, upgrade) => match error {
            Error::Api(error) => return format!("{}: {error}", upgrade.name),
            Error::Kube(error) => (upgrade.name.as_str(), error),
        },
        controller::Error::QueueError(
            watcher::Error::InitialListFailed(error)
            | watcher::Error::WatchStartFailed(error)
            | watcher::Error::WatchFailed(error),
        ) => ("cannot watch the upgrades", error),
        other => return other.to_string(),
    };
    match error {
        kube::Error::Api(status) => format!("{what}: {}", status.message),
        other => format!("{what}: {other}"),
    }
}

fn retry(_: Arc<DynamicObject>, _: &Error, _: Arc<Operator>) -> Action {
    Action::requeue(PROGRESS)
}

/// Brings an upgrade one step further.
async fn reconcile(cached: Arc<DynamicObject>, operator: Arc<Operator>) -> Result<Action, Error> {
    // The cache may not have the last change of the status yet.
    let Some(object) = operator.upgrades.get_opt(&cached.name_any()).await? else {
        return Ok(Action::await_change());
    };
    if object.metadata.deletion_timestamp.is_some() {
        return Ok(Action::await_change());
    }
    let upgrade = match stored::read(&object) {
        Ok(upgrade) => upgrade,
        Err(problem) => {
            operator.reject(&object, &problem).await?;
            return Ok(Action::requeue(IDLE));
        }
    };
    let mut status = upgrade.status.clone().unwrap_or_default();
    let generation = upgrade.metadata.generation.unwrap_or(0);
    if status.observed_generation != generation {
        status.observed_generation = generation;
        status.changed = Some(now());
        operator.warn(&object, &upgrade).await;
    }
    let (pause, _starting) = match status.current_run().cloned() {
        Some(run) => (operator.follow(&object, &upgrade, &run, &mut status).await?, None),
        None => operator.start_if_due(&object, &upgrade, &mut status).await?,
    };
    operator.save(&object, status).await?;
    Ok(Action::requeue(pause))
}

impl Operator {
    /// Starts a run if one is due. Returns the time until the next check, and a guard to keep until the run has
    /// been saved.
    async fn start_if_due(
        &self,
        object: &DynamicObject,
        upgrade: &ClusterUpgrade,
        status: &mut UpgradeStatus,
    ) -> Result<(Duration, Option<MutexGuard<'_, ()>>), Error> {
        let now = now();
        let start = start::decide(upgrade, status, now);
        let has_wave = upgrade.spec.wave.is_some();
        if has_wave {
            waves::note_version(self, upgrade, status).await;
        }
        if start == Start::Later(None) {
            return Ok((if has_wave { NEEDS } else { IDLE }, None));
        }
        let missing =
            references::missing(&self.api, &self.settings.namespace, &upgrade.spec).await?;
        if !missing.is_empty() {
            let next = status.next_start.filter(|start| *start > now).map(start::starts_at);
            status.set(
                Phase::Waiting,
                missing.into_iter().chain(next).collect::<Vec<_>>().join("; "),
            );
            return Ok((PROGRESS, None));
        }
        let target = match start {
            Start::Now(target) => target,
            Start::Later(time) => {
                self.precheck(object, upgrade, status).await?;
                let pause = time.and_then(|time| Duration::try_from(time.duration_since(now)).ok());
                return Ok((pause.unwrap_or(NEEDS).clamp(Duration::from_secs(1), NEEDS), None));
            }
        };
        let all = self.upgrades.list(&ListParams::default()).await?.items;
        let clearance = match waves::check(self, upgrade, status.changed, &all).await {
            Ok(clearance) => clearance,
            Err(reason) => {
                status.set(Phase::Waiting, reason);
                if upgrade.spec.wave_delay.is_some() {
                    self.precheck(object, upgrade, status).await?;
                }
                return Ok((PROGRESS, None));
            }
        };
        job::delete_prechecks(&self.api, upgrade).await?;
        let starting = self.starting.lock().await;
        // Another run may have started since.
        let all = self.upgrades.list(&ListParams::default()).await?.items;
        if let Some(reason) =
            clusters::other_run(&self.api, &self.identities, upgrade, &all).await?
        {
            status.set(Phase::Waiting, reason);
            return Ok((PROGRESS, None));
        }
        if let Err(problem) = start::begin(upgrade, status, target, now) {
            status.set(Phase::Invalid, problem);
            return Ok((IDLE, None));
        }
        if let Some(run) = &mut status.run {
            run.unhealthy = clearance.unhealthy;
            if let Some((spec, version)) = run.spec.as_mut().zip(clearance.version) {
                (spec.version, spec.channel) = (Some(version.to_string()), None);
            }
        }
        // The next step creates the Job, after the run has been saved.
        Ok((Duration::ZERO, Some(starting)))
    }

    /// Returns a client for the cluster that is upgraded.
    async fn cluster(&self, upgrade: &ClusterUpgrade) -> Result<Api, ApiError> {
        match &upgrade.spec.kubeconfig {
            None => Ok(self.api.clone()),
            Some(secret) => clusters::connect(&self.api, &self.settings.namespace, secret).await,
        }
        // The reconciler repeats its step anyway.
        .map(|api| api.with_patience(PROGRESS))
    }

    /// Records why an object cannot be read.
    async fn reject(&self, object: &DynamicObject, problem: &str) -> Result<(), Error> {
        let old = stored::Outline::new(object).status;
        let is_known = old.phase == Some(Phase::Invalid)
            && old.message == problem
            && old.observed_generation == Some(object.metadata.generation.unwrap_or(0));
        if is_known {
            return Ok(());
        }
        match self.replace_status(object, stored::rejected(object, problem, now())).await {
            // Before Kubernetes 1.30, an object that its definition no longer allows cannot get a status.
            Err(kube::Error::Api(status)) if status.code == 422 => {}
            saved => drop(saved?),
        }
        self.report(object, Phase::Invalid, problem).await;
        Ok(())
    }

    /// Reports possible mistakes in a spec that is new or has changed.
    async fn warn(&self, object: &DynamicObject, upgrade: &ClusterUpgrade) {
        let warnings = validation::validate(&upgrade.spec).map(|valid| valid.warnings);
        for warning in warnings.unwrap_or_default() {
            eprintln!("[WARNING]: {}: {}", object.name_any(), on_one_line(&warning));
            self.publish(object, EventType::Warning, "Accepted", &warning).await;
        }
    }

    /// Saves the status if it has changed, and reports a new phase or message.
    async fn save(&self, object: &DynamicObject, mut status: UpgradeStatus) -> Result<(), Error> {
        status.update_conditions(now());
        if stored::status(object).is_ok_and(|before| before.as_ref() == Some(&status)) {
            return Ok(());
        }
        let saved = self.replace_status(object, json!(status)).await?;
        if !stored::status(&saved).is_ok_and(|saved| saved.as_ref() == Some(&status)) {
            eprintln!(
                "[WARNING]: the definition of ClusterUpgrade is older than this operator\n\
                 hint: apply that of 'kup-play operator manifests', or the chart's directory crds"
            );
        }
        let before = stored::Outline::new(object).status;
        if before.phase != Some(status.phase) || before.message != status.message {
            self.report(object, status.phase, &status.message).await;
        }
        Ok(())
    }

    /// Replaces the status. Fails if somebody else has changed the object; the step is then repeated with its new
    /// state.
    async fn replace_status(
        &self,
        object: &DynamicObject,
        status: Json,
    ) -> Result<DynamicObject, kube::Error> {
        let mut object = object.clone();
        object.data["status"] = status;
        let name = object.name_any();
        self.upgrades.replace_status(&name, &PostParams::default(), &object).await
    }

    /// Prints a phase, and records it as an event.
    async fn report(&self, object: &DynamicObject, phase: Phase, message: &str) {
        println!("{}: {phase:?}: {}", object.name_any(), on_one_line(message));
        let is_problem = matches!(phase, Phase::Invalid | Phase::Failed);
        let kind = if is_problem { EventType::Warning } else { EventType::Normal };
        self.publish(object, kind, &format!("{phase:?}"), message).await;
    }

    async fn publish(&self, object: &DynamicObject, kind: EventType, reason: &str, message: &str) {
        let event = Event {
            type_: kind,
            reason: reason.to_owned(),
            // The limit of the API is 1 KiB.
            note: Some(message.chars().take(250).collect()),
            action: "Upgrade".to_owned(),
            secondary: None,
        };
        // Events are only information.
        let about = object.object_ref(&stored::resource());
        // A recorder that has seen an event with this reason would only count it, and keep the old message.
        let recorder = Recorder::new(self.client.clone(), Reporter::from("kup-play"));
        if let Err(error) = recorder.publish(&event, &about).await {
            eprintln!("[WARNING]: cannot record an event: {}", on_one_line(&error.to_string()));
        }
    }
}
