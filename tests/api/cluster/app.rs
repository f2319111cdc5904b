//! Workloads for tests.

use serde_json::{Value as Json, json};

use super::{Cluster, Kind, Pod, wait};
use crate::support::versions::old;

/// A block that replaces the pods of `app` by ones that fit no node. The run then waits no longer for anything.
pub(crate) const BREAK_APP: &str = "- block:
    - k8s:
        state: patched
        definition:
          apiVersion: apps/v1
          kind: Deployment
          metadata: {name: app, namespace: default}
          spec: {strategy: {type: Recreate, rollingUpdate: null}, template: {spec: {nodeSelector: {disk: none}}}}
    - k8s_info: {api_version: apps/v1, kind: Deployment, namespace: default, name: app}
      register: app
      until: app.resources[0].status.availableReplicas is undefined
      retries: 200
      delay: 1
    - {set_fact: {ready_timeout: 0}, delegate_to: '{{ item }}', delegate_facts: true, loop: '{{ groups.all }}'}
";

/// A Deployment in the namespace `default`, whose pods have its name as the label `app`. They run on w1 while that is
/// schedulable, and otherwise on w2.
#[derive(Clone, Debug)]
pub(crate) struct App {
    name: &'static str,
    replicas: usize,
    /// The only node on which the pods can run.
    node: Option<&'static str>,
    /// Further labels of the pods.
    labels: Json,
    /// Further fields of their `spec`.
    spec: Json,
    has_service: bool,
    prefers_w1: bool,
    /// A field of a PodDisruptionBudget, and its value.
    budget: Option<(&'static str, Json)>,
}

impl App {
    /// Creates an app with one replica.
    pub(crate) fn new(name: &'static str) -> Self {
        Self {
            name,
            replicas: 1,
            node: None,
            labels: json!({}),
            spec: json!({}),
            has_service: false,
            prefers_w1: true,
            budget: None,
        }
    }

    pub(crate) fn replicas(self, replicas: usize) -> Self {
        Self { replicas, ..self }
    }

    /// Lets the pods run only on this node.
    pub(crate) fn pinned_to(self, node: &'static str) -> Self {
        Self { node: Some(node), ..self }
    }

    /// Lets its pods prefer no node.
    pub(crate) fn anywhere(self) -> Self {
        Self { prefers_w1: false, ..self }
    }

    pub(crate) fn with_labels(self, labels: Json) -> Self {
        Self { labels, ..self }
    }

    pub(crate) fn with_spec(self, spec: Json) -> Self {
        Self { spec, ..self }
    }

    pub(crate) fn with_service(self) -> Self {
        Self { has_service: true, ..self }
    }

    /// Adds a PodDisruptionBudget with the name of the app.
    pub(crate) fn min_available(self, pods: usize) -> Self {
        Self { budget: Some(("minAvailable", json!(pods))), ..self }
    }

    /// Adds a PodDisruptionBudget with a number or a percentage.
    pub(crate) fn max_unavailable(self, pods: impl Into<Json>) -> Self {
        Self { budget: Some(("maxUnavailable", pods.into())), ..self }
    }

    /// Returns the template of its pods.
    pub(crate) fn template(&self) -> Json {
        let on_w1 = json!({"key": "kubernetes.io/hostname", "operator": "In", "values": ["w1"]});
        let preferred = self
            .prefers_w1
            .then(|| json!([{"weight": 100, "preference": {"matchExpressions": [on_w1]}}]));
        let mut spec = json!({
            "affinity": {"nodeAffinity": {"preferredDuringSchedulingIgnoredDuringExecution": preferred}},
            "containers": [{"name": "main", "image": "app:1"}],
            // A drain takes a kubelet for broken that has not removed a pod within this time.
            "terminationGracePeriodSeconds": 600,
        });
        if let Some(node) = self.node {
            spec["nodeSelector"] = json!({"kubernetes.io/hostname": node});
        }
        for (field, value) in self.spec.as_object().into_iter().flatten() {
            spec[field] = value.clone();
        }

        let mut labels = self.labels.clone();
        labels["app"] = json!(self.name);
        json!({"metadata": {"labels": labels}, "spec": spec})
    }

    pub(crate) fn objects(&self) -> Vec<Json> {
        let labels = json!({"app": self.name});
        let selector = json!({"matchLabels": labels});
        let object = |Kind(version, kind): Kind, spec: Json| {
            let metadata = json!({"name": self.name});
            json!({"apiVersion": version, "kind": kind, "metadata": metadata, "spec": spec})
        };

        let spec =
            json!({"replicas": self.replicas, "selector": selector, "template": self.template()});
        let mut objects = vec![object(Kind::DEPLOYMENT, spec)];
        if self.has_service {
            let spec = json!({"selector": labels, "ports": [{"port": 80}]});
            objects.push(object(Kind("v1", "Service"), spec));
        }
        if let Some((field, value)) = &self.budget {
            objects.push(object(Kind::BUDGET, json!({"selector": selector, *field: value})));
        }
        objects
    }
}

impl Cluster {
    /// Creates an app, and waits until its pods are ready and all controllers know that.
    pub(crate) fn deploy(&self, app: App) {
        for object in app.objects() {
            self.apply(&object);
        }

        let App { name, replicas, .. } = app;
        self.wait_for(Kind::DEPLOYMENT, name, |deployment| {
            deployment["status"]["availableReplicas"] == replicas
        });
        if app.has_service {
            self.wait_for_endpoints(name, replicas);
        }
        if app.budget.is_some() {
            self.wait_for(Kind::BUDGET, name, |budget| {
                let status = &budget["status"];
                status["currentHealthy"] == replicas && status["expectedPods"] == replicas
            });
        }
    }

    /// Creates a DaemonSet for all nodes whose image has its name, and waits until its pods are ready.
    pub(crate) fn deploy_daemon_set(&self, name: &'static str) {
        let mut template = App::new(name).template();
        template["spec"]["tolerations"] = json!([{"operator": "Exists"}]);
        template["spec"]["containers"][0]["image"] = json!(format!("{name}:1"));
        let spec = json!({"selector": {"matchLabels": {"app": name}}, "template": template});

        self.apply(&json!({"apiVersion": "apps/v1", "kind": "DaemonSet", "metadata": {"name": name}, "spec": spec}));
        self.wait_for_daemons(name, 3);
    }

    /// Creates kube-proxy with the old version on this number of workers, and waits until its pods are ready.
    pub(crate) fn deploy_kube_proxy(&self, workers: usize) {
        let labels = json!({"k8s-app": "kube-proxy"});
        let mut template = App::new("kube-proxy").with_labels(labels.clone()).template();
        template["spec"]["containers"] =
            json!([{"name": "kube-proxy", "image": format!("kube-proxy:{}", old())}]);

        self.apply(&json!({"apiVersion": "apps/v1", "kind": "DaemonSet",
            "metadata": {"name": "kube-proxy", "namespace": "kube-system"},
            "spec": {"selector": {"matchLabels": labels}, "template": template}}));
        self.wait_for_daemons("kube-system/kube-proxy", workers);
    }

    /// Waits until the status of a DaemonSet has this number of ready pods.
    pub(crate) fn wait_for_daemons(&self, name: &str, ready: usize) {
        self.wait_for(Kind::DAEMON_SET, name, |set| set["status"]["numberReady"] == ready);
    }

    /// Gives a namespace a quota of pods, and waits until it is in effect.
    pub(crate) fn limit_pods(&self, namespace: &str, pods: usize) {
        self.apply(&json!({
            "apiVersion": "v1", "kind": "ResourceQuota", "metadata": {"namespace": namespace, "name": "pods"},
            "spec": {"hard": {"pods": pods.to_string()}},
        }));
        let name = format!("{namespace}/pods");
        self.wait_for(Kind("v1", "ResourceQuota"), &name, |quota| {
            quota["status"]["used"]["pods"].is_string()
        });
    }

    /// Waits until an app has exactly this number of pods, and all are available.
    #[track_caller]
    pub(crate) fn wait_for_pods(&self, app: &str, count: usize) {
        wait::until(&format!("{count} available pods of {app}"), || {
            let pods = self.pods(app);
            pods.len() == count && pods.iter().all(Pod::is_available)
        });
    }

    /// Waits until a Service has this number of ready addresses, in its Endpoints and its EndpointSlices.
    pub(crate) fn wait_for_endpoints(&self, service: &str, count: usize) {
        self.wait_for(Kind::ENDPOINTS, service, |endpoints| {
            endpoints["subsets"][0]["addresses"].as_array().map_or(0, Vec::len) == count
        });
        wait::until(&format!("the EndpointSlices of {service}"), || {
            let mut slices = self.list(Kind::ENDPOINT_SLICE);
            slices.retain(|slice| {
                slice["metadata"]["labels"]["kubernetes.io/service-name"] == service
            });
            let endpoints =
                slices.iter().filter_map(|slice| slice["endpoints"].as_array()).flatten();
            endpoints.filter(|endpoint| endpoint["conditions"]["ready"] == true).count() == count
        });
    }

    /// Changes the budget of an app so that it allows all evictions.
    pub(crate) fn allow_evictions(&self, app: &str) {
        self.patch(Kind::BUDGET, app, json!({"spec": {"minAvailable": 0}}));
    }
}
