//! The conditions under which a procedure is resumed. A resumed run trusts its journal, so they are checked before it takes the lock.

use std::collections::BTreeMap;

use jiff::Timestamp;
use serde::{Deserialize, Serialize};
use serde_json::{Value as Json, json};

use super::changes::{PATIENCE, subject};
use super::holding::LockParts;
use super::{Guard, Refusal};
use crate::actions::{Context, Error, hinted};
use crate::journal::{self, Record};
use crate::upgrade::cluster;
use kup_node::host_state::{HostState, Now};
use kup_node::layout::API_SERVER;

/// A run before it is resumed.
#[derive(Clone, Debug)]
pub(crate) struct Resumption {
    /// Time from which the changes of other runs count.
    pub since: Timestamp,
    /// The command that starts afresh.
    pub fresh_command: String,
    pub restore: Option<PendingRestore>,
}

/// A restore of etcd that has not replaced the data of all members yet.
#[derive(Clone, Debug, PartialEq)]
pub(crate) struct PendingRestore {
    /// The setting that accepts the loss of writes.
    pub consent: &'static str,
    /// Whether the command line of this resume has that setting.
    pub is_renewed: bool,
    /// The hosts whose control plane the run has stopped, and whether each has got the mark of a restore.
    pub stopped: BTreeMap<String, bool>,
}

/// The reason why a run was not resumed, as the journal stores it in a note.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize, thiserror::Error)]
#[serde(rename_all = "snake_case")]
pub(crate) enum Outdated {
    /// Has the description of the other run.
    #[error("{0} has changed the cluster since")]
    ChangedBy(String),
    /// Has the host.
    #[error(
        "it had stopped the control plane on {0} to restore etcd, and somebody has started it again"
    )]
    RestartedOn(String),
    /// Has the setting that accepts the loss.
    #[error(
        "it would restore etcd, but the control plane has worked since the run began, and the later writes would be lost"
    )]
    ConsentExpired(String),
}

impl Outdated {
    pub(crate) fn from_note(data: Option<&Json>) -> Option<Self> {
        Self::deserialize(data?).ok()
    }

    /// Returns whether no later resume can succeed either.
    pub(crate) fn is_final(&self) -> bool {
        matches!(self, Self::ChangedBy(_))
    }

    pub(crate) fn hint(&self, fresh_command: &str) -> String {
        let afresh = format!("if the work is still needed, start afresh: {fresh_command}");
        match self {
            Self::ConsentExpired(setting) => {
                format!("{afresh}\nto accept the loss instead, resume with -e {setting}=true")
            }
            Self::ChangedBy(_) | Self::RestartedOn(_) => afresh,
        }
    }
}

impl PendingRestore {
    /// Returns the reason why the restore must not continue. `hosts` are the control plane nodes that have answered.
    fn objection(&self, hosts: &BTreeMap<String, Now>, is_api_ready: bool) -> Option<Outdated> {
        let is_started = |now: &Now| {
            now.components.contains_key(API_SERVER)
                && !now.stopped.iter().any(|component| component == API_SERVER)
        };
        let stopped = || hosts.iter().filter(|(host, _)| self.stopped.contains_key(*host));
        // The run would not stop it again, and would replace the data under it.
        if let Some((host, _)) = stopped().find(|(_, now)| is_started(now)) {
            return Some(Outdated::RestartedOn(host.clone()));
        }

        // A mark is void once somebody has moved a manifest.
        let may_have_worked = stopped()
            .any(|(host, now)| self.stopped.get(host) == Some(&true) && now.restoring.is_none());
        let works = is_api_ready && (hosts.is_empty() || hosts.values().any(is_started));
        ((works || may_have_worked) && !self.is_renewed)
            .then(|| Outdated::ConsentExpired(self.consent.to_owned()))
    }
}

/// Stops a resumed procedure whose journal is outdated. `wanted` has the API and the hosts that answer; the others prove nothing.
pub(super) async fn check(
    guard: &Guard,
    wanted: &LockParts,
    context: &Context,
) -> Result<(), Error> {
    let Some((resumption, activity)) =
        guard.run.resumption.as_ref().zip(guard.run.activity.as_ref())
    else {
        return Ok(());
    };
    if let Some(text) = guard.refused() {
        return Err(Error::failed(text));
    }
    if *guard.has_begun_change.lock().await {
        return Ok(());
    }

    let subject = subject(&activity.current(&wanted.identity).procedure);
    let (changes, has_api) = wanted.last_changes(PATIENCE).await;
    // A run with only a kubeconfig leaves no record on the hosts. A restore has to work without the API, and asks again if that is up.
    if wanted.api.is_some() && !has_api && resumption.restore.is_none() {
        let reason = "cannot find out whether another run has changed it: the Lease kube-system/kup-play-changes cannot be read";
        let hint = format!("resume again, or start afresh: {}", resumption.fresh_command);
        return Err(guard.refuse((reason.to_owned(), hint)));
    }
    let outdated =
        match (changes.outdating(guard.run_id(), subject, resumption.since), &resumption.restore) {
            (Some(change), _) => {
                let procedure =
                    if change.procedure.is_empty() { "a playbook" } else { &change.procedure };
                let run = format!("run {} ({procedure}, by {})", change.run, change.operator);
                Some(Outdated::ChangedBy(run))
            }
            (None, Some(restore)) => {
                restore.objection(&control_planes(context).await, wanted.api.is_some())
            }
            (None, None) => None,
        };
    outdated.map_or(Ok(()), |outdated| Err(refuse(guard, &outdated, resumption)))
}

/// Returns the state of the control plane nodes that answer.
async fn control_planes(context: &Context) -> BTreeMap<String, Now> {
    let hosts = cluster::control_plane_names(context).into_iter();
    let answers = context.call_all(hosts.map(|host| (host, HostState::list(None))).collect()).await;
    answers.into_iter().filter_map(|(host, listed)| Some((host, listed.ok()?.now))).collect()
}

fn refuse(guard: &Guard, outdated: &Outdated, resumption: &Resumption) -> Error {
    if let Some(journal) = &guard.run.journal {
        let (text, data) = (outdated.to_string(), Some(json!(outdated)));
        journal.put(&Record::Note { at: journal::now(), text, failure: None, data });
    }

    let hint = outdated.hint(&resumption.fresh_command);
    let failure = hinted!("cannot resume run {}: {outdated}", guard.run_id(); hint: "{hint}");
    guard.refused.send_replace(Some(Refusal::NotLocked(failure.to_string())));
    failure.into()
}

#[cfg(test)]
mod tests {
    use super::*;

    const CONSENT: &str = "restore_confirm";

    fn started() -> Now {
        Now { components: [(API_SERVER.to_owned(), "v1.33.4".to_owned())].into(), ..Now::default() }
    }

    fn stopped(mark: Option<&str>) -> Now {
        Now {
            stopped: vec![API_SERVER.to_owned()],
            restoring: mark.map(str::to_owned),
            ..started()
        }
    }

    /// Returns the objections without and with new consent. `is_marked` is None unless the run has stopped the host.
    fn objections(
        is_marked: Option<bool>,
        host: Option<Now>,
        is_api_ready: bool,
    ) -> [Option<Outdated>; 2] {
        let hosts = host.map(|now| ("cp1".to_owned(), now)).into_iter().collect();
        [false, true].map(|is_renewed| {
            let stopped = is_marked.map(|mark| ("cp1".to_owned(), mark)).into_iter().collect();
            PendingRestore { consent: CONSENT, is_renewed, stopped }.objection(&hosts, is_api_ready)
        })
    }

    #[test]
    fn restore_continues_while_control_plane_has_not_worked() {
        assert_eq!(objections(Some(true), Some(stopped(Some("abc"))), false), [None, None]);
        // It was broken before the run, or does not answer.
        assert_eq!(objections(None, Some(started()), false), [None, None]);
        assert_eq!(objections(Some(true), None, false), [None, None]);
        // A recovery stops hosts without manifests, and before it knows its snapshot.
        assert_eq!(objections(Some(false), Some(Now::default()), false), [None, None]);
        assert_eq!(objections(Some(false), Some(stopped(None)), false), [None, None]);
    }

    #[test]
    fn restore_needs_new_consent_when_control_plane_has_worked() {
        let expired = [Some(Outdated::ConsentExpired(CONSENT.to_owned())), None];

        assert_eq!(objections(None, Some(started()), true), expired);
        assert_eq!(objections(None, None, true), expired);
        assert_eq!(objections(Some(true), Some(stopped(None)), false), expired);
    }

    #[test]
    fn no_consent_helps_when_stopped_host_was_started_again() {
        let restarted = [(); 2].map(|()| Some(Outdated::RestartedOn("cp1".to_owned())));

        assert_eq!(objections(Some(true), Some(started()), true), restarted);
        assert_eq!(objections(Some(false), Some(started()), false), restarted);
    }
}
