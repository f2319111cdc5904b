//! The state that the actions on clusters share in a run, and its hooks in the runner.

use std::any::Any;
use std::collections::HashMap;
use std::sync::atomic::AtomicBool;
use std::sync::{Arc, OnceLock};

use futures::FutureExt;
use futures::future::BoxFuture;
use jiff::Timestamp;
use serde_json::{Map, Value as Json};
use tokio::sync::Mutex;

use super::activity::Activity;
use super::baseline::{self, RunBaseline};
use super::connection::client_key;
use super::control_planes::SilentHosts;
use super::lock::{self, Guard, GuardedRun, Resumption};
use super::membership::Membership;
use super::node_names::KnownNames;
use super::node_test::SurroundingsReader;
use super::proxy_sync::Proxies;
use super::{ClusterContext, cluster_choice, decrypted_copy, rebooting};
use crate::actions::StartExtension;
use crate::actions::{
    ClusterEffect, Conclusion, Context, Declaration, Error, Extension, Failure, Milestone,
    RunStart, Session,
};
use crate::events::Event;
use crate::journal::{Access, Record};
use crate::kubernetes::Api;
use crate::kubernetes::drain::turns::Turns;
use crate::kubernetes::health::FleetPlan;
use crate::kubernetes::node::Leases;
use crate::transport::Become;
use crate::upgrade::run::{Run, SharedRun};

/// The way in which a command deals with its cluster.
#[derive(Clone, Debug, Default)]
pub(crate) struct Setup {
    /// The command only asks, and holds no lock.
    pub is_question: bool,
    /// It contacts no host. No playbook can choose that, so such a check never lets an upgrade begin.
    pub is_api_only: bool,
    /// The inventory `cluster:…` whose kubeconfig answers a question if no control plane node can.
    pub fallback: Option<String>,
    pub activity: Option<Activity>,
    pub run: SharedRun,
    /// None if the playbooks are the user's own, and in check mode.
    pub ending: Option<Arc<dyn Ending>>,
    /// Set if `upgrade --clusters` has started the run.
    pub fleet: Option<FleetPlan>,
    /// None unless the run is resumed.
    pub resumption: Option<Resumption>,
}

/// The end of a procedure.
pub(crate) trait Ending: std::fmt::Debug + Send + Sync {
    /// Takes the last look at the cluster, and states the result.
    fn conclude<'a>(
        &'a self,
        session: &'a Session,
        code: u8,
        error: Option<&'a str>,
    ) -> BoxFuture<'a, Conclusion>;
}

#[derive(Default)]
pub(crate) struct Clusters {
    pub setup: Setup,
    /// Locks of clusters.
    pub guard: Guard,
    /// API clients of connected clusters, by the source of their kubeconfig.
    pub clients: Mutex<HashMap<String, Api>>,
    /// Whether the run continues an earlier process.
    pub is_resumed: bool,
    pub baseline: RunBaseline,
    /// The privileges with which tasks have connected to the cluster, for its hosts after the last task.
    pub(super) privileges: std::sync::Mutex<Option<Become>>,
    pub node_names: KnownNames,
    pub membership: Membership,
    pub silent_hosts: SilentHosts,
    /// Whether the user knows that the API is down, or expects it.
    pub is_outage_reported: Arc<AtomicBool>,
    /// Hosts whose slow disk the precheck has reported.
    pub slow_disks: Mutex<Vec<String>>,
    pub proxies: Proxies,
    /// The kubelets' Leases when a procedure has connected to its cluster.
    pub first_leases: Arc<OnceLock<Leases>>,
    /// Coordination of concurrent drains.
    pub turns: Arc<Turns>,
    /// Coordination of concurrent tests of nodes.
    pub surroundings: SurroundingsReader,
    /// Hosts that were rebooting when the run stopped.
    rebooting: Vec<String>,
}

impl Setup {
    /// Records the nodes that a task has returned to service. The user's own playbooks have these milestones too.
    fn record_returns(&self, milestones: &[Milestone], at: Timestamp) {
        for milestone in milestones {
            if let Milestone::NodeBack { node } = milestone {
                self.run.alter(|run| run.changed.extend([(node.clone(), at)]));
            }
        }
    }
}

impl StartExtension for Setup {
    fn start(&self, run: &RunStart<'_>) -> Box<dyn Extension> {
        let guard = Guard::new(GuardedRun {
            journal: run.journal.clone(),
            activity: self.activity.clone(),
            left: run.history.cordons.keys().cloned().collect(),
            steps_done: run.progress.steps_done().clone().into(),
            break_lock: run.break_lock,
            had: run.history.locked.iter().cloned().collect(),
            clusters: run.history.clusters.clone(),
            resumption: self.resumption.clone(),
        });
        let rebooting = run.progress.hosts_within(rebooting::MODULE);
        let is_resumed = !run.history.locked.is_empty();
        for record in run.history.records().map_while(Result::ok) {
            if let Record::Ended { at, milestones: Some(milestones), .. } = record
                && let Ok(at) = at.parse()
            {
                self.record_returns(&milestones, at);
            }
        }
        Box::new(Clusters {
            setup: self.clone(),
            guard,
            is_resumed,
            rebooting,
            membership: Membership::new(run.history),
            ..Clusters::default()
        })
    }
}

impl Clusters {
    pub(crate) fn from_session(session: &Session) -> &Self {
        let extension: &dyn Any = &*session.extension;
        extension
            .downcast_ref()
            .expect("engine_settings adds the actions together with this extension")
    }

    /// Returns the run, whichever task asks.
    pub(crate) fn run(&self) -> Arc<Run> {
        self.setup.run.get()
    }

    /// Returns the client for the cluster of the inventory, if a task has connected to it.
    pub(crate) async fn known_api(&self) -> Option<Api> {
        self.clients.lock().await.get(&client_key(&Access::default())).cloned()
    }
}

impl Extension for Clusters {
    fn begin<'a>(&'a self, session: &'a Session) -> BoxFuture<'a, ()> {
        if let Err(error) = decrypted_copy::delete_abandoned() {
            let text = format!("cannot delete the decrypted backup of an earlier run: {error}");
            session.events.emit(Event::Warning { text });
        }
        self.membership.restore(session);
        rebooting::wait(session, &self.rebooting).boxed()
    }

    fn begin_batch<'a>(
        &'a self,
        session: &'a Session,
        hosts: &'a [String],
    ) -> BoxFuture<'a, Result<(), Failure>> {
        self.membership.begin_batch(session, hosts).boxed()
    }

    fn examine_failure<'a>(
        &'a self,
        context: &'a Context,
        host: &'a str,
        is_unreachable: bool,
    ) -> BoxFuture<'a, ()> {
        self.membership.examine_failure(context, host, is_unreachable).boxed()
    }

    fn prepare_task<'a>(
        &'a self,
        module: &'a Declaration,
        arguments: &'a mut Map<String, Json>,
        context: &'a mut Context,
    ) -> BoxFuture<'a, Result<(), Error>> {
        Box::pin(async move {
            cluster_choice::find_local_kubeconfig(module, arguments, context)?;
            // kup-play's own modules get their cluster now, because it is locked before they run.
            if module.quirks.connects_with.is_none() {
                self.prepare_attempt(module, arguments, context).await?;
            }
            Ok(())
        })
    }

    fn prepare_attempt<'a>(
        &'a self,
        module: &'a Declaration,
        arguments: &'a Map<String, Json>,
        context: &'a mut Context,
    ) -> BoxFuture<'a, Result<(), Error>> {
        Box::pin(async move {
            let choice = cluster_choice::choose(module, arguments, context).await?;
            context.access = choice.access;
            context.set_own_api(choice.api);
            Ok(())
        })
    }

    fn host_name(&self, context: &Context, name: &str) -> Result<String, Error> {
        if self.setup.is_api_only {
            return Err(Error::failed("this command contacts no host"));
        }
        Ok(context.known_node_names().host(name).to_owned())
    }

    fn lock<'a>(
        &'a self,
        module: &'a Declaration,
        context: &'a Context,
    ) -> BoxFuture<'a, Result<(), Failure>> {
        Box::pin(async move {
            // Packages and images may also be those of a host without Kubernetes.
            lock::enter_hosts(context, module.cluster != ClusterEffect::None).await?;
            if lock::is_change(module) {
                self.guard.begin_change().await;
            }
            self.membership.take_first_look(&context.session).await;
            baseline::open_before(module, context).await;
            Ok(())
        })
    }

    fn has_lock_to_retake(&self) -> BoxFuture<'_, bool> {
        self.guard.has_lock_to_retake().boxed()
    }

    fn retake_lock(&self, context: Context) -> BoxFuture<'_, Result<(), Failure>> {
        lock::enter_again(context).boxed()
    }

    fn record_milestones(&self, milestones: &[Milestone]) {
        self.proxies.observe(milestones);
        self.setup.record_returns(milestones, Timestamp::now());
        self.membership.observe(milestones);
    }

    fn record_change(&self) {
        self.guard.record_change();
    }

    fn refusal(&self) -> Option<String> {
        self.guard.refused()
    }

    fn wait_for_refusal(&self) -> BoxFuture<'_, ()> {
        self.guard.wait_refused().boxed()
    }

    fn confirm_lock(&self) -> BoxFuture<'_, ()> {
        self.guard.confirm().boxed()
    }

    fn has_lost_lock(&self) -> bool {
        self.guard.has_lost()
    }

    fn conclude<'a>(
        &'a self,
        session: &'a Session,
        code: u8,
        error: Option<&'a str>,
    ) -> BoxFuture<'a, Conclusion> {
        match &self.setup.ending {
            Some(ending) => ending.conclude(session, code, error),
            None => std::future::ready(Conclusion::default()).boxed(),
        }
    }

    fn end<'a>(&'a self, session: &'a Session, has_succeeded: bool) -> BoxFuture<'a, ()> {
        self.guard.leave(&session.events, has_succeeded).boxed()
    }
}
