//! Starts the replacement of a pod before its eviction.

use std::time::Instant;

use super::{Handover, Settings, WAITS};
use crate::ApiError;
use crate::drain::allowance::Allowance;
use crate::drain::replacement::{self, Case, Obstacle};
use crate::drain::successor::{self, PAUSE, Replacement};
use crate::drain::{PodStatus, release};
use crate::objects::Owner;
use crate::objects::owners::Controllers;
use crate::objects::workload::Workload;
use crate::poll::Poll;
use crate::service::Service;
use kup_host::version::Version;

impl Handover<'_> {
    /// Starts the replacement, and waits until it is ready.
    pub(super) async fn replace(&self, services: &[&Service]) -> Result<Replacement, ApiError> {
        let released = async {
            let deployment = match self.replaceable(services).await? {
                Ok(found) => found,
                Err(obstacle) => return Ok(Err(obstacle)),
            };
            self.note(Some(PodStatus::Needed(WAITS.to_owned())));
            self.release(deployment).await.map(Ok)
        };
        match released.await {
            Ok(Ok(())) => {}
            Ok(Err(obstacle)) => return Ok(Replacement::Impossible(obstacle)),
            // A policy can forbid changes of pods.
            Err(error) if matches!(error.code(), Some(400..500)) || error.is_of_webhook() => {
                return Ok(Replacement::NotReleased(error));
            }
            Err(error) => return Err(error),
        }

        let has_claims = self.pod.claims().next().is_some();
        let note =
            |allowance: &Allowance| self.note(Some(PodStatus::Needed(allowance.explain(WAITS))));
        match successor::wait(
            self.all.api,
            self.pod,
            self.all.allowance(self.pod),
            has_claims,
            note,
        )
        .await?
        {
            Ok(()) => Ok(Replacement::Ready(Instant::now())),
            Err(failure) => self.restore().await.map(|()| Replacement::Failed(failure)),
        }
    }

    /// Releases the pod from its ReplicaSet. Waits for a webhook that does not answer, which this drain may have evicted.
    async fn release(&self, deployment: Owner) -> Result<(), ApiError> {
        let Settings { timeout, turns, .. } = self.all.settings;
        let poll = Poll::new(*timeout, PAUSE);
        loop {
            let under_way = turns.begin_release().await;
            let api = self.all.api.clone().with_end(poll.end());
            let (pod, deployment) = (self.pod.clone(), deployment.clone());
            // If the release were cancelled with the drain, it could take effect after the cleanup.
            let release = tokio::spawn(async move {
                let _under_way = under_way;
                release::release(&api, &pod, &deployment).await
            });

            match release.await.map_err(|error| ApiError::Other(error.to_string()))? {
                Err(error) if error.is_of_webhook() && !poll.has_expired() => poll.pause().await,
                result => return result,
            }
        }
    }

    /// Returns the pod to its ReplicaSet. If a webhook does not answer, its eviction or the cleanup of the drain ends the release.
    pub(super) async fn restore(&self) -> Result<(), ApiError> {
        let restored = release::restore(self.all.api, self.pod).await;
        restored.or_else(|error| if error.is_of_webhook() { Ok(()) } else { Err(error) })
    }

    /// Returns the pod's Deployment, unless something forbids a replacement.
    async fn replaceable(
        &self,
        services: &[&Service],
    ) -> Result<Result<Owner, Obstacle>, ApiError> {
        if !self.all.settings.replaces {
            return Ok(Err(Obstacle::SwitchedOff));
        }
        let (api, namespace) = (self.all.api, Some(self.pod.metadata.namespace.as_str()));
        let controllers = Controllers::read_for(api, self.pod).await?;
        let version = Version::parse(&api.server_version().await?);
        let case = Case {
            pod: self.pod,
            deployment: controllers.deployment_of(self.pod),
            services,
            budgets: &self.budgets(),
            has_hash_policy: !replacement::hash_policies(api, namespace).await?.is_empty(),
            minor: version.map_or(u32::MAX, |version| version.minor),
        };
        Ok(case.obstacle().map_or_else(
            || case.deployment.map(Workload::as_owner).ok_or(Obstacle::NoDeployment),
            Err,
        ))
    }
}
