//! A small apiserver for tests that need no cluster.

use std::collections::HashMap;
use std::io::{self, Write};
use std::net::{TcpListener, TcpStream};
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, Mutex};
use std::time::Duration;

use percent_encoding::percent_decode_str;
use serde_json::{Value, json};

use super::busy::{kubeconfig, read};
use super::test::Test;

const LEASES: &str = "/apis/coordination.k8s.io/v1/namespaces/kube-system/leases";
const REVIEWS: &str = "/apis/authorization.k8s.io/v1/selfsubjectaccessreviews";
/// Kinds of `v1`: their names in paths, and whether they are in namespaces.
const KINDS: [(&str, &str, bool); 4] = [
    ("configmaps", "ConfigMap", true),
    ("namespaces", "Namespace", false),
    ("nodes", "Node", false),
    ("pods", "Pod", true),
];

/// Kinds of `apps/v1`.
const APPS: [(&str, &str, bool); 2] =
    [("deployments", "Deployment", true), ("replicasets", "ReplicaSet", true)];
const WEB: &str = "/apis/apps/v1/namespaces/default/deployments/web";
const REPLICA_SETS: &str = "/apis/apps/v1/namespaces/default/replicasets";
const REVISION: &str = "deployment.kubernetes.io/revision";

/// An apiserver with the namespace kube-system, the node n1, and objects that tests add.
/// Collections can be listed and deleted, as with kube-apiserver.
pub(crate) struct Apiserver {
    port: u16,
    state: Arc<State>,
}

struct State {
    objects: Mutex<HashMap<String, Value>>,
    /// `METHOD PATH?QUERY` of each request.
    requests: Mutex<Vec<String>>,
    is_down: AtomicBool,
    hangs: AtomicBool,
    /// Patches change objects, but are not answered.
    holds_answers: AtomicBool,
}

impl Apiserver {
    pub(crate) fn start() -> Self {
        let listener = TcpListener::bind("127.0.0.1:0").expect("a port");
        let port = listener.local_addr().expect("its address").port();
        let node = json!({"metadata": {"name": "n1"}});
        let objects = HashMap::from([
            ("/readyz".to_owned(), json!("ok")),
            ("/api/v1/namespaces/kube-system".to_owned(), json!({"metadata": {"uid": "1"}})),
            ("/api/v1/nodes".to_owned(), json!({"kind": "NodeList", "items": [&node]})),
            ("/api/v1/nodes/n1".to_owned(), node),
        ]);
        let state = Arc::new(State {
            objects: Mutex::new(objects),
            requests: Mutex::default(),
            is_down: AtomicBool::new(false),
            hangs: AtomicBool::new(false),
            holds_answers: AtomicBool::new(false),
        });
        let served = state.clone();
        std::thread::spawn(move || {
            for client in listener.incoming().flatten() {
                let state = served.clone();
                // Clients may disconnect.
                std::thread::spawn(move || state.serve(client));
            }
        });
        Self { port, state }
    }

    pub(crate) fn url(&self) -> String {
        format!("http://127.0.0.1:{}", self.port)
    }

    pub(crate) fn kubeconfig(&self) -> String {
        kubeconfig(self.port)
    }

    /// A test whose commands use this apiserver.
    pub(crate) fn test(&self) -> Test {
        let test = Test::new().file("kubeconfig", self.kubeconfig());
        test.env("K8S_AUTH_KUBECONFIG", test.path("kubeconfig"))
    }

    /// Closes all connections without an answer, or stops doing so.
    pub(crate) fn set_down(&self, is_down: bool) {
        self.state.is_down.store(is_down, Ordering::SeqCst);
    }

    /// Accepts requests and never answers them.
    pub(crate) fn hang(&self) {
        self.state.hangs.store(true, Ordering::SeqCst);
    }

    /// Adds an object, in a namespace unless that is empty.
    pub(crate) fn put(&self, namespace: &str, plural: &str, name: &str) {
        let collection = match namespace {
            "" => format!("/api/v1/{plural}"),
            _ => format!("/api/v1/namespaces/{namespace}/{plural}"),
        };
        let object = json!({"metadata": {"name": name, "namespace": namespace, "uid": name}});
        self.state
            .objects
            .lock()
            .expect("not poisoned")
            .insert(format!("{collection}/{name}"), object);
    }

    /// The paths of all objects, sorted.
    pub(crate) fn paths(&self) -> Vec<String> {
        let mut paths: Vec<_> =
            self.state.objects.lock().expect("not poisoned").keys().cloned().collect();
        paths.sort();
        paths
    }

    /// The requests since the last call, except questions about the rights of the account.
    pub(crate) fn requests(&self) -> Vec<String> {
        std::mem::take(&mut *self.state.requests.lock().expect("not poisoned"))
    }

    /// Delays the answers to patches, which change their objects at once, until this is false
    /// again.
    pub(crate) fn hold_answers(&self, holds: bool) {
        self.state.holds_answers.store(holds, Ordering::SeqCst);
    }

    /// Adds or replaces an object.
    pub(crate) fn put_object(&self, path: &str, object: Value) {
        self.state.objects.lock().expect("not poisoned").insert(path.to_owned(), object);
    }

    /// The object of a path; null if there is none.
    pub(crate) fn get(&self, path: &str) -> Value {
        let objects = self.state.objects.lock().expect("not poisoned");
        objects.get(path).cloned().unwrap_or_default()
    }

    /// Adds the Deployment `web` with a revision for each image.
    pub(crate) fn put_deployment(&self, images: &[&str]) {
        let labels = json!({"app": "web"});
        let mut web = json!({
            "metadata": {"name": "web", "namespace": "default", "uid": "web"},
            "spec": {"selector": {"matchLabels": labels}, "template": {"metadata": {"labels": labels}}},
        });
        for image in images {
            web["spec"]["template"]["spec"] =
                json!({"containers": [{"name": "web", "image": image}]});
            let mut objects = self.state.objects.lock().expect("not poisoned");
            objects.insert(WEB.to_owned(), web.clone());
            roll_out(&mut objects);
        }
    }

    /// The image of the Deployment `web`.
    pub(crate) fn image(&self) -> String {
        let image = &self.get(WEB)["spec"]["template"]["spec"]["containers"][0]["image"];
        image.as_str().expect("an image").to_owned()
    }

    /// The holder of the cluster lock; empty if there is none.
    pub(crate) fn holder(&self) -> String {
        let objects = self.state.objects.lock().expect("not poisoned");
        let lease = objects.get(&format!("{LEASES}/kup-play"));
        lease.and_then(|it| it["spec"]["holderIdentity"].as_str()).unwrap_or_default().to_owned()
    }

    /// Changes the holder of the cluster lock.
    pub(crate) fn set_holder(&self, holder: &str) {
        let mut objects = self.state.objects.lock().expect("not poisoned");
        let lease = objects.get_mut(&format!("{LEASES}/kup-play")).expect("a Lease");
        lease["spec"]["holderIdentity"] = json!(holder);
    }
}

impl State {
    /// Answers one request.
    fn serve(&self, mut client: TcpStream) -> io::Result<()> {
        let (head, body) = read(&client)?;
        if self.is_down.load(Ordering::SeqCst) {
            return Ok(());
        }
        let words: Vec<&str> = head[0].split(' ').collect();
        let request = format!("{} {}", words[0], words[1]);
        if words[1] != REVIEWS {
            self.requests.lock().expect("not poisoned").push(request);
        }
        while self.hangs.load(Ordering::SeqCst) {
            std::thread::sleep(std::time::Duration::from_secs(1));
        }
        let (path, query) = words[1].split_once('?').unwrap_or((words[1], ""));
        let path = percent_decode_str(path).decode_utf8_lossy();
        let path = path.trim_end_matches('/');
        let answer = self.answer(words[0], path, &body).map(|answer| selected(answer, query));
        while words[0] == "PATCH" && self.holds_answers.load(Ordering::SeqCst) {
            std::thread::sleep(Duration::from_millis(20));
        }
        if self.is_down.load(Ordering::SeqCst) {
            return Ok(());
        }
        let (line, answer) = match answer {
            Some(object) => ("200 OK", object),
            None => ("404 Not Found", json!({"kind": "Status", "code": 404, "message": "none"})),
        };
        let answer = answer.to_string();
        write!(
            client,
            "HTTP/1.1 {line}\r\nContent-Type: application/json\r\nContent-Length: {}\r\n\
             Connection: close\r\n\r\n{answer}",
            answer.len()
        )
    }

    fn answer(&self, method: &str, path: &str, body: &[u8]) -> Option<Value> {
        let mut objects = self.objects.lock().expect("not poisoned");
        let given: Value = serde_json::from_slice(body).unwrap_or_default();
        match method {
            "POST" if path == REVIEWS => Some(json!({"status": {"allowed": true}})),
            "POST" => {
                let name = given["metadata"]["name"].as_str().expect("a name");
                objects.insert(format!("{path}/{name}"), given.clone());
                Some(given)
            }
            "PATCH" => {
                let object = objects.get_mut(path)?;
                match given.as_array() {
                    Some(operations) => operations.iter().for_each(|it| apply(object, it)),
                    None => merge(object, &given),
                }
                let object = object.clone();
                if path == WEB {
                    roll_out(&mut objects);
                }
                Some(object)
            }
            "DELETE" if objects.contains_key(path) => objects.remove(path),
            "DELETE" => {
                let all = members(&objects, path)?;
                all.iter().for_each(|path| drop(objects.remove(path)));
                Some(json!({"kind": "Status", "status": "Success"}))
            }
            _ if path == "/api/v1" => Some(resources(&KINDS)),
            _ if path == "/apis/apps/v1" => Some(resources(&APPS)),
            _ if objects.contains_key(path) => objects.get(path).cloned(),
            _ => {
                let all = members(&objects, path)?;
                let items: Vec<_> = all.iter().map(|path| &objects[path]).collect();
                Some(json!({"metadata": {"resourceVersion": "1"}, "items": items}))
            }
        }
    }
}

/// Applies a selector that only demands a label. Other selectors are ignored.
fn selected(mut answer: Value, query: &str) -> Value {
    let selector = query.split('&').find_map(|part| part.strip_prefix("labelSelector="));
    let label = percent_decode_str(selector.unwrap_or_default()).decode_utf8_lossy();
    if let Some(Value::Array(items)) = answer.get_mut("items")
        && !label.is_empty()
        && !label.contains(['=', '!', ',', '('])
    {
        items.retain(|item| item["metadata"]["labels"].get(&*label).is_some());
    }
    answer
}

/// The discovery document of a version.
fn resources(kinds: &[(&str, &str, bool)]) -> Value {
    let kinds = kinds.iter().map(|(name, kind, namespaced)| {
        json!({"name": name, "kind": kind, "namespaced": namespaced, "verbs": ["list"]})
    });
    json!({"kind": "APIResourceList", "resources": kinds.collect::<Vec<_>>()})
}

/// The paths of the objects in a collection; none if the path is not one of a collection.
fn members(objects: &HashMap<String, Value>, path: &str) -> Option<Vec<String>> {
    let plural = path.rsplit('/').next()?;
    KINDS.iter().chain(&APPS).find(|(name, ..)| *name == plural)?;
    let is_in = |object: &&String| {
        let (parent, _) = object.rsplit_once('/').unwrap_or_default();
        let is_all_namespaces = path == format!("/api/v1/{plural}");
        parent == path || (is_all_namespaces && parent.ends_with(&format!("/{plural}")))
    };
    Some(objects.keys().filter(is_in).cloned().collect())
}

/// Does the work of the Deployment controller after a change of `web`: the ReplicaSet with the same
/// template, which may be an older one, gets the highest revision.
fn roll_out(objects: &mut HashMap<String, Value>) {
    let template = objects[WEB]["spec"]["template"].clone();
    let image = template["spec"]["containers"][0]["image"].as_str().expect("an image").to_owned();
    let sets = objects.iter().filter(|(path, _)| path.starts_with(REPLICA_SETS));
    let revisions = sets.map(|(_, set)| {
        let revision = set["metadata"]["annotations"][REVISION].as_str().expect("a revision");
        revision.parse::<u32>().expect("a number")
    });
    let next = revisions.max().unwrap_or(0) + 1;
    let set = json!({
        "metadata": {
            "name": format!("web-{image}"),
            "annotations": {REVISION: next.to_string()},
            "ownerReferences": [{"uid": "web"}],
        },
        "spec": {"template": template},
    });
    objects.insert(format!("{REPLICA_SETS}/web-{image}"), set);
}

/// Applies an operation of a JSON patch: `replace`, or `add` at the end of a list.
fn apply(object: &mut Value, operation: &Value) {
    let (path, value) = (operation["path"].as_str().expect("a path"), operation["value"].clone());
    match (operation["op"].as_str(), path.strip_suffix("/-")) {
        (Some("replace"), _) => *object.pointer_mut(path).expect("a field") = value,
        (Some("add"), Some(list)) => {
            let list = object.pointer_mut(list).and_then(Value::as_array_mut);
            list.expect("a list").push(value);
        }
        _ => panic!("unsupported operation: {operation}"),
    }
}

/// Applies a merge patch.
fn merge(object: &mut Value, patch: &Value) {
    let Value::Object(fields) = patch else {
        *object = patch.clone();
        return;
    };
    if !object.is_object() {
        *object = json!({});
    }
    for (name, value) in fields {
        match value {
            Value::Null => drop(object.as_object_mut().and_then(|object| object.remove(name))),
            value => merge(&mut object[name.as_str()], value),
        }
    }
}
