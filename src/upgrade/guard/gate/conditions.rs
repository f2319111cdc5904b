//! The conditions of the gate: one function for each value of the argument `conditions`.

use super::{Conditions, UpgradeGuard};
use crate::actions::{Context, Error};
use crate::kubernetes::health::Demands;
use crate::kubernetes::leaders::Leaders;
use crate::kubernetes::{Api, Node, node};
use crate::upgrade::cluster::proxy_sync::ProxySync;
use crate::upgrade::cluster::{ClusterContext, Roles, alerts, baseline};
use crate::upgrade::guard::control_planes::{
    apiservers, etcd, etcd_problems, outdated_apiservers, refuse_split, slow_etcd,
    standalone_etcd_problems,
};
use crate::upgrade::guard::data::Data;
use crate::upgrade::guard::new_kubelets::NewKubelets;
use crate::upgrade::guard::reason::Reason;
use crate::upgrade::guard::workers::{availability_problem, control_plane_among, untested};
use crate::upgrade::guard::{addons, kured, workloads};
use kup_host::version::Version;
use kup_node::kubelet_status::KubeletStatus;

/// The state of one wait.
pub(super) struct Gate<'a> {
    pub settings: &'a UpgradeGuard,
    pub context: &'a Context,
    pub api: Api,
    pub conditions: Conditions,
    pub planes: Vec<String>,
    pub workers: Vec<String>,
    pub batch: Vec<String>,
    pub limit: Option<usize>,
    pub kubelet: Option<Version>,
    pub demands: Demands,
}

/// The result of checking the conditions once.
#[derive(Default)]
pub(super) struct Look {
    /// The reasons for waiting.
    pub reasons: Vec<Reason>,
    pub warnings: Vec<String>,
}

impl Look {
    fn and(mut self, other: Self) -> Self {
        self.reasons.extend(other.reasons);
        self.warnings.extend(other.warnings);
        self
    }
}

impl Gate<'_> {
    pub(super) async fn record_damage(&self) {
        if self.settings.record_damage.0
            && let Ok(now) = self.demands.survey(&self.api).await
        {
            baseline::record(self.context, &self.api, &self.demands, &now).await;
        }
    }

    /// Waits for the nodes after an outage of the API if a drain follows, and measures them if an outage can follow. Returns whether
    /// it has waited.
    pub(super) async fn wait_for_proxies(&self) -> Result<bool, Error> {
        let Self { settings, context, api, .. } = self;
        let (is_rollback, precedes_drain) = (settings.rollback.0, self.precedes_drain()?);
        let is_upgrade = context.run().is_some_and(|run| run.procedure.is_upgrade());
        let precedes_coredns =
            self.conditions == Conditions::Components && (is_upgrade || is_rollback);
        if !(precedes_drain || precedes_coredns) || context.check {
            return Ok(false);
        }
        // The other conditions have just been read from the API. A repair continues without it.
        if (is_rollback || self.conditions == Conditions::Data) && api.ready().await.is_err() {
            return Ok(false);
        }

        let roles = Roles::from_groups(context, &settings.control_planes.0, &settings.workers.0);
        let proxies = ProxySync::with_roles(context, api, roles);
        if precedes_drain && proxies.wait(is_rollback).await? {
            return Ok(true);
        }
        if self.batch.iter().any(|host| self.planes.contains(host)) {
            proxies.measure().await;
        }
        Ok(false)
    }

    /// Returns whether a drain follows. In `tasks/node.yml`, the conditions do not tell: a rollback drains after those for data.
    fn precedes_drain(&self) -> Result<bool, Error> {
        let step = self.context.node_step()?;
        Ok(step.map_or(self.conditions == Conditions::Drain, |step| step.has_drain))
    }

    pub(super) async fn look(
        &self,
        api: &Api,
        leaders: &mut Leaders,
        data: &mut Data,
    ) -> Result<Look, Error> {
        match self.conditions {
            Conditions::Components => Box::pin(self.for_components(api)).await,
            Conditions::Drain => Box::pin(self.for_drain(api, leaders, data)).await,
            Conditions::Data => Ok(Box::pin(self.for_data(api, data)).await),
            Conditions::Etcd => Ok(Box::pin(self.for_etcd(api)).await),
        }
    }

    /// Checks that the cluster can do without the components of the batch.
    async fn for_components(&self, api: &Api) -> Result<Look, Error> {
        let of_kured = self.kured(api).await?;
        let new = NewKubelets::find(self.context, &self.planes).await;
        let has_worker = self.batch.iter().any(|host| self.workers.contains(host));
        let nodes = if has_worker { node::all(api).await? } else { Vec::new() };
        Ok(of_kured.and(self.safety(api, &new, &nodes).await?))
    }

    /// Checks that, and that the cluster has recovered from the previous drain.
    async fn for_drain(
        &self,
        api: &Api,
        leaders: &mut Leaders,
        data: &mut Data,
    ) -> Result<Look, Error> {
        // In check mode, no earlier node was drained. The pods of a node that is held can recover only when it is back.
        if self.context.check {
            return self.for_components(api).await;
        }
        let marked = node::marked_for_test(api).await?;
        if self.has_held_node(&marked) {
            return self.for_components(api).await;
        }
        if let Some(error) = untested(&marked, &self.batch, self.limit.is_some()) {
            return Err(Error::failed(error));
        }

        let of_kured = self.kured(api).await?;
        let new = NewKubelets::find(self.context, &self.planes).await;
        let nodes = node::all(api).await?;
        let is_plane = self.batch.iter().any(|host| self.planes.contains(host));
        let (before, ignored) = (self.demands.start.as_ref(), &self.demands.ignored);
        let (safety, leaders, addons, workloads, data) = tokio::join!(
            self.safety(api, &new, &nodes),
            leaders.missing(api, is_plane || new.may_be_electing),
            addons::reasons(api, &nodes, before, ignored),
            workloads::reasons(api, &self.demands),
            data.reasons(&self.settings.wait_for_objects),
        );

        let mut look = of_kured.and(safety?);
        let leaders = leaders
            .into_iter()
            .map(|name| Reason::safety(format!("{name} does not hold its Lease yet")));
        look.reasons.extend(leaders.chain(addons?).chain(workloads?).chain(data?));
        Ok(look)
    }

    /// Checks databases and storage. A cluster that is down, or broken, is not waited for.
    async fn for_data(&self, api: &Api, data: &mut Data) -> Look {
        if self.context.check || api.ready().await.is_err() {
            return Look::default();
        }
        let of_kured =
            Look { warnings: kured::try_take(self.context, api).await, ..Look::default() };
        if node::marked_for_test(api).await.is_ok_and(|marked| self.has_held_node(&marked)) {
            return of_kured;
        }
        let (reasons, warnings) = data.of_operators().await;
        of_kured.and(Look { reasons, warnings })
    }

    /// Checks that the cluster can do without a member whose host has no control plane. No node goes down with it.
    async fn for_etcd(&self, api: &Api) -> Look {
        let mut reasons = standalone_etcd_problems(self.context).await;
        reasons
            .extend(api.ready().await.err().map(|error| format!("the API is not ready: {error}")));
        reasons.extend(self.alerts().await);
        Look { reasons: reasons.into_iter().map(Reason::safety).collect(), ..Look::default() }
    }

    /// Takes the lock of kured, so that it cannot change what the other conditions find. A rollback does not wait for it.
    async fn kured(&self, api: &Api) -> Result<Look, Error> {
        let mut look = Look::default();
        match self.settings.rollback.0 {
            _ if self.context.check => {}
            true => look.warnings = kured::try_take(self.context, api).await,
            false => look.reasons = kured::take(self.context, api).await?,
        }
        Ok(look)
    }

    /// Returns whether a node of the batch is out of service already, because it has not passed its test.
    fn has_held_node(&self, marked: &[Node]) -> bool {
        marked.iter().any(|node| node.is_held() && self.batch.contains(&node.metadata.name))
    }

    async fn alerts(&self) -> Vec<String> {
        let Self { settings, context, .. } = self;
        match settings.prometheus_url.as_ref().filter(|url| !url.0.is_empty()) {
            Some(url) => alerts::reasons(context, &url.0, &settings.prometheus_query.0).await,
            None => Vec::new(),
        }
    }

    /// Returns the reasons why the cluster cannot do without the batch.
    async fn safety(&self, api: &Api, new: &NewKubelets, nodes: &[Node]) -> Result<Look, Error> {
        let Self { settings, context, planes, workers, batch, kubelet, .. } = self;
        let mut reasons: Vec<_> = new.reasons().collect();
        let mut slow = None;
        if let Some(plane) = batch.iter().find(|host| planes.contains(host)) {
            // A rollback takes nothing away from a node that is down already, and may be what brings it back.
            let is_down = settings.rollback.0
                && context
                    .call(plane, KubeletStatus::call())
                    .await
                    .is_ok_and(|status| status.lacks_api_server);
            match etcd(context, plane).await {
                Ok(Some(etcd))
                    if is_down
                        && !etcd
                            .members
                            .iter()
                            .any(|member| member.name == *plane && member.healthy) => {}
                Ok(Some(etcd)) => {
                    refuse_split(context, planes, &etcd).await?;
                    reasons.extend(etcd_problems(&etcd));
                    // kubeadm waits for etcd, but not when only the kubelet is upgraded, or in other procedures.
                    let is_for_kubeadm = kubelet.is_none() && settings.conditions.is_none();
                    let is_known = context.clusters().slow_disks.lock().await.contains(plane);
                    slow = slow_etcd(plane, &etcd).filter(|_| is_for_kubeadm && !is_known);
                }
                // etcd is external; the readiness of the API servers covers it.
                Ok(None) => {}
                Err(why) => reasons.push(why),
            }
            let others = planes.iter().filter(|host| *host != plane);
            if !is_down {
                reasons.extend(apiservers(context, api, others).await);
            }
        } else if !new.recent.is_empty() {
            reasons.extend(apiservers(context, api, new.recent.iter()).await);
        }
        // In check mode, the API servers have not been upgraded.
        if let Some(kubelet) = kubelet.filter(|_| !context.check) {
            reasons.extend(outdated_apiservers(api, kubelet).await);
        }
        if let Some(host) = control_plane_among(nodes, workers, batch) {
            return Err(settings.unknown_role(host));
        }
        let mut counted = workers.clone();
        counted.retain(|worker| self.limit.is_some() || !settings.absent.0.contains(worker));
        reasons.extend(availability_problem(nodes, &counted, batch, self.limit));
        reasons.extend(self.alerts().await);
        let reasons = reasons.into_iter().map(Reason::safety).collect();
        Ok(Look { reasons, warnings: slow.into_iter().collect() })
    }
}
