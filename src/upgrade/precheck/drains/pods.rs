//! Pods that a drain would delete for good, or wait for in vain.

use jiff::Timestamp;

use super::evicted::drained;
use crate::kubernetes::Pod;
use crate::kubernetes::drain::filters::{self, Kind, Rules};
use crate::upgrade::precheck::finding::{Finding, Id, few};
use crate::upgrade::precheck::input::{Cluster, World};

/// Seconds after its grace period from which a pod is stuck. A kubelet can need minutes to unmount volumes.
const STUCK: i64 = 300;
const STUCK_ON_FINALIZER: i64 = 60;

pub(super) fn check(world: &World, cluster: &Cluster) -> Vec<Finding> {
    let mut found = Vec::new();
    for pod in pods_to_drain(world, cluster) {
        found.extend(stuck(world, pod));
        if needs_option(pod, "force") {
            found.push(bare_pod(world, pod));
        }
    }
    found
}

/// Returns the pods on nodes that will be drained.
pub(super) fn pods_to_drain<'a>(
    world: &'a World,
    cluster: &'a Cluster,
) -> impl Iterator<Item = &'a Pod> {
    let nodes = drained(world, cluster, &world.plan.batches.concat());
    cluster
        .pods
        .iter()
        .filter(move |pod| nodes.contains(&pod.spec.node_name) && !world.plan.drain.waits_for(pod))
}

/// Returns true if the missing option is the only reason why a drain refuses the pod.
pub(super) fn needs_option(pod: &Pod, missing: &str) -> bool {
    let rules = Rules {
        ignore_daemonsets: true,
        delete_emptydir_data: missing != "delete_emptydir_data",
        force: missing != "force",
    };
    matches!(filters::classify(pod, rules), Kind::Refused { option, .. } if option == missing)
}

/// Reports a pod whose end the drain would wait for in vain.
fn stuck(world: &World, pod: &Pod) -> Option<Finding> {
    let due: Timestamp = pod.metadata.deletion_due()?;
    let (seconds, finalizers) = (world.now.duration_since(due).as_secs(), &pod.metadata.finalizers);
    let rules = Rules { ignore_daemonsets: true, delete_emptydir_data: true, force: true };
    let limit = if finalizers.is_empty() { STUCK } else { STUCK_ON_FINALIZER };
    if seconds < limit || !matches!(filters::classify(pod, rules), Kind::Evictable) {
        return None;
    }
    let (node, namespace, name) =
        (&pod.spec.node_name, &pod.metadata.namespace, &pod.metadata.name);
    let (cause, fix) = match finalizers.is_empty() {
        true => (
            String::new(),
            format!("read in the kubelet's log on {node} why it cannot end the pod"),
        ),
        false => (
            format!(", with the finalizers {}", few(finalizers)),
            format!(
                "repair their controller, or remove them if it is gone: kubectl -n {namespace} patch pod {name} \
                 --type=json -p '[{{\"op\":\"remove\",\"path\":\"/metadata/finalizers\"}}]'"
            ),
        ),
    };
    let evidence = format!(
        "it should have ended at {due}, and is still Terminating{cause}: the drain of {node} would wait for it"
    );
    Some(Finding::error(Id::PodStuck, pod.name(), evidence).fix(fix).may_heal_if(seconds < STUCK))
}

fn bare_pod(world: &World, pod: &Pod) -> Finding {
    // A busy CI system starts new pods while the precheck waits for the others.
    let is_awaited = pod.will_finish() || pod.is_one_off() && pod.is_created_since(world.now);
    let (effect, stops) = match world.plan.drain.force {
        true => ("the drain deletes it permanently (drain_force)", false),
        false if is_awaited => ("the drain waits until it has finished", false),
        false if pod.is_one_off() => ("the drain fails unless it finishes", true),
        false => ("the drain refuses to evict it", true),
    };
    let fix = match pod.is_one_off() {
        true => "list the pod in drain_wait_for if it ends by itself, or else delete it",
        false => "delete the pod, or manage it with a Deployment or Job",
    };

    let evidence = format!(
        "on node {}, with no controller that would recreate it: {effect}",
        pod.spec.node_name
    );
    let finding = match world.plan.drain.force {
        true => Finding::loss(Id::BarePod, pod.name(), evidence),
        false => Finding::warning(Id::BarePod, pod.name(), evidence),
    };
    finding
        .error_if(stops)
        .may_heal_if(pod.is_one_off())
        .fix(format!("{fix}; drain_force: true evicts all such pods"))
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::upgrade::precheck::testing::{cluster, ids, node, pod, typed, world};
    use serde_json::{Value as Json, json};

    fn with(change: impl Fn(&mut Json)) -> Cluster {
        let mut cluster = cluster();
        cluster.nodes = vec![node("w1", "v1.20.2")];
        let mut pod = pod("a", "w1");
        change(&mut pod);
        cluster.pods = vec![typed(&pod)];
        cluster
    }

    #[test]
    fn pod_is_stuck_only_well_after_its_grace_period() {
        let world = world("1.21.2", &[], &["w1"]);
        let found = |due: &str, finalizers: &[&str]| {
            let mut pod = pod("web", "w1");
            pod["metadata"]["deletionTimestamp"] = format!("2025-12-31T{due}Z").into();
            pod["metadata"]["finalizers"] = finalizers.into();
            stuck(&world, &typed(&pod)).map(|finding| finding.evidence)
        };
        assert_eq!((found("23:59:30", &["a/b"]), found("23:58:00", &[])), (None, None));
        assert!(found("23:58:00", &["a/b"]).is_some_and(|text| text.contains("finalizers a/b")));
        assert!(found("23:50:00", &[]).is_some());
    }

    #[test]
    fn bare_pod_is_warning_only_when_drain_is_forced() {
        let cluster = with(|pod| pod["metadata"]["ownerReferences"] = json!([]));
        let mut world = world("1.21.2", &[], &["w1"]);
        let found = check(&world, &cluster);
        assert!(ids(&found) == [Id::BarePod] && found[0].stops());
        world.plan.drain.force = true;
        assert!(!check(&world, &cluster)[0].stops());
    }

    #[test]
    fn pods_on_upgraded_nodes_are_ignored() {
        let mut cluster = with(|pod| pod["metadata"]["ownerReferences"] = json!([]));
        cluster.nodes = vec![node("w1", "v1.21.2")];
        assert_eq!(check(&world("1.21.2", &[], &["w1"]), &cluster), []);
    }

    #[test]
    fn one_off_pod_stops_the_run_unless_it_is_known_to_finish() {
        let stops = |change: fn(&mut Json)| {
            let cluster = with(|pod| {
                pod["metadata"]["ownerReferences"] = json!([]);
                pod["spec"]["restartPolicy"] = json!("Never");
                change(pod);
            });
            check(&world("1.21.2", &[], &["w1"]), &cluster)[0].stops()
        };

        assert!(stops(|_| {}));
        assert!(!stops(|pod| pod["metadata"]["labels"]["jenkins/label"] = json!("build")));
        assert!(!stops(|pod| pod["spec"]["activeDeadlineSeconds"] = json!(600)));
        assert!(!stops(|pod| pod["metadata"]["creationTimestamp"] = json!("2026-01-01T00:00:09Z")));
    }
}
