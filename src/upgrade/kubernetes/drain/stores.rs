//! Recognizes the databases and other stores whose data are on an emptyDir, which an eviction deletes.

use std::collections::BTreeSet;

use crate::Pod;
use crate::pod::Writable;
use kup_node::image::Image;

/// Stores whose members copy the data from each other, as the names of their directories and images.
const REPLICATING: &str = "alertmanager cassandra clickhouse cockroach consul couchdb elasticsearch etcd kafka \
    mariadb mongo mongodb mysql neo4j opensearch postgres postgresql rabbitmq zookeeper";
/// Stores in which a new pod does not get the data from the other pods.
const SOLITARY: &str = "gitea grafana influxdb influxdb2 jenkins_home loki minio nextcloud prometheus registry \
    tempo victoria-metrics vmstorage";
/// Stores, and the roles in which their pods have no data of their own.
const ROLES_WITHOUT_DATA: [(&str, &str); 4] = [
    ("elasticsearch opensearch", "client coordinating coordinator ingest"),
    ("loki tempo", "compactor distributor frontend gateway querier read ruler scheduler"),
    ("mongo mongodb", "arbiter mongos"),
    ("mariadb mysql postgres postgresql", "read secondary"),
];
/// Names of directories that tell only that a program's data are in them, if it has any.
const DATA: &str = "data db pgdata storage wal";
/// Names of directories whose files a program creates again.
const DISPOSABLE: &str = "cache conf config dev etc log logs plugins run tmp";
/// Names of directories with copies of the data.
const COPIES: &str = "archive backup backups dump dumps export";

/// The data of a store that a pod has only in its emptyDir volumes.
#[derive(Debug)]
pub struct Data<'a> {
    pub paths: BTreeSet<&'a str>,
    /// Whether the pods of a workload with several members copy these data from each other.
    pub is_replicated: bool,
}

/// Returns the data that the eviction of a pod deletes, if it runs a known store.
pub fn in_empty_dir(pod: &Pod) -> Option<Data<'_>> {
    if !pod.has_empty_dir() || !pod.is_long_lived() || has_lasting_volume(pod) {
        return None;
    }

    let mounts = pod.empty_dir_mounts().filter(|(_, path)| !is_disposable(path));
    let stores = mounts.filter_map(|(image, path)| Some((store_at(path, program(image))?, path)));
    let (stores, paths): (Vec<_>, BTreeSet<_>) =
        stores.filter(|(store, _)| !has_role_without_data(pod, store)).unzip();

    let is_replicated = stores.iter().all(|store| is_among(store, REPLICATING));
    (!paths.is_empty()).then_some(Data { paths, is_replicated })
}

/// Returns whether a pod can have the only copy of a database's latest writes.
pub fn can_have_writes(pod: &Pod) -> bool {
    pod.has_writable_volume() || in_empty_dir(pod).is_some()
}

/// Returns whether a directory is one for temporary files, logs or configuration.
pub fn is_disposable(path: &str) -> bool {
    path.split('/').any(|name| is_among(name, DISPOSABLE))
}

/// Returns the last part of an image's name.
pub fn program(image: &str) -> &str {
    let name = Image::new(image).name;
    name.rsplit_once('/').map_or(name, |(_, last)| last)
}

/// Returns whether a pod has a volume that outlives it, other than one for its logs or backups.
fn has_lasting_volume(pod: &Pod) -> bool {
    let is_for_data =
        |path: &str| !is_disposable(path) && !path.split('/').any(|name| is_among(name, COPIES));
    let (mut has_claim, mut has_data) = (false, false);
    for (source, target) in pod.writable_mounts() {
        let is_lasting = match source {
            Writable::Claim(_) => {
                has_claim = true;
                true
            }
            Writable::HostPath(path) => path.is_of_application(target),
        };
        has_data |= is_lasting && is_for_data(target);
    }

    // Block devices and network volumes without a claim do not tell what they are for.
    has_data || pod.has_writable_volume() && !has_claim
}

/// Returns the store that has its data at this path. `/data` alone does not tell, so the program does.
fn store_at<'a>(path: &'a str, program: &'a str) -> Option<&'a str> {
    let is_store = |name: &&str| is_among(name, REPLICATING) || is_among(name, SOLITARY);
    let mut names = path.rsplit('/').filter(|name| !name.is_empty());
    let is_for_data = names.clone().next().is_some_and(|name| is_among(name, DATA));

    let named = names.find(|name| !is_among(name, DATA)).filter(is_store);
    named.or(Some(program).filter(|program| is_for_data && is_store(program)))
}

/// Returns whether the end of its workload's name says that other pods of the store have the data.
fn has_role_without_data(pod: &Pod, store: &str) -> bool {
    let Some(workload) = pod.workload() else { return false };
    let role = workload.rsplit_once('-').map(|(_, last)| last);
    ROLES_WITHOUT_DATA.iter().any(|(stores, roles)| {
        is_among(store, stores) && role.is_some_and(|role| is_among(role, roles))
    })
}

fn is_among(name: &str, names: &str) -> bool {
    names.split(' ').any(|known| known == name)
}

#[cfg(test)]
mod tests {
    use serde_json::{Value as Json, json};

    use super::*;

    fn pod(workload: &str, image: &str, path: &str) -> Json {
        let owner = json!({"kind": "StatefulSet", "name": workload, "controller": true});
        json!({
            "metadata": {"namespace": "a", "ownerReferences": [owner]},
            "spec": {
                "volumes": [{"name": "own", "emptyDir": {}}],
                "containers": [{"image": image, "volumeMounts": [{"name": "own", "mountPath": path}]}],
            },
        })
    }

    /// Returns whether the data are replicated; None if the pod has none.
    fn judge(pod: &Json) -> Option<bool> {
        in_empty_dir(&Pod::read(pod).expect("a pod")).map(|data| data.is_replicated)
    }

    #[test]
    fn only_the_data_of_known_stores_count() {
        for (workload, image, path, expected) in [
            ("a", "grafana/grafana:12", "/var/lib/grafana", Some(false)),
            ("a", "prometheus:v3", "/prometheus", Some(false)),
            ("a", "nextcloud:32", "/var/www/html/data", Some(false)),
            ("a", "app:1", "/var/lib/postgresql/data/", Some(true)),
            ("a", "mongo:8", "/data/db", Some(true)),
            ("logs-ingester", "grafana/loki:3", "/var/loki", Some(false)),
            ("logs-querier", "grafana/loki:3", "/var/loki", None),
            ("search-coordinating", "elasticsearch:9", "/bitnami/elasticsearch/data", None),
            ("orders-client", "postgres:18", "/var/lib/postgresql", Some(true)),
            ("a", "traefik:v3", "/data", None),
            ("a", "nginx:1", "/var/lib/nginx", None),
            ("a", "grafana/grafana:12", "/var/lib/grafana-search", None),
            ("a", "postgres:18", "/var/run/postgresql", None),
            ("a", "app:1", "/tmp/prometheus", None),
        ] {
            assert_eq!(judge(&pod(workload, image, path)), expected, "{workload}: {path}");
        }
    }

    #[test]
    fn claim_has_the_data_unless_it_is_for_backups() {
        let with_claim = |path: &str| {
            let mut pod = pod("a", "elasticsearch:9", "/bitnami/elasticsearch");
            let claim = json!({"name": "kept", "persistentVolumeClaim": {"claimName": "kept"}});
            pod["spec"]["volumes"].as_array_mut().expect("a list").push(claim);
            let mounts = pod["spec"]["containers"][0]["volumeMounts"].as_array_mut();
            mounts.expect("a list").push(json!({"name": "kept", "mountPath": path}));
            judge(&pod)
        };

        assert_eq!(with_claim("/bitnami/elasticsearch/data"), None);
        assert_eq!([with_claim("/mnt/backups"), with_claim("/var/log")], [Some(true); 2]);
    }

    #[test]
    fn directory_of_a_sidecar_is_not_that_of_the_store() {
        let mut pod = pod("a", "istio/proxyv2:1.27", "/var/lib/istio/data");
        let containers = pod["spec"]["containers"].as_array_mut().expect("a list");
        containers.insert(0, json!({"image": "prometheus:v3"}));

        assert_eq!(judge(&pod), None);
    }
}
