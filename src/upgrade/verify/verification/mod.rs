//! The verification with which every procedure ends. A status is not proof, so it accepts only evidence that is fresh, stable and
//! exercised.

mod exercise;
mod freshness;
mod node_membership;
mod stale_state;

use std::time::Duration;

use jiff::Timestamp;

use self::freshness::Silent;
pub(crate) use self::node_membership::with_misplaced;
use crate::actions::Session;
use crate::events::Event;
use crate::kubernetes::health::{Comparison, Demands, Survey, Unhealthy, recovery};
use crate::kubernetes::node::Leases;
use crate::kubernetes::{Api, ApiError, pod};

/// One verification of a cluster.
pub(crate) struct Verification<'a> {
    pub session: &'a Session,
    pub api: &'a Api,
    pub demands: &'a Demands,
    pub options: recovery::Options,
    /// Time between the start of the last moved pod and the last look.
    pub settle: Duration,
    /// Whether lookups, connections and kubelets are tried.
    pub exercises: bool,
    /// Whether the run has restored etcd.
    pub is_restored: bool,
    /// The kubelets' Leases at a time since which the run has changed nothing. Default: those at the start of the verification.
    pub leases: Option<&'a Leases>,
    pub progress: &'a (dyn Fn(String) + Sync),
}

impl Verification<'_> {
    /// Returns the last look at the cluster, and all that does not work. Nodes are among those objects.
    pub(crate) async fn run(&self) -> Result<(Survey, Comparison), ApiError> {
        (self.progress)("verifying the cluster".to_owned());
        // The kubelets renew their Leases during the other waits.
        let leases = match self.leases {
            Some(leases) => leases.clone(),
            None => Leases::read(self.api).await?,
        };
        let (survey, comparison) = self.health(self.options).await?;
        if !self.passes(&comparison) {
            return Ok((survey, comparison));
        }

        // `misplaced_nodes` reports those that had left.
        let silent = freshness::wait(self, &leases).await?;
        let (ghosts, silent): (Vec<_>, Vec<_>) = silent.into_iter().partition(|node| node.has_left);
        if self.is_restored {
            stale_state::restart_proxies(self).await?;
        }
        let mut nodes = if self.exercises { exercise::run(self).await? } else { Vec::new() };
        nodes.extend(silent.iter().filter(|node| node.is_demanded).map(Silent::to_unhealthy));
        nodes.retain(|node| !self.demands.ignores(node));
        let mut options = self.options;
        if nodes.is_empty() && ghosts.is_empty() {
            self.let_pods_settle().await?;
        } else {
            // The run fails anyway, and the pods of those nodes would take minutes to move.
            options.timeout = Duration::ZERO;
        }

        let (survey, mut comparison) = self.health(options).await?;
        // Other silent nodes matter only as the cause of missing pods.
        let others = silent.iter().filter(|node| !node.is_demanded).map(Silent::to_unhealthy);
        if self.passes(&comparison) {
            others.for_each(|node| self.warn(node.line()));
        } else {
            nodes.extend(others);
        }
        comparison.broken.splice(..0, nodes);
        Ok((survey, comparison))
    }

    async fn health(&self, options: recovery::Options) -> Result<(Survey, Comparison), ApiError> {
        Box::pin(recovery::wait(self.api, self.demands, options, self.progress)).await
    }

    fn passes(&self, comparison: &Comparison) -> bool {
        comparison.broken.is_empty()
            && (comparison.still_broken.is_empty() || !self.options.awaits_earlier)
    }

    /// Gives the pods that have started during the run their time to crash. Later ones do not prolong it, because a busy cluster always
    /// has new pods.
    async fn let_pods_settle(&self) -> Result<(), ApiError> {
        let Some(since) = self.demands.since().filter(|_| !self.settle.is_zero()) else {
            return Ok(());
        };
        let pods = pod::all_briefly(self.api).await?;
        let of_workloads = pods.iter().filter(|pod| pod.is_long_lived());
        let last = of_workloads.filter_map(pod::Pod::started).max();
        // The times of containers have no fractions of a second.
        let Some(last) = last.filter(|last| last.as_second() >= since.as_second()) else {
            return Ok(());
        };

        let age = last.duration_until(Timestamp::now()).try_into().unwrap_or_default();
        let rest = self.settle.saturating_sub(age);
        if !rest.is_zero() {
            (self.progress)(format!(
                "waiting until the last pod has run for {} seconds (verify_settle)",
                self.settle.as_secs()
            ));
            tokio::time::sleep(rest).await;
        }
        Ok(())
    }

    fn warn(&self, text: String) {
        self.session.events.emit(Event::Warning { text });
    }
}

/// Returns a node as an object that does not work.
fn unhealthy_node(name: &str, reason: String) -> Unhealthy {
    Unhealthy::new(crate::kubernetes::health::node_object(name), reason)
}
