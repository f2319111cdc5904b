//! A client that creates and changes objects of several kinds all the time, and remembers which writes were acknowledged.

use std::collections::BTreeMap;
use std::sync::mpsc::{self, RecvTimeoutError, Sender};
use std::thread::{self, JoinHandle};
use std::time::Duration;

use serde_json::{Value as Json, json};

use super::lab::input;
use super::{KUBECTL, Lab};

const PAUSE: Duration = Duration::from_secs(2);
const KINDS: &str =
    "configmaps,secrets,serviceaccounts,services,deployments,cronjobs,roles,networkpolicies,pools";
/// Definition of the custom kind, with its first version.
const POOLS: &str = "{apiVersion: apiextensions.k8s.io/v1, kind: CustomResourceDefinition, metadata: {name: pools.lab.example},
  spec: {group: lab.example, scope: Namespaced, names: {plural: pools, kind: Pool}, versions: [{name: v1alpha1,
    served: true, storage: true, schema: {openAPIV3Schema: {type: object}}}]}}";

/// The number of the last acknowledged write, by `KIND/NAME`.
type Writes = BTreeMap<String, u64>;

pub(crate) struct Writer {
    is_running: Sender<()>,
    thread: JoinHandle<Writes>,
}

fn object(number: u64) -> Json {
    let pod = |policy: &str| {
        let containers = json!([{"name": "a", "image": "none"}]);
        json!({"metadata": {"labels": {"a": "b"}}, "spec": {"restartPolicy": policy, "containers": containers}})
    };
    let job = json!({"spec": {"template": pod("Never")}});
    let kinds = [
        ("v1", "ConfigMap", Json::Null),
        ("v1", "Secret", Json::Null),
        ("v1", "ServiceAccount", Json::Null),
        ("v1", "Service", json!({"type": "ExternalName", "externalName": "a.example"})),
        (
            "apps/v1",
            "Deployment",
            json!({"replicas": 0, "selector": {"matchLabels": {"a": "b"}}, "template": pod("Always")}),
        ),
        ("batch/v1", "CronJob", json!({"suspend": true, "schedule": "@daily", "jobTemplate": job})),
        ("rbac.authorization.k8s.io/v1", "Role", Json::Null),
        ("networking.k8s.io/v1", "NetworkPolicy", json!({"podSelector": {}})),
        ("lab.example/v1alpha1", "Pool", Json::Null),
    ];
    let (version, kind, spec) = &kinds[number as usize % kinds.len()];
    // Each object is created, and changed once.
    let name = format!("written-{}", number / (2 * kinds.len() as u64));
    let metadata =
        json!({"name": name, "namespace": "written", "labels": {"write": number.to_string()}});
    let mut object = json!({"apiVersion": version, "kind": kind, "metadata": metadata});
    if !spec.is_null() {
        object["spec"] = spec.clone();
    }
    object
}

fn key(object: &Json) -> String {
    format!("{}/{}", object["kind"], object["metadata"]["name"])
}

impl Writer {
    pub(crate) fn start(lab: &Lab) -> Self {
        lab.apply(&format!(
            "---\n{POOLS}\n---\n{{apiVersion: v1, kind: Namespace, metadata: {{name: written}}}}"
        ));
        let apply = "--request-timeout=10s apply --server-side --validate=false -f -";
        let mut ssh = lab.ssh_command("cp1", &format!("{KUBECTL} {apply}"));
        let (is_running, end) = mpsc::channel();
        let thread = thread::spawn(move || {
            let mut writes = Writes::new();
            for number in
                (0..).take_while(|_| end.recv_timeout(PAUSE) == Err(RecvTimeoutError::Timeout))
            {
                let object = object(number);
                let written = ssh.stdin(input(&object.to_string())).output();
                if written.is_ok_and(|output| output.status.success()) {
                    writes.insert(key(&object), number);
                }
            }
            writes
        });
        Self { is_running, thread }
    }

    /// Stops writing, and checks that each object has its last acknowledged write, or a later one.
    pub(crate) fn assert_nothing_is_lost(self, lab: &Lab) {
        drop(self.is_running);
        let writes = self.thread.join().expect("the writer has failed");
        let list: Json =
            serde_json::from_str(&lab.kubectl(&["-n", "written", "get", KINDS, "-o", "json"]))
                .expect("a list");
        let number = |object: &Json| {
            Some((key(object), object["metadata"]["labels"]["write"].as_str()?.parse().ok()?))
        };
        let found: Writes =
            list["items"].as_array().into_iter().flatten().filter_map(number).collect();
        let lost: Vec<_> =
            writes.iter().filter(|(key, number)| found.get(*key) < Some(number)).collect();
        println!("{} of {} objects lack an acknowledged write", lost.len(), writes.len());
        assert!(lost.is_empty(), "{lost:?} of {writes:?}");
        assert!(writes.len() >= KINDS.split(',').count(), "too few writes: {writes:?}");
    }
}
