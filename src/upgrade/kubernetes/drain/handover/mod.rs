//! Keeps a ready pod in each Service and StatefulSet during a drain. Its last one is evicted when another is ready: the replacement
//! of a pod that was evicted before, or one that is started for the purpose.

mod members;
mod surge;

use std::collections::{BTreeMap, BTreeSet, HashMap};
use std::sync::{Arc, Mutex, MutexGuard};
use std::time::{Duration, Instant};

use tokio::sync::OwnedMutexGuard;

use super::PodStatus;
use super::allowance::Allowance;
use super::budget::Budget;
use super::consent::Consent;
use super::effects::Effects;
use super::next_step::{self, Seen, Step};
use super::peers::{self, Peers, Wait};
use super::precedence::{Place, Stage};
use super::quorum::Majority;
use super::stateful_set::{Member, StatefulSet};
use super::successor::{self, Cause, Failure, PAUSE, Replacement};
use super::survivors::Survivor;
use super::turns::{Turns, lock};
use crate::api::unless_hidden;
use crate::recreation;
use crate::service::{Service, Services};
use crate::{Api, ApiError, Pod, Query, placement, volume};
use kup_host::deadline;

/// Time for which the eviction of a released pod can be refused although its replacement is ready.
const REFUSED: Duration = Duration::from_secs(30);

const WAITS: &str = "waits for its replacement to be ready";

/// The locks of a pod's Services and its StatefulSet, which keep their other pods from being evicted.
type Locks = Vec<OwnedMutexGuard<()>>;

/// Options for keeping Services available.
#[derive(Clone, Debug, Default)]
pub struct Settings {
    /// Time to wait for another pod; zero evicts all pods at once.
    pub timeout: Duration,
    /// Limit for waits that the drain can do without, such as that for a startup probe.
    pub longest: Option<Duration>,
    /// Whether replacements are started before evictions.
    pub replaces: bool,
    /// Findings that allow the eviction of a pod that cannot come back, or that loses data or work.
    pub consent: Consent,
    /// Nodes that are drained at the same time.
    pub batch: Vec<String>,
    /// Whether an interrupted drain may have evicted pods that are still on their way.
    pub is_continued: bool,
    pub turns: Arc<Turns>,
}

/// Events of a drain's handovers, by pod.
#[derive(Debug, Default)]
pub(super) struct Notes {
    /// Reasons for which pods wait.
    pub waiting: BTreeMap<String, PodStatus>,
    /// Pods that were evicted after their replacement was ready.
    pub replaced: Vec<String>,
    /// Pods that were evicted although a Service needed them, with the reasons.
    pub unreplaced: BTreeMap<String, String>,
    /// Sentences about the StatefulSets that have lost their majority.
    pub minorities: Vec<String>,
    /// Workloads and Services whose last pod was evicted for good.
    pub lost: BTreeSet<String>,
    /// Evicted pods whose Service is down until they have started on another node, each with the query for its pods.
    moving: BTreeMap<String, Query>,
}

/// The handovers of one drain.
pub(super) struct Handovers<'a> {
    api: &'a Api,
    settings: &'a Settings,
    services: Services,
    /// StatefulSets by their UID.
    sets: HashMap<String, StatefulSet>,
    budgets: Vec<Budget>,
    notes: Mutex<Notes>,
    began: Instant,
}

/// The handover of one pod.
pub(super) struct Handover<'a> {
    all: &'a Handovers<'a>,
    pod: &'a Pod,
    place: Arc<Place<'a>>,
    member: Option<Member<'a>>,
    majority: Option<Majority<'a>>,
    /// Sentence about the majority that its eviction ends.
    minority: Option<String>,
    /// Reason why it is evicted as the last ready pod of its StatefulSet.
    without_peer: Option<Failure>,
    is_pinned: bool,
    /// Whether its replacement gets a second attempt when the other pods have moved.
    may_follow: bool,
    /// Its time for other pods of its Services, once it waits for them.
    allowance: Option<Allowance>,
    replacement: Replacement,
    /// Service that loses its last ready pod with the next eviction.
    exposed: Option<String>,
    /// `minReadySeconds` of its controller, once it is known.
    min_ready: Option<u64>,
}

/// Reads the StatefulSets of these pods that have several replicas.
async fn stateful_sets(
    api: &Api,
    settings: &Settings,
    pods: &[Pod],
) -> Result<HashMap<String, StatefulSet>, ApiError> {
    let pods = pods.iter().filter(|_| !settings.timeout.is_zero());
    let members: HashMap<_, _> =
        pods.filter_map(|pod| Some((&pod.stateful_set()?.uid, pod))).collect();

    let mut sets = HashMap::new();
    for (uid, pod) in members {
        if let Some(set) = StatefulSet::read(api, pod, &settings.batch, settings.timeout).await? {
            settings.turns.observe(&set, settings.is_continued);
            sets.insert(uid.clone(), set);
        }
    }
    Ok(sets)
}

impl<'a> Handovers<'a> {
    pub(super) async fn new(
        api: &'a Api,
        settings: &'a Settings,
        pods: &[Pod],
        budgets: &[Budget],
    ) -> Result<Self, ApiError> {
        let ready = pods.iter().filter(|pod| !settings.timeout.is_zero() && pod.is_ready());
        let namespaces: BTreeSet<_> = ready.map(|pod| pod.metadata.namespace.as_str()).collect();
        let mut services = Vec::new();
        for namespace in namespaces {
            // Without the right to see them, the drain works nevertheless.
            services.extend(unless_hidden(Services::list(api, Some(namespace)).await)?);
        }
        let (mut services, budgets) = (Services::new(services), budgets.to_vec());
        let sets = stateful_sets(api, settings, pods).await?;
        if !sets.is_empty() {
            services.read_addresses(api).await?;
        }
        Ok(Self {
            api,
            settings,
            services,
            sets,
            budgets,
            notes: Mutex::default(),
            began: Instant::now(),
        })
    }

    pub(super) fn notes(&self) -> MutexGuard<'_, Notes> {
        lock(&self.notes)
    }

    /// Returns the time that is left for waits which the drain can do without.
    fn time_left(&self) -> Duration {
        self.settings.longest.unwrap_or(Duration::MAX).saturating_sub(self.began.elapsed())
    }

    fn allowance(&self, pod: &Pod) -> Allowance {
        Allowance::new(&pod.metadata.namespace, self.settings.timeout, self.settings.longest)
    }

    /// Returns a future that holds back the pods that stay until an evicted pod has started elsewhere, or fails to. It may
    /// need them for that.
    pub(super) fn follow_move(&'a self, pod: &'a Pod) -> Option<impl Future<Output = ()> + 'a> {
        let query = self.notes().moving.remove(&pod.name())?;
        let place = self.settings.turns.precedence.enter();
        place.move_to(Stage::MovesWithOutage);

        Some(async move {
            let arrival = successor::wait_for_move(self.api, pod, &query, self.allowance(pod));
            // The check of health after the node judges the result.
            let _ =
                tokio::time::timeout(self.settings.longest.unwrap_or(Duration::MAX), arrival).await;
            drop(place);
        })
    }

    pub(super) async fn begin(
        &'a self,
        pod: &'a Pod,
        place: Arc<Place<'a>>,
    ) -> Result<Handover<'a>, ApiError> {
        let is_pinned = !self.settings.timeout.is_zero()
            && placement::is_pinned(pod, &volume::for_pod(self.api, pod).await?);
        let set = pod.stateful_set().and_then(|owner| self.sets.get(&owner.uid));
        let has_budget = self.budgets.iter().any(|budget| budget.covers(pod));
        Ok(Handover {
            all: self,
            member: set.map(|set| Member::new(set, pod)),
            majority: set.filter(|_| !has_budget).and_then(|set| Majority::new(set, pod)),
            minority: None,
            without_peer: None,
            may_follow: !is_pinned && placement::needs_neighbour(pod),
            pod,
            place,
            is_pinned,
            allowance: None,
            replacement: Replacement::Untried,
            exposed: None,
            min_ready: None,
        })
    }
}

impl Handover<'_> {
    /// Waits until the pod can be evicted, unless it has to stay. No other pod of its Services or its StatefulSet is evicted until
    /// the result is dropped.
    pub(super) async fn turn(&mut self) -> Result<Result<Locks, Survivor>, ApiError> {
        let all = self.all;
        if all.settings.timeout.is_zero() || !self.pod.is_available() && self.member.is_none() {
            return Ok(Ok(Vec::new()));
        }
        if matches!(self.replacement, Replacement::Ready(since) if since.elapsed() > REFUSED) {
            self.restore().await?;
            self.replacement = Replacement::Withdrawn;
        }

        if self.is_primary() {
            self.wait_for_stage(Stage::AfterPeers).await;
        }

        let services = all.services.selecting(self.pod);
        let mut last_coming = None;
        loop {
            let locks = match self.turn_among_members(&services).await? {
                Ok(locks) if self.pod.is_available() => locks,
                decided => return Ok(decided),
            };

            let step = next_step::next(&self.look(&services, &mut last_coming).await?);
            match step {
                Step::WaitForPeer => self.pause(locks).await,
                Step::Replace => {
                    drop(locks);
                    self.record(self.replace(&services).await?).await?;
                }
                Step::SkipReplacement(failure) => {
                    drop(locks);
                    self.record(Replacement::Failed(failure)).await?;
                }
                Step::Keep { workload, reason } => {
                    let pod = self.pod.name();
                    let finding = recreation::FINDING;
                    return Ok(Err(Survivor { pod, workload, reason, has_data: false, finding }));
                }
                Step::Evict(stage) => {
                    if let Some(locks) = self.enter_stage(stage, locks).await {
                        return Ok(Ok(locks));
                    }
                }
            }
        }
    }

    /// Reads the facts for the next step. `last_coming` is the last time at which another pod of a Service was coming.
    async fn look(
        &mut self,
        services: &[&Service],
        last_coming: &mut Option<Instant>,
    ) -> Result<Seen<'_>, ApiError> {
        let (service, peers) = self.exposed(services).await?.unzip();
        self.exposed = service.map(Service::name);

        let mut has_time_for_peer = false;
        if let Some((service, peers)) = service.zip(peers.as_ref())
            && !self.goes_with_members()
        {
            if *peers >= Peers::Starting {
                *last_coming = Some(Instant::now());
            }
            // The time for a peer begins only when one is expected.
            has_time_for_peer =
                next_step::is_peer_expected(peers, last_coming.as_ref().map(Instant::elapsed))
                    && self.has_time_for(service).await?;
        }

        let budgets = self.budgets();
        let consent = &self.all.settings.consent;
        Ok(Seen {
            peers,
            has_time_for_peer,
            has_budget: !budgets.is_empty(),
            is_required_by_budget: budgets.iter().any(|budget| budget.requires_its_only_pod()),
            replacement: &self.replacement,
            protected_workload: self
                .pod
                .workload()
                .filter(|workload| !consent.has(recreation::FINDING, workload)),
            stays: self.stays(),
            is_confined: self.is_confined(),
        })
    }

    /// Lets other pods take the locks until the next look.
    async fn pause(&self, locks: Locks) {
        drop(locks);
        tokio::time::sleep(deadline::pause(self.all.began, PAUSE)).await;
    }

    /// Records the result of the attempt to replace the pod.
    async fn record(&mut self, mut replacement: Replacement) -> Result<(), ApiError> {
        if let Replacement::Failed(failure) = &mut replacement {
            self.excuse_crash(failure).await?;
        }
        self.replacement = replacement;
        Ok(())
    }

    /// Returns the locks if the stage is due, or the drain cannot wait. Otherwise it gives them up and waits for the
    /// stage, after which the pod needs another look.
    async fn enter_stage(&mut self, stage: Stage, locks: Locks) -> Option<Locks> {
        self.place.move_to(stage);
        if self.all.settings.turns.precedence.is_due(stage) || self.all.time_left().is_zero() {
            self.note(None);
            return Some(locks);
        }
        drop(locks);
        self.wait_for_stage(stage).await;

        // The pod that it needs next to it may have moved meanwhile.
        if self.may_follow && self.stays() {
            self.may_follow = false;
            if !matches!(self.replacement, Replacement::Ready(_)) {
                self.replacement = Replacement::Untried;
            }
        }
        None
    }

    /// Lets the evictions of earlier stages go first.
    async fn wait_for_stage(&self, stage: Stage) {
        self.place.move_to(stage);
        self.note(Some(PodStatus::Deferred));
        let earlier = self.all.settings.turns.precedence.wait_for(stage);
        let _ = tokio::time::timeout(self.all.time_left(), earlier).await;
    }

    /// Returns whether the pod keeps waiting for another pod of a Service.
    async fn has_time_for(&mut self, service: &Service) -> Result<bool, ApiError> {
        let allowance = self.allowance.get_or_insert_with(|| self.all.allowance(self.pod));
        allowance.update(self.all.api, &service.query()).await?;

        let has_time = !allowance.has_expired();
        let reason = allowance.explain(&format!(
            "is the last ready pod of Service {}, and waits for another",
            service.name()
        ));
        self.note(Some(PodStatus::Needed(reason)));
        Ok(has_time)
    }

    /// Returns whether the next pod waits for the uncordon.
    fn stays(&self) -> bool {
        self.is_pinned
            || self.is_confined()
            || matches!(self.replacement, Replacement::Failed(Failure { cause: Cause::NoNode, .. }))
    }

    /// A replacement that crashes while the drains keep another Service down may only lack that Service.
    async fn excuse_crash(&self, failure: &mut Failure) -> Result<(), ApiError> {
        if failure.cause != Cause::Crash {
            return Ok(());
        }
        let mut nodes = self.all.settings.batch.clone();
        nodes.push(self.pod.spec.node_name.clone());

        let effects = Effects::read(self.all.api, &nodes).await?;
        if let Some(service) = effects.interrupted_service(self.pod).await? {
            *failure =
                Failure::passing(&format!("{} while Service {service} is down", failure.reason));
        }
        Ok(())
    }

    /// Records that the pod was evicted.
    pub(super) fn finish(self) {
        match self.stays() {
            // The outage of a pod that stays lasts until the drain is complete, so it begins when this pod has terminated.
            false => self.place.move_to(Stage::Stays),
            true => self.place.leave(),
        }

        let mut notes = self.all.notes();
        if !self.stays() {
            let mut services = self.all.services.selecting(self.pod).into_iter();
            let exposed = services.find(|service| Some(service.name()) == self.exposed);
            notes.moving.extend(exposed.map(|service| (self.pod.name(), service.query())));
        }
        notes.minorities.extend(self.minority.clone());
        notes.lost.extend(self.replacement.lasting_failure().and(self.pod.workload()));
        if self.pod.metadata.controller().is_none() && self.exposed.is_some() {
            let services = self.all.services.selecting(self.pod).into_iter();
            notes.lost.extend(services.map(Service::name));
        }

        if let Some((member, failure)) = self.member.zip(self.without_peer) {
            let name = &member.set.name;
            let text = format!(
                "was the last ready pod of StatefulSet {name}, whose next pod {}",
                failure.reason
            );
            notes.unreplaced.insert(self.pod.name(), text);
        }
        match (self.exposed, self.replacement) {
            (None, Replacement::Ready(_)) => notes.replaced.push(self.pod.name()),
            (Some(service), replacement) => {
                let text = format!("was the last ready pod of Service {service}, {replacement}");
                notes.unreplaced.insert(self.pod.name(), text);
            }
            (None, _) => {}
        }
    }

    fn note(&self, waiting: Option<PodStatus>) {
        let mut notes = self.all.notes();
        match waiting {
            Some(status) => notes.waiting.insert(self.pod.name(), status),
            None => notes.waiting.remove(&self.pod.name()),
        };
    }

    fn budgets(&self) -> Vec<&Budget> {
        self.all.budgets.iter().filter(|budget| budget.covers(self.pod)).collect()
    }

    /// Returns a Service whose last ready pod this is, with the state of its other pods; first one that will have another.
    async fn exposed<'s>(
        &mut self,
        services: &[&'s Service],
    ) -> Result<Option<(&'s Service, Peers)>, ApiError> {
        let all = self.all;
        let limit = self.allowance.as_ref().map_or(all.settings.timeout, Allowance::limit);
        let wait = Wait { limit, elapsed: all.began.elapsed() };

        let mut exposed = Vec::new();
        for service in services {
            match peers::look(all.api, self.pod, &service.query(), wait).await? {
                (false, _) => {}
                (true, Peers::Ready(seconds)) if self.has_settled(seconds).await? => {}
                (true, peers) => exposed.push((*service, peers)),
            }
        }
        Ok(exposed.into_iter().max_by(|(_, a), (_, b)| a.cmp(b)))
    }

    /// Returns whether another pod has been ready for as long as a rollout of the controller would wait, or the time is up.
    async fn has_settled(&mut self, seconds: u64) -> Result<bool, ApiError> {
        let limit = self.all.settings.timeout;
        let is_late = self.allowance.as_ref().is_some_and(Allowance::has_expired);
        if seconds >= limit.as_secs()
            || is_late
            || matches!(self.replacement, Replacement::Ready(_))
        {
            return Ok(true);
        }

        if self.min_ready.is_none() {
            self.min_ready = Some(successor::min_ready(self.all.api, self.pod).await?);
        }
        Ok(Some(seconds) >= self.min_ready)
    }
}
