//! The state that the drains of a run share.

use std::collections::{BTreeSet, HashMap};
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};

use tokio::sync::{OwnedMutexGuard, OwnedRwLockReadGuard, RwLock};

use super::precedence::Precedence;
use super::release;
use super::stateful_set::StatefulSet;
use crate::service::Service;
use crate::{Api, ApiError};

/// Coordination of the drains of a run, which can have the pods of one Service.
#[derive(Debug, Default)]
pub struct Turns {
    pub precedence: Precedence,
    groups: Mutex<HashMap<Group, Arc<tokio::sync::Mutex<()>>>>,
    /// StatefulSets that a drain has seen with several ready pods.
    replicated: Mutex<BTreeSet<String>>,
    /// Names of the members that a drain has seen working, by StatefulSet.
    working: Mutex<HashMap<String, BTreeSet<String>>>,
    /// Read while a pod is being released.
    releases: Arc<RwLock<()>>,
    has_released: AtomicBool,
}

/// Pods that are evicted one at a time, by `NAMESPACE/NAME`.
#[derive(Debug, PartialEq, Eq, Hash)]
enum Group {
    Service(String),
    StatefulSet(String),
}

impl Turns {
    /// Waits until no other pod of these Services and this StatefulSet is being evicted. They are sorted, so that two callers
    /// cannot deadlock.
    pub(super) async fn take(
        &self,
        services: &[&Service],
        set: Option<&StatefulSet>,
    ) -> Vec<OwnedMutexGuard<()>> {
        let mut groups: Vec<_> =
            services.iter().map(|service| Group::Service(service.name())).collect();
        groups.extend(set.map(|set| Group::StatefulSet(set.name.clone())));

        let mut turns = Vec::new();
        for group in groups {
            let turn = lock(&self.groups).entry(group).or_default().clone();
            turns.push(turn.lock_owned().await);
        }
        turns
    }

    /// Remembers whether a StatefulSet has several ready pods, and which. If the drain `is_continued`, the others may be on their way too.
    pub(super) fn observe(&self, set: &StatefulSet, is_continued: bool) {
        lock(&self.replicated).extend(set.has_ready_peers.then(|| set.name.clone()));

        let working = set.members.iter().filter(|member| is_continued || member.is_ready());
        let names = working.map(|member| member.metadata.name.clone());
        lock(&self.working).entry(set.name.clone()).or_default().extend(names);
    }

    /// Returns the members that are worth waiting for: they have worked, and can return before the uncordon.
    pub(super) fn awaited(&self, set: &StatefulSet) -> BTreeSet<String> {
        lock(&self.working).get(&set.name).map(|working| working - &set.stuck).unwrap_or_default()
    }

    pub(super) fn has_seen_peers(&self, set: &StatefulSet) -> bool {
        lock(&self.replicated).contains(&set.name)
    }

    /// Announces the release of a pod, which is under way until the result is dropped.
    pub(super) async fn begin_release(&self) -> OwnedRwLockReadGuard<()> {
        self.has_released.store(true, Ordering::Relaxed);
        self.releases.clone().read_owned().await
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

pub(super) fn lock<T>(mutex: &Mutex<T>) -> MutexGuard<'_, T> {
    mutex.lock().unwrap_or_else(PoisonError::into_inner)
}
