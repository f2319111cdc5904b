//! Protection of a cluster that a run is about to change: acquires the cluster lock, and restores
//! nodes that interrupted runs have left cordoned.

mod changes;
mod file;
mod files;
mod holding;
mod kubeconfig;
mod previous_locks;
mod resumption;
mod stale_cordons;

use std::collections::{BTreeMap, HashMap, HashSet};
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, Mutex, PoisonError};
use std::time::Duration;

pub(crate) use changes::{is_change, subject};
use futures::FutureExt;
use futures::future::join_all;
use jiff::Timestamp;
pub(crate) use previous_locks::enter_again;
pub(crate) use resumption::{Outdated, PendingRestore, Resumption};
use tokio::sync::watch;

use super::control_planes;
use super::node_test::Tester;
use super::node_test::release::{self, Release};
use crate::actions::BreakLock;
use crate::actions::{Context, Error, Failure, Remote, hinted};
use crate::events::Event;
use crate::events::Events;
use crate::journal::{self, Access, Journal, Record};
use crate::kubernetes::{Api, ApiError, kured, node};
use crate::upgrade::cluster::activity::Activity;
use crate::upgrade::cluster::{self, ClusterContext};
use files::LockFiles;
use holding::{HEARTBEAT, HeldLock, LockParts};
use kubeconfig::Relation;
use previous_locks::PreviousLocks;

/// Reason why a run must stop.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
enum Refusal {
    /// Another run has taken the lock.
    #[error("{LOST}")]
    LockLost,
    /// The run cannot lock the cluster, or must not be resumed.
    #[error("{0}")]
    NotLocked(String),
}

const LOST: &str = "lost the cluster lock to another run, which may be changing the cluster\n\
    hint: find its holder with `kubectl -n kube-system get lease kup-play -o yaml`, wait until that \
    run has finished, then repeat your command; nodes that this run has cordoned are left to the other run";

/// The run that changes the clusters.
#[derive(Default)]
pub(crate) struct GuardedRun {
    pub journal: Option<Arc<Journal>>,
    pub activity: Option<Activity>,
    /// Nodes that this run had left cordoned before it was resumed, by cluster and name.
    pub left: Vec<(String, String)>,
    /// The nodes among them whose steps were done.
    pub steps_done: Mutex<HashSet<String>>,
    pub break_lock: BreakLock,
    /// Clusters that this run had locked before it was resumed.
    pub had: Vec<Access>,
    /// UIDs of these clusters.
    pub clusters: BTreeMap<Access, String>,
    /// None unless the run is resumed.
    pub resumption: Option<Resumption>,
}

/// Clusters that this run has locked.
#[derive(Default)]
pub(crate) struct Guard {
    run: GuardedRun,
    /// Locked clusters, by the access parameters of tasks.
    entered: tokio::sync::Mutex<HashMap<Access, Entered>>,
    held: Mutex<Vec<HeldLock>>,
    /// Locks that a task was acquiring when it was interrupted.
    attempts: Mutex<Vec<Arc<LockParts>>>,
    /// Clusters whose API did not respond when they were to be locked.
    without_api: tokio::sync::Mutex<HashSet<Access>>,
    had: tokio::sync::Mutex<PreviousLocks>,
    /// Reason why this run must stop.
    refused: watch::Sender<Option<Refusal>>,
    /// True if a task may have changed something.
    has_changes: AtomicBool,
    /// True once this process has begun a step that outdates the journals of other runs.
    has_begun_change: tokio::sync::Mutex<bool>,
    /// Time at which a node has last returned to service; after a resumption, it may have been just before.
    uncordoned: Mutex<Option<Timestamp>>,
}

/// A cluster that this run has locked.
#[derive(Clone)]
struct Entered {
    uid: String,
    /// Relation to the hosts of the inventory.
    relation: Relation,
}

impl Guard {
    pub(crate) fn new(run: GuardedRun) -> Self {
        let had = PreviousLocks::new(run.had.clone());
        let has_changes = AtomicBool::new(!run.had.is_empty());
        let uncordoned = Mutex::new((!run.had.is_empty()).then(Timestamp::now));
        Self { run, had: had.into(), has_changes, uncordoned, ..Self::default() }
    }

    pub(crate) fn journal(&self) -> Option<Arc<Journal>> {
        self.run.journal.clone()
    }

    /// Returns the time at which a node has last returned to service.
    pub(crate) fn last_uncordon(&self) -> Option<Timestamp> {
        *self.uncordoned.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// Remembers that a node has returned to service.
    fn mark_uncordon(&self) {
        *self.uncordoned.lock().unwrap_or_else(PoisonError::into_inner) = Some(Timestamp::now());
    }

    /// Remembers that a task has changed something.
    pub(crate) fn record_change(&self) {
        self.has_changes.store(true, Ordering::Relaxed);
    }

    /// Stops the run, because it must not change the cluster. Returns the error of the task.
    fn refuse(&self, (reason, hint): (String, String)) -> Error {
        let unchanged = match self.has_changes.load(Ordering::Relaxed) {
            true => "",
            false => "; nothing was changed",
        };
        let failure = hinted!("cannot lock the cluster: {reason}{unchanged}"; hint: "{hint}");
        self.refused.send_replace(Some(Refusal::NotLocked(failure.to_string())));
        failure.into()
    }

    /// Returns the reason why no task may change anything, if another run holds the lock.
    pub(crate) fn refused(&self) -> Option<String> {
        self.refused.borrow().as_ref().map(ToString::to_string)
    }

    /// Waits until the run must stop.
    pub(crate) async fn wait_refused(&self) {
        // The sender lives as long as `self`, so this cannot fail.
        let _ = self.refused.subscribe().wait_for(Option::is_some).await;
    }

    /// Renews the locks without waiting for their heartbeats, and stops the run if one is lost.
    pub(crate) async fn confirm(&self) {
        let parts: Vec<_> = self.held().iter().map(HeldLock::parts).collect();
        if join_all(parts.iter().map(|parts| parts.renew())).await.contains(&false) {
            self.refused.send_replace(Some(Refusal::LockLost));
        }
    }

    pub(crate) fn holds_lock(&self) -> bool {
        !self.held().is_empty() && !self.has_lost()
    }

    /// Returns true if this run has lost the lock to another one.
    pub(crate) fn has_lost(&self) -> bool {
        *self.refused.borrow() == Some(Refusal::LockLost)
    }

    /// Records a cordon in the journal before it is made.
    pub(crate) async fn record_cordon(
        &self,
        cluster: &str,
        node: &str,
        before: bool,
    ) -> Result<(), Error> {
        self.begin_change().await;
        let Some(journal) = &self.run.journal else {
            return Ok(());
        };
        let (node, cluster) = (node.to_owned(), cluster.to_owned());
        let record = Record::Cordoned { at: journal::now(), node, cluster, before };
        journal
            .keep(&record)
            .await
            .map_err(|error| Error::failed(format!("cannot write the journal of the run: {error}")))
    }

    /// Returns whether the steps on a node were done before the run was resumed. That holds for its next drain only.
    pub(crate) fn take_steps_done(&self, node: &str) -> bool {
        self.run.steps_done.lock().unwrap_or_else(PoisonError::into_inner).remove(node)
    }

    /// Records that the playbook has restored a node.
    pub(crate) fn record_uncordon(&self, cluster: &str, node: &str) {
        self.mark_uncordon();
        record_restored(self.run.journal.as_deref(), cluster, node, false);
    }

    /// Restores a node at the end of the run if the playbook has not done so.
    pub(crate) fn undo_cordon(&self, api: &Api, cluster: &str, name: &str, context: &Context) {
        let (tester, cluster) = (Tester::new(context, api, name).alone(), cluster.to_owned());
        let journal = self.run.journal.clone();
        context.session.undo.register(undo_name(name), move || {
            async move {
                match release::restore(&tester).await.map_err(|error| error.to_string())? {
                    Release::Restored(_) => {
                        record_restored(journal.as_deref(), &cluster, &tester.name, true);
                    }
                    Release::Held(reason) => {
                        return Err(format!("it has failed its test: {reason}"));
                    }
                }
                Ok(())
            }
            .boxed()
        });
    }

    /// Returns the person who has asked this run to stop. An API that is unavailable has no such request.
    pub(super) async fn stop_request(&self) -> Option<String> {
        let parts: Vec<_> = self.held().iter().map(HeldLock::parts).collect();
        let requests = join_all(parts.iter().map(|parts| parts.stop_request())).await;
        requests.into_iter().flatten().next()
    }

    /// Releases all locks.
    pub(crate) async fn leave(&self, events: &Events, has_succeeded: bool) {
        previous_locks::settle(self).await;
        let attempts = std::mem::take(&mut *self.attempts());
        for attempt in attempts {
            // It does not matter if the lock had not been acquired yet.
            let _ = attempt.release().await;
        }
        let held = std::mem::take(&mut *self.held());
        // A run that was refused leaves the record of the previous one.
        let is_of_interest =
            (has_succeeded || self.has_changes.load(Ordering::Relaxed)) && !self.has_lost();
        for held in held {
            let parts = held.parts();
            let run = async {
                if let Some(activity) = self.run.activity.as_ref().filter(|_| is_of_interest) {
                    parts.store(activity, has_succeeded).await;
                }
            };
            // A run that has begun meanwhile, and was locked out, has not seen the later changes.
            let change = async {
                if !self.has_lost() {
                    self.update_change(&parts, HEARTBEAT).await;
                }
            };
            tokio::join!(run, change);
            if let Err(why) = held.release().await {
                let text = format!(
                    "cannot release the cluster lock: {why}\nhint: your own runs can take it over; \
                     other users need --break-lock",
                );
                self.note(events, text);
            }
        }
    }

    async fn has_entered(&self, access: &Access) -> bool {
        self.entered.lock().await.contains_key(access)
    }

    /// Stores an acquired lock, which replaces one that consists only of the lock file.
    fn keep(&self, held: HeldLock, access: Access, cluster: &str) {
        if let Some(journal) = &self.run.journal {
            let cluster = cluster.to_owned();
            journal.put(&Record::Locked { at: journal::now(), access, cluster });
        }
        let mut all = self.held();
        all.retain(|held| !held.is_without_api());
        all.push(held);
    }

    fn held(&self) -> std::sync::MutexGuard<'_, Vec<HeldLock>> {
        self.held.lock().unwrap_or_else(PoisonError::into_inner)
    }

    fn attempts(&self) -> std::sync::MutexGuard<'_, Vec<Arc<LockParts>>> {
        self.attempts.lock().unwrap_or_else(PoisonError::into_inner)
    }

    pub(super) fn note(&self, events: &Events, text: String) {
        self.record_note(&text);
        events.emit(Event::Warning { text });
    }

    fn record_note(&self, text: &str) {
        if let Some(journal) = &self.run.journal {
            let text = text.to_owned();
            journal.put(&Record::Note { at: journal::now(), text, failure: None, data: None });
        }
    }

    fn run_id(&self) -> &str {
        self.run.journal.as_ref().map_or("(no journal)", |journal| journal.id())
    }

    fn identity(&self) -> String {
        format!("{} {} {}", journal::operator(), self.run_id(), std::process::id())
    }
}

/// Returns the name of a node in cleanup messages.
pub(crate) fn undo_name(node: &str) -> String {
    format!("node {node}")
}

fn record_restored(journal: Option<&Journal>, cluster: &str, node: &str, early: bool) {
    if let Some(journal) = journal {
        let (node, cluster) = (node.to_owned(), cluster.to_owned());
        journal.put(&Record::Uncordoned { at: journal::now(), node, cluster, early });
    }
}

/// Locks the task's cluster until the end of the run, unless that has been done. Returns the
/// UID of the kube-system namespace, which identifies the cluster.
pub(crate) async fn enter(context: &Context) -> Result<String, Error> {
    enter_for(context, &context.access).await
}

async fn enter_for(context: &Context, access: &Access) -> Result<String, Error> {
    let guard = &context.clusters().guard;
    let mut entered = guard.entered.lock().await;
    let api = cluster::persistent_api_for(context, access).await?;
    // The playbook may have created the cluster anew.
    let uid = &*crate::kubernetes::cluster::uid(&api).await?;
    if let Some(known) = guard.run.clusters.get(access).filter(|known| *known != uid) {
        let reason = format!(
            "the run began on the cluster with the UID {known}, and this is another one ({uid})"
        );
        let hint = "check the kubeconfig and the inventory; resume with --changed if the cluster was created again";
        return Err(guard.refuse((reason, hint.to_owned())));
    }
    let known = entered.get(access).filter(|known| known.uid == uid);
    let relation = match known.map(|known| known.relation.clone()) {
        Some(relation) if relation != Relation::Unknown => relation,
        _ => kubeconfig::relation(&api, access, context).await,
    };
    relation.check(context)?;
    if !entered.values().any(|known| known.uid == uid) {
        let files = match relation {
            Relation::Other(_) => LockFiles::default(),
            Relation::Same | Relation::Unknown => LockFiles::find(context, access).await,
        };
        // A cluster that was locked only with the lock file now gets its Lease too.
        let taken = holding::acquire(guard, Ok(&api), files, context).await?;
        let from = taken.as_ref().and_then(|held| held.from.clone());
        if let Some(held) = taken {
            guard.keep(held, access.clone(), uid);
        }
        stale_cordons::end_tests(guard, &api, context).await;
        stale_cordons::restore_nodes(guard, &api, uid, context).await;
        // Only the holder of the lock marks nodes. This run does it again before its next drain.
        // A user without access to nodes has not marked any.
        if let Err(error) = node::unmark_labelled(&api).await
            && error.code() != Some(403)
        {
            let text = format!("cannot remove the marks of an interrupted upgrade: {error}");
            guard.note(&context.session.events, text);
        }
        stale_cordons::restore_pods(guard, &api, context).await;
        if from.is_some() || !guard.run.had.is_empty() {
            release_kured_at_end(&api, context);
        }
        if let Some(holder) = from {
            stale_cordons::restore_nodes_of(&holder, guard, &api, context).await;
        }
    }
    entered.insert(access.clone(), Entered { uid: uid.to_owned(), relation });
    Ok(uid.to_owned())
}

/// Releases the lock of kured at the end of the run, if this run or a killed one has taken it.
pub(crate) fn release_kured_at_end(api: &Api, context: &Context) {
    let api = api.clone().with_patience(Duration::from_secs(15));
    let release = async move {
        for lock in kured::find(&api).await? {
            lock.release(&api).await?;
        }
        Ok::<_, ApiError>(())
    };
    context.session.undo.register_temporary("the lock of kured", move || {
        release.map(|result| result.map_err(|error| error.to_string())).boxed()
    });
}

/// Locks a cluster whose etcd or certificates this run has restored. If it began without the API, it has only the lock file so far.
pub(crate) async fn enter_restored(context: &Context) -> Result<(), Error> {
    // The clients can have expired certificates.
    context.clusters().clients.lock().await.clear();
    let api = cluster::api(context).await?;
    let guard = &context.clusters().guard;
    holding::replace(&api, &guard.identity()).await?;
    enter(context).await?;

    let parts: Vec<_> = guard.held().iter().map(HeldLock::parts).collect();
    join_all(parts.iter().map(|parts| guard.update_change(parts, HEARTBEAT))).await;
    Ok(())
}

/// Locks a cluster like [`enter`] before a task changes its hosts. Such tasks also work without an
/// API, while a cluster is being created or repaired. Then the files on the control plane nodes
/// serve as the lock, and the only error is a run that must stop. Without `needs_cluster`, it is no
/// problem if the inventory has no control plane.
pub(crate) async fn enter_hosts(context: &Context, needs_cluster: bool) -> Result<(), Failure> {
    let access = &context.access;
    let guard = &context.clusters().guard;
    // Held until the lock is acquired, so that no other host continues before that.
    let mut without_api = guard.without_api.lock().await;
    let known = guard.entered.lock().await.get(access).cloned();
    if let Some(known) = known {
        return known.relation.check(context).map_err(|error| Failure::new(error.message()));
    }
    let has_cluster = || needs_cluster || cluster::is_known(context, access.kubeconfig.as_deref());
    if !without_api.contains(access)
        && has_cluster()
        && !enter_or_lock_file(context, access).await?
    {
        without_api.insert(access.clone());
    }
    Ok(())
}

/// Locks the cluster. Returns false if the API does not respond; then only the lock file is used,
/// or a warning explains why there is no lock.
async fn enter_or_lock_file(context: &Context, access: &Access) -> Result<bool, Failure> {
    let guard = &context.clusters().guard;
    let why = match cluster::is_up(context, access).await {
        Ok(()) => match enter_for(context, access).await {
            Ok(_) => return Ok(true),
            Err(error) => error.message(),
        },
        Err(error) => error.message(),
    };
    if let Some(text) = guard.refused() {
        return Err(Failure::new(text));
    }
    let files = LockFiles::find(context, access).await;
    let held = holding::acquire(guard, Err(why.clone()), files, context).await;
    if let Some(held) = held.map_err(|error| Failure::new(error.message()))? {
        // Before a cluster is created, nobody expects its API.
        if has_certificates(context, access).await {
            let text =
                format!("locked the cluster only with files on its control plane nodes: {why}");
            guard.note(&context.session.events, text);
        }
        guard.keep(held, access.clone(), "");
    }
    Ok(false)
}

/// Returns the first control plane node that answers, or else the first.
async fn first_control_plane(context: &Context, access: &Access) -> Option<Remote> {
    let planes = cluster::control_planes_of(context, access.kubeconfig.as_deref()).ok()?;
    let first = planes.first().cloned();
    control_planes::first_reachable(context, planes).await.ok().or(first)
}

/// Returns true unless the first control plane node does not belong to a cluster yet.
async fn has_certificates(context: &Context, access: &Access) -> bool {
    match first_control_plane(context, access).await {
        Some(remote) => !matches!(kubeconfig::authority_of(&remote).await, Ok(None)),
        None => true,
    }
}
