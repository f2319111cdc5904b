//! Keeps a ready pod in each Service during a drain. Its last one is evicted when another is ready: the replacement of a pod
//! that was evicted before, or one that is started for the purpose.

use std::collections::{BTreeMap, BTreeSet, HashMap};
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::{Duration, Instant};

use serde::Deserialize;
use serde_json::Value as Json;
use tokio::sync::{OwnedMutexGuard, RwLock};

use super::budget::Budget;
use super::peers::{self, Peers};
use super::release;
use super::replacement::{self, Case, Deployment, Obstacle};
use crate::service::{Service, Services};
use crate::{Api, ApiError, ApiPath, CollectionPath, ObjectPath, Pod, Query};
use kup_host::deadline;
use kup_host::version::Version;

/// Longest interval between two looks at the other pods.
const PAUSE: Duration = Duration::from_secs(1);
/// Time for which a pod has to be stuck or missing before it is given up: room becomes free, and controllers take a moment.
const DOUBT: Duration = Duration::from_secs(4);
/// Time for a ReplicaSet to create a pod.
const CREATION: Duration = Duration::from_secs(60);
/// Time for which the eviction of a released pod can be refused although its replacement is ready.
const REFUSED: Duration = Duration::from_secs(30);

/// Options for keeping Services available.
#[derive(Clone, Debug, Default)]
pub struct Settings {
    /// Time to wait for another pod; zero evicts all pods at once.
    pub timeout: Duration,
    /// Whether replacements are started before evictions.
    pub replaces: bool,
    pub turns: Arc<Turns>,
}

/// Coordination of the drains of a run, which can have the pods of one Service.
#[derive(Debug, Default)]
pub struct Turns {
    services: Mutex<HashMap<String, Arc<tokio::sync::Mutex<()>>>>,
    /// Read while a pod is being released.
    releases: Arc<RwLock<()>>,
    has_released: AtomicBool,
}

impl Turns {
    /// Waits until no other pod of these Services is being evicted. They are sorted, so that two callers cannot deadlock.
    async fn take(&self, services: &[&Service]) -> Vec<OwnedMutexGuard<()>> {
        let mut turns = Vec::new();
        for service in services {
            let turn = lock(&self.services).entry(service.name()).or_default().clone();
            turns.push(turn.lock_owned().await);
        }
        turns
    }

    /// Restores the released pods of a node, after the releases that are under way.
    pub async fn restore(&self, api: &Api, node: &str) -> Result<Vec<String>, ApiError> {
        drop(self.releases.write().await);
        if !self.has_released.load(Ordering::Relaxed) {
            return Ok(Vec::new());
        }
        release::restore_all(api, Some(node)).await
    }
}

/// Events of a drain's handovers, by pod.
#[derive(Debug, Default)]
pub(super) struct Notes {
    /// Reasons for which pods wait.
    pub waiting: BTreeMap<String, String>,
    /// Pods that were evicted after their replacement was ready.
    pub replaced: Vec<String>,
    /// Pods that were evicted although a Service needed them, with the reasons.
    pub unreplaced: BTreeMap<String, String>,
}

/// The handovers of one drain.
pub(super) struct Handovers<'a> {
    api: &'a Api,
    settings: &'a Settings,
    services: Services,
    budgets: Vec<Budget>,
    notes: Mutex<Notes>,
}

/// The handover of one pod.
pub(super) struct Handover<'a> {
    all: &'a Handovers<'a>,
    object: &'a Json,
    pod: Pod,
    /// Time since which it waits for other pods of its Services.
    waits_since: Option<Instant>,
    /// Time at which its replacement was ready, or the reason why there is none; None before the attempt.
    replaced: Option<Result<Instant, String>>,
    /// Service that loses its last ready pod with the next eviction.
    exposed: Option<String>,
}

fn lock<T>(mutex: &Mutex<T>) -> MutexGuard<'_, T> {
    mutex.lock().unwrap_or_else(PoisonError::into_inner)
}

impl<'a> Handovers<'a> {
    pub(super) async fn new(
        api: &'a Api,
        settings: &'a Settings,
        pods: &[Json],
        budgets: &[Budget],
    ) -> Result<Self, ApiError> {
        let ready = pods.iter().filter(|pod| !settings.timeout.is_zero() && crate::is_ready(pod));
        let namespaces: BTreeSet<_> =
            ready.map(|pod| pod["metadata"]["namespace"].as_str()).collect();
        let mut services = Vec::new();
        for namespace in namespaces {
            match Services::list(api, namespace).await {
                // Without the right to see them, the drain works nevertheless.
                Err(error) if error.is_hidden() => {}
                found => services.extend(found?),
            }
        }
        let (services, budgets) = (Services::new(services), budgets.to_vec());
        Ok(Self { api, settings, services, budgets, notes: Mutex::default() })
    }

    pub(super) fn notes(&self) -> MutexGuard<'_, Notes> {
        lock(&self.notes)
    }

    pub(super) fn begin(&'a self, object: &'a Json) -> Result<Handover<'a>, ApiError> {
        let pod = Pod::read(object)?;
        Ok(Handover { all: self, object, pod, waits_since: None, replaced: None, exposed: None })
    }
}

impl Handover<'_> {
    /// Waits until the pod can be evicted. No other pod of its Services is evicted until the result is dropped.
    pub(super) async fn turn(&mut self) -> Result<Vec<OwnedMutexGuard<()>>, ApiError> {
        let all = self.all;
        if all.settings.timeout.is_zero() || !self.pod.is_available() {
            return Ok(Vec::new());
        }
        if matches!(self.replaced, Some(Ok(since)) if since.elapsed() > REFUSED) {
            release::restore(all.api, self.object).await?;
            self.replaced =
                Some(Err("whose eviction was refused next to its replacement".to_owned()));
        }
        let services = all.services.selecting(&self.pod);
        let mut coming: Option<Instant> = None;
        loop {
            let turns = all.settings.turns.take(&services).await;
            let exposed = self.exposed(&services).await?;
            self.exposed = exposed.as_ref().map(|(service, _)| service.clone());
            if let Some((service, peers)) = &exposed {
                coming = if *peers == Peers::Coming { Some(Instant::now()) } else { coming };
                let since = *self.waits_since.get_or_insert_with(Instant::now);
                if coming.is_some_and(|seen| seen.elapsed() < DOUBT)
                    && since.elapsed() < all.settings.timeout
                {
                    drop(turns);
                    self.note(Some(format!(
                        "is the last ready pod of Service {service}, and waits for another"
                    )));
                    tokio::time::sleep(deadline::pause(since, PAUSE)).await;
                    continue;
                }
            }
            let is_required = self.budgets().iter().any(|budget| budget.requires_its_only_pod());
            if self.replaced.is_some() || exposed.is_none() && !is_required {
                self.note(None);
                return Ok(turns);
            }
            drop(turns);
            self.replaced = Some(self.replace(&services).await?);
        }
    }

    /// Records that the pod was evicted.
    pub(super) fn finish(self) {
        let mut notes = self.all.notes();
        match (self.exposed, self.replaced) {
            (None, Some(Ok(_))) => notes.replaced.push(self.pod.name()),
            (Some(service), replaced) => {
                let reason = replaced.and_then(Result::err);
                let reason = reason.as_deref().unwrap_or("whose replacement is not ready any more");
                let text = format!("was the last ready pod of Service {service}, {reason}");
                notes.unreplaced.insert(self.pod.name(), text);
            }
            (None, _) => {}
        }
    }

    fn note(&self, waiting: Option<String>) {
        let mut notes = self.all.notes();
        match waiting {
            Some(text) => notes.waiting.insert(self.pod.name(), text),
            None => notes.waiting.remove(&self.pod.name()),
        };
    }

    fn budgets(&self) -> Vec<&Budget> {
        self.all.budgets.iter().filter(|budget| budget.covers(self.object)).collect()
    }

    /// Returns a Service whose last ready pod this is, with the state of its other pods; first one that will have another.
    async fn exposed(&self, services: &[&Service]) -> Result<Option<(String, Peers)>, ApiError> {
        let (api, limit) = (self.all.api, self.all.settings.timeout);
        let mut exposed = Vec::new();
        for service in services {
            let (is_ready, peers) = peers::look(api, self.object, &service.query(), limit).await?;
            if is_ready && peers != Peers::Ready {
                exposed.push((service.name(), peers));
            }
        }
        Ok(exposed.into_iter().max_by(|(_, a), (_, b)| a.cmp(b)))
    }

    /// Starts the replacement, and waits until it is ready. The inner error is the reason why there is none.
    async fn replace(&self, services: &[&Service]) -> Result<Result<Instant, String>, ApiError> {
        let (api, settings) = (self.all.api, self.all.settings);
        let released = async {
            let (set, deployment) = match self.replaceable(services).await? {
                Ok(found) => found,
                Err(obstacle) => return Ok(Err(obstacle.to_string())),
            };
            self.note(Some("waits for its replacement to be ready".to_owned()));
            settings.turns.has_released.store(true, Ordering::Relaxed);
            let under_way = settings.turns.releases.clone().read_owned().await;
            let (api, pod) = (api.clone(), self.object.clone());
            // If the release were cancelled with the drain, it could take effect after the cleanup.
            let release = tokio::spawn(async move {
                let _under_way = under_way;
                release::release(&api, &pod, &deployment).await
            });
            release.await.map_err(|error| ApiError::Other(error.to_string()))??;
            Ok(Ok(set))
        };
        let set = match released.await {
            Ok(Ok(set)) => set,
            Ok(Err(reason)) => return Ok(Err(reason)),
            // A policy can forbid changes of pods.
            Err(error @ ApiError::Status { code: 400..500, .. }) => {
                return Ok(Err(format!("which cannot be released from its ReplicaSet: {error}")));
            }
            Err(error) => return Err(error),
        };
        let Some(reason) = self.await_replacement(&set).await? else {
            return Ok(Ok(Instant::now()));
        };
        release::restore(api, self.object).await?;
        Ok(Err(format!("whose replacement {reason}")))
    }

    /// Returns the path of the pod's ReplicaSet and its Deployment, unless something forbids a replacement.
    async fn replaceable(
        &self,
        services: &[&Service],
    ) -> Result<Result<(ObjectPath, Deployment), Obstacle>, ApiError> {
        if !self.all.settings.replaces {
            return Ok(Err(Obstacle::SwitchedOff));
        }
        let (api, namespace) = (self.all.api, Some(self.pod.metadata.namespace.as_str()));
        let found = self.owners().await?;
        let version = api.get(&ApiPath::fixed("/version")).await?;
        let version = version["gitVersion"].as_str().and_then(Version::parse);
        let case = Case {
            pod: &self.pod,
            deployment: found.as_ref().map(|(_, deployment)| deployment),
            services,
            budgets: &self.budgets(),
            has_hash_policy: !replacement::hash_policies(api, namespace).await?.is_empty(),
            minor: version.map_or(u32::MAX, |version| version.minor),
        };
        Ok(case.obstacle().map_or_else(|| found.ok_or(Obstacle::NoDeployment), Err))
    }

    async fn owners(&self) -> Result<Option<(ObjectPath, Deployment)>, ApiError> {
        let (api, namespace) = (self.all.api, Some(self.pod.metadata.namespace.as_str()));
        let owner = |object: &Json, kind: &str, plural: &str| {
            let metadata = crate::pod::Metadata::deserialize(&object["metadata"]).ok()?;
            let owner = metadata.controller().filter(|owner| owner.kind == kind)?;
            CollectionPath::new("apps/v1", namespace, plural).ok()?.object(&owner.name).ok()
        };
        let Some(path) = owner(self.object, "ReplicaSet", "replicasets") else { return Ok(None) };
        let set = api.get_opt(&path).await?.unwrap_or_default();
        let Some(above) = owner(&set, "Deployment", "deployments") else { return Ok(None) };
        let deployment = api.get_opt(&above).await?.and_then(|it| Deployment::deserialize(it).ok());
        Ok(deployment.map(|deployment| (path, deployment)))
    }

    /// Waits until the ReplicaSet has a ready pod, or returns the reason why it will not.
    async fn await_replacement(&self, set: &ObjectPath) -> Result<Option<String>, ApiError> {
        let (api, limit) = (self.all.api, self.all.settings.timeout);
        let (began, mut coming) = (Instant::now(), Instant::now());
        loop {
            let Some(set) = api.get_opt(set).await? else {
                return Ok(Some("was not created".to_owned()));
            };
            let labels = set["spec"]["selector"]["matchLabels"].as_object().into_iter().flatten();
            let terms =
                labels.map(|(key, value)| format!("{key}={}", value.as_str().unwrap_or_default()));
            let query = Query::default().with_labels(&terms.collect::<Vec<_>>().join(","));
            let mut conditions = set["status"]["conditions"].as_array().into_iter().flatten();
            let refusal = conditions.find(|it| it["type"] == "ReplicaFailure");
            let reason = match (peers::look(api, self.object, &query, limit).await?.1, refusal) {
                (Peers::Ready, _) => return Ok(None),
                (Peers::Stuck(reason), _) => Some(reason),
                (_, Some(refusal)) => Some(format!(
                    "cannot be created ({})",
                    refusal["message"].as_str().unwrap_or_default()
                )),
                (Peers::None, None)
                    if began.elapsed() > CREATION || set["spec"]["replicas"] == 0 =>
                {
                    Some("was not created".to_owned())
                }
                (Peers::None | Peers::Coming, None) => None,
            };
            match reason {
                Some(reason) if coming.elapsed() >= DOUBT => return Ok(Some(reason)),
                Some(_) => {}
                None => coming = Instant::now(),
            }
            if began.elapsed() >= limit {
                return Ok(Some(format!("is not ready after {} seconds", limit.as_secs())));
            }
            tokio::time::sleep(deadline::pause(began, PAUSE)).await;
        }
    }
}
