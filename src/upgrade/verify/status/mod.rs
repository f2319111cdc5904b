//! Module `cluster_status`: where a cluster stands, for a person who has not followed its runs.

mod hosts;
mod next;
mod text;

use std::collections::BTreeMap;
use std::time::Duration;

use futures::future::try_join3;
use jiff::ZonedDateTime;
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use crate::actions::{
    Action, ClusterEffect, Context, Declaration, Error, Locking, Outcome, Repeat,
};
use crate::kubernetes::components::{self, Component, Support};
use crate::kubernetes::health::{Baseline, Demands, Unhealthy};
use crate::kubernetes::lease::{Heartbeat, Observer};
use crate::kubernetes::pod;
use crate::kubernetes::run_record::{self, LastRuns, RunRecord};
use crate::kubernetes::{Api, ApiError, Node, emulation, node};
use crate::upgrade::cluster::interrupted_restore::InterruptedRestore;
use crate::upgrade::cluster::{self, ClusterContext};
use crate::upgrade::plan::{component_versions, system_pods};
use hosts::Hosts;
use kup_host::module_utils::args::{Number, TextList};
use kup_host::module_utils::programs::Source;
use kup_host::version::Version;
use kup_node::last_changes::LastChanges;

/// Time for an answer of the API or of a host.
const PATIENCE: Duration = Duration::from_secs(10);

/// Time without a heartbeat after which a run counts as unresponsive. It sends one every five seconds.
const SILENCE: Duration = Duration::from_secs(15);

/// Returns the answer of `kup-play status`.
#[derive(Debug, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub(crate) struct ClusterStatus {
    /// Directory of the saved states on the hosts.
    folder: String,
    /// Package repositories of later versions, as `address` of `kube_repository`.
    repository: String,
    /// Source of the programs, as in `kube_packages`.
    programs: Option<Source>,
    /// Number of the cluster's wave, which is only passed on. Default: none.
    wave: Option<Number>,
    /// Patterns of objects whose health does not matter. Default: none.
    #[serde(default)]
    ignore: TextList,
}

#[derive(Default, Serialize, Deserialize)]
pub(crate) struct Status {
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub wave: Option<i64>,
    /// Version of the newest component of the control plane.
    version: Option<Version>,
    emulates: Option<String>,
    support: Option<Support>,
    /// Reason why the API has not answered.
    pub api_error: Option<String>,
    /// The restore of etcd that has stopped the control plane, if the API has not answered.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    restore: Option<String>,
    /// The run that holds the lock.
    run: Option<Run>,
    last_run: Option<RunRecord>,
    /// The last upgrade or rollback, which can be `last_run`.
    #[serde(default)]
    last_upgrade: Option<RunRecord>,
    #[serde(skip)]
    last_changes: LastChanges,
    /// Objects that the baseline demands and that do not work, with the reasons.
    #[serde(default)]
    broken: Vec<String>,
    /// Workloads whose pods crash-loop or are not ready, whether or not an upgrade is the cause.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    failing: Vec<String>,
    /// Reason why these are unknown.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    health_unknown: Option<String>,
    /// Reason why nothing is known about runs.
    runs_unknown: Option<String>,
    nodes: Nodes,
    /// None if no host was contacted.
    hosts: Option<Hosts>,
    next: Option<next::Next>,
}

#[derive(Serialize, Deserialize)]
struct Run {
    #[serde(flatten)]
    record: RunRecord,
    since: String,
    is_unresponsive: bool,
}

#[derive(Default, Serialize, Deserialize)]
struct Nodes {
    /// Nodes that have the version.
    done: Vec<String>,
    /// Nodes that have another one.
    left: BTreeMap<String, Option<Version>>,
    /// Nodes that are out of service, with the reasons.
    held: BTreeMap<String, String>,
    /// Nodes that are in service, although their hook `after_node` has not completed.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    without_hook: Vec<String>,
}

impl Action for ClusterStatus {
    const DECLARATION: Declaration =
        Declaration::new("cluster_status", Repeat::Reads, Locking::None, ClusterEffect::None)
            .step();
    const ONCE: bool = true;
    const INTERRUPTIBLE: bool = true;
    const NAMES_CLUSTER: bool = true;

    async fn run(self, context: &Context) -> Result<Outcome, Error> {
        let of_api = async {
            let api = cluster::api(context).await?.with_patience(PATIENCE);
            let mut observer = Observer::default();
            while let Ok(Some((holder, _))) = RunRecord::current(&api, &mut observer).await
                && holder.heartbeat == Heartbeat::Unknown
                && observer.silence() < SILENCE
            {
                tokio::time::sleep(Duration::from_secs(1)).await;
            }
            let status = Status::read(context, &api, &mut observer).await?;
            Ok::<_, Error>(Box::pin(status.with_health(&api, &self.ignore.0)).await)
        };
        let (status, hosts) = tokio::join!(of_api, Hosts::read(context, &self));

        let status = match status {
            Ok(status) => status,
            Err(error) => Status::without_api(context, error.message(), hosts.as_ref()).await,
        };
        Ok(Outcome::from_output(&Status { wave: self.wave.map(|wave| wave.0), hosts, ..status }))
    }
}

impl Status {
    async fn without_api(context: &Context, reason: String, hosts: Option<&Hosts>) -> Self {
        let mut planes = cluster::control_plane_names(context);
        planes.retain(|plane| hosts.is_some_and(|hosts| hosts.kubelets.contains_key(plane)));
        let restore = InterruptedRestore::find(context, planes).await;

        let next = restore.as_ref().map(|restore| restore.next(&context.repeated_options()));
        Self {
            api_error: Some(reason),
            restore: restore.map(|restore| restore.to_string()),
            next: next.map(|(command, effect)| next::Next { command, effect, run: None }),
            ..Self::default()
        }
    }

    pub(super) async fn read(
        context: &Context,
        api: &Api,
        observer: &mut Observer,
    ) -> Result<Self, ApiError> {
        let served = Version::parse(&api.server_version().await?);
        let (nodes, pods) = (node::all(api).await?, system_pods(api).await?);
        let components = component_versions(&pods);

        let version =
            components.values().flat_map(|own| own.values().flatten()).max().copied().or(served);
        let emulated = emulation::of_apiservers(api).await?.into_values().min();

        let mut status = Self {
            version,
            emulates: emulated.map(kup_node::emulation::text),
            support: version.and_then(support),
            ..Self::default()
        };
        for node in &nodes {
            let name = node.name().to_owned();
            let own =
                components.get(&name).into_iter().flat_map(|own| own.values().flatten().copied());
            status.nodes.held.extend(reason_for_hold(node).map(|reason| (name.clone(), reason)));
            match own.chain(node.kubelet()).min() {
                oldest if oldest == version => status.nodes.done.push(name),
                oldest => {
                    status.nodes.left.insert(name, oldest);
                }
            }
        }

        let current = RunRecord::current(api, observer);
        match try_join3(current, LastRuns::read(api), run_record::last_changes(api)).await {
            Ok((current, last, changes)) => {
                status.last_changes = changes;
                let is_unresponsive = observer.silence() >= SILENCE;
                status.run = current.map(|(holder, record)| Run {
                    record,
                    since: holder.since,
                    is_unresponsive,
                });
                (status.last_run, status.last_upgrade) = (last.any, last.upgrade);
            }
            Err(error) => status.runs_unknown = Some(error.to_string()),
        }
        // While a run is active, its hooks are yet to come.
        if status.run.as_ref().is_none_or(|run| run.is_unresponsive) {
            let nodes = nodes.iter().filter(|node| node.lacks_hook());
            status.nodes.without_hook = nodes.map(|node| node.name().to_owned()).collect();
        }
        let setup = &context.clusters().setup;
        status.next = status.next(&context.repeated_options(), setup.fallback.is_none());
        Ok(status)
    }

    /// Adds the comparison with the cluster's baseline. While a run is active, objects come and go.
    async fn with_health(mut self, api: &Api, ignored: &[String]) -> Self {
        let compare = async {
            let Some(stored) = Baseline::read(api).await?.filter(Baseline::has_demands) else {
                return Ok::<_, ApiError>(Vec::new());
            };
            let demands =
                Demands { stored: Some(stored), ignored: ignored.to_vec(), ..Demands::default() };
            Ok(demands.compare(&demands.survey(api).await?).still_broken)
        };

        if self.run.as_ref().is_none_or(|run| run.is_unresponsive) {
            match compare.await {
                Ok(broken) => self.broken = broken.iter().map(Unhealthy::line).collect(),
                Err(error) => self.health_unknown = Some(error.to_string()),
            }
            match pod::all_briefly(api).await {
                Ok(pods) => self.failing = pod::failing_workloads(&pods, jiff::Timestamp::now()),
                Err(error) => self.health_unknown = Some(error.to_string()),
            }
        }
        self
    }
}

fn support(version: Version) -> Option<Support> {
    let server = Component {
        name: "kube-apiserver".to_owned(),
        version: version.to_string(),
        ..Component::default()
    };
    components::support(&[server], ZonedDateTime::now().date())
}

fn reason_for_hold(node: &Node) -> Option<String> {
    let reason = match node.test_failure() {
        Some(failure) if node.is_cordoned() => {
            return Some(format!("has failed its test: {failure}"));
        }
        _ if !node.is_ready() => "is not Ready",
        _ if !node.is_cordoned() => return None,
        _ if node.is_left_out() => "is cordoned, because a rollback has left it out",
        _ if node.is_cordoned_by_run() => "is cordoned by a run",
        _ => "is cordoned",
    };
    Some(reason.to_owned())
}
