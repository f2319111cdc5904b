//! Module `verify_versions`: checks nodes and control plane components after an upgrade or a rollback.

use std::collections::BTreeSet;
use std::time::Duration;

use jiff::Timestamp;
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use serde_json::json;

use super::node_ready::obstacle;
use super::proxy_skew::{self, Skew};
use crate::actions::{
    Action, ClusterEffect, Context, Declaration, Error, Failure, Locking, Outcome, Repeat,
};
use crate::kubernetes::pod::PodDetail;
use crate::kubernetes::poll::Poll;
use crate::kubernetes::{Node, Query, components, node};
use crate::upgrade::cluster::membership::Unlisted;
use crate::upgrade::cluster::{self, ClusterContext};
use crate::upgrade::inventory::{CONTROL_PLANES, WORKERS};
use crate::upgrade::plan::cluster_configuration;
use crate::upgrade::precheck::{Id, Ignore};
use crate::upgrade::rollback::left_out::{is_newer, oldest_served, skew_violation};
use kup_host::module_utils::args::{Flag, Number, Text, TextList};
use kup_host::module_utils::{Milestone, SchemaOf, schema_of};
use kup_host::version::Version;
use kup_node::cluster_configuration::ClusterConfiguration;
use kup_node::emulation;
use kup_node::image::Image;
use kup_node::layout::{COMPONENTS, STATIC_PODS};

/// Longest interval between checks.
const PAUSE: Duration = Duration::from_secs(3);

/// Checks that the nodes of the inventory and all control plane components have the expected version and are Ready, that kube-proxy
/// is not newer than the API servers, and that no run has left a node cordoned. Nodes that `--limit` leaves out do not count.
/// An older kubelet outside the inventory fails a verification on its own; an upgrade lists it in its summary. In check mode,
/// checks nothing.
#[derive(Debug, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub(crate) struct VerifyVersions {
    /// Version of the control plane. Default, also if it is empty: that of the host's kubelet, or of an API server that
    /// emulates a version. The result `emulates` has that version, and no kubelet may be newer.
    #[serde(default)]
    version: Text,
    /// Version of the kubelets. Default, also if it is empty: `version`.
    #[serde(default)]
    kubelet_version: Text,
    /// Check the version of the kubelets. Default: true.
    #[serde(default = "Flag::yes")]
    kubelets: Flag,
    /// Nodes whose kubelet can have any version. Default: none.
    #[serde(default)]
    any_kubelet: TextList,
    /// Also check the version in the ConfigMap `kubeadm-config`. Default: false.
    #[serde(default)]
    configuration: Flag,
    /// Seconds to wait for components, and for nodes that were Ready a moment ago. Default: 300.
    #[serde(default = "cluster::default_timeout")]
    timeout: Number,
    /// The task belongs to a rollback, which only warns about a node that has to stay cordoned, and fails for any schedulable one
    /// whose kubelet is newer than an API server. Default: false.
    #[serde(default)]
    rollback: Flag,
    /// Findings to ignore, as in `precheck`. With `node-not-in-inventory:NODE`, that node only causes a warning. Default: none.
    #[serde(default)]
    ignore: TextList,
}

/// A reason why the cluster is not as expected.
#[derive(Debug, PartialEq)]
struct Problem {
    text: String,
    may_heal: bool,
}

/// Time for which a node with the right version may become Ready: an interrupted run may just have restarted its kubelet.
const NODE_TIME: Duration = Duration::from_secs(30);

#[derive(Serialize, JsonSchema)]
struct Verified<'a> {
    /// Version of the control plane.
    version: &'a str,
    /// Minor version that it emulates, if any.
    emulates: Option<&'a str>,
}

impl Action for VerifyVersions {
    const DECLARATION: Declaration =
        Declaration::new("verify_versions", Repeat::Reads, Locking::None, ClusterEffect::None);
    const INTERRUPTIBLE: bool = true;
    const NAMES_CLUSTER: bool = true;
    const RESULTS: &'static [SchemaOf] = &[schema_of::<Verified>];

    async fn run(self, context: &Context) -> Result<Outcome, Error> {
        let api = cluster::api(context).await?;
        let inventory = &context.session.hosts;
        let names = context.node_names().await;
        let all = [inventory.group(CONTROL_PLANES), inventory.group(WORKERS)].concat();
        let selected: BTreeSet<_> = names.nodes(&inventory.within_limit(all.clone()));
        if selected.is_empty() && !all.is_empty() {
            return Err(Error::failed(
                "cannot verify the cluster: --limit selects none of its nodes",
            ));
        }
        let listed: BTreeSet<_> = names.nodes(&all);
        let left_out = &listed - &selected;
        let ignore = Ignore::from_names(&self.ignore.0).map_err(Error::failed)?;
        // An upgrade has refused unlisted nodes at its start, or was told to go on. `--limit` asks about only some nodes.
        let is_upgrade = context.clusters().guard.holds_lock();
        let demands_all = !is_upgrade && left_out.is_empty();
        let exempt: Vec<_> = names.nodes(&self.any_kubelet.0);
        let query =
            Query::default().with_labels(&format!("component in ({})", STATIC_PODS.join(",")));

        let poll = Poll::new(self.timeout.seconds(), PAUSE).with_backoff();
        loop {
            let mut nodes = node::all(&api).await?;
            let own = match self.expected(&nodes, names.node(&context.host)) {
                Err(_) if context.check => return Ok(Outcome::default()),
                version => version?,
            };
            let served = if self.rollback.0 { oldest_served(&api).await? } else { None };
            let unsupported: Vec<_> = nodes
                .iter()
                .filter_map(|node| skew_violation(node, served))
                .map(|text| Problem { text, may_heal: false })
                .collect();
            let kubelet =
                Some(self.kubelet_version.0.trim_start_matches('v')).filter(|it| !it.is_empty());
            let kubelet = if self.kubelets.0 { kubelet.unwrap_or(&own) } else { "" };
            let unlisted = self.unlisted(context, &nodes, &listed, kubelet);
            // Other nodes were not changed.
            nodes.retain(|node| selected.contains(node.name()));
            // A run can follow the repair of a node that has been down for long.
            let waits =
                |node: &Node| poll.elapsed() < NODE_TIME && (is_upgrade || was_just_ready(node));
            let mut pods: Vec<PodDetail> = api.all(Some("kube-system"), &query).await?;
            pods.retain(|pod| !left_out.contains(&pod.spec.node_name));
            let components = components::from_cluster(&[], &pods);
            let emulating =
                components.iter().find(|it| it.name == "kube-apiserver" && it.emulates.is_some());
            let emulates = emulating.and_then(|it| it.emulates.as_deref());
            let version =
                emulating.filter(|_| self.version.0.is_empty()).map_or(&own, |it| &it.version);
            let problems = unsupported
                .into_iter()
                .chain(nodes.iter().filter_map(|node| too_new(node, emulates?)));
            let problems = problems.chain(nodes.iter().filter_map(|node| {
                let is_exempt = exempt.contains(&node.metadata.name);
                let cordon = left_cordoned(node)
                    .filter(|_| !(self.rollback.0 && node.is_held() || is_newer(node, served)));
                cordon.or_else(|| {
                    node_problem(node, if is_exempt { "" } else { kubelet }, waits(node))
                })
            }));
            let mut problems: Vec<_> =
                problems.chain(pods.iter().filter_map(|pod| pod_problem(pod, version))).collect();
            if self.configuration.0 {
                problems.extend(reverted(&cluster_configuration(&api).await?, version));
            }
            let mut warnings = Vec::from_iter(unlisted.as_ref().map(Unlisted::describe));
            problems.extend(
                unlisted
                    .iter()
                    .filter(|_| demands_all)
                    .filter_map(|found| unlisted_problem(found, &ignore)),
            );
            match Box::pin(proxy_skew::check(&api)).await? {
                Some(Skew::TooNew(text)) => problems.push(Problem { text, may_heal: false }),
                Some(Skew::TooOld(text)) => warnings.push(text),
                None => {}
            }
            if problems.is_empty() || context.check {
                warnings.extend(nodes.iter().filter_map(left_cordoned).map(|problem| problem.text));
                if let Some(unlisted) = unlisted.filter(|_| is_upgrade) {
                    unlisted.record(&context.session);
                }
                let evidence = Box::pin(super::versions::evidence(&api)).await;
                let outcome = Outcome::from_output(&Verified { version, emulates })
                    .with_milestones([evidence])
                    .with_milestones(emulates.map(|_| Milestone::Emulating));
                return Ok(outcome.with_warnings(warnings));
            }
            let texts: Vec<_> = problems.iter().map(|problem| &*problem.text).collect();
            if poll.has_expired() || problems.iter().any(|problem| !problem.may_heal) {
                return Err(Failure::new(texts.join("\n")).with("problems", json!(texts)).into());
            }
            context.progress(format!("waiting: {}", texts.join("; ")));
            poll.pause().await;
        }
    }
}

impl VerifyVersions {
    /// Returns the nodes outside the inventory that have an older kubelet, except for those that no run is meant to upgrade.
    fn unlisted(
        &self,
        context: &Context,
        nodes: &[Node],
        listed: &BTreeSet<String>,
        kubelet: &str,
    ) -> Option<Unlisted> {
        let version = Version::parse(kubelet).filter(|_| !self.rollback.0 && !listed.is_empty())?;
        let joined = context.clusters().membership.joined(nodes);
        let older = nodes.iter().filter(|node| {
            !listed.contains(node.name())
                && !node.is_windows()
                && joined.iter().all(|other| other.name() != node.name())
                && node.kubelet() < Some(version)
        });

        let nodes: Vec<_> = older.map(|node| node.name().to_owned()).collect();
        (!nodes.is_empty()).then(|| Unlisted { version: version.to_string(), nodes })
    }

    /// Returns the expected version, without `v`.
    fn expected(&self, nodes: &[Node], host: &str) -> Result<String, Error> {
        let own = nodes.iter().find(|node| node.name() == host);
        let own = own.map(Node::kubelet_version).filter(|version| !version.is_empty());
        // A minor version accepts the patch version that the host has.
        let minor = format!("v{}.", self.version.0.trim_start_matches('v'));
        let version = Some(&*self.version.0).filter(|version| !version.is_empty());
        let version = own.filter(|own| own.starts_with(&minor)).or(version).or(own);
        version.map(|version| version.trim_start_matches('v').to_owned()).ok_or_else(|| {
            Error::failed(format!("cannot determine the version: the cluster has no node {host}"))
        })
    }
}

/// Returns the problem of the unlisted nodes that the user does not ignore.
fn unlisted_problem(unlisted: &Unlisted, ignore: &[Ignore]) -> Option<Problem> {
    let id = Id::NodeNotInInventory;
    let demanded =
        unlisted.nodes.iter().filter(|node| !ignore.iter().any(|ignore| ignore.covers(id, node)));
    let findings: Vec<_> = demanded.map(|node| format!("{id}:{node}")).collect();

    let text = format!(
        "{}\nhint: add the hosts to the inventory and upgrade them, or add --ignore {}",
        unlisted.describe(),
        findings.join(",")
    );
    (!findings.is_empty()).then_some(Problem { text, may_heal: false })
}

/// Returns the problem of a node that a run has not returned to service, or that has failed its test there.
fn left_cordoned(node: &Node) -> Option<Problem> {
    if node.is_left_out() {
        let text =
            format!("node {}: it is cordoned, because a rollback has left it out", node.name());
        return Some(Problem { text, may_heal: false });
    }
    let is_left = node.is_cordoned_by_run() && node.is_cordoned();
    let state = match (is_left, node.test_failure()) {
        (false, None) => return None,
        (false, Some(failure)) => format!("it has failed its test: {failure}"),
        (true, None) => "kup-play has left it cordoned".to_owned(),
        (true, Some(failure)) => {
            format!("kup-play has left it cordoned, because it has failed its test: {failure}")
        }
    };
    Some(Problem { text: format!("node {}: {state}", node.name()), may_heal: false })
}

fn was_just_ready(node: &Node) -> bool {
    let change = node.condition("Ready").and_then(|ready| ready.last_transition_time);
    change.is_none_or(|time| Timestamp::now() < time + NODE_TIME)
}

/// Checks a node; `waits` if there is time for it to become Ready.
fn node_problem(node: &Node, kubelet: &str, waits: bool) -> Option<Problem> {
    let name = node.name();
    let reason = obstacle(node, kubelet)?;
    let is_only_unready = obstacle(node, "").as_ref() == Some(&reason);
    Some(Problem { text: format!("node {name}: {reason}"), may_heal: waits && is_only_unready })
}

fn too_new(node: &Node, emulated: &str) -> Option<Problem> {
    let limit = emulation::parse(emulated)?;
    let version = node.kubelet().filter(|version| version.minor > limit.minor)?;
    let name = node.name();
    let text =
        format!("node {name}: its kubelet {version} is newer than the emulated version {emulated}");
    Some(Problem { text, may_heal: false })
}

/// Returns the problem of a configuration with another version: kubeadm would give that to new control plane nodes.
fn reverted(configuration: &ClusterConfiguration, version: &str) -> Option<Problem> {
    let configured = configuration.version().filter(|own| Some(*own) != Version::parse(version))?;
    let text = format!(
        "the ConfigMap kubeadm-config has the version {configured}, not {version}\n\
         hint: if a controller such as Argo CD has reverted it, change kubernetesVersion in its source"
    );
    Some(Problem { text, may_heal: false })
}

fn pod_problem(pod: &PodDetail, version: &str) -> Option<Problem> {
    let (name, image) = (&pod.metadata.name, pod.image());
    let is_other = Image::new(image).tag != Some(&format!("v{version}"));
    if is_other && COMPONENTS.contains(&pod.metadata.label("component").unwrap_or_default()) {
        return Some(Problem {
            text: format!("{name} runs {image}, not v{version}"),
            may_heal: !pod.is_ready(),
        });
    }
    let text = format!("{name} runs {image} and is not Ready");
    (!pod.is_ready()).then_some(Problem { text, may_heal: true })
}

#[cfg(test)]
mod tests {
    use super::*;
    use serde_json::Value as Json;

    fn conditions(is_ready: bool) -> Json {
        json!([{"type": "Ready", "status": if is_ready { "True" } else { "False" }}])
    }

    fn found(problem: Option<Problem>) -> Option<(String, bool)> {
        problem.map(|problem| (problem.text, problem.may_heal))
    }

    #[test]
    fn node_needs_the_version_and_is_awaited_only_with_it() {
        let node = |version: &str, is_ready| {
            let node = json!({"metadata": {"name": "w1"},
                "status": {"nodeInfo": {"kubeletVersion": version}, "conditions": conditions(is_ready)}});
            Node::read(&node).expect("a node")
        };
        let check = |node: Node, kubelet| found(node_problem(&node, kubelet, true));
        assert_eq!(check(node("v1.33.4", true), "1.33.4"), None);
        assert_eq!(check(node("v1.32.3", true), ""), None);
        let older = "node w1: it last reported kubelet v1.32.3, not v1.33.4".to_owned();
        assert_eq!(check(node("v1.32.3", false), "1.33.4"), Some((older, false)));
        assert_eq!(
            check(node("v1.33.4", false), "1.33.4"),
            Some(("node w1: it is not Ready".to_owned(), true))
        );
    }

    #[test]
    fn node_that_has_long_been_down_was_not_just_ready() {
        let since = |seconds: u64| {
            let time = Timestamp::now() - Duration::from_secs(seconds);
            let ready = json!({"type": "Ready", "status": "Unknown", "lastTransitionTime": time});
            Node::read(&json!({"status": {"conditions": [ready]}})).expect("a node")
        };

        assert!(was_just_ready(&since(0)) && !was_just_ready(&since(600)));
    }

    #[test]
    fn components_except_etcd_need_the_version() {
        let check = |component: &str, image: &str, is_ready| {
            let pod = json!({"metadata": {"name": "p", "labels": {"component": component}},
                "spec": {"containers": [{"image": image}]}, "status": {"conditions": conditions(is_ready)}});
            found(pod_problem(&serde_json::from_value(pod).expect("a pod"), "1.33.4"))
        };
        assert_eq!(check("etcd", "etcd:3.5.21-0", true), None);
        assert_eq!(check("kube-scheduler", "s:v1.33.4@sha256:00", true), None);
        let older = "p runs s:v1.33.40, not v1.33.4".to_owned();
        assert_eq!(check("kube-scheduler", "s:v1.33.40", true), Some((older, false)));
        assert_eq!(
            check("etcd", "e:3", false),
            Some(("p runs e:3 and is not Ready".to_owned(), true))
        );
    }
}
