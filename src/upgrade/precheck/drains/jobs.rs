//! Jobs, and steps of custom controllers, that fail for good when their pods are evicted.

use std::collections::{BTreeMap, HashMap};

use super::evicted::drained_pods;
use crate::kubernetes::Pod;
use crate::kubernetes::drain::consent::JOB_ENDED;
use crate::kubernetes::drain::jobs::{is_attempt, is_ended_by, is_step};
use crate::kubernetes::objects::{ObjectMeta, Owner};
use crate::upgrade::precheck::finding::{Finding, Id};
use crate::upgrade::precheck::input::{Cluster, World};

/// Returns the Jobs and other controllers whose work an eviction would end, as `NAMESPACE/NAME`, each with one of its pods.
pub(super) fn unrepeated<'a>(world: &World, cluster: &'a Cluster) -> BTreeMap<String, &'a Pod> {
    if cluster.jobs.is_empty() && !cluster.pods.iter().any(Pod::is_custom_job) {
        return BTreeMap::new();
    }
    let mut found = BTreeMap::new();
    let mut evicted: HashMap<_, (usize, &Pod)> = HashMap::new();
    for pod in drained_pods(world, cluster) {
        if let Some(owner) = pod.metadata.controller().filter(|_| is_attempt(pod)) {
            evicted.entry((&pod.metadata.namespace, &owner.name)).or_insert((0, pod)).0 += 1;
        } else if pod.is_custom_job()
            && world.plan.drain.operators.managing(&pod.metadata.labels).is_none()
        {
            found.extend(pod.workload().map(|owner| (owner, pod)));
        }
    }

    found.extend(cluster.jobs.iter().filter_map(|job| {
        let ObjectMeta { namespace, name, .. } = &job.metadata;
        let (count, pod) = evicted.get(&(namespace, name))?;
        is_ended_by(job, *count).then(|| (format!("{namespace}/{name}"), *pod))
    }));
    found
}

/// Returns the Jobs and workflows for which the drains wait.
pub(super) fn awaited(world: &World, cluster: &Cluster) -> Vec<String> {
    let mut all = unrepeated(world, cluster);
    all.retain(|job, pod| will_finish(pod) && !world.plan.drain.consent.has(JOB_ENDED, job));
    all.into_keys().collect()
}

fn will_finish(pod: &Pod) -> bool {
    is_attempt(pod) || is_step(pod)
}

pub(super) fn check(world: &World, cluster: &Cluster) -> Vec<Finding> {
    let findings =
        unrepeated(world, cluster).into_iter().filter_map(|(job, pod)| match will_finish(pod) {
            true => Some(of_last_attempt(world, &job, pod)),
            false => of_unknown_controller(&job, pod),
        });
    findings.collect()
}

fn of_last_attempt(world: &World, job: &str, pod: &Pod) -> Finding {
    let cause =
        if is_attempt(pod) { "the Job has no retry left" } else { "its step is not retried" };
    let node = &pod.spec.node_name;
    if world.plan.drain.consent.has(JOB_ENDED, job) {
        let evidence = format!("{cause}, so the eviction of its pod from {node} ends it for good");
        return Finding::loss(Id::JobEnded, job, evidence);
    }

    let evidence = format!(
        "{cause}, so the drain of {node} waits until it has finished, up to its time limit"
    );
    let finding = Finding::warning(Id::JobEnded, job, evidence);
    let fix = format!("start when it has finished, or end it with {}", finding.option());
    finding.fix(fix)
}

/// Reports a pod that may be a server which never finishes, so the drain does not wait for it.
fn of_unknown_controller(job: &str, pod: &Pod) -> Option<Finding> {
    let Owner { kind, name, .. } = pod.metadata.controller()?;
    let evidence = format!(
        "the eviction of its pod from {} ends a step of this {kind}, which its controller may not retry",
        pod.spec.node_name
    );

    // Without a label, the group would have the whole namespace, with pods that never end.
    let fix = match pod.metadata.labels.iter().find(|(_, value)| *value == name) {
        Some((label, _)) => format!(
            "let the drain wait for it with drain_wait_for: [{{namespace: {}, labels: {{{label}: {name}}}}}]",
            pod.metadata.namespace
        ),
        None => {
            "start when it has finished, or give its pods a label and list that in drain_wait_for"
                .to_owned()
        }
    };
    Some(Finding::warning(Id::JobEnded, job, evidence).fix(fix))
}

#[cfg(test)]
mod tests {
    use serde_json::{Value as Json, json};

    use super::*;
    use crate::kubernetes::objects::workload::Workload;
    use crate::upgrade::precheck::testing::{cluster, node, part, pod, typed, world};

    #[test]
    fn step_of_a_custom_controller_is_a_warning() {
        let found = |kind: &str, restart_policy: &str| {
            let mut step = pod("step", "w1");
            step["metadata"]["labels"] = json!({"example.com/workflow": "build"});
            step["metadata"]["ownerReferences"] =
                json!([{"kind": kind, "name": "build", "controller": true}]);
            step["spec"]["restartPolicy"] = json!(restart_policy);
            let cluster = Cluster {
                nodes: vec![node("w1", "v1.20.2")],
                pods: vec![typed(&step)],
                ..cluster()
            };
            check(&world("1.21.2", &[], &["w1"]), &cluster)
        };

        let [warning] = &found("Workflow", "Never")[..] else { panic!("no finding") };
        assert!(
            !warning.stops() && warning.fix.contains("{example.com/workflow: build}"),
            "{warning:?}"
        );
        assert_eq!([found("Cluster", "Always"), found("Pod", "Never")], [[], []]);
    }

    #[test]
    fn step_of_a_known_workflow_is_awaited_unless_its_end_is_accepted() {
        let mut step = pod("step", "w1");
        step["metadata"]["ownerReferences"] = json!([
            {"apiVersion": "tekton.dev/v1", "kind": "TaskRun", "name": "build", "controller": true}
        ]);
        step["spec"]["restartPolicy"] = json!("Never");
        let nodes = vec![node("w1", "v1.20.2")];
        let cluster = Cluster { nodes, pods: vec![typed(&step)], ..cluster() };
        let mut world = world("1.21.2", &[], &["w1"]);

        assert_eq!(awaited(&world, &cluster), ["default/build"]);
        assert!(!check(&world, &cluster)[0].is_loss);

        world.plan.drain.consent.accept(JOB_ENDED);
        assert!(awaited(&world, &cluster).is_empty() && check(&world, &cluster)[0].is_loss);
    }

    #[test]
    fn servers_of_longhorn_are_not_jobs() {
        let warnings = |api_version: &str, kind: &str| {
            let mut server = pod("server", "w1");
            server["metadata"]["ownerReferences"] = json!([{"apiVersion": api_version, "kind": kind, "name": "pvc-1", "controller": true}]);
            server["spec"]["restartPolicy"] = json!("Never");
            let cluster = Cluster {
                nodes: vec![node("w1", "v1.20.2")],
                pods: vec![typed(&server)],
                ..cluster()
            };
            check(&world("1.21.2", &[], &["w1"]), &cluster).len()
        };

        for kind in ["ShareManager", "BackingImageManager", "InstanceManager"] {
            assert_eq!(warnings("longhorn.io/v1beta2", kind), 0, "{kind}");
        }
        assert_eq!(warnings("longhorn.io/v1beta2", "BackingImageDataSource"), 1);
        assert_eq!(warnings("example.com/v1", "ShareManager"), 1);
    }

    #[test]
    fn job_fails_without_a_retry_unless_it_ignores_evictions() {
        let fails = |spec: Json| {
            part::<Workload>(json!({"spec": spec, "status": {"failed": 1}})).fails_after(1)
        };
        let policy = |action: &str| json!({"rules": [{"action": action, "onPodConditions": [{"type": "DisruptionTarget"}]}]});

        assert!(fails(json!({"backoffLimit": 1})) && !fails(json!({"backoffLimit": 2})));
        assert!(!fails(json!({"backoffLimit": 0, "podFailurePolicy": policy("Ignore")})));
        assert!(fails(json!({"backoffLimit": 6, "podFailurePolicy": policy("FailJob")})));
    }

    #[test]
    fn fix_never_waits_for_a_whole_namespace() {
        let fix = |label: &str| {
            let mut step = pod("step", "w1");
            step["metadata"]["ownerReferences"][0]["kind"] = json!("Workflow");
            step["metadata"]["labels"] = json!({"workflow": label});
            of_unknown_controller("default/app-1", &typed(&step)).expect("a finding").fix
        };

        assert!(fix("app-1").ends_with("[{namespace: default, labels: {workflow: app-1}}]"));
        assert!(!fix("other").contains("namespace"));
    }
}
