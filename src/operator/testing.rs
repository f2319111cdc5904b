//! An API server in memory, for the tests of the reconciler.

use std::collections::BTreeMap;
use std::sync::{Arc, Mutex};

use kube::core::DynamicObject;
use kube::runtime::controller::Action;
use percent_encoding::percent_decode_str;
use serde_json::{Value as Json, json};

use super::{Error, Operator, Settings, reconcile, stored};
use crate::kubernetes::testing::{Answer, client, list, refusal};

pub(super) const UPGRADES: &str = "/apis/kup-play.dev/v1alpha1/namespaces/kup-play/clusterupgrades";
pub(super) const JOBS: &str = "/apis/batch/v1/namespaces/kup-play/jobs";
pub(super) const PODS: &str = "/api/v1/namespaces/kup-play/pods";
pub(super) const SECRETS: &str = "/api/v1/namespaces/kup-play/secrets";

/// Objects by their paths.
#[derive(Clone, Default)]
pub(super) struct Cluster(pub Arc<Mutex<State>>);

#[derive(Default)]
pub(super) struct State {
    objects: BTreeMap<String, Json>,
    version: u64,
    /// Number of requests until the operator is killed.
    pub requests_left: Option<usize>,
}

impl Cluster {
    /// A cluster with the objects that upgrades name, and two nodes.
    pub(super) fn new() -> Self {
        let cluster = Self::default();
        cluster.put(&format!("{SECRETS}/ssh"), json!({}));
        cluster.put("/api/v1/namespaces/kup-play/persistentvolumeclaims/claim", json!({}));
        cluster.put("/api/v1/namespaces/kube-system", json!({"metadata": {"uid": "own"}}));
        for name in ["w1", "w2"] {
            cluster.put_node(name, "True");
        }
        cluster
    }

    pub(super) fn put(&self, path: &str, mut object: Json) {
        let mut state = self.0.lock().expect("not poisoned");
        state.version += 1;
        let name = path.rsplit('/').next().expect("a name");
        let metadata = json!({"name": name, "namespace": "kup-play", "uid": format!("{name}-{}", state.version),
            "creationTimestamp": super::now().to_string()});
        for (field, value) in metadata.as_object().expect("an object") {
            if object["metadata"][field].is_null() {
                object["metadata"][field] = value.clone();
            }
        }
        object["metadata"]["resourceVersion"] = state.version.to_string().into();
        state.objects.insert(path.to_owned(), object);
    }

    pub(super) fn put_node(&self, name: &str, ready: &str) {
        let status = json!({"conditions": [{"type": "Ready", "status": ready}],
            "nodeInfo": {"kubeletVersion": "v1.35.6"}});
        self.put(&format!("/api/v1/nodes/{name}"), json!({"status": status}));
    }

    /// Creates or changes a ClusterUpgrade.
    pub(super) fn apply(&self, name: &str, spec: Json) {
        let path = format!("{UPGRADES}/{name}");
        let mut object = self.get(&path);
        object["apiVersion"] = "kup-play.dev/v1alpha1".into();
        object["kind"] = "ClusterUpgrade".into();
        object["spec"] = json!({"version": "1.36", "ssh": {"secret": "ssh"}, "storage": "claim"});
        let fields = spec.as_object().expect("an object").clone();
        object["spec"].as_object_mut().expect("an object").extend(fields);
        let generation = object["metadata"]["generation"].as_i64().unwrap_or(0) + 1;
        object["metadata"]["generation"] = generation.into();
        self.put(&path, object);
    }

    pub(super) fn get(&self, path: &str) -> Json {
        self.0.lock().expect("not poisoned").objects.get(path).cloned().unwrap_or_default()
    }

    pub(super) fn delete(&self, path: &str) {
        self.0.lock().expect("not poisoned").objects.remove(path);
    }

    pub(super) fn change(&self, path: &str, change: impl FnOnce(&mut Json)) {
        let mut object = self.get(path);
        change(&mut object);
        self.put(path, object);
    }

    /// Paths of the Jobs of runs.
    pub(super) fn jobs(&self) -> Vec<String> {
        self.all_jobs().into_iter().filter(|path| !path.contains("-precheck-")).collect()
    }

    pub(super) fn all_jobs(&self) -> Vec<String> {
        let state = self.0.lock().expect("not poisoned");
        state.objects.keys().filter(|path| path.starts_with(JOBS)).cloned().collect()
    }

    /// Does the work of the Job controller: the pod of a Job has this phase and exit code.
    pub(super) fn put_pod(&self, job: &str, phase: &str, code: i32) {
        let object = self.get(job);
        let name = job.rsplit('/').next().expect("a name");
        let mut labels = object["spec"]["template"]["metadata"]["labels"].clone();
        labels["job-name"] = name.into();
        let metadata =
            json!({"labels": labels, "ownerReferences": [{"uid": object["metadata"]["uid"]}]});
        let ended = json!({"terminated": {"exitCode": code}});
        let state = if phase == "Running" { json!({"running": {}}) } else { ended };
        self.put(
            &format!("{PODS}/{name}-x"),
            json!({"metadata": metadata, "spec": {"nodeName": "w1"},
                "status": {"phase": phase, "containerStatuses": [{"state": state}]}}),
        );
        let condition = match phase {
            "Succeeded" => "Complete",
            "Failed" => "Failed",
            _ => return,
        };
        self.change(job, |job| {
            job["status"] = json!({"conditions": [{"type": condition, "status": "True"}]});
        });
    }

    pub(super) fn operator(&self) -> Arc<Operator> {
        let cluster = self.clone();
        let client = client(move |request, body| cluster.answer(request, body));
        let listen = "127.0.0.1:0".parse().expect("an address");
        let settings =
            Settings { namespace: "kup-play".to_owned(), image: "kup-play:1".to_owned(), listen };
        Arc::new(Operator::new(client, settings))
    }

    /// Lets a new operator take one step with an upgrade. Returns the new status.
    pub(super) async fn step(&self, name: &str) -> Json {
        step(&self.operator(), name).await.expect("no error");
        self.status(name)
    }

    /// Takes steps until nothing changes any more.
    pub(super) async fn settle(&self, name: &str) -> Json {
        let mut status = self.status(name);
        for _ in 0..10 {
            let next = self.step(name).await;
            if next == status {
                return status;
            }
            status = next;
        }
        panic!("{name} does not settle: {status:#}");
    }

    pub(super) fn status(&self, name: &str) -> Json {
        self.get(&format!("{UPGRADES}/{name}"))["status"].clone()
    }

    fn answer(&self, request: &str, body: Json) -> Answer {
        {
            let mut state = self.0.lock().expect("not poisoned");
            match &mut state.requests_left {
                Some(0) => return refusal(400, "killed"),
                Some(left) => *left -= 1,
                None => {}
            }
        }
        let (method, target) = request.split_once(' ').expect("a method");
        let (path, query) = target.split_once('?').unwrap_or((target, ""));
        let query = percent_decode_str(query).decode_utf8_lossy().into_owned();
        let exists = !self.get(path).is_null();
        match method {
            // Events have generated names.
            "POST" if path.starts_with("/apis/events.k8s.io") => Some((201, body)),
            "POST" => {
                let path = format!("{path}/{}", body["metadata"]["name"].as_str().expect("a name"));
                if !self.get(&path).is_null() {
                    return refusal(409, "already exists");
                }
                self.put(&path, body);
                Some((201, self.get(&path)))
            }
            "PUT" => {
                let path = path.strip_suffix("/status").expect("a status");
                let known = self.get(path);
                if known["metadata"]["resourceVersion"] != body["metadata"]["resourceVersion"] {
                    return refusal(409, "the object has been modified");
                }
                self.change(path, |object| object["status"] = body["status"].clone());
                Some((200, self.get(path)))
            }
            "DELETE" if exists => {
                self.delete(path);
                Some((200, json!({})))
            }
            "GET" if exists => Some((200, self.get(path))),
            "GET" if path.ends_with("/events") || path == "/api/v1/nodes" => {
                Some(self.members(path, &query))
            }
            "GET" if [UPGRADES, JOBS, PODS].contains(&path) => Some(self.members(path, &query)),
            _ => refusal(404, "not found"),
        }
    }

    /// Lists a collection. Selectors have one term.
    fn members(&self, path: &str, query: &str) -> (u16, Json) {
        let value = |name: &str| {
            query.split('&').find_map(|part| part.strip_prefix(name)?.strip_prefix('='))
        };
        let is_selected = |object: &&Json| {
            let is_labelled = value("labelSelector").and_then(|it| it.split_once('='));
            let is_about = value("fieldSelector").and_then(|it| it.split_once('='));
            is_labelled.is_none_or(|(name, value)| object["metadata"]["labels"][name] == value)
                && is_about.is_none_or(|(_, uid)| object["involvedObject"]["uid"] == uid)
        };
        let state = self.0.lock().expect("not poisoned");
        let prefix = format!("{path}/");
        let all = state.objects.iter().filter(|(path, _)| path.starts_with(&prefix));
        let items: Vec<_> = all.map(|(_, object)| object).filter(is_selected).cloned().collect();
        list(&items).expect("an answer")
    }
}

pub(super) async fn step(operator: &Arc<Operator>, name: &str) -> Result<Action, Error> {
    let cached = DynamicObject::new(name, &stored::resource());
    reconcile(Arc::new(cached), operator.clone()).await
}
