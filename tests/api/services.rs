//! Services keep a ready pod while nodes are drained, and the run tells if they have not.

use jiff::Timestamp;
use serde_json::{Value as Json, json};

use crate::cluster::{App, Breakpoint, Cluster, Hold, Kind, Pod, wait};
use crate::drains::DRAIN;
use crate::support::journal::records;
use crate::support::run::Run;
use crate::support::test::Test;

/// Label of a pod that a drain has released from its ReplicaSet.
const RELEASED: &str = "pod-template-hash.kup-play.dev/released";

/// An autoscaler, which would undo a change of the Deployment's replicas.
const AUTOSCALER: &str = "
apiVersion: autoscaling/v1
kind: HorizontalPodAutoscaler
metadata: {name: single}
spec: {maxReplicas: 2, scaleTargetRef: {apiVersion: apps/v1, kind: Deployment, name: single}}
";

/// A webhook for changes of pods, whose Service does not exist.
const ABSENT_WEBHOOK: &str = "
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingWebhookConfiguration
metadata: {name: policy}
webhooks:
  - name: policy.example.com
    clientConfig: {service: {namespace: default, name: policy}}
    rules: [{apiGroups: [''], apiVersions: [v1], operations: [UPDATE], resources: [pods]}]
    admissionReviewVersions: [v1]
    sideEffects: None
";

#[test]
fn last_pod_of_a_service_is_evicted_when_another_is_ready() {
    let cluster = Cluster::start();
    cluster.deploy(App::new("pair").with_service().replicas(2));
    cluster.deploy(App::new("single").with_service().min_available(1));
    cluster.deploy(App::new("number").with_service().max_unavailable(0));
    cluster.deploy(App::new("share").with_service().max_unavailable("0%"));
    cluster.apply_yaml(AUTOSCALER);
    let apps = ["pair", "single", "number", "share"];
    apps.iter().for_each(|app| cluster.hold_on("w2", app, Hold::Unready));
    // Until its replacement exists, only the terminating pod shows that one is coming.
    cluster.hold("pair", Hold::Terminating);
    let generations =
        || apps.map(|app| cluster.get(Kind::DEPLOYMENT, app)["metadata"]["generation"].take());
    let before = generations();
    let history = cluster.history(Kind::POD);

    let user = cluster.user();
    let mut run = user.maintenance("- ping:").args("-v -l w1").start();
    run.wait_for_message("is the last ready pod of Service default/pair, and waits for another");
    run.wait_until("the replacements", || {
        apps.iter().all(|app| cluster.pods(app).iter().any(|pod| pod.node == "w2"))
    });
    apps.iter().for_each(|app| cluster.release(app));

    let output = run.exits_with(0);
    output.assert_message("A replacement starts before the eviction of default/number-");
    assert_eq!(history.fewest_available(apps), [1; 4], "{output}");
    assert_eq!(generations(), before, "a Deployment has changed");
    let report = report(&user);
    assert_eq!(report["nodes"][0]["replaced"].as_array().map(Vec::len), Some(3), "{report}");
}

#[test]
fn replacement_waits_for_a_node_whose_agent_is_starting() {
    let cluster = Cluster::start();
    cluster.deploy(App::new("single").with_service());
    let history = cluster.history(Kind::POD);
    let taint = |taints: Json| cluster.patch(Kind::NODE, "w2", json!({"spec": {"taints": taints}}));
    let user = cluster.user().with_hooks();
    let planned = Breakpoint::new(&user);

    let mut run = user
        .hook("before_node", &planned.task())
        .maintenance("- ping:")
        .args("-l w1")
        .using_hooks()
        .start();
    planned.wait(&mut run);
    taint(json!([{"key": "node.cilium.io/agent-not-ready", "effect": "NoSchedule"}]));
    planned.release();
    run.wait_until("the replacement", || cluster.pods("single").len() == 2);
    // Longer than a drain waits for a pod that finds no node.
    std::thread::sleep(std::time::Duration::from_secs(6));
    taint(json!([]));

    let output = run.exits_with(0);
    assert_eq!(history.fewest_available(["single"]), [1], "{output}");
}

#[test]
fn outage_is_predicted_and_reported_when_no_other_node_fits() {
    let cluster = Cluster::start();
    cluster.deploy(App::new("pinned").with_service().pinned_to("w1"));
    let user = cluster.user();
    let drained = Breakpoint::new(&user);

    let mut run = user.maintenance(&drained.task()).args("-l w1").start();
    drained.wait(&mut run);
    run.wait_until("the outage in the journal", || {
        records(&user.journal())
            .iter()
            .any(|record| record.to_string().contains(r#""observed":"down""#))
    });
    drained.release();

    let output = run.exits_with(0);
    for message in [
        "default/pinned will be down: one replica, without another node that can run it",
        "was the last ready pod of Service default/pinned, whose replacement finds no node",
        "Services default/pinned had no ready pod for ",
        ", during w1",
    ] {
        output.assert_message(message);
    }
    let report = report(&user);
    let outage = &report["services"]["outages"][0];
    assert_eq!(outage["service"], "default/pinned", "{report}");
    assert!(outage["seconds"].as_f64() > Some(0.0), "{report}");
}

#[test]
fn released_pod_is_restored_when_drain_is_interrupted() {
    let cluster = Cluster::start();
    let (run, pod) = start_until_release(&cluster, &cluster.user());
    let owners = &pod.object["metadata"]["ownerReferences"];
    assert_eq!(owner_kinds(&pod), ["Deployment"]);
    assert!(owners[0]["controller"].is_null(), "{owners}");

    run.signal("INT");
    run.exits_with(99);

    assert_pod_restored(&cluster, &pod);
}

#[test]
fn released_pod_is_restored_by_next_run_after_kill() {
    let cluster = Cluster::start();
    let user = cluster.user();
    let (mut run, pod) = start_until_release(&cluster, &user);

    run.kill();
    user.tasks("w1", "- lock_cluster:").run();

    assert_pod_restored(&cluster, &pod);
}

#[test]
fn pod_that_an_earlier_release_has_released_is_restored() {
    let cluster = Cluster::start();
    let user = cluster.user();
    let (mut run, pod) = start_until_release(&cluster, &user);
    run.kill();
    let hash = cluster.get(Kind::POD, &pod.name)["metadata"]["labels"][RELEASED].take();
    let labels = json!({RELEASED: null, "kup-play.dev/released": hash});
    cluster.patch(Kind::POD, &pod.name, json!({"metadata": {"labels": labels}}));

    user.tasks("w1", "- lock_cluster:").run();

    assert_pod_restored(&cluster, &pod);
    assert_eq!(cluster.get(Kind::POD, &pod.name)["metadata"]["labels"]["pod-template-hash"], hash);
}

#[test]
fn drain_continues_when_quota_forbids_the_replacement() {
    let cluster = Cluster::start();
    cluster.deploy(App::new("web").with_service());
    cluster.limit_pods("default", 1);

    let output = cluster.play("w1", DRAIN).arg("-v").run();

    output.assert_message("whose replacement cannot be created (");
    output.assert_message("exceeded quota");
    cluster.assert_restored();
}

#[test]
fn eviction_waits_for_min_ready_seconds_of_the_replacement() {
    let cluster = Cluster::start();
    cluster.deploy(App::new("web").with_service());
    cluster.patch(Kind::DEPLOYMENT, "web", json!({"spec": {"minReadySeconds": 12}}));
    cluster.wait_for(Kind::DEPLOYMENT, "web", |app| app["status"]["observedGeneration"] == 2);

    cluster.play("w1", DRAIN).run();

    let conditions = cluster.pod("web").object["status"]["conditions"].take();
    let ready = conditions.as_array().into_iter().flatten().find(|one| one["type"] == "Ready");
    let since = ready.and_then(|ready| ready["lastTransitionTime"].as_str()?.parse().ok());
    assert!(Timestamp::now().duration_since(since.expect("a time")).as_secs() >= 12);
}

#[test]
fn drain_outlasts_a_webhook_that_does_not_answer() {
    let cluster = Cluster::start();
    cluster.deploy(App::new("web").with_service());
    cluster.apply_yaml(ABSENT_WEBHOOK);
    let pod = cluster.pod("web").object;
    let touched = json!({"apiVersion": "v1", "kind": "Pod",
        "metadata": {"name": pod["metadata"]["name"], "annotations": {"at": ""}}});
    wait::until("the webhook", || cluster.try_apply(&touched).is_err());

    let tasks = DRAIN.replace("state: drained", "state: drained, replacement_timeout: 3");
    let output = cluster.play("w1", &tasks).arg("-v").run();

    output.assert_message("which cannot be released from its ReplicaSet");
    output.assert_message("failed calling webhook");
    cluster.assert_restored();
}

fn report(user: &Test) -> Json {
    user.args("report --format json").run().json()
}

/// Starts a drain that waits for a replacement which does not become ready. Returns the released pod.
fn start_until_release(cluster: &Cluster, user: &Test) -> (Run, Pod) {
    cluster.deploy(App::new("web").with_service());
    cluster.hold_on("w2", "web", Hold::Unready);

    let mut run = user.tasks("w1", DRAIN).start();
    run.wait_until("the replacement", || cluster.pods("web").iter().any(|pod| pod.node == "w2"));
    let pod = cluster.pods("web").into_iter().find(is_released).expect("a released pod");
    assert_eq!(pod.node, "w1");
    (run, pod)
}

#[track_caller]
fn assert_pod_restored(cluster: &Cluster, released: &Pod) {
    // At once: a drain would refuse a pod that waits for its adoption.
    let pods = cluster.pods("web");
    let pod = pods.iter().find(|pod| pod.uid == released.uid).expect("the pod was deleted");
    assert!(!is_released(pod), "{pod:#?}");
    assert!(pod.object["metadata"]["labels"]["pod-template-hash"].is_string(), "{pod:#?}");
    assert_eq!(owner_kinds(pod), ["ReplicaSet"]);
    cluster.assert_restored();

    wait::until("the deletion of the replacement", || cluster.pods("web").len() == 1);
    assert_eq!(cluster.pod("web").uid, released.uid);
}

fn is_released(pod: &Pod) -> bool {
    pod.object["metadata"]["labels"][RELEASED].is_string()
}

fn owner_kinds(pod: &Pod) -> Vec<&str> {
    let owners = pod.object["metadata"]["ownerReferences"].as_array().into_iter().flatten();
    owners.filter_map(|owner| owner["kind"].as_str()).collect()
}
