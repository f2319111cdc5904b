//! The order of evictions, and the things that a drain waits for.

use serde_json::{Value as Json, json};

use crate::cluster::{App, Cluster, Hold, Kind, number};
use crate::support::versions::new;

#[test]
fn drain_evicts_concurrently_and_waits_for_terminating_pods() {
    let cluster = Cluster::start();
    cluster.deploy(App::new("web").replicas(4));
    cluster.hold("web", Hold::Terminating);

    let tasks = "
        - kubectl_drain: {state: drained}
        - k8s_info: {kind: Pod, field_selectors: [spec.nodeName=w1]}
          register: pods
          failed_when: pods.resources | length > 0
        - kubectl_drain: {state: restored}";
    let mut run = cluster.play("w1", tasks).arg("-v").start();
    run.wait_until("four evictions", || cluster.terminating("web") == 4);
    run.wait_for_message("4 pods remaining on node w1");
    assert_eq!(cluster.cordoned(), ["w1"]);

    cluster.release("web");
    run.exits_with(0);
    cluster.assert_restored();
}

#[test]
fn drain_ignores_replacement_with_same_name() {
    let cluster = Cluster::start();
    // The replacement tolerates the cordon, so it appears on the drained node.
    let mut template = App::new("db").pinned_to("w1").template();
    template["spec"]["tolerations"] = json!([{"operator": "Exists"}]);
    cluster.apply(&json!({
        "apiVersion": "apps/v1", "kind": "StatefulSet", "metadata": {"name": "db"},
        "spec": {"serviceName": "db", "selector": {"matchLabels": {"app": "db"}}, "template": template},
    }));
    cluster.wait_for_pods("db", 1);
    // This app keeps the drain running until the replacement is there.
    cluster.deploy(App::new("slow"));
    cluster.hold("slow", Hold::Terminating);
    let first = cluster.pod("db");

    let mut run = cluster.play("w1", DRAIN).start();
    run.wait_until("the replacement", || {
        cluster.pods("db").iter().any(|pod| pod.uid != first.uid && pod.is_available())
    });
    let replacement = cluster.pod("db");
    cluster.release("slow");

    run.exits_with(0);
    assert_eq!((&replacement.name, &replacement.node), (&first.name, &first.node));
    assert_eq!(cluster.pod("db").uid, replacement.uid);
    cluster.assert_restored();
}

#[test]
fn drain_waits_for_jobs_then_evicts_groups_in_order() {
    let cluster = Cluster::start();
    for name in ["job", "web", "db"] {
        start_pod(&cluster, name, json!([]));
    }
    cluster.patch(Kind::POD, "web", json!({"metadata": {"finalizers": ["example.com/keep"]}}));
    let terminating =
        || ["job", "web", "db"].map(|app| usize::from(cluster.pod(app).is_terminating));

    let tasks = "
        - kubectl_drain:
            state: drained
            force: true
            wait_for: [{labels: {app: job}}]
            order: [{labels: {app: web}}]
        - kubectl_drain: {state: restored}";
    let mut run = cluster.play("w1", tasks).start();
    run.wait_for_message("default/job has to finish first");
    assert_eq!(terminating(), [0, 0, 0]);

    cluster.hold("job", Hold::Finished);
    run.wait_for_message("it has finalizers");
    assert_eq!(terminating(), [0, 1, 0]);

    cluster.patch(Kind::POD, "web", json!({"metadata": {"finalizers": null}}));
    run.exits_with(0);
    assert_eq!(["job", "web", "db"].map(|app| cluster.pods(app).len()), [1, 0, 0]);
    cluster.assert_restored();
}

#[test]
fn drain_warns_when_volume_stays_attached() {
    let cluster = Cluster::start();
    start_pod_with_volume(&cluster);

    // Nothing detaches the volume, however long the drain waits.
    let tasks = "- kubectl_drain: {state: drained, force: true, volume_timeout: 1}";
    let output = cluster.play("w1", tasks).run();

    output.assert_message("volume disk of claim default/data is still attached");
}

#[test]
fn drain_ends_when_volume_is_detached() {
    let cluster = Cluster::start();
    start_pod_with_volume(&cluster);

    let tasks = "
        - kubectl_drain: {state: drained, force: true, volume_timeout: 3600}
        - k8s_info: {api_version: storage.k8s.io/v1, kind: VolumeAttachment}
          register: attachments
          failed_when: attachments.resources | length > 0
        - kubectl_drain: {state: restored}";
    let mut run = cluster.play("w1", tasks).start();
    run.wait_until("the eviction", || cluster.pods("db").is_empty());
    assert_eq!(cluster.cordoned(), ["w1"]);

    cluster.delete(Kind("storage.k8s.io/v1", "VolumeAttachment"), "disk");
    run.exits_with(0).assert_no_message("still attached");
    cluster.assert_restored();
}

#[test]
fn taints_of_waiting_nodes_end_with_a_successful_run() {
    let cluster = Cluster::start();

    let tasks = "
        - {awaiting_nodes: {version: 1.99.0}, register: first}
        - {awaiting_nodes: {version: 1.99.0}, register: second}
        - {k8s_info: {kind: Node, name: '{{ inventory_hostname }}'}, register: node}
        - assert:
            that:
              - first is changed and second is not changed
              - node | string is search('PreferNoSchedule')";
    cluster.play("kube_node", tasks).run().assert_no_message("WARNING");

    for node in cluster.list(Kind::NODE) {
        let marks = format!("{} {}", node["spec"], node["metadata"]["labels"]);
        assert!(!marks.contains("awaits-upgrade"), "{marks}");
    }
}

/// Tasks that drain a node, and make it schedulable again.
pub(crate) const DRAIN: &str = "
    - kubectl_drain: {state: drained}
    - kubectl_drain: {state: uncordoned}";

/// A volume that is attached to w1 until the test, in place of a storage driver, deletes the attachment.
const VOLUME: &str = "
apiVersion: v1
kind: PersistentVolume
metadata: {name: disk}
spec: {capacity: {storage: 1Mi}, accessModes: [ReadWriteOnce], hostPath: {path: /data}}
---
apiVersion: v1
kind: PersistentVolumeClaim
metadata: {name: data}
spec: {accessModes: [ReadWriteOnce], resources: {requests: {storage: 1Mi}}, volumeName: disk}
---
apiVersion: storage.k8s.io/v1
kind: VolumeAttachment
metadata: {name: disk}
spec: {attacher: example.com, nodeName: w1, source: {persistentVolumeName: disk}}
";

/// Starts a pod without a controller on w1.
pub(crate) fn start_pod(cluster: &Cluster, name: &str, volumes: Json) {
    cluster.apply(&json!({
        "apiVersion": "v1", "kind": "Pod",
        "metadata": {"name": name, "labels": {"app": name}},
        "spec": {
            "nodeName": "w1", "restartPolicy": "Never", "volumes": volumes,
            "containers": [{"name": "main", "image": "app:1"}],
        },
    }));
    cluster.wait_for_pods(name, 1);
}

fn start_pod_with_volume(cluster: &Cluster) {
    cluster.apply_yaml(VOLUME);
    let volumes = json!([{"name": "data", "persistentVolumeClaim": {"claimName": "data"}}]);
    start_pod(cluster, "db", volumes);
}

/// The default of a limit is extended while the cluster makes progress; a limit of the user is not.
#[test]
fn limits_of_an_upgrade_are_fixed_only_if_the_user_sets_them() {
    let cluster = Cluster::start();
    let hosts = cluster.hosts();
    let limits = "['drain_timeout', 'guard_timeout', 'ready_timeout']";
    let hook = format!(
        "- debug:\n    msg: \"extended: {{{{ {limits} | select('in', kup_play_defaults) | join(' ') }}}}.\""
    );
    let user = hosts.user(&cluster).hook("before_node", &hook);

    let upgrade = user.args("upgrade --yes -v -e guard_timeout=300 --to").arg(number(new()));
    let output = upgrade.using_hooks().run();

    output.assert_message("extended: drain_timeout ready_timeout.");
}

#[test]
fn batch_that_exceeds_the_default_forks_is_drained_at_once() {
    let workers: Vec<_> = (1..=7).map(|number| format!("w{number}")).collect();
    let cluster = Cluster::with_workers(&workers);
    let hosts = cluster.hosts();
    cluster.hold("slow", Hold::Terminating);
    for node in &workers {
        cluster.apply(&json!({
            "apiVersion": "v1", "kind": "Pod", "metadata": {"name": node, "labels": {"app": "slow"}},
            "spec": {"nodeName": node, "containers": [{"name": "main", "image": "app:1"}]},
        }));
    }
    cluster.wait_for_pods("slow", workers.len());

    let upgrade =
        hosts.user(&cluster).args("upgrade --yes -e drain_force=true -e worker_serial=100%");
    let mut run = upgrade.arg("--to").arg(number(new())).start();
    run.wait_until("seven evictions", || cluster.terminating("slow") == workers.len());

    cluster.release("slow");
    run.exits_with(0);
}
