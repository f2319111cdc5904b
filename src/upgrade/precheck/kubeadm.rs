//! Refusals of kubeadm that can be known without the program.

use serde_json::{Value as Json, json};

use super::finding::{Finding, Id};
use super::input::{Cluster, World, text};
use crate::kubernetes::Api;
use crate::kubernetes::node::RUNTIME_ANNOTATION;
use crate::kubernetes::recreation;
use crate::upgrade::options::ignoring_checks;
use kup_host::version::Version;
use kup_node::emulation::Step;
use kup_node::has_instance_file;

/// Name of kubeadm's check that runs a Job, and of that Job.
const CHECK: &str = "CreateJob";
const JOB: &str = "upgrade-health-check";

/// Finds control plane nodes without the annotation that kubeadm needs before 1.34, as after a rollback from that version.
pub(super) fn check(world: &World, cluster: &Cluster) -> Vec<Finding> {
    if has_instance_file(world.target, &cluster.configuration) {
        return Vec::new();
    }
    let planes = world.facts().filter(|(host, _)| world.plan.is_control_plane(host));
    let findings = planes.filter_map(|(host, facts)| {
        let node = cluster.nodes.iter().find(|node| node.name() == host)?;
        let address = facts.runtime_endpoint.as_ref()?;
        let evidence =
            format!("the Node lacks the annotation {RUNTIME_ANNOTATION}, which kubeadm needs");
        let fix = format!("kubectl annotate node {host} {RUNTIME_ANNOTATION}={address}");
        let finding = Finding::error(Id::KubeadmRefuses, host, evidence).fix(fix);
        (!node.metadata.annotations.contains_key(RUNTIME_ANNOTATION)).then_some(finding)
    });
    findings.collect()
}

/// Sends the Job of kubeadm's health check, and its pod, through admission as dry runs.
pub(super) async fn collect(api: &Api, world: &mut World) {
    let Ok(cluster) = &mut world.cluster else { return };
    let ignored = world.plan.ignored_checks.as_deref();
    let is_ignored =
        |name: &String| [CHECK, "all"].iter().any(|known| name.eq_ignore_ascii_case(known));
    let is_due =
        Version::parse(&cluster.version) < Some(world.target) || world.plan.step == Step::Finish;
    if !is_due || ignored.unwrap_or_default().iter().any(is_ignored) {
        return;
    }

    let Some(hindrance) = recreation::refusal_of_job(api, &job(&cluster.configuration)).await
    else {
        return;
    };
    let evidence = format!("kubeadm checks the cluster with this Job, but {}", hindrance.reason);
    let fix = ignoring_check("exempt the Job from the policy", CHECK, ignored.unwrap_or_default());
    let finding = Finding::warning(Id::KubeadmRefuses, format!("kube-system/{JOB}"), evidence);
    cluster.found.push(finding.error_if(hindrance.is_certain && ignored.is_some()).fix(fix));
}

/// Returns the fix for one of kubeadm's checks: a remedy, or the option that adds it to the ignored ones.
pub(crate) fn ignoring_check(remedy: &str, check: &str, ignored: &[String]) -> String {
    let names = [ignored, &[check.to_owned()]].concat();
    format!("{remedy}, or ignore kubeadm's check with this option:\n{}", ignoring_checks(&names))
}

/// Returns the Job as kubeadm creates it, except for the tag of its image.
fn job(configuration: &Json) -> Json {
    let repository = Some(text(configuration, "/imageRepository")).filter(|name| !name.is_empty());
    let image = format!("{}/pause:3.10", repository.unwrap_or("registry.k8s.io"));
    json!({
        "apiVersion": "batch/v1",
        "kind": "Job",
        "metadata": {"generateName": format!("{JOB}-"), "namespace": "kube-system"},
        "spec": {"backoffLimit": 0, "template": {"spec": {
            "restartPolicy": "Never",
            "securityContext": {"runAsUser": 999, "runAsGroup": 999, "runAsNonRoot": true},
            "tolerations": [{"key": "node-role.kubernetes.io/control-plane", "effect": "NoSchedule"}],
            "containers": [{"name": JOB, "image": image, "args": ["-v"]}],
        }}},
    })
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::upgrade::precheck::testing::{cluster, node, world_with};
    use kup_node::precheck_host::Facts;

    #[test]
    fn missing_annotation_is_an_error_only_before_1_34() {
        let facts =
            Facts { runtime_endpoint: Some("unix:///crio.sock".to_owned()), ..Facts::default() };
        let cluster = Cluster { nodes: vec![node("cp1", "v1.33.4")], ..cluster() };
        let found = |target| check(&world_with(target, vec![("cp1", facts.clone())]), &cluster);

        assert!(found("1.33.9")[0].fix.ends_with("cri-socket=unix:///crio.sock"));
        assert_eq!(found("1.34.3"), []);
    }
}
