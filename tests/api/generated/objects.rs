//! The objects of a blueprint's workloads.

use serde_json::{Value as Json, json};

use super::blueprint::{Controller, Trait, Workload};
use crate::cluster::Kind;

/// Label of all nodes, which DaemonSets select.
pub(crate) const MONITORED: &str = "example.com/monitored";
pub(super) const SSD: &str = "example.com/ssd";
pub(super) const TAINT: &str = "example.com/dedicated";
const HOSTNAME: &str = "kubernetes.io/hostname";
const REQUIRED: &str = "requiredDuringSchedulingIgnoredDuringExecution";

fn object(Kind(version, kind): Kind, name: &str, spec: Json) -> Json {
    json!({"apiVersion": version, "kind": kind, "metadata": {"name": name}, "spec": spec})
}

/// Returns a pod without a controller that runs once.
pub(super) fn one_off_pod(name: &str, app: &str, node: &str) -> Json {
    let spec = json!({"nodeName": node, "restartPolicy": "Never", "containers": [{"name": "main", "image": "app:1"}]});
    let mut pod = object(Kind::POD, name, spec);
    pod["metadata"]["labels"] = json!({"app": app});
    pod
}

fn on_node(name: &str) -> Json {
    json!({"matchExpressions": [{"key": HOSTNAME, "operator": "In", "values": [name]}]})
}

fn selector(app: &str) -> Json {
    json!({"matchLabels": {"app": app}})
}

fn claim_spec() -> Json {
    json!({"accessModes": ["ReadWriteOnce"], "resources": {"requests": {"storage": "1Gi"}}})
}

impl Workload {
    pub(super) fn kind(&self) -> Kind<'static> {
        match self.controller {
            Controller::Deployment | Controller::Recreate => Kind::DEPLOYMENT,
            Controller::StatefulSet => Kind("apps/v1", "StatefulSet"),
            Controller::DaemonSet => Kind::DAEMON_SET,
            Controller::Job => Kind::JOB,
            Controller::None => Kind::POD,
        }
    }

    pub(super) fn objects(&self) -> Vec<Json> {
        let name = self.name;
        let mut objects = self.volumes();
        objects.push(self.controller_object());
        let service = |name: &str, selector: Json| {
            object(
                Kind("v1", "Service"),
                name,
                json!({"selector": selector, "ports": [{"port": 80}]}),
            )
        };
        if self.has(Trait::Replicated) {
            objects.push(service(name, Json::Null));
            objects.push(service(&format!("{name}-repl"), json!({"app": name, "role": "replica"})));
        } else if self.has_service() {
            objects.push(service(name, json!({"app": name})));
        }

        let budgets = self.traits.iter().filter_map(|own| match own {
            Trait::MinAvailable(pods) => Some(("minAvailable", json!(self.replicas.min(*pods)))),
            Trait::MinPercent(percent) => Some(("minAvailable", json!(format!("{percent}%")))),
            Trait::MaxUnavailable(pods) => Some(("maxUnavailable", json!(pods))),
            _ => None,
        });
        objects.extend(budgets.map(|(field, pods)| {
            object(Kind::BUDGET, name, json!({"selector": selector(name), field: pods}))
        }));
        objects
    }

    fn controller_object(&self) -> Json {
        let mut template =
            json!({"metadata": {"labels": {"app": self.name}}, "spec": self.pod_spec()});
        let mut spec = json!({"selector": selector(self.name), "replicas": self.replicas});
        match self.controller {
            Controller::Recreate => spec["strategy"] = json!({"type": "Recreate"}),
            Controller::StatefulSet if !self.volumes().is_empty() => {
                spec["volumeClaimTemplates"] =
                    json!([{"metadata": {"name": "data"}, "spec": claim_spec()}]);
            }
            Controller::Deployment | Controller::StatefulSet => {}
            Controller::DaemonSet => {
                spec = json!({"selector": selector(self.name)});
                template["spec"]["nodeSelector"][MONITORED] = json!("true");
            }
            Controller::Job => {
                spec = json!({"backoffLimit": if self.has(Trait::NoRetry) { 0 } else { 6 }});
                template["spec"]["restartPolicy"] = json!("Never");
            }
            Controller::None => return one_off_pod(self.name, self.name, self.homes[0]),
        }
        spec["template"] = template;
        object(self.kind(), self.name, spec)
    }

    fn pod_spec(&self) -> Json {
        let probe = json!({"tcpSocket": {"port": 80}, "failureThreshold": 120});
        let mut container = json!({"name": "main", "image": "app:1", "startupProbe": probe, "readinessProbe": probe});
        let mut spec = json!({"terminationGracePeriodSeconds": 600});
        if !self.has(Trait::Indifferent) {
            let ranks = self.ranking.iter().enumerate();
            let terms = ranks.map(
                |(rank, node)| json!({"weight": 100 - 14 * rank, "preference": on_node(node)}),
            );
            spec["affinity"]["nodeAffinity"]["preferredDuringSchedulingIgnoredDuringExecution"] =
                terms.collect();
        }

        let near = |app| json!([{"topologyKey": HOSTNAME, "labelSelector": selector(app)}]);
        for own in &self.traits {
            match own {
                Trait::Apart => spec["affinity"]["podAntiAffinity"][REQUIRED] = near(self.name),
                Trait::NextTo(app) => spec["affinity"]["podAffinity"][REQUIRED] = near(app),
                Trait::Pinned => spec["nodeSelector"][HOSTNAME] = json!(self.homes[0]),
                Trait::NeedsSsd => spec["nodeSelector"][SSD] = json!("true"),
                Trait::Tolerant => {
                    spec["tolerations"] =
                        json!([{"key": TAINT}, {"key": "node-role.kubernetes.io/control-plane"}]);
                }
                Trait::Large => container["resources"] = json!({"requests": {"cpu": "5"}}),
                Trait::HostPort => {
                    container["ports"] = json!([{"containerPort": 80, "hostPort": 80}]);
                }
                _ => {}
            }
        }

        let volumes = self.pod_volumes();
        let mounts = volumes.iter().filter_map(|volume| volume["name"].as_str());
        let path = |name: &str| match name {
            "database" => "/var/lib/postgresql/data".to_owned(),
            "scratch" => "/var/lib/app".to_owned(),
            _ => format!("/{name}"),
        };
        container["volumeMounts"] = mounts
            .map(|name| json!({"name": name, "mountPath": path(name), "readOnly": name == "media"}))
            .collect();
        spec["volumes"] = json!(volumes);
        spec["containers"] = json!([container]);
        spec
    }

    fn pod_volumes(&self) -> Vec<Json> {
        let of_host = |name: &str, path: &str| json!({"name": name, "hostPath": {"path": path}});
        let mut volumes = Vec::new();
        if !self.volumes().is_empty() {
            volumes.push(
                json!({"name": "data", "persistentVolumeClaim": {"claimName": self.claim(0)}}),
            );
        }
        if self.has(Trait::EmptyDir) || self.has(Trait::Replicated) && volumes.is_empty() {
            volumes.push(json!({"name": "database", "emptyDir": {}}));
        }
        if self.has(Trait::Scratch) {
            volumes.push(json!({"name": "scratch", "emptyDir": {}}));
        }
        if self.has(Trait::HostPath) {
            volumes.push(of_host("data", &self.directory()));
        }
        if self.has(Trait::HarmlessMounts) {
            volumes.extend([
                of_host("socket", "/run/containerd/containerd.sock"),
                of_host("journal", "/var/log"),
                of_host("media", "/srv/media"),
            ]);
        }
        volumes
    }

    /// Returns a PersistentVolume and a claim for each replica, if it has any.
    fn volumes(&self) -> Vec<Json> {
        let pairs = self.homes.iter().enumerate().filter_map(|(index, home)| {
            let path = json!({"path": self.directory()});
            let mut volume = self.traits.iter().find_map(|own| match own {
                Trait::LocalVolume => Some(json!({"hostPath": path, "nodeAffinity": {"required": {"nodeSelectorTerms": [on_node(home)]}}})),
                Trait::HostPathClaim => Some(json!({"hostPath": path})),
                Trait::NetworkVolume => Some(json!({"nfs": {"server": "nfs.example", "path": "/"}})),
                _ => None,
            })?;
            volume["capacity"] = json!({"storage": "1Gi"});
            volume["accessModes"] = json!(["ReadWriteOnce"]);

            let name = self.claim(index);
            let mut claim = claim_spec();
            claim["volumeName"] = json!(name);
            Some([object(Kind("v1", "PersistentVolume"), &name, volume), object(Kind::CLAIM, &name, claim)])
        });
        pairs.flatten().collect()
    }

    fn claim(&self, replica: usize) -> String {
        format!("data-{}-{replica}", self.name)
    }

    fn directory(&self) -> String {
        format!("/srv/{}", self.name)
    }
}
