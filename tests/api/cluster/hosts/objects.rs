//! The objects in which the API shows the versions of scripted hosts.

use http::Method;
use serde_json::{Value as Json, json};

use super::super::client::{Client, MERGE};
use super::super::nodes::is_control_plane;
use super::super::{Cluster, Kind, wait};
use super::{Host, number};
use kup_node::layout::COMPONENTS;

const CONFIGURATION: &str = "/api/v1/namespaces/kube-system/configmaps/kubeadm-config";
const ENDPOINT: &str = "kubeadm.kubernetes.io/kube-apiserver.advertise-address.endpoint";

#[derive(Clone)]
pub(super) struct Objects {
    client: Client,
    /// Address of the API server.
    endpoint: String,
}

impl Objects {
    /// Creates kubeadm's ConfigMaps, and the mirror pods of the control plane.
    pub(super) fn create(cluster: &Cluster) -> Self {
        let map = |name: &str, data: Json| {
            let metadata = json!({"namespace": "kube-system", "name": name});
            json!({"apiVersion": "v1", "kind": "ConfigMap", "metadata": metadata, "data": data})
        };
        let kubelet = "apiVersion: kubelet.config.k8s.io/v1beta1\nkind: KubeletConfiguration\n";
        cluster.apply(&map("kubeadm-config", json!({})));
        cluster.apply(&map("kubelet-config", json!({"kubelet": kubelet})));

        let kubeconfig: Json =
            serde_json::from_str(&cluster.control_plane.kubeconfig).expect("JSON");
        let server = kubeconfig["clusters"][0]["cluster"]["server"].as_str().expect("a server");
        let endpoint = server.trim_start_matches("https://").to_owned();
        let objects = Self { client: cluster.client.clone(), endpoint };
        for node in cluster.nodes.iter().filter(|node| is_control_plane(node)) {
            for component in COMPONENTS {
                objects.create_mirror_pod(node, component, component);
            }
        }
        objects
    }

    pub(super) fn create_mirror_pod(&self, node: &str, component: &str, image: &str) {
        let pod = json!({
            "apiVersion": "v1", "kind": "Pod",
            "metadata": {
                "name": format!("{component}-{node}"),
                "labels": {"component": component, "tier": "control-plane"},
                "annotations": {"kubernetes.io/config.mirror": "scripted", ENDPOINT: self.endpoint},
            },
            "spec": {"nodeName": node, "containers": [{"name": component, "image": image}]},
        });
        let path = Kind::POD.object(&format!("kube-system/{component}-{node}"));
        self.send(
            Method::PATCH,
            &format!("{path}?fieldManager=kubelet&force=true"),
            "application/apply-patch+yaml",
            &pod,
        );
    }

    pub(super) fn configured_version(&self) -> String {
        let map = self.send(Method::GET, CONFIGURATION, MERGE, &Json::Null);
        let text = map["data"]["ClusterConfiguration"].as_str().expect("a configuration");
        let configuration: Json = serde_yaml::from_str(text).expect("YAML");
        number(configuration["kubernetesVersion"].as_str().expect("a version")).to_owned()
    }

    pub(super) fn set_configured_version(&self, version: &str) {
        let text = format!(
            "apiVersion: kubeadm.k8s.io/v1beta4\nkind: ClusterConfiguration\nkubernetesVersion: v{version}\ncontrolPlaneEndpoint: api:6443\n"
        );
        self.patch(CONFIGURATION, &json!({"data": {"ClusterConfiguration": text}}));
    }

    /// Reports the versions of a host's kubelet and static pods.
    pub(super) fn report(&self, name: &str, host: &Host) {
        let status =
            json!({"status": {"nodeInfo": {"kubeletVersion": format!("v{}", host.kubelet)}}});
        self.patch(&format!("{}/status", Kind::NODE.object(name)), &status);

        for (component, version) in &host.components {
            let path = Kind::POD.object(&format!("kube-system/{component}-{name}"));
            let image = json!(format!("{component}:v{version}"));
            let patch =
                json!([{"op": "replace", "path": "/spec/containers/0/image", "value": image}]);
            self.send(Method::PATCH, &path, "application/json-patch+json", &patch);
        }
    }

    /// Reports a node as Ready if no kubelet has reported for it yet.
    pub(super) fn report_first_status(&self, name: &str, host: &Host) {
        let path = Kind::NODE.object(name);
        if self.send(Method::GET, &path, MERGE, &Json::Null)["status"]["capacity"].is_null() {
            let conditions = json!([{"type": "Ready", "status": "True"}]);
            self.patch(&format!("{path}/status"), &json!({"status": {"conditions": conditions}}));
            self.report(name, host);
        }
    }

    pub(super) fn break_app(&self) {
        let path = Kind::DEPLOYMENT.object("app");
        let strategy = json!({"type": "Recreate", "rollingUpdate": null});
        let template = json!({"spec": {"nodeSelector": {"disk": "none"}}});
        self.patch(&path, &json!({"spec": {"strategy": strategy, "template": template}}));
        wait::until("the app has no pod", || {
            self.send(Method::GET, &path, MERGE, &Json::Null)["status"]["availableReplicas"]
                .is_null()
        });
    }

    /// Returns whether a node takes no new pods, as one that has left the cluster does not.
    pub(super) fn is_cordoned(&self, name: &str) -> bool {
        let path = Kind::NODE.object(name);
        match self.client.runtime.block_on(self.client.send(Method::GET, &path, MERGE, &Json::Null))
        {
            Ok(node) => node["spec"]["unschedulable"] == true,
            Err(error) if error.code == Some(404) => true,
            Err(error) => panic!("{path}: {error}"),
        }
    }

    pub(super) fn patch(&self, path: &str, patch: &Json) {
        self.send(Method::PATCH, path, MERGE, patch);
    }

    pub(super) fn send(&self, method: Method, path: &str, format: &str, body: &Json) -> Json {
        let sent = self.client.runtime.block_on(self.client.send(method, path, format, body));
        sent.unwrap_or_else(|error| panic!("{path}: {error}"))
    }
}
