//! The list of what a run would destroy for good. Every form of a plan begins with it.

use std::collections::BTreeSet;

use super::drains::evicted::drained_pods;
use super::finding::{Finding, Id, Severity, few, merge};
use super::finding_id::Loss;
use super::input::World;
use super::report::Report;

impl Report {
    /// Returns the findings about losses, whether the user accepts them or not.
    pub(crate) fn losses(&self) -> impl Iterator<Item = &Finding> {
        self.findings.iter().filter(|finding| finding.is_loss)
    }

    /// Returns a sentence for each loss.
    pub(crate) fn loss_lines(&self) -> Vec<String> {
        let lines = merge(self.losses()).into_iter().map(|group| {
            let label = if group[0].stops() { "Loss" } else { "Accepted loss" };
            let objects = few(group.iter().map(|loss| &loss.object));
            format!("{label} for {objects}: {}.", group[0].evidence)
        });
        lines.collect()
    }

    /// Returns the losses that a rollback has to ask about, each with a sentence. Its drains end a Job at their time limit.
    pub(super) fn unaccepted_losses(&self) -> impl Iterator<Item = (&Finding, String)> {
        self.findings.iter().filter_map(|finding| {
            let Finding { id, object, evidence, .. } = finding;
            if *id == Id::JobEnded && self.forecast.awaited_jobs.contains(object) {
                let effect =
                    "it has no retry left, and is ended unless it finishes within drain_timeout";
                return Some((finding, format!("{object}: {effect}")));
            }
            (finding.is_loss && finding.stops()).then(|| (finding, format!("{object}: {evidence}")))
        })
    }

    /// Returns the losses, and the warnings about workloads for which one cannot be ruled out.
    pub(super) fn possible_losses(&self) -> impl Iterator<Item = &Finding> {
        self.findings.iter().filter(|finding| {
            finding.severity != Severity::Info && finding.id.description().loss != Loss::None
        })
    }
}

/// Returns the options that ignore these findings.
pub(super) fn options<'a>(findings: impl IntoIterator<Item = &'a Finding>) -> String {
    let options: BTreeSet<_> = findings.into_iter().map(Finding::option).collect();
    Vec::from_iter(options).join(" ")
}

/// Returns the sentences that announce the drains of some hosts, which only spare Services the restart of a kubelet.
pub(super) fn optional_drains(world: &World, report: &Report, hosts: &[String]) -> Vec<String> {
    let at_risk: BTreeSet<_> = report.possible_losses().map(|loss| &loss.object).collect();
    let pods: Vec<_> =
        world.cluster.iter().flat_map(|cluster| drained_pods(world, cluster)).collect();

    let (mut lines, mut drained) = (Vec::new(), Vec::new());
    for host in hosts {
        let own = pods.iter().filter(|pod| pod.spec.node_name == world.plan.names.node(host));
        let names = own.map(|pod| pod.workload().unwrap_or_else(|| pod.name()));
        let losing: BTreeSet<_> = names.filter(|name| at_risk.contains(name)).collect();
        match losing.is_empty() {
            true => drained.push(host),
            false => lines.push(format!(
                "{host} is not drained before its kubelet restarts, because that could cause a loss for {}.",
                few(losing)
            )),
        }
    }

    lines.extend((!drained.is_empty()).then(|| {
        format!(
            "To keep their Services up, these nodes are drained before their kubelet restarts, and so are the nodes to \
             which their pods move, unless something blocks that or could be lost: {}.",
            few(drained)
        )
    }));
    lines
}

#[cfg(test)]
mod tests {
    use clap::ValueEnum;
    use serde_json::{Value as Json, json};

    use super::*;
    use crate::kubernetes::drain::consent;
    use crate::upgrade::precheck::testing::{cluster, node, part, pod, typed, world};
    use crate::upgrade::precheck::{Cluster, drains};

    /// Returns the findings about the drains of two workers, with default settings.
    fn findings(pods: &[Json]) -> Vec<Finding> {
        let job = json!({"metadata": {"namespace": "default", "name": "app-1"}, "spec": {"backoffLimit": 0}});
        let cluster = Cluster {
            nodes: ["w1", "w2"].map(|name| node(name, "v1.20.2")).into(),
            pods: pods.iter().map(typed).collect(),
            jobs: vec![part(job)],
            ..cluster()
        };
        drains::check(&world("1.21.2", &[], &["w1", "w2"]), &cluster)
    }

    fn owned(kind: &str, name: &str, mut spec: Json) -> Json {
        let mut pod = pod(name, "w1");
        pod["metadata"]["ownerReferences"][0]["kind"] = json!(kind);
        spec["nodeName"] = json!("w1");
        pod["spec"] = spec;
        pod
    }

    /// Returns two members on w1, and a pod on w2 next to which they must not run if it has this label.
    fn members(avoided: &str) -> Vec<Json> {
        let term = json!({"topologyKey": "kubernetes.io/hostname", "labelSelector": {"matchLabels": {"app": avoided}}});
        let spec = json!({
            "volumes": [{"name": "data", "persistentVolumeClaim": {"claimName": "data"}}],
            "affinity": {"podAntiAffinity": {"requiredDuringSchedulingIgnoredDuringExecution": [term]}},
        });
        let mut other = pod("other", "w2");
        other["metadata"]["labels"]["app"] = json!("other");
        other["metadata"]["ownerReferences"][0]["name"] = json!("other");
        vec![owned("StatefulSet", "a", spec.clone()), owned("StatefulSet", "b", spec), other]
    }

    /// Returns pods for which a finding predicts a loss.
    fn example(id: Id) -> Option<Vec<Json>> {
        let mount = json!({"name": "data", "mountPath": "/var/lib/mysql"});
        Some(match id {
            Id::BarePod => {
                let mut bare = pod("a", "w1");
                bare["metadata"]["ownerReferences"] = json!([]);
                vec![bare]
            }
            Id::JobEnded => vec![owned("Job", "a", json!({"restartPolicy": "Never"}))],
            Id::PodEmptyDir => {
                let spec = json!({"volumes": [{"name": "data", "emptyDir": {}}], "containers": [{"volumeMounts": [mount]}]});
                vec![owned("ReplicaSet", "a", spec)]
            }
            Id::DatabaseLastPod => members("other"),
            Id::HostPortMoves => {
                vec![owned(
                    "ReplicaSet",
                    "a",
                    json!({"containers": [{"ports": [{"hostPort": 443}]}]}),
                )]
            }
            _ => return None,
        })
    }

    #[test]
    fn no_finding_that_predicts_a_loss_is_a_warning_by_default() {
        for id in Id::value_variants().iter().copied() {
            let description = id.description();
            let found =
                example(id).map(|pods| findings(&pods).into_iter().find(|one| one.id == id));
            match (description.loss, found) {
                (Loss::None, None) => {}
                (Loss::Refused, Some(found)) => {
                    assert!(found.is_some_and(|one| one.stops()), "{id}");
                }
                // Its example needs hosts, and is next to its check.
                (Loss::Refused, None) if id == Id::PodLeavesData => {}
                (Loss::Refused, None) => {
                    assert_eq!(description.severity, "error", "{id} needs an example");
                }
                (Loss::Awaited, Some(Some(found))) => {
                    assert!(!found.is_loss && found.evidence.contains("waits"), "{found:?}");
                }
                (loss, found) => panic!("{id} declares {loss:?}, and its example gives {found:?}"),
            }
        }
    }

    #[test]
    fn each_loss_prints_the_option_that_the_drain_accepts() {
        for (id, name) in [
            (Id::PodEmptyDir, consent::EMPTY_DIR),
            (Id::DatabaseLastPod, consent::LAST_POD),
            (Id::JobEnded, consent::JOB_ENDED),
        ] {
            let found = findings(&example(id).expect("an example"));

            let option = format!("--ignore {name}:default/app-1");
            assert!(found.iter().any(|finding| finding.fix.ends_with(&option)), "{found:?}");
        }
    }

    #[test]
    fn members_that_can_move_or_go_together_lose_nothing() {
        let mut pinned = members("none");
        for member in &mut pinned[..2] {
            member["spec"]["nodeSelector"] = json!({"kubernetes.io/hostname": "w1"});
        }

        for pods in [members("none"), pinned] {
            assert!(findings(&pods).iter().all(|finding| !finding.is_loss));
        }
    }
}
