//! Applications that run on a cluster during the tests.

use std::fs;
use std::os::unix::fs::PermissionsExt;

use std::process::{Child, Stdio};

use serde_json::{Value as Json, json};
use tempfile::NamedTempFile;

use super::requests::Requests;
use super::{KUBECTL, Lab};

/// Script for [`deployment`] that serves requests.
pub(crate) const SERVE: &str = "exec httpd -f -p 8080 -h /www";

/// Returns a Deployment whose pods run a script, and sleep for three seconds before they terminate.
pub(crate) fn deployment(name: &str, replicas: u32, script: &str) -> Json {
    let container = json!({
        "name": "httpd", "image": "docker.io/library/app:1", "command": ["sh", "-c", script],
        "lifecycle": {"preStop": {"exec": {"command": ["sleep", "3"]}}},
        "readinessProbe": {"httpGet": {"port": 8080}, "periodSeconds": 2, "timeoutSeconds": 10},
        "resources": {"requests": {"cpu": "100m"}},
    });
    let labels = json!({"app": name});
    json!({"apiVersion": "apps/v1", "kind": "Deployment", "metadata": {"name": name}, "spec": {
        "replicas": replicas, "selector": {"matchLabels": labels},
        "template": {"metadata": {"labels": labels}, "spec": {"terminationGracePeriodSeconds": 5, "containers": [container]}},
    }})
}

impl Lab {
    pub(crate) fn wait_for_rollout(&self, namespace: &str, workload: &str) {
        self.kubectl(&["-n", namespace, "rollout", "status", workload, "--timeout=300s"]);
    }

    /// Creates a local volume in the shared directory, which these nodes can use.
    pub(crate) fn create_volume(&self, class: &str, name: &str, nodes: &[&str]) {
        let (name, permissions) = (format!("{class}-{name}"), fs::Permissions::from_mode(0o777));
        let directory = self.path("shared").join(&name);
        fs::create_dir(&directory).expect("cannot create a volume");
        fs::set_permissions(directory, permissions).expect("cannot open a volume");

        let on_nodes = json!({"key": "kubernetes.io/hostname", "operator": "In", "values": nodes});
        let volume = json!({"apiVersion": "v1", "kind": "PersistentVolume", "metadata": {"name": name}, "spec": {
            "capacity": {"storage": "1Gi"}, "accessModes": ["ReadWriteOnce"], "storageClassName": class,
            "local": {"path": format!("/srv/shared/{name}")},
            "nodeAffinity": {"required": {"nodeSelectorTerms": [{"matchExpressions": [on_nodes]}]}},
        }});
        self.apply(&volume.to_string());
    }

    /// Starts `app`, with three replicas, a Service, and a PodDisruptionBudget of two.
    pub(crate) fn start_app(&self) {
        self.apply(include_str!("../../app.yaml"));
        self.wait_for_rollout("default", "deployment/app");
    }

    /// Starts a [`deployment`] with a Service.
    pub(crate) fn start_service(&self, mut deployment: Json) {
        if !self.hosts().iter().any(|host| host.starts_with('w')) {
            let toleration = json!({"key": "node-role.kubernetes.io/control-plane"});
            deployment["spec"]["template"]["spec"]["tolerations"] = json!([toleration]);
        }
        let name = deployment["metadata"]["name"].as_str().expect("a name");
        let service = json!({"apiVersion": "v1", "kind": "Service", "metadata": {"name": name},
            "spec": {"selector": {"app": name}, "ports": [{"port": 80, "targetPort": 8080}]}});

        self.apply(&format!("{deployment}\n{service}"));
        self.wait_for_rollout("default", &format!("deployment/{name}"));
    }

    /// Starts an app with three replicas, and one with a single replica that needs ten seconds to start. Returns their
    /// Services.
    pub(crate) fn start_services(&self) -> [&'static str; 2] {
        self.start_service(deployment("three", 3, SERVE));
        self.start_service(deployment("single", 1, &format!("sleep 10; {SERVE}")));
        ["three", "single"]
    }

    /// Creates the namespace `shop` with objects of many kinds and a running app.
    pub(crate) fn create_shop(&self) {
        self.apply(include_str!("../../../data/shop.yaml"));
        self.wait_for_rollout("shop", "deployment/web");
        self.kubectl(&[
            "-n",
            "shop",
            "wait",
            "--for=condition=Complete",
            "job/once",
            "--timeout=180s",
        ]);
        self.wait_until("the volume claim is bound", |lab| {
            lab.kubectl(&["-n", "shop", "get", "pvc", "data"]).contains("Bound")
        });
    }

    /// Starts an app that serves a volume, and sends requests to its Service through cp1.
    pub(crate) fn start_requests(&self) -> Requests {
        self.ssh("cp1", "mkdir -p /srv/shared/site && echo ok > /srv/shared/site/index.html");
        self.apply(include_str!("../../site.yaml"));
        self.wait_for_rollout("default", "deployment/site");

        let path = "jsonpath={.status.addresses[0].address}:30081";
        let address = self.kubectl(&["get", "node", "cp1", "-o", path]);
        let address = address.parse().expect("an address");
        Requests::start(move || address)
    }

    /// Watches the ready pods of `app` through the API.
    pub(crate) fn watch_app(&self) -> Watch {
        self.watch_field("deployment app", ".status.readyReplicas")
    }

    /// Watches through the API whether the pods of a Service are ready.
    pub(crate) fn watch_service(&self, name: &str) -> Watch {
        let slices = format!("endpointslices -l kubernetes.io/service-name={name}");
        self.watch_field(&slices, ".endpoints[*].conditions.serving")
    }

    fn watch_field(&self, objects: &str, field: &str) -> Watch {
        // A watch ends with its API server, and is started again.
        let script = format!(
            "while :; do {KUBECTL} get {objects} --watch -o 'jsonpath={{{field}}}{{\"\\n\"}}' 2>/dev/null; sleep 1; done \
             | while read -r value; do echo \"$(date +%s.%N) $value\"; done"
        );
        let seen = NamedTempFile::new().expect("cannot create a file");
        let mut command = self.ssh_command("cp1", &script);
        command.stdout(seen.reopen().expect("cannot open the file")).stderr(Stdio::null());
        Watch { child: command.spawn().expect("cannot run ssh"), seen }
    }
}

/// Values of a field over time.
pub(crate) struct Watch {
    child: Child,
    seen: NamedTempFile,
}

impl Watch {
    /// Ends [`Lab::watch_app`].
    pub(crate) fn fewest_ready(self) -> u64 {
        self.values().iter().map(|(_, count)| count.parse().unwrap_or(0)).min().unwrap_or(0)
    }

    /// Ends [`Lab::watch_service`].
    pub(crate) fn seconds_without_ready_pod(self) -> f64 {
        let values = self.values();
        let without = values.windows(2).filter(|pair| !pair[0].1.contains("true"));
        without.map(|pair| pair[1].0 - pair[0].0).sum()
    }

    /// Returns each value with its time in seconds.
    fn values(self) -> Vec<(f64, String)> {
        let seen = std::fs::read_to_string(self.seen.path()).expect("cannot read the file");
        let lines = seen.lines().filter_map(|line| line.split_once(' '));
        let values: Vec<_> =
            lines.map(|(at, value)| (at.parse().expect("a time"), value.to_owned())).collect();
        assert!(values.len() > 1, "the watch has no result:\n{seen}");
        values
    }
}

impl Drop for Watch {
    fn drop(&mut self) {
        let _ = self.child.kill();
        let _ = self.child.wait();
    }
}
