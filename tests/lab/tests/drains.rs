//! Moves of pods, and the time for which nodes are out of service. Needs root and `tests/lab/lab build`.

use serde_json::{Value as Json, json};

use crate::support::lab::{Lab, recap};
use crate::support::versions::{minor, new, number, old, package};

/// A volume that is attached to w1 until the test, in place of a storage driver, deletes the attachment.
const VOLUME: &str = "
apiVersion: v1
kind: PersistentVolume
metadata: {name: disk}
spec: {capacity: {storage: 1Mi}, accessModes: [ReadWriteOnce], hostPath: {path: /tmp}}
---
apiVersion: v1
kind: PersistentVolumeClaim
metadata: {name: data}
spec: {accessModes: [ReadWriteOnce], resources: {requests: {storage: 1Mi}}}
---
apiVersion: storage.k8s.io/v1
kind: VolumeAttachment
metadata: {name: disk}
spec: {attacher: lab.example.com, nodeName: w1, source: {persistentVolumeName: disk}}
";

/// Returns a pod on w1 that ends when the volume has a file of its name.
fn pod(name: &str) -> String {
    let script = format!("until [ -e /data/{name}.done ]; do sleep 0.2; done");
    let pod = json!({
        "apiVersion": "v1", "kind": "Pod",
        "metadata": {"name": name, "labels": {"part": name}},
        "spec": {
            "nodeName": "w1", "restartPolicy": "Never", "terminationGracePeriodSeconds": 1,
            "volumes": [{"name": "data", "persistentVolumeClaim": {"claimName": "data"}}],
            "containers": [{
                "name": "main", "image": "docker.io/library/app:1", "command": ["sh", "-c", script],
                "volumeMounts": [{"name": "data", "mountPath": "/data"}],
            }],
        },
    });
    pod.to_string()
}

#[test]
fn drain_waits_for_jobs_then_groups_then_volumes() {
    let lab = Lab::new("workers", 1, 2);
    lab.apply(VOLUME);
    lab.wait_until("the claim", |lab| lab.kubectl(&["get", "pvc", "data"]).contains("Bound"));
    lab.apply(&["job", "web", "db"].map(pod).join("\n"));
    lab.kubectl(&["wait", "--for=condition=Ready", "pod", "job", "web", "db", "--timeout=180s"]);
    let finalizers = |names: Json| {
        let patch = json!({"metadata": {"finalizers": names}}).to_string();
        lab.kubectl(&["patch", "pod", "web", "--type=merge", "-p", &patch]);
    };
    finalizers(json!(["example.com/keep"]));
    let evicted = || {
        let path = "jsonpath={.items[?(@.metadata.deletionTimestamp)].metadata.name}";
        lab.kubectl(&["get", "pods", "-l", "part", "-o", path])
    };
    let user = Lab::user().playbook(
        "- hosts: w1\n  gather_facts: false\n  tasks:\n    \
         - kubectl_drain: {state: drained, force: true, timeout: 300, volume_timeout: 1,\n        \
         wait_for: [{labels: {part: job}}], order: [{labels: {part: web}}]}\n    \
         - kubectl_drain: {state: restored}\n",
    );
    let mut run = lab.play(&user).start();
    run.wait_for("default/job has to finish first");
    assert_eq!(evicted(), "");
    lab.ssh("w1", "touch /tmp/job.done");
    run.wait_for("it has finalizers");
    assert_eq!(evicted(), "web");
    assert!(lab.pods("w1").contains("pod/db"));
    finalizers(Json::Null);
    let drained = run.end();
    assert!(drained.is_success(), "{drained}");
    assert!(drained.contains("volume disk of claim default/data is still attached"), "{drained}");
    assert_eq!(lab.kubectl(&["get", "pods", "-l", "part", "-o", "name"]), "pod/job\n");

    // The drain ends with the attachment.
    let user = Lab::user().playbook(
        "- hosts: w1\n  gather_facts: false\n  tasks:\n    \
         - kubectl_drain: {state: drained, force: true, volume_timeout: 300}\n    \
         - kubectl_drain: {state: restored}\n",
    );
    let mut run = lab.play(&user).start();
    run.wait_until("the eviction", || !lab.pods("w1").contains("pod/job"));
    assert!(lab.is_cordoned("w1"));
    lab.kubectl(&["delete", "volumeattachment/disk", "pvc/data", "pv/disk"]);
    let drained = run.end();
    assert!(drained.is_success() && !drained.contains("still attached"), "{drained}");
    lab.ssh("w1", "rm /tmp/job.done");
    lab.release();
}

#[test]
fn taints_of_waiting_nodes_end_with_a_successful_run() {
    let lab = Lab::new("workers", 1, 2);
    let user = Lab::user().playbook(
        "- hosts: kube_node\n  gather_facts: false\n  tasks:\n    \
         - {awaiting_nodes: {version: 1.99.0}, register: first}\n    \
         - {awaiting_nodes: {version: 1.99.0}, register: second}\n    \
         - k8s_info: {kind: Node, name: '{{ inventory_hostname }}'}\n      register: node\n    \
         - assert: {that: [first is changed, second is not changed, \"'PreferNoSchedule' in node | string\"]}\n",
    );
    let run = lab.play(&user).run();
    assert!(!run.contains("WARNING"), "{run}");
    let nodes = lab.kubectl(&["get", "nodes", "-o", "jsonpath={..spec}{..labels}"]);
    assert!(!nodes.contains("awaits-upgrade"), "{nodes}");
    lab.release();
}

#[test]
#[ignore = "takes long: make chaos"]
fn prepared_package_is_installed_without_apt_unless_packages_have_changed() {
    let lab = Lab::new("workers", 1, 2);
    let user = Lab::user().playbook(
        "- hosts: w1\n  gather_facts: false\n  tasks:\n    \
         - kube_packages: {packages: [kubectl], version: '{{ to }}', state: '{{ state }}', \
         allow_downgrade: true}\n",
    );
    let changes = |version: &str, state: &str| {
        let run =
            lab.play(&user).args(&format!("-e to={} -e state={state}", package(version))).run();
        recap(&run)["w1"]["changed"] == 1
    };
    let switch = |from: &str, to: &str| {
        let (from, to, list) = (minor(from), minor(to), "/etc/apt/sources.list.d/kubernetes.list");
        lab.ssh("w1", &format!("sed -i s/{from}/{to}/ {list} && apt-get -qq update"));
    };
    let installed =
        || lab.ssh("w1", "dpkg -V kubectl; dpkg-query -Wf '${db:Status-Abbrev}${Version}' kubectl");
    let files = || lab.ssh("w1", "find /var/cache/apt -name '*kup-play*'").lines().count();
    let history = || lab.ssh("w1", "cat /var/log/apt/history.log");
    let before = history();

    switch(old(), new());
    // As after an interrupted preparation.
    lab.ssh("w1", "mkdir -p /var/cache/apt/kup-play-prepare/tree/DEBIAN");
    assert!(changes(new(), "prepared") && !changes(new(), "prepared"));
    assert_eq!((installed(), files()), (format!("hi {}", package(old())), 1));
    assert!(changes(new(), "installed") && !changes(new(), "prepared"));
    assert_eq!((installed(), files()), (format!("hi {}", package(new())), 0));
    assert_eq!(history(), before);

    switch(new(), old());
    assert!(changes(old(), "prepared"));
    lab.ssh("w1", "apt-mark unhold kubeadm && apt-mark hold kubeadm");
    assert!(changes(old(), "installed"));
    assert_eq!((installed(), files()), (format!("hi {}", package(old())), 0));
    assert_ne!(history(), before);
    lab.release();
}

/// The pods of the first worker find no upgraded node, and always move twice.
#[test]
#[ignore = "takes long: make chaos"]
fn only_pods_of_the_emptiest_worker_move_twice() {
    let lab = Lab::new("five", 1, 5);
    let scale = |replicas: u32| {
        lab.kubectl(&["scale", "deployment/app", &format!("--replicas={replicas}")]);
        lab.kubectl(&["rollout", "status", "deployment/app", "--timeout=300s"]);
    };
    // Each worker has room for all pods.
    let app = include_str!("../app.yaml").replace("cpu: 100m", "cpu: 10m");
    let app = app.lines().filter(|line| !line.contains("node-role"));
    lab.apply(&app.collect::<Vec<_>>().join("\n"));
    // One pod on each worker, and many more on all but w3.
    scale(5);
    lab.kubectl(&["cordon", "w3"]);
    scale(40);
    lab.kubectl(&["uncordon", "w3"]);
    let first = lab.pods("w3").matches("pod/app-").count();
    assert!((1..=2).contains(&first), "{}", lab.pods("w3"));

    let user = Lab::user();
    let upgraded = lab.play(&user.args("upgrade --yes --to").arg(number(new()))).run();
    println!("{upgraded}");
    let report = user.args("report --format json").run().stdout;
    let report: Json = serde_json::from_str(&report).expect("a report");
    let nodes = report["nodes"].as_array().expect("nodes").iter();
    let evictions: usize =
        nodes.map(|node| node["evicted"].to_string().matches("default/app-").count()).sum();
    assert_eq!(evictions, 40 + first, "{report}");
    assert_eq!(lab.kubectl(&["get", "nodes", "-o", "yaml"]).matches("PreferNoSchedule").count(), 0);
}
