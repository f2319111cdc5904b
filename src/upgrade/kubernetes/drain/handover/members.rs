//! The turn of a pod among the members of its StatefulSet.

use super::{Handover, Handovers, Locks};
use crate::drain::consent::{EMPTY_DIR, LAST_POD};
use crate::drain::stateful_set::{Member, Verdict};
use crate::drain::successor::Failure;
use crate::drain::survivors::Survivor;
use crate::drain::{PodStatus, quorum, stores};
use crate::service::Service;
use crate::{ApiError, recreation};

impl Handover<'_> {
    /// Returns whether it is a known primary, and would fail over to a member that is drained too.
    pub(super) fn is_primary(&self) -> bool {
        let Some(Member { set, .. }) = &self.member else { return false };
        let services = &self.all.services;
        let leads_quorum = || {
            let ready: Vec<_> = set.members.iter().filter(|member| member.is_available()).collect();
            quorum::primary(services, &ready)
                .is_some_and(|pod| pod.metadata.uid == self.pod.metadata.uid)
        };

        let is_known =
            !services.addressing(self.pod).is_empty() || self.majority.is_some() && leads_quorum();
        is_known && set.drained_members > 1 && !set.is_confined
    }

    /// Takes the pod's turn at a moment in which its StatefulSet, if it has one, can do without it.
    pub(super) async fn turn_among_members(
        &mut self,
        services: &[&Service],
    ) -> Result<Result<Locks, Survivor>, ApiError> {
        let Handovers { api, settings, began, .. } = self.all;
        self.without_peer = None;
        loop {
            let set = self.member.as_ref().map(|member| member.set);
            let locks = settings.turns.take(services, set).await;
            if let Some(status) = self.wait_for_majority().await? {
                self.note(Some(PodStatus::Needed(status)));
                self.pause(locks).await;
                continue;
            }

            let Some(member) = &mut self.member else { return Ok(Ok(locks)) };
            let workload = member.set.name.clone();
            let had_peers = settings.turns.has_seen_peers(member.set);

            match member
                .judge(api, had_peers, began.elapsed(), self.all.allowance(self.pod))
                .await?
            {
                Verdict::Evict => {}
                Verdict::Last => {
                    if let Some(survivor) = self.survivor(workload, None) {
                        return Ok(Err(survivor));
                    }
                }
                Verdict::Wait(status) => {
                    self.note(Some(PodStatus::Needed(status)));
                    self.pause(locks).await;
                    continue;
                }
                Verdict::Alone(mut failure) => {
                    self.excuse_crash(&mut failure).await?;
                    if let Some(survivor) = self.survivor(workload, Some(&failure)) {
                        return Ok(Err(survivor));
                    }
                    self.without_peer = Some(failure);
                }
            }
            if !self.pod.is_available() {
                self.note(None);
            }
            return Ok(Ok(locks));
        }
    }

    /// Returns the reason to keep the last ready member. `failure` says why an evicted peer has not returned.
    fn survivor(&self, workload: String, failure: Option<&Failure>) -> Option<Survivor> {
        let consent = &self.all.settings.consent;
        let finding = match failure {
            Some(_) if consent.has(recreation::FINDING, &workload) => return None,
            Some(failure) if failure.is_lasting() => recreation::FINDING,
            _ if stores::in_empty_dir(self.pod).is_some() => EMPTY_DIR,
            Some(_) if stores::can_have_writes(self.pod) => LAST_POD,
            _ => return None,
        };

        let reason = match failure {
            Some(failure) => format!("the replacement of its peer {}", failure.reason),
            None => "its data are on an emptyDir, and no other member stays ready".to_owned(),
        };
        let is_kept = !consent.has(finding, &workload);
        is_kept.then(|| Survivor {
            pod: self.pod.name(),
            workload,
            reason,
            has_data: true,
            finding,
        })
    }

    /// Returns the status of the pod, if it has to wait for the sake of a majority.
    async fn wait_for_majority(&mut self) -> Result<Option<String>, ApiError> {
        let all = self.all;
        let (Some(majority), Some(member)) = (&mut self.majority, &self.member) else {
            return Ok(None);
        };
        let time = quorum::Time {
            allowance: all.allowance(self.pod),
            elapsed: all.began.elapsed(),
            is_up: all.time_left().is_zero(),
        };

        let awaited = all.settings.turns.awaited(member.set);
        self.minority = None;
        match majority.judge(all.api, awaited, time).await? {
            quorum::Verdict::Evict => {}
            quorum::Verdict::Wait(status) => return Ok(Some(status)),
            quorum::Verdict::Minority(sentence) => self.minority = Some(sentence),
        }
        Ok(None)
    }

    /// Returns whether the members of its StatefulSet cannot leave their nodes.
    pub(super) fn is_confined(&self) -> bool {
        self.member.as_ref().is_some_and(|member| member.set.is_confined)
    }

    /// Returns whether its peers do not return before the uncordon, so that each wait adds writes that only this pod has.
    pub(super) fn goes_with_members(&self) -> bool {
        self.is_confined() || self.without_peer.is_some()
    }
}
