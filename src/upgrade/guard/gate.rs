//! Module `upgrade_guard`: delays a batch until its nodes can be taken down safely.

use std::time::{Duration, Instant};

use schemars::JsonSchema;
use serde::Deserialize;
use serde_json::{Map, Value as Json, json};

use super::alerts;
use super::new_kubelets::NewKubelets;
use crate::actions::{
    Action, ClusterEffect, Context, Declaration, Error, Failure, Locking, Outcome, Repeat, cluster,
    lock,
};
use crate::kubernetes::drain::pod;
use crate::kubernetes::leaders::Leaders;
use crate::kubernetes::{Api, is_ready, node};
use crate::playbook::serial;
use crate::upgrade::precheck;
use kup_host::deadline;
use kup_host::module_utils::args::{Number, Text};
use kup_host::node::precheck_host::Etcd;
use kup_host::version::Version;

/// Longest interval between checks.
const PAUSE: Duration = Duration::from_secs(3);
const ADDRESS: &str = "kubeadm.kubernetes.io/kube-apiserver.advertise-address.endpoint";

/// Waits until the hosts of the batch can be taken down safely, and fails if the time limit
/// expires.
///
/// A control plane node can go down when all etcd members are healthy and all API servers are
/// ready, each checked at its own address. Workers can go down as long as no more than
/// `max_unavailable` are unavailable. No node goes down while a new kubelet may restart a control plane. A
/// kubelet is never upgraded to a version newer than an API server. If the disk of a control plane node's
/// etcd is too slow, the result has a warning.
#[derive(Debug, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub(crate) struct UpgradeGuard {
    /// Maximum number of unavailable workers, including those in the batch, as a number or a
    /// percentage of all workers (`25%`). Default: the batch, and no other worker.
    max_unavailable: Option<Text>,
    /// Inventory group with the control plane nodes. Default: `kube_control_plane`.
    #[serde(default = "cluster::control_plane_group")]
    control_planes: Text,
    /// Inventory group with the workers; control plane nodes in it are ignored. Default:
    /// `kube_node`.
    #[serde(default = "cluster::worker_group")]
    workers: Text,
    /// Version to which the kubelets of the batch will be upgraded; no API server may be older.
    /// Default: not checked.
    kubelet_version: Option<Text>,
    /// Address of Prometheus, as the first control plane reaches it. Default: alerts are not checked.
    prometheus_url: Option<Text>,
    /// Query that must have no result before a node is taken down. Default: critical alerts that are firing.
    #[serde(default = "critical_alerts")]
    prometheus_query: Text,
    /// Maximum time to wait in seconds. Default: 300.
    #[serde(default = "default_timeout")]
    timeout: Number,
    /// Path of a kubeconfig on this machine, or `group:NAME` for the cluster whose control planes are
    /// in this inventory group. Default: K8S_AUTH_KUBECONFIG, or admin.conf of the first control plane
    /// node.
    kubeconfig: Option<String>,
    /// Context in the kubeconfig. Default: its current context.
    context: Option<String>,
}

fn critical_alerts() -> Text {
    Text("ALERTS{alertstate=\"firing\", severity=\"critical\"}".to_owned())
}

fn default_timeout() -> Number {
    Number(300)
}

impl Action for UpgradeGuard {
    const DECLARATION: Declaration =
        Declaration::new("upgrade_guard", Repeat::Reads, Locking::Guards, ClusterEffect::None);
    const ONCE: bool = true;
    const INTERRUPTIBLE: bool = true;

    async fn run(self, context: &Context) -> Result<Outcome, Error> {
        let hosts = &context.session.hosts;
        let planes = hosts.group(&self.control_planes.0);
        let mut workers = hosts.group(&self.workers.0);
        workers.retain(|host| !planes.contains(host));
        let batch = cluster::hosts_in(context, "ansible_play_batch");
        if let Some(host) =
            batch.iter().find(|host| !planes.contains(host) && !workers.contains(host))
        {
            return Err(self.unknown_role(host));
        }
        let limit = self.limit(workers.len())?;
        let kubelet = self.kubelet_version()?;
        let down: Vec<_> = batch.iter().filter(|host| planes.contains(host)).cloned().collect();
        let api =
            cluster::api(context, self.kubeconfig.as_deref(), self.context.as_deref()).await?;
        if !context.check {
            // The following tasks change hosts, so lock the cluster now.
            let (kubeconfig, name) = (self.kubeconfig.as_deref(), self.context.as_deref());
            lock::enter(context, kubeconfig, name).await?;
        }
        let seconds = u64::try_from(self.timeout.0).unwrap_or(0);
        let deadline = deadline::after(Duration::from_secs(seconds));
        let api = api.with_end(deadline);
        let began = Instant::now();
        let mut leaders = Leaders::default();
        loop {
            let new = NewKubelets::find(context, &planes).await;
            let mut reasons: Vec<_> = new.reasons().collect();
            if down.len() > 1 {
                return Err(Error::failed(format!(
                    "cannot upgrade several control plane nodes at once: the batch contains {}",
                    down.join(", ")
                )));
            }
            let mut slow = None;
            if let Some(plane) = down.first() {
                match etcd(context, plane).await {
                    Ok(Some(etcd)) => {
                        reasons.extend(etcd_problems(&etcd));
                        // kubeadm waits for etcd, but not when only the kubelet is upgraded.
                        slow = slow_etcd(plane, &etcd).filter(|_| kubelet.is_none());
                    }
                    // etcd is external; the readiness of the API servers covers it.
                    Ok(None) => {}
                    Err(why) => reasons.push(why),
                }
                let others = planes.iter().filter(|host| *host != plane);
                reasons.extend(apiservers(context, &api, others).await);
            } else if !new.recent.is_empty() {
                reasons.extend(apiservers(context, &api, new.recent.iter()).await);
            }
            // In check mode, the API servers have not been upgraded.
            if let Some(kubelet) = kubelet.filter(|_| !context.check) {
                reasons.extend(outdated_apiservers(&api, kubelet).await);
            }
            if batch.iter().any(|host| workers.contains(host)) {
                let nodes = node::all(&api).await?;
                if let Some(host) = control_plane_among(&nodes, &workers, &batch) {
                    return Err(self.unknown_role(host));
                }
                reasons.extend(availability_problem(&nodes, &workers, &batch, limit));
                // Without leaders, evicted pods are only replaced later, which is not worth a failure.
                if new.may_be_electing && Instant::now() + 2 * PAUSE < deadline {
                    let missing = leaders.missing(&api).await.into_iter();
                    reasons.extend(
                        missing.map(|name| format!("{name} has not renewed its Lease yet")),
                    );
                }
            }
            if let Some(url) = self.prometheus_url.as_ref().filter(|url| !url.0.is_empty()) {
                reasons.extend(alerts::reasons(context, &url.0, &self.prometheus_query.0).await);
            }
            if reasons.is_empty() {
                let warnings = slow.map(|warning| ("warnings".to_owned(), json!([warning])));
                return Ok(Outcome {
                    result: warnings.into_iter().collect(),
                    ..Outcome::default()
                });
            }
            if Instant::now() + PAUSE > deadline {
                let msg = format!(
                    "cannot take down {}: still unsafe after {seconds} seconds: {}",
                    batch.join(", "),
                    reasons.join("; ")
                );
                return Err(Failure::new(msg).with("reasons", json!(reasons)).into());
            }
            context.progress(format!(
                "waiting to take down {}: {}",
                batch.join(", "),
                reasons.join("; ")
            ));
            tokio::time::sleep(deadline::pause(began, PAUSE)).await;
        }
    }
}

impl UpgradeGuard {
    /// Returns the error for a host that would be taken down without the checks for its role.
    fn unknown_role(&self, host: &str) -> Error {
        let (planes, workers) = (&self.control_planes.0, &self.workers.0);
        Error::failed(format!(
            "cannot check whether {host} can be taken down: the group '{planes}' must contain all \
             control plane nodes, and '{workers}' the workers\n\
             hint: correct the inventory, or set control_planes and workers to the names of its \
             groups"
        ))
    }

    fn kubelet_version(&self) -> Result<Option<Version>, Error> {
        let Some(Text(text)) = self.kubelet_version.as_ref().filter(|text| !text.0.is_empty())
        else {
            return Ok(None);
        };
        Version::parse(text).map(Some).ok_or_else(|| {
            Error::failed(format!(
                "invalid kubelet_version '{text}': expected a version such as 1.21.2"
            ))
        })
    }

    fn limit(&self, workers: usize) -> Result<Option<usize>, Error> {
        let Some(text) = self.max_unavailable.as_ref().filter(|text| !text.0.is_empty()) else {
            return Ok(None);
        };
        serial::size(&text.0, workers).map(Some).ok_or_else(|| {
            let text = &text.0;
            Error::failed(format!(
                "invalid max_unavailable '{text}': expected a number or a percentage (25%)"
            ))
        })
    }
}

/// Returns the state of etcd as seen by this node's member, or the reason why it is unknown.
async fn etcd(context: &Context, plane: &str) -> Result<Option<Etcd>, String> {
    let ask = async {
        let remote = cluster::remote(context, plane)?;
        let request = context.request("etcd_status", Map::new());
        let mut result = remote.call(request, Vec::new()).await??.result;
        let found = result.shift_remove("etcd").unwrap_or_default();
        serde_json::from_value::<Option<Etcd>>(found).map_err(|error| {
            Error::failed(format!("cannot parse the response of the host: {error}"))
        })
    };
    ask.await.map_err(|error| match error {
        Error::Failed(Failure { msg, .. }) | Error::Unreachable(msg) => {
            format!("cannot query etcd on {plane}: {msg}")
        }
    })
}

/// Returns a warning if the member writes so slowly that kubeadm may give up on it.
fn slow_etcd(plane: &str, etcd: &Etcd) -> Option<String> {
    let writes = precheck::slow_writes(etcd)?;
    Some(format!("the upgrade of {plane} may time out, because its disk is slow: {writes}"))
}

/// Returns the reasons why etcd would not survive the loss of a member. If all members are healthy, a cluster of three or more survives
/// the loss of one.
fn etcd_problems(etcd: &Etcd) -> Vec<String> {
    let mut reasons: Vec<_> =
        etcd.error.iter().map(|error| format!("cannot query etcd: {error}")).collect();
    if etcd.error.is_none() && etcd.members.is_empty() {
        reasons.push("etcd reports no members".to_owned());
    }
    for member in &etcd.members {
        if !member.healthy {
            reasons.push(format!("etcd member {} is unhealthy: {}", member.name, member.error));
        } else if member.learner {
            reasons.push(format!("etcd member {} is a learner and does not vote yet", member.name));
        }
    }
    reasons.extend(etcd.alarms.iter().map(|alarm| format!("etcd reports the alarm {alarm}")));
    reasons
}

/// Returns the API servers that are not ready, each checked at its own address, and the control
/// plane nodes without one.
async fn apiservers(
    context: &Context,
    api: &Api,
    needed: impl Iterator<Item = &String>,
) -> Vec<String> {
    let pods = match pods(api).await {
        Ok(pods) => pods,
        Err(why) => return vec![why],
    };
    let nodes: Vec<_> = pods.iter().filter_map(node_of).collect();
    let mut reasons: Vec<_> = needed
        .filter(|host| !nodes.contains(&host.as_str()))
        .map(|host| format!("no API server is running on {host}"))
        .collect();
    let asked = pods.iter().map(|pod| async move {
        let node = node_of(pod).unwrap_or("an unknown node");
        let Some((address, port)) = address(pod) else {
            return Some(format!("cannot determine the address of the API server on {node}"));
        };
        let why = ready(context, node, &address, port).await.err()?;
        Some(format!("the API server on {node} is not ready: {why}"))
    });
    reasons.extend(futures::future::join_all(asked).await.into_iter().flatten());
    reasons
}

async fn pods(api: &Api) -> Result<Vec<Json>, String> {
    let pods = pod::apiservers(api).await;
    pods.map_err(|error| format!("cannot list the API servers: {error}"))
}

fn node_of(pod: &Json) -> Option<&str> {
    pod.pointer("/spec/nodeName").and_then(Json::as_str)
}

/// Returns the API servers that are older than the new kubelets, which the version skew policy does
/// not allow. API servers whose image has no version tag are ignored.
async fn outdated_apiservers(api: &Api, kubelet: Version) -> Vec<String> {
    match pods(api).await {
        Ok(pods) => pods.iter().filter_map(|pod| is_older(pod, kubelet)).collect(),
        Err(why) => vec![why],
    }
}

fn is_older(pod: &Json, kubelet: Version) -> Option<String> {
    let image = pod.pointer("/spec/containers/0/image").and_then(Json::as_str)?;
    let (_, tag) = image.split('@').next()?.rsplit_once(':')?;
    let version = Version::parse(tag).filter(|version| *version < kubelet)?;
    let node = node_of(pod)?;
    Some(format!("the API server on {node} runs {version}, and a kubelet must not be newer"))
}

async fn ready(context: &Context, node: &str, address: &str, port: u16) -> Result<(), String> {
    let api =
        cluster::apiserver(context, node, address, port).await.map_err(|error| match error {
            Error::Failed(Failure { msg, .. }) | Error::Unreachable(msg) => msg,
        })?;
    api.ready().await.map_err(|error| error.to_string())
}

/// Returns the address of an API server from its static pod.
fn address(pod: &Json) -> Option<(String, u16)> {
    let named = pod.pointer("/metadata/annotations").and_then(|all| all.get(ADDRESS)?.as_str());
    match named.and_then(|named| named.rsplit_once(':')) {
        Some((host, port)) => Some((host.trim_matches(['[', ']']).to_owned(), port.parse().ok()?)),
        None => Some((pod.pointer("/status/hostIP")?.as_str()?.to_owned(), 6443)),
    }
}

/// Returns the reason if too many workers would be unavailable: those that are not Ready, those
/// that a run has cordoned, and the batch. Without a limit, `serial` defines the allowed number;
/// any other unavailable worker is a failure that must not get worse.
fn availability_problem(
    nodes: &[Json],
    workers: &[String],
    batch: &[String],
    limit: Option<usize>,
) -> Option<String> {
    let name = |node: &Json| node.pointer("/metadata/name")?.as_str().map(str::to_owned);
    let going = batch.iter().filter(|host| workers.contains(host)).count();
    let away: Vec<_> = nodes
        .iter()
        .filter(|node| !is_ready(node) || node::is_cordoned_by_run(node))
        .filter_map(name)
        .filter(|node| workers.contains(node) && !batch.contains(node))
        .collect();
    if going == 0 || going + away.len() <= limit.unwrap_or(going) {
        return None;
    }
    let already = away.join(", ");
    Some(match limit {
        None => format!(
            "{already} already unavailable, and without max_unavailable only the batch may be"
        ),
        Some(limit) if away.is_empty() => {
            format!("at most {limit} workers may be unavailable, but the batch has {going}")
        }
        Some(limit) => format!(
            "at most {limit} workers may be unavailable, but the batch has {going}; {already} already unavailable"
        ),
    })
}

/// Returns a control plane node of the batch that the inventory calls a worker.
fn control_plane_among<'a>(
    nodes: &'a [Json],
    workers: &[String],
    batch: &[String],
) -> Option<&'a str> {
    let planes = nodes.iter().filter(|node| node::is_control_plane(node));
    planes
        .filter_map(|node| node.pointer("/metadata/name")?.as_str())
        .find(|name| [workers, batch].iter().all(|hosts| hosts.iter().any(|host| host == name)))
}

#[cfg(test)]
mod tests {
    use super::*;
    use kup_host::node::precheck_host::Member;

    fn node(name: &str, ready: &str) -> Json {
        json!({"metadata": {"name": name}, "status": {"conditions": [{"type": "Ready", "status": ready}]}})
    }

    fn names(all: &[&str]) -> Vec<String> {
        all.iter().map(|name| (*name).to_owned()).collect()
    }

    #[test]
    fn unavailable_workers_count_in_addition_to_batch() {
        let workers = names(&["w1", "w2", "w3"]);
        let nodes =
            [node("cp1", "False"), node("w1", "True"), node("w2", "Unknown"), node("w3", "True")];
        let refused = |batch: &[&str], limit| {
            availability_problem(&nodes, &workers, &names(batch), Some(limit))
        };
        assert_eq!(refused(&["w1"], 2), None);
        let why = refused(&["w1"], 1).expect("too many");
        assert!(why.contains("w2 already unavailable"), "{why}");
        assert_eq!(refused(&["w2"], 1), None, "an unavailable worker can be repaired");
        assert!(refused(&["w1", "w3"], 2).is_some());
        assert_eq!(refused(&["cp1"], 0), None, "control plane nodes are not workers");
    }

    #[test]
    fn batch_is_refused_without_limit_when_other_worker_is_unavailable() {
        let workers = names(&["w1", "w2", "w3", "w4"]);
        let mut nodes = vec![node("cp1", "False"), node("w1", "True"), node("w2", "True")];
        nodes.extend([node("w3", "True"), node("w4", "False")]);
        let refused = |nodes: &[Json], batch: &[&str]| {
            availability_problem(nodes, &workers, &names(batch), None).unwrap_or_default()
        };
        assert!(refused(&nodes, &["w1", "w2"]).starts_with("w4 already unavailable"));
        assert_eq!(refused(&nodes, &["w3", "w4"]), "", "an unavailable worker can be repaired");
        assert_eq!(refused(&nodes, &["cp1"]), "", "control plane nodes are not workers");
        nodes[4] = node("w4", "True");
        assert_eq!(refused(&nodes, &["w1", "w2", "w3"]), "");
        nodes[3]["metadata"]["annotations"] = json!({node::CORDONED_BEFORE: "false"});
        assert!(
            refused(&nodes, &["w1"]).contains("w3 already unavailable"),
            "a run has cordoned it"
        );
    }

    #[test]
    fn control_plane_is_found_among_workers() {
        let mut nodes = [node("a", "True"), node("b", "True")];
        nodes[0]["metadata"]["labels"] = json!({"node-role.kubernetes.io/control-plane": ""});
        let workers = names(&["a", "b"]);
        assert_eq!(control_plane_among(&nodes, &workers, &names(&["a"])), Some("a"));
        assert_eq!(control_plane_among(&nodes, &workers, &names(&["b"])), None);
        assert_eq!(control_plane_among(&nodes, &names(&["b"]), &names(&["a"])), None);
    }

    #[test]
    fn unhealthy_etcd_member_blocks_control_planes() {
        let member =
            |name: &str, healthy| Member { name: name.to_owned(), healthy, ..Member::default() };
        let mut etcd =
            Etcd { members: vec![member("a", true), member("b", true)], ..Etcd::default() };
        assert!(etcd_problems(&etcd).is_empty());
        etcd.members.push(member("c", false));
        etcd.alarms.push("NOSPACE of member b".to_owned());
        assert_eq!(etcd_problems(&etcd).len(), 2);
    }

    #[test]
    fn slow_disk_is_a_warning() {
        let etcd = Etcd { disk_latencies: Some((0.03, 0.02)), ..Etcd::default() };
        let warning = slow_etcd("cp2", &etcd).expect("a warning");
        assert!(
            warning.contains("of cp2") && warning.ends_with("log 30 ms (limit 10)"),
            "{warning}"
        );
        assert_eq!(slow_etcd("cp2", &Etcd::default()), None);
    }

    #[test]
    fn apiserver_address_comes_from_its_pod() {
        let pod = json!({"metadata": {"annotations": {ADDRESS: "[fd00::1]:8443"}}, "spec": {"nodeName": "cp1"}});
        assert_eq!(address(&pod), Some(("fd00::1".to_owned(), 8443)));
        let plain = json!({"spec": {"nodeName": "cp1"}, "status": {"hostIP": "10.0.0.1"}});
        assert_eq!(address(&plain), Some(("10.0.0.1".to_owned(), 6443)));
    }

    #[test]
    fn kubelet_is_refused_when_newer_than_apiserver() {
        let kubelet = Version::parse("1.21.2").expect("a version");
        let refused = |image: &str| {
            let containers = json!([{"image": image}]);
            is_older(&json!({"spec": {"nodeName": "cp2", "containers": containers}}), kubelet)
        };
        let why = refused("k8s.gcr.io/kube-apiserver:v1.20.2").expect("a reason");
        assert!(why.contains("cp2 runs 1.20.2"), "{why}");
        assert!(refused("registry:5000/kube-apiserver:v1.21.1@sha256:00").is_some());
        assert_eq!(refused("k8s.gcr.io/kube-apiserver:v1.21.2"), None);
        assert_eq!(refused("registry:5000/kube-apiserver@sha256:00"), None);
    }
}
