//! Probes of the cluster that the run would make later, each made once: the gate's to each API server, and dry runs of what the upgrade writes.

use futures::future::join_all;

use super::finding::{Finding, Id, few};
use super::input::{Cluster, World};
use super::{kubeadm, next_start};
use crate::actions::Context;
use crate::kubernetes::Api;
use crate::kubernetes::admission::{self, Verdict};
use crate::kubernetes::node_test::pod::TestPod;
use crate::upgrade::cluster::api_servers::{self, Answer};
use kup_node::layout::{API_SERVER, STATIC_PODS};

/// An object that has been through admission as a dry run.
struct Write {
    object: String,
    /// Beginning of the sentence about a refusal.
    purpose: &'static str,
    verdict: Verdict,
}

pub(super) async fn collect(context: &Context, api: &Api, world: &World) -> Vec<Finding> {
    let Ok(cluster) = &world.cluster else { return Vec::new() };
    let (servers, job, mirrors, others, test_pod, restarts) = tokio::join!(
        api_servers(context, api, world, cluster),
        kubeadm::try_health_check(api, world, cluster),
        mirror_pods(api, world, cluster),
        kubeadms_objects(api, world, cluster),
        test_pod(api, world, cluster),
        Box::pin(next_start::examine(context, api, world, cluster)),
    );

    let writes: Vec<_> = mirrors.into_iter().chain(others).collect();
    let refusals = writes.iter().filter_map(refusal).chain(unchecked(&writes));
    servers.into_iter().chain(job).chain(refusals).chain(test_pod).chain(restarts).collect()
}

/// Asks the API servers as the gate does before each control plane node. Other findings report hosts that do not answer.
async fn api_servers(
    context: &Context,
    api: &Api,
    world: &World,
    cluster: &Cluster,
) -> Vec<Finding> {
    let is_reached = |node: &str| world.facts_of(node).is_some();
    let has_gate = || world.upgrade().is_some_and(|plan| plan.has_control_plane);
    if !world.plan.control_planes.iter().any(|node| is_reached(node)) || !has_gate() {
        return Vec::new();
    }

    let answers = api_servers::ask(context, api, is_reached).await.unwrap_or_default();
    let findings = answers.into_iter().filter_map(|(node, answer)| match answer {
        Answer::Ready => None,
        Answer::Unready(reason) => Some(unready_server(world, cluster, &node, &reason)),
        Answer::NotAsked(reason) => {
            let evidence = format!("the readiness of its API server is not checked: {reason}");
            Some(Finding::info(Id::NotChecked, node, evidence))
        }
    });
    findings.collect()
}

/// An API server that is starting, or has just ended, is not an error.
fn unready_server(world: &World, cluster: &Cluster, node: &str, reason: &str) -> Finding {
    let links = world.facts_of(node).and_then(|facts| facts.components.get(API_SERVER));
    let works = links.is_some_and(|links| links.works);
    let pod = cluster.mirror_pod(API_SERVER, node);
    let is_lasting = works || pod.is_some_and(|pod| pod.has_long_been_unready(world.now));

    let (state, fix) = match works {
        true => (
            "works on its host, but not for the gate",
            "correct that address in its manifest, or its certificate".to_owned(),
        ),
        false => (
            "is not ready, so the gate would wait",
            format!("its log is in /var/log/pods on {node}"),
        ),
    };
    Finding::warning(Id::ApiserverNotReady, node, format!("the API server {state}: {reason}"))
        .error_if(is_lasting)
        .may_heal_if(true)
        .fix(fix)
}

async fn mirror_pods(api: &Api, world: &World, cluster: &Cluster) -> Vec<Write> {
    let nodes =
        world.plan.control_planes.iter().filter(|node| world.replaces_components(cluster, node));
    let pods = nodes.flat_map(|node| STATIC_PODS.map(|component| (component, node)));
    let present = pods.filter(|(component, node)| cluster.mirror_pod(component, node).is_some());

    join_all(present.map(|(component, node)| async move {
        Write {
            object: format!("kube-system/{component}-{node}"),
            purpose: "kubeadm waits until the kubelet has created this pod again",
            verdict: admission::mirror_pod(api, component, node, world.target).await,
        }
    }))
    .await
}

/// The edits have a dry run of CoreDNS, as the target's kubeadm writes it.
async fn kubeadms_objects(api: &Api, world: &World, cluster: &Cluster) -> Vec<Write> {
    if !world.plan.control_planes.iter().any(|node| world.replaces_components(cluster, node)) {
        return Vec::new();
    }
    let is_left_alone = |plan: &crate::upgrade::edits::Plan| {
        plan.left_alone.iter().any(|left| left.addon.section == "proxy")
    };
    let has_proxy =
        cluster.configuration.has_proxy() && !world.edits.iter().flatten().any(is_left_alone);

    let maps = [("kubeadm-config", "ClusterConfiguration"), ("kubelet-config", "kubelet")];
    let maps = maps.into_iter().chain(has_proxy.then_some(("kube-proxy", "config.conf")));
    let mut writes = join_all(maps.map(|(name, key)| async move {
        Write {
            object: format!("kube-system/{name}"),
            purpose: "kubeadm writes this ConfigMap",
            verdict: admission::config_map(api, name, key).await,
        }
    }))
    .await;

    if has_proxy {
        writes.push(Write {
            object: "kube-system/kube-proxy".to_owned(),
            purpose: "the upgrade replaces the pods of this DaemonSet",
            verdict: admission::proxy(api, world.target).await,
        });
    }
    writes
}

fn refusal(Write { object, purpose, verdict }: &Write) -> Option<Finding> {
    let Verdict::Refused(hindrance) = verdict else { return None };
    let evidence = format!("{purpose}, but a dry run fails: {}", hindrance.reason);
    let finding = Finding::warning(Id::KubeadmRefuses, object, evidence);
    Some(finding.error_if(hindrance.is_certain).fix("change or remove what the message names"))
}

fn unchecked(writes: &[Write]) -> Option<Finding> {
    let unchecked = writes.iter().filter_map(|write| match &write.verdict {
        Verdict::NotChecked(reason) => Some((&write.object, reason)),
        Verdict::Admitted | Verdict::Refused(_) => None,
    });
    let (objects, reasons): (Vec<_>, Vec<_>) = unchecked.unzip();
    let evidence = format!("admission is not checked for {}: {}", few(objects), reasons.first()?);
    Some(Finding::info(Id::NotChecked, "admission", evidence))
}

/// Admission does not depend on the node, so one pod stands for all. A refusal stops no run, but leaves the network untested.
async fn test_pod(api: &Api, world: &World, cluster: &Cluster) -> Option<Finding> {
    let name = world.plan.drained.as_ref()?.first()?;
    let node = cluster.nodes.iter().find(|node| node.name() == name)?;
    let verdict = TestPod::admission(api, node, &kubeadm::pause_image(cluster)).await;

    let Verdict::Refused(hindrance) = verdict else { return None };
    let evidence = format!(
        "pods and the network are not checked before a node is uncordoned, because the test pod is refused: {}",
        hindrance.reason
    );
    let fix = "exempt pods with the label kup-play.dev/test-pod in kube-system";
    Some(Finding::info(Id::NotChecked, "node-test", evidence).fix(fix))
}
