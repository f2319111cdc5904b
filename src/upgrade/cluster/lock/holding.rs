//! Cluster lock: a Lease in the cluster and files on the control plane nodes. Both are
//! acquired if possible; one is sufficient to exclude other runs.

use std::sync::Arc;
use std::time::Duration;

use tokio::sync::watch;
use tokio::task::JoinHandle;
use tokio::time::timeout;

use super::files::LockFiles;
use super::{BreakLock, Guard, Refusal, resumption};
use crate::actions::{Context, Error};
use crate::events::Event;
use crate::journal::{self, Journal, State, Store, Summary};
use crate::kubernetes::lease::{
    self, Acquisition, CLUSTER_LOCK, Heartbeat, Holder, Observer, Renewed,
};
use crate::kubernetes::{Api, ApiError};
use crate::upgrade::cluster::ClusterContext;
use crate::upgrade::cluster::activity::Activity;
use kup_node::cluster_lock::NEWER;

/// Interval between renewals; the lock expires after 30 seconds.
pub(super) const HEARTBEAT: Duration = Duration::from_secs(5);
/// Interval between looks at a lock whose holder may be unresponsive.
pub(super) const OBSERVATION: Duration = Duration::from_secs(2);
/// Time limit for releasing the lock, so that the end of the run is not delayed.
pub(super) const RELEASE: Duration = Duration::from_secs(10);

/// A cluster lock held by this run.
pub(super) struct HeldLock {
    /// Previous holder, from which the lock was taken.
    pub from: Option<Holder>,
    parts: Arc<LockParts>,
    heartbeat: JoinHandle<()>,
}

/// Components of the lock.
pub(super) struct LockParts {
    pub identity: String,
    pub api: Option<Api>,
    pub files: LockFiles,
}

impl HeldLock {
    /// Releases the lock; the error explains why it remains until it expires.
    pub(super) async fn release(self) -> Result<(), String> {
        self.heartbeat.abort();
        self.parts.release().await
    }

    pub(super) fn parts(&self) -> Arc<LockParts> {
        self.parts.clone()
    }

    /// Returns true if only the lock files are held, because the API did not respond.
    pub(super) fn is_without_api(&self) -> bool {
        self.parts.api.is_none()
    }
}

impl LockParts {
    /// Leaves the record of the run in the cluster. It only informs, so the run does not depend on it.
    pub(super) async fn store(&self, activity: &Activity, has_succeeded: bool) {
        if let Some(api) = &self.api {
            let _ =
                timeout(HEARTBEAT, activity.ended(&self.identity, has_succeeded).store(api)).await;
        }
    }

    pub(super) async fn stop_request(&self) -> Option<String> {
        let request = lease::stop_request(self.api.as_ref()?, &CLUSTER_LOCK, &self.identity);
        timeout(HEARTBEAT, request).await.ok()?.ok()?
    }

    /// Renews the components that are held. Returns false if another run has taken the lock.
    pub(super) async fn renew(&self) -> bool {
        let Self { identity, api, files } = self;
        // A component that does not respond in time is renewed with the next heartbeat.
        let in_file = files.renew(identity, HEARTBEAT);
        let in_lease = async {
            timeout(HEARTBEAT, lease::renew(api.as_ref()?, &CLUSTER_LOCK, identity))
                .await
                .ok()?
                .ok()
        };
        match tokio::join!(in_file, in_lease) {
            // A restore of etcd brings back an old Lease; then the lock file decides who holds the
            // lock.
            (Some(true), Some(Renewed::Lost)) => {
                if let Some(api) = api {
                    let _ = timeout(HEARTBEAT, replace(api, identity)).await;
                }
                true
            }
            (Some(false), _) | (None, Some(Renewed::Lost)) => false,
            _ => true,
        }
    }

    /// Releases the components that are held.
    pub(super) async fn release(&self) -> Result<(), String> {
        let Self { identity, api, files } = self;
        let late = |_| format!("no response within {} seconds", RELEASE.as_secs());
        let lease = async {
            let Some(api) = api else { return Ok(true) };
            let released = timeout(RELEASE, lease::release(api, &CLUSTER_LOCK, identity)).await;
            released.map_err(late)?.map_err(|error| error.to_string())
        };
        let file = async { files.release(identity, RELEASE).await.map_err(Error::message) };
        let (lease, file) = tokio::join!(lease, file);
        if let (Ok(false), Ok(true), Some(api)) = (&lease, &file, api) {
            // A restore of etcd has brought back the Lease of an earlier run.
            let _ = timeout(RELEASE, replace_and_release(api, identity)).await;
        }
        lease.and(file).map(drop)
    }
}

impl Drop for HeldLock {
    fn drop(&mut self) {
        self.heartbeat.abort();
    }
}

/// Acquires a Lease although it names another holder.
pub(super) async fn replace(api: &Api, identity: &str) -> Result<(), ApiError> {
    lease::acquire(api, &CLUSTER_LOCK, identity, &mut Observer::default(), |_| true).await.map(drop)
}

/// Releases a Lease although it names another holder.
async fn replace_and_release(api: &Api, identity: &str) -> Result<(), ApiError> {
    replace(api, identity).await?;
    lease::release(api, &CLUSTER_LOCK, identity).await.map(drop)
}

/// Acquires the Lease and the lock files; `api` may be the reason why there are only the files. If neither
/// can be acquired, a warning is printed and None is returned.
pub(super) async fn acquire(
    guard: &Guard,
    api: Result<&Api, String>,
    files: LockFiles,
    context: &Context,
) -> Result<Option<HeldLock>, Error> {
    let (api, why) = match api {
        Ok(api) => (Some(api.clone()), None),
        Err(why) => (None, Some(why)),
    };
    let attempt = Arc::new(LockParts { identity: guard.identity(), api, files });
    Box::pin(resumption::check(guard, &attempt, context)).await?;
    guard.attempts().push(attempt.clone());
    // If this future is dropped, the attempt remains in the list and is released at the end of the
    // run.
    let taken = try_acquire(guard, &attempt, why, context).await;
    guard.attempts().retain(|known| !Arc::ptr_eq(known, &attempt));
    taken
}

async fn try_acquire(
    guard: &Guard,
    wanted: &LockParts,
    why: Option<String>,
    context: &Context,
) -> Result<Option<HeldLock>, Error> {
    let identity = &wanted.identity;
    let mut held = LockParts { identity: identity.clone(), api: None, files: LockFiles::default() };
    let mut why_not: Vec<_> = why.into_iter().collect();
    let mut from = None;
    // The Lease comes first: a run that is refused has not written anything on a host, and a holder
    // that only the file reports as unresponsive keeps the file.
    if let Some(api) = &wanted.api {
        let break_lock = match guard.run.break_lock {
            BreakLock::Never if has_kept_file(guard, wanted).await => BreakLock::Dead,
            chosen => chosen,
        };
        match acquire_lease(guard, api, identity, break_lock, context).await? {
            Ok(holder) => {
                from = holder;
                held.api = Some(api.clone());
            }
            Err(why) => why_not.push(why),
        }
    }
    if !wanted.files.is_empty() {
        let has_free_lease = held.api.is_some() && from.is_none();
        let yields = |holder: &Holder| can_take_over(guard, guard.run.break_lock, holder);
        if guard.run.break_lock == BreakLock::Dead {
            let holders = wanted.files.holders(identity).await;
            if let Some(holder) = holders.iter().flatten().find(|holder| !yields(holder)) {
                announce_wait(context, holder);
                wanted.files.observe(identity).await;
            }
        }
        let taken = wanted.files.acquire(identity, has_free_lease, yields).await;
        let taken = taken.map(|(taken, files)| {
            held.files = files;
            taken
        });
        let error = match taken {
            Ok(Acquisition::No(holder)) => Some(guard.refuse(refusal(&holder))),
            Err(Error::Failed(failure)) if failure.result.contains_key(NEWER) => {
                Some(failure.into())
            }
            Ok(taken) => {
                if let Acquisition::From(holder) = taken {
                    from.get_or_insert(holder);
                }
                None
            }
            // The next task of the procedure reports the cause.
            Err(Error::Unreachable(cause))
                if context.clusters().run().is_procedure
                    && matches!(&why_not[..], [why] if why.ends_with(&cause)) =>
            {
                let text = "cannot lock the cluster: the control plane node is unreachable";
                guard.record_note(text);
                context.session.events.emit(Event::WarningIfContinued { text: text.to_owned() });
                return Ok(None);
            }
            Err(error) => {
                why_not.push(error.message());
                None
            }
        };
        if let Some(error) = error {
            // If this fails, the Lease expires.
            let _ = held.release().await;
            return Err(error);
        }
    }
    if held.api.is_none() && held.files.is_empty() {
        // A host that is off is the reason for both.
        why_not.dedup_by(|later, first| first.ends_with(later.as_str()));
        let text = format!("cannot lock the cluster: {}", why_not.join("; "));
        guard.note(&context.session.events, text);
        return Ok(None);
    }
    if let Some(Holder { identity, since, heartbeat }) = &from {
        let how = match heartbeat {
            Heartbeat::Expired => "because it was unresponsive",
            _ if guard.run.break_lock == BreakLock::Always => "by force",
            _ => "because it has ended",
        };
        let text = format!(
            "took over the cluster lock from {identity}, which had held it since {since}, {how}"
        );
        guard.note(&context.session.events, text);
    }
    let parts = Arc::new(held);
    let heartbeat = tokio::spawn(send_heartbeats(
        parts.clone(),
        guard.refused.clone(),
        guard.run.activity.clone(),
    ));
    Ok(Some(HeldLock { from, parts, heartbeat }))
}

/// Returns whether a resumed run still holds the lock files. Another holder of the Lease is then probably one that a restore
/// of etcd has brought back, so it loses the Lease unless it renews it.
async fn has_kept_file(guard: &Guard, wanted: &LockParts) -> bool {
    if guard.run.had.is_empty() {
        return false;
    }
    let holders = wanted.files.holders(&wanted.identity).await;
    holders.iter().flatten().any(|holder| is_own_run(holder, guard.run.journal.as_deref()))
}

/// Acquires the Lease and returns the previous holder, if the lock was taken over. The inner error
/// is the reason why the Lease is not available.
async fn acquire_lease(
    guard: &Guard,
    api: &Api,
    identity: &str,
    break_lock: BreakLock,
    context: &Context,
) -> Result<Result<Option<Holder>, String>, Error> {
    let mut observer = Observer::default();
    let mut is_announced = false;
    loop {
        let taken = lease::acquire(api, &CLUSTER_LOCK, identity, &mut observer, |holder| {
            can_take_over(guard, break_lock, holder)
        });
        match taken.await {
            Ok(Acquisition::Yes) => return Ok(Ok(None)),
            Ok(Acquisition::From(holder)) => return Ok(Ok(Some(holder))),
            // Only who wants to take over the lock has to know whether the holder is active.
            Ok(Acquisition::No(holder))
                if break_lock == BreakLock::Dead && holder.heartbeat == Heartbeat::Unknown =>
            {
                if !std::mem::replace(&mut is_announced, true) {
                    announce_wait(context, &holder);
                }
                tokio::time::sleep(OBSERVATION).await;
            }
            Ok(Acquisition::No(holder)) => return Err(guard.refuse(refusal(&holder))),
            Err(ApiError::Status { code: 403, message, .. }) => return Ok(Err(message)),
            Err(error) => return Err(error.into()),
        }
    }
}

fn announce_wait(context: &Context, holder: &Holder) {
    let seconds = lease::DURATION.as_secs();
    context
        .urgent(format!("waiting up to {seconds} seconds for a heartbeat of {}", holder.identity));
}

fn can_take_over(guard: &Guard, break_lock: BreakLock, holder: &Holder) -> bool {
    match break_lock {
        BreakLock::Always => true,
        BreakLock::Dead if holder.heartbeat == Heartbeat::Expired => true,
        BreakLock::Dead | BreakLock::Never => {
            is_inactive_here(holder, guard.run.journal.as_deref())
        }
    }
}

/// Returns the reason why the lock cannot be acquired, and a hint.
fn refusal(holder: &Holder) -> (String, String) {
    let Holder { identity, since, heartbeat } = holder;
    let hint = match heartbeat {
        Heartbeat::Renewed => {
            "wait until that run has finished, or use --break-lock=always to take over the lock by force"
        }
        Heartbeat::Expired => "that run is unresponsive: use --break-lock to take over the lock",
        Heartbeat::Unknown => {
            "wait until that run has finished, or use --break-lock to take over the lock if it is \
             unresponsive"
        }
    };
    let hint = match run_here(holder).map(|run| run.history) {
        Some(Err(newer)) => format!("{hint}\n{newer}"),
        _ => hint.to_owned(),
    };
    (format!("{identity} has held the lock since {since}"), hint)
}

/// Returns true if the holder is a run on this machine that is no longer active according to its
/// journal: one that was killed, or this run before it was resumed.
fn is_inactive_here(holder: &Holder, own: Option<&Journal>) -> bool {
    is_own_run(holder, own)
        || run_here(holder).is_some_and(|run| run.history.is_ok() && run.state != State::Running)
}

fn is_own_run(holder: &Holder, own: Option<&Journal>) -> bool {
    own.is_some_and(|own| id_here(holder) == Some(own.id()))
}

/// Returns the holder's run if it belongs to this machine.
fn run_here(holder: &Holder) -> Option<Summary> {
    let id = id_here(holder)?;
    let store = Store::find().ok()?;
    let id = store.ids().ok()?.into_iter().find(|known| known == id)?;
    store.run(id).ok()
}

/// Returns the run of a holder on this machine. A colleague may resume the run of another user.
fn id_here(holder: &Holder) -> Option<&str> {
    let (operator, rest) = holder.identity.split_once(' ')?;
    let (_, machine) = operator.rsplit_once('@')?;
    let is_here = journal::operator().rsplit_once('@').is_some_and(|(_, own)| own == machine);
    rest.split(' ').next().filter(|_| is_here)
}

/// Renews the lock periodically. If another run has taken it over, this run must not change the
/// cluster any more.
async fn send_heartbeats(
    parts: Arc<LockParts>,
    refused: watch::Sender<Option<Refusal>>,
    activity: Option<Activity>,
) {
    let LockParts { identity, api, .. } = &*parts;
    loop {
        let announcement = async {
            timeout(HEARTBEAT, activity.as_ref()?.current(identity).announce(api.as_ref()?))
                .await
                .ok()
        };
        tokio::join!(announcement, tokio::time::sleep(HEARTBEAT));
        if !parts.renew().await {
            refused.send_replace(Some(Refusal::LockLost));
            return;
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn runs_of_all_users_of_this_machine_are_known() {
        let own = journal::operator();
        let (_, machine) = own.rsplit_once('@').expect("a machine");
        let holder = |operator: &str| Holder {
            identity: format!("{operator} 20260101T000000Z-abcd 42"),
            since: String::new(),
            heartbeat: Heartbeat::Unknown,
        };
        let id = Some("20260101T000000Z-abcd");
        assert_eq!(id_here(&holder(&own)), id);
        assert_eq!(id_here(&holder(&format!("colleague@{machine}"))), id);
        assert_eq!(id_here(&holder("colleague@elsewhere")), None);
    }
}
