//! Tests with a fake API.

use std::sync::{Arc, Mutex};

use super::super::testing::{Answer, api, list, refusal};
use super::*;

const KINDS: [(&str, &str, &str, bool); 8] = [
    ("v1", "configmaps", "ConfigMap", true),
    ("v1", "persistentvolumeclaims", "PersistentVolumeClaim", true),
    ("v1", "persistentvolumes", "PersistentVolume", false),
    ("v1", "secrets", "Secret", true),
    ("v1", "services", "Service", true),
    ("apps/v1", "daemonsets", "DaemonSet", true),
    ("apps/v1", "deployments", "Deployment", true),
    ("networking.k8s.io/v1", "servicecidrs", "ServiceCIDR", false),
];

/// An export, and the cluster that gets its objects.
struct Fixture {
    export: tempfile::TempDir,
    live: Arc<Mutex<BTreeMap<String, Json>>>,
    /// Number of replacements that are refused because of a conflict.
    conflicts: Arc<Mutex<usize>>,
}

impl Fixture {
    fn new(saved: &[Json]) -> Self {
        let export = tempfile::tempdir().expect("a directory");
        let cluster = json!({"at": "", "uid": "a", "version": "", "nodes": [], "served": []});
        std::fs::write(export.path().join("cluster.json"), cluster.to_string()).expect("written");
        for object in saved {
            let name = name(object);
            let path = export.path().join(format!("{name}.yaml"));
            std::fs::create_dir_all(path.parent().expect("a parent")).expect("created");
            std::fs::write(path, object.to_string()).expect("written");
        }
        Self { export, live: Arc::default(), conflicts: Arc::default() }
    }

    fn put(&self, object: &Json) {
        self.live.lock().expect("not poisoned").insert(name(object), object.clone());
    }

    fn get(&self, name: &str) -> Json {
        self.live.lock().expect("not poisoned").get(name).cloned().unwrap_or_default()
    }

    fn api(&self) -> Api {
        let (live, conflicts) = (self.live.clone(), self.conflicts.clone());
        api(move |request, body| {
            let (method, target) = request.split_once(' ').expect("a method");
            let (path, query) = target.split_once('?').unwrap_or((target, ""));
            answer(&live, &conflicts, method, path, query.contains("dryRun"), body)
        })
    }

    async fn restore(&self, change: impl FnOnce(&mut Options)) -> BTreeMap<String, ObjectResult> {
        let nodes = BTreeMap::new();
        let mut options = Options {
            wanted: &|_| true,
            is_excluded: &|_| false,
            nodes: &nodes,
            replace: true,
            prune: false,
            is_foreign: false,
            placeholder: None,
            is_real: &|_| false,
            is_named: &|_| false,
            suspends_cron_jobs: false,
            dry: false,
        };
        change(&mut options);
        let done = restore(&self.api(), self.export.path(), &options).await.expect("restored");
        done.into_iter().map(|one| (one.name.clone(), one)).collect()
    }
}

fn name(object: &Json) -> String {
    let kind = KINDS.iter().find(|(_, _, kind, _)| *kind == text(object, "/kind"));
    let (version, plural, ..) = kind.expect("a known kind");
    let group = version.split_once('/').map(|(group, _)| format!(".{group}"));
    let namespace = object.pointer("/metadata/namespace").and_then(Json::as_str);
    let (namespace, group) = (namespace.unwrap_or("_cluster"), group.unwrap_or_default());
    format!("{namespace}/{plural}{group}/{}", text(object, "/metadata/name"))
}

/// Answers as an API server does, which gives ConfigMaps a default.
fn answer(
    live: &Mutex<BTreeMap<String, Json>>,
    conflicts: &Mutex<usize>,
    method: &str,
    path: &str,
    is_dry: bool,
    mut body: Json,
) -> Answer {
    let version = path.trim_start_matches("/apis/").trim_start_matches("/api/");
    if path == "/apis" {
        let groups = ["apps/v1", "networking.k8s.io/v1"].map(|version| {
            json!({"preferredVersion": {"groupVersion": version}, "versions": [{"groupVersion": version}]})
        });
        return Some((200, json!({"groups": groups})));
    }
    let resources = KINDS.iter().filter(|kind| kind.0 == version).map(|(_, plural, kind, is_in)| {
        json!({"name": plural, "kind": kind, "namespaced": is_in, "verbs": ["list", "delete"]})
    });
    let resources: Vec<_> = resources.collect();
    if !resources.is_empty() {
        return Some((200, json!({"resources": resources})));
    }
    let mut live = live.lock().expect("not poisoned");
    let parts: Vec<_> = path.rsplit('/').collect();
    let known = live.iter().find(|(name, _)| {
        let named: Vec<_> = name.split('/').collect();
        parts[0] == named[2] && named[1].split('.').next() == Some(parts[1])
    });
    let known = known.map(|(name, object)| (name.clone(), object.clone()));
    match (method, known) {
        ("GET", Some((_, object))) => Some((200, object)),
        ("GET", None) if KINDS.iter().any(|kind| kind.1 == parts[0]) => list(&[]),
        ("GET", None) => refusal(404, "none"),
        ("PATCH", Some((name, mut object))) => {
            merge(&mut object, &body);
            if !is_dry {
                live.insert(name, object.clone());
            }
            Some((200, object))
        }
        _ => {
            let mut conflicts = conflicts.lock().expect("not poisoned");
            if method == "PUT" && *conflicts > 0 {
                *conflicts -= 1;
                return refusal(409, "the object has been modified");
            }
            if text(&body, "/kind") == "ConfigMap" {
                body["immutable"] = json!(false);
            }
            if !is_dry {
                live.insert(super::tests::name(&body), body.clone());
            }
            Some((200, body))
        }
    }
}

fn merge(object: &mut Json, patch: &Json) {
    match (object, patch) {
        (Json::Object(object), Json::Object(patch)) => {
            for (key, value) in patch {
                merge(object.entry(key.clone()).or_insert(Json::Null), value);
            }
        }
        (object, patch) => *object = patch.clone(),
    }
}

fn settings(data: &Json) -> Json {
    json!({"apiVersion": "v1", "kind": "ConfigMap",
        "metadata": {"name": "settings", "namespace": "shop"}, "data": data})
}

fn workload(kind: &str, name: &str, image: &str, volumes: &Json) -> Json {
    let (namespace, labels) = ("kube-system", json!({"app": name}));
    let pod = json!({"containers": [{"name": "main", "image": image}], "volumes": volumes});
    json!({"apiVersion": "apps/v1", "kind": kind, "metadata": {"name": name, "namespace": namespace},
        "spec": {"template": {"metadata": {"labels": labels}, "spec": pod}}})
}

fn object(kind: &str, name: &str, spec: &Json) -> Json {
    let version = KINDS.iter().find(|known| known.2 == kind).expect("a known kind").0;
    let mut object =
        json!({"apiVersion": version, "kind": kind, "metadata": {"name": name}, "spec": spec});
    if !kind.starts_with("PersistentVolume") && kind != "ServiceCIDR" || kind.ends_with("Claim") {
        object["metadata"]["namespace"] = json!("kube-system");
    }
    object
}

fn reason(result: &ObjectResult) -> &str {
    match &result.done {
        Done::Skipped(reason) => reason,
        _ => "",
    }
}

#[tokio::test]
async fn object_is_as_saved_when_something_was_added() {
    let fixture = Fixture::new(&[settings(&json!({"a": "1"}))]);
    fixture.put(&settings(&json!({"a": "1", "b": "2"})));
    *fixture.conflicts.lock().expect("not poisoned") = 2;
    let name = "shop/configmaps/settings";
    let applied = fixture.restore(|options| options.replace = false).await;
    assert_eq!(
        (&applied[name].done, &applied[name].kept[..]),
        (&Done::Unchanged, &["data.b".to_owned()][..])
    );

    let dry = fixture.restore(|options| options.dry = true).await;
    assert!(matches!(dry[name].done, Done::Changed(..)) && fixture.get(name)["data"]["b"] == "2");
    fixture.restore(|_| {}).await;
    assert_eq!(fixture.get(name)["data"], json!({"a": "1"}));
    // The server's default is not a difference.
    assert_eq!(fixture.restore(|_| {}).await[name].done, Done::Unchanged);
    assert!(fixture.restore(|options| options.replace = false).await[name].kept.is_empty());
}

#[tokio::test]
async fn copy_leaves_the_other_cluster_alone() {
    let volume = |name: &str, mode: &str| {
        let spec = json!({"accessModes": [mode], "persistentVolumeReclaimPolicy": "Delete"});
        object("PersistentVolume", name, &spec)
    };
    let claim = |name: &str| object("PersistentVolumeClaim", name, &json!({"volumeName": name}));
    let scaler = "cluster-autoscaler";
    let fixture = Fixture::new(&[
        volume("disk", "ReadWriteOnce"),
        volume("share", "ReadWriteMany"),
        claim("disk"),
        claim("share"),
        object("ServiceCIDR", "more", &json!({"cidrs": ["10.97.0.0/16"]})),
        object("Service", scaler, &json!({"selector": {"app": scaler}})),
        object("Service", "web", &json!({"selector": {"app": "web"}, "clusterIP": "10.96.0.7"})),
        workload("Deployment", scaler, "cluster-autoscaler:1", &json!([])),
        workload("Deployment", "web", "web:1", &json!([])),
    ]);
    let done = fixture.restore(|options| options.is_foreign = true).await;
    let left_out = done.iter().filter(|(_, one)| !reason(one).is_empty());
    let left_out: Vec<_> = left_out.map(|(name, _)| name.as_str()).collect();
    let expected = [
        "_cluster/persistentvolumes/disk",
        "_cluster/servicecidrs.networking.k8s.io/more",
        "kube-system/deployments.apps/cluster-autoscaler",
        "kube-system/services/cluster-autoscaler",
    ];
    assert_eq!(left_out, expected);
    let share = fixture.get("_cluster/persistentvolumes/share");
    assert_eq!(share["spec"]["persistentVolumeReclaimPolicy"], json!("Retain"));
    let volume = |claim: &str| {
        let claim = fixture.get(&format!("kube-system/persistentvolumeclaims/{claim}"));
        claim["spec"].get("volumeName").cloned()
    };
    assert_eq!((volume("disk"), volume("share")), (None, Some(json!("share"))));
    assert!(fixture.get("kube-system/services/web")["spec"].get("clusterIP").is_none());

    let named = fixture.restore(|options| {
        options.is_foreign = true;
        options.is_named = &|name| name.ends_with("/cluster-autoscaler");
    });
    assert_eq!(reason(&named.await["kube-system/deployments.apps/cluster-autoscaler"]), "");
}

#[tokio::test]
async fn only_the_network_runs_among_placeholders() {
    let secret = |name: &str| json!([{"name": name, "secret": {"secretName": name}}]);
    let fixture = Fixture::new(&[
        workload("DaemonSet", "weave-net", "weaveworks/weave-kube:2", &secret("weave")),
        workload("Deployment", "hcloud", "hcloud-cloud-controller-manager:1", &secret("hcloud")),
        workload("Deployment", "own", "own:1", &secret("own")),
        object("Secret", "weave", &json!({})),
        object("Secret", "hcloud", &json!({})),
        object("Secret", "own", &json!({})),
    ]);
    // A pattern for everything in kube-system adds nothing.
    let done = fixture.restore(|options| {
        options.is_foreign = true;
        options.placeholder = Some("pause:3");
        options.is_real = &|name| name.starts_with("kube-system/");
    });
    let done = done.await;
    let image = |name: &str| {
        let object = fixture.get(&format!("kube-system/{name}"));
        text(&object, "/spec/template/spec/containers/0/image").to_owned()
    };
    assert_eq!(image("daemonsets.apps/weave-net"), "weaveworks/weave-kube:2");
    assert_eq!(image("deployments.apps/hcloud"), "pause:3");
    assert_eq!(image("deployments.apps/own"), "pause:3");
    let is_copied = |name: &str| reason(&done[&format!("kube-system/secrets/{name}")]).is_empty();
    assert_eq!(["weave", "hcloud", "own"].map(is_copied), [true, false, false]);
}

fn resource(api_version: &str, kind: &str) -> Resource {
    Resource {
        api_version: api_version.to_owned(),
        kind: kind.to_owned(),
        plural: kind.to_lowercase() + "s",
        namespaced: true,
        verbs: Vec::new(),
    }
}

#[test]
fn object_is_not_applied_when_its_version_is_gone() {
    let resources =
        [resource("networking.k8s.io/v1", "Ingress"), resource("apps/v1", "Deployment")];
    assert!(resource_of(&resources, "apps/v1", "Deployment").is_ok());
    let error = resource_of(&resources, "networking.k8s.io/v1beta1", "Ingress").expect_err("gone");
    assert!(error.to_string().contains("networking.k8s.io/v1 but no longer in"), "{error}");
    let error = resource_of(&resources, "extensions/v1beta1", "Ingress").expect_err("gone");
    assert!(error.to_string().contains("does not serve Ingress in"), "{error}");
}
