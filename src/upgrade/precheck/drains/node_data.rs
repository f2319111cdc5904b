//! Pods that a drain could move away from a directory with their data. They would start with an empty one, and be ready.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use super::evicted::drained_pods;
use super::pinning;
use super::scheduling::Scheduler;
use crate::actions::Context;
use crate::actions::call::on_hosts;
use crate::kubernetes::Pod;
use crate::kubernetes::pod::Writable;
use crate::kubernetes::volume::{HostPath, Volume};
use crate::upgrade::cluster::ClusterContext;
use crate::upgrade::precheck::finding::{Finding, Id, few};
use crate::upgrade::precheck::input::{Cluster, World};
use kup_node::directory_probe::{DirectoryProbe, Storage};

/// Time for a host to answer. A file system whose server is gone never does.
const ANSWER: Duration = Duration::from_secs(30);

/// A directory of its node to which a pod can write.
struct Directory<'a> {
    pod: &'a Pod,
    path: &'a str,
    /// None if the pod mounts it without a claim.
    volume: Option<&'a Volume>,
    /// Nodes to which the pod can move.
    destinations: Vec<&'a str>,
}

/// The answers of the hosts.
#[derive(Default)]
struct Answers {
    /// By node and path.
    storage: BTreeMap<String, BTreeMap<String, Storage>>,
    is_api_only: bool,
}

/// Finds such directories, and asks the hosts whether they share them.
pub(super) async fn examine(context: &Context, world: &World, cluster: &Cluster) -> Vec<Finding> {
    let directories = find(world, cluster);
    let mut answers =
        Answers { is_api_only: context.clusters().setup.is_api_only, ..Answers::default() };
    let own = directories.iter().map(|directory| (directory.node(), directory.path)).collect();
    answers.ask(context, own).await;

    let mut others = Vec::new();
    for directory in &directories {
        if let Some(Storage::External(_)) = answers.get(directory.node(), directory.path) {
            others.extend(directory.destinations.iter().map(|node| (*node, directory.path)));
        }
    }
    answers.ask(context, others).await;

    directories.iter().filter_map(|directory| directory.finding(cluster, &answers)).collect()
}

fn find<'a>(world: &World, cluster: &'a Cluster) -> Vec<Directory<'a>> {
    let scheduler = Scheduler::new(cluster);
    let mut found = Vec::new();
    for pod in drained_pods(world, cluster) {
        for (source, target) in pod.writable_mounts() {
            let (path, volume) = match source {
                Writable::Claim(claim) => {
                    let volume =
                        cluster.volumes.get(&(pod.metadata.namespace.clone(), claim.to_owned()));
                    (volume.and_then(Volume::host_path).filter(|path| path.can_have_data()), volume)
                }
                // An operator of storage knows the node of each of its pods.
                Writable::HostPath(_)
                    if world.plan.drain.operators.managing(&pod.metadata.labels).is_some() =>
                {
                    continue;
                }
                Writable::HostPath(path) => {
                    (Some(path).filter(|path| path.is_of_application(target)), None)
                }
            };
            found.extend(path.map(|HostPath { path, .. }| Directory {
                pod,
                path,
                volume,
                destinations: scheduler.destinations(pod),
            }));
        }
    }
    found.retain(|directory| !directory.destinations.is_empty());
    found
}

impl Answers {
    /// Asks for paths, each on a node. A host that fails gives no answer.
    async fn ask(&mut self, context: &Context, questions: Vec<(&str, &str)>) {
        let mut paths: BTreeMap<String, BTreeSet<String>> = BTreeMap::new();
        for (node, path) in questions {
            paths.entry(node.to_owned()).or_default().insert(path.to_owned());
        }

        let calls = paths.into_iter().map(|(node, paths)| async move {
            let answer =
                tokio::time::timeout(ANSWER, context.call(&node, DirectoryProbe::call(paths)))
                    .await;
            Some((node, answer.ok()?.ok()?.storage))
        });
        for (node, storage) in on_hosts(calls.collect()).await.into_iter().flatten() {
            self.storage.entry(node).or_default().extend(storage);
        }
    }

    fn get(&self, node: &str, path: &str) -> Option<&Storage> {
        self.storage.get(node)?.get(path)
    }
}

impl Directory<'_> {
    fn node(&self) -> &str {
        &self.pod.spec.node_name
    }

    /// Returns whether it is certain that a destination lacks the data, and the evidence. None if all have them.
    fn judge(&self, answers: &Answers) -> Option<(bool, String)> {
        let lacking = |nodes: &[&str]| {
            (true, format!("on {}, it would start without these data", few(nodes)))
        };
        let unknown = |reason: &str| {
            (false, format!("cannot tell whether other nodes have these data: {reason}"))
        };
        let own = match answers.get(self.node(), self.path) {
            None if answers.is_api_only => return Some(unknown("that needs ssh")),
            None => return Some(unknown("its host does not answer")),
            Some(Storage::Unknown(reason)) => return Some(unknown(reason)),
            Some(Storage::Special) => return None,
            Some(Storage::Local) => return Some(lacking(&self.destinations)),
            own @ Some(Storage::External(_)) => own,
        };

        let differing = self.destinations.iter().filter(|node| answers.get(node, self.path) != own);
        let (silent, others): (Vec<&str>, Vec<&str>) = differing.partition(|node| {
            matches!(answers.get(node, self.path), None | Some(Storage::Unknown(_)))
        });
        match others.is_empty() {
            false => Some(lacking(&others)),
            true => {
                (!silent.is_empty()).then(|| unknown(&format!("no answer from {}", few(silent))))
            }
        }
    }

    fn finding(&self, cluster: &Cluster, answers: &Answers) -> Option<Finding> {
        let Self { pod, path, volume, .. } = self;
        let workload = pod.workload()?;
        let (is_certain, effect) = self.judge(answers)?;

        // For the replicas of a Deployment and for Jobs, it is often a cache.
        let has_data = volume.is_some()
            || pod.stateful_set().is_some()
            || cluster.controllers.topmost(pod)?.1 == Some(1);
        let evidence =
            format!("it writes to {path} on {}, and nothing keeps it there; {effect}", self.node());
        let pin = volume.map_or_else(
            || pinning::for_workload(cluster, pod),
            |volume| pinning::for_volume(cluster, pod, volume),
        );
        let pin = pin.unwrap_or_else(|| "move its data to a network volume".to_owned());
        let finding = match is_certain && has_data {
            true => Finding::loss(Id::PodLeavesData, workload, evidence),
            false => Finding::warning(Id::PodLeavesData, workload, evidence),
        };
        let fix = format!("accept the move with {}, or {pin}", finding.option());
        Some(finding.fix(fix))
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::upgrade::precheck::testing::{cluster, pod, typed};

    #[test]
    fn sockets_logs_and_system_directories_are_not_data() {
        let is_data = |path: &str, target| {
            HostPath { path: path.to_owned(), kind: String::new() }.is_of_application(target)
        };

        for path in [
            "/mnt/data",
            "/tmp/db",
            "/var/lib/mysql/",
            "/srv/blog",
            "/library",
            "/var/lib/docker/volumes/db",
        ] {
            assert!(is_data(path, "/data"), "{path}");
        }
        for path in [
            "/",
            "/tmp/",
            "/etc/localtime",
            "/dev/dri",
            "/opt/agent.sock",
            "/var/log/app",
            "/data/logs/app",
        ] {
            assert!(!is_data(path, "/data"), "{path}");
        }
        assert!(!is_data("/srv/nginx", "/var/log/nginx"));
    }

    #[test]
    fn sockets_and_crash_dumps_of_ceph_are_not_data() {
        let is_data = |path: &str, target| {
            HostPath { path: path.to_owned(), kind: String::new() }.is_of_application(target)
        };

        // The directory on the host is a setting of Rook.
        for top in ["/var/lib/rook", "/srv/storage"] {
            assert!(!is_data(&format!("{top}/exporter"), "/run/ceph"));
            assert!(!is_data(&format!("{top}/rook-ceph/crash"), "/var/lib/ceph/crash"));
            assert!(is_data(&format!("{top}/mon-a/data"), "/var/lib/ceph/mon/ceph-a"));
        }
        assert!(!is_data("/srv/sockets", "/var/run/app") && is_data("/srv/ci", "/runner"));
    }

    #[test]
    fn members_of_a_stateful_set_lose_their_directories_but_replicas_may_not() {
        let is_loss = |kind: &str| {
            let mut pod = pod("a", "w1");
            pod["metadata"]["ownerReferences"][0]["kind"] = kind.into();
            let pod = typed(&pod);
            let directory =
                Directory { pod: &pod, path: "/srv", volume: None, destinations: vec!["w2"] };
            let storage = [("w1".to_owned(), [("/srv".to_owned(), Storage::Local)].into())].into();
            let finding = directory.finding(&cluster(), &Answers { storage, is_api_only: false });
            finding.map(|finding| finding.is_loss && finding.stops())
        };

        assert_eq!([is_loss("StatefulSet"), is_loss("ReplicaSet")], [Some(true), Some(false)]);
    }

    #[test]
    fn directory_is_shared_only_if_each_destination_has_it() {
        let pod = typed(&pod("db", "w1"));
        let directory =
            Directory { pod: &pod, path: "/srv", volume: None, destinations: vec!["w2", "w3"] };
        let is_certain = |storage: &[&Storage]| {
            let paths = storage.iter().map(|own| [("/srv".to_owned(), (*own).clone())].into());
            let answers = Answers {
                storage: ["w1", "w2", "w3"].map(str::to_owned).into_iter().zip(paths).collect(),
                is_api_only: false,
            };
            directory.judge(&answers).map(|(is_certain, _)| is_certain)
        };
        let [nas, other] = &["nas", "other"].map(|name| Storage::External(name.to_owned()));

        assert_eq!([is_certain(&[nas, nas, nas]), is_certain(&[&Storage::Special])], [None; 2]);
        assert_eq!([is_certain(&[nas, nas]), is_certain(&[])], [Some(false); 2]);
        for storage in [&[&Storage::Local][..], &[nas, other], &[nas, nas, &Storage::Local]] {
            assert_eq!(is_certain(storage), Some(true), "{storage:?}");
        }
    }
}
