//! Pods that would not come back after their eviction: the precheck's findings, and drains that keep them.

use serde_json::{Value as Json, json};

use crate::cluster::{App, Cluster, Hold, Kind, wait};
use crate::drains::{DRAIN, start_pod};
use crate::precheck::{findings, precheck};

const FINDING: &str = "pod-cannot-return";

/// Lets the namespace `default` refuse the pods that it has.
fn restrict(cluster: &Cluster) {
    let labels = json!({"pod-security.kubernetes.io/enforce": "restricted"});
    cluster.patch(Kind::NAMESPACE, "default", json!({"metadata": {"labels": labels}}));

    let mut pod = App::new("probe").template();
    (pod["apiVersion"], pod["kind"], pod["metadata"]["name"]) =
        (json!("v1"), json!("Pod"), json!("probe"));
    wait::until("the level", || cluster.dry_run(&pod).is_err());
}

/// Creates a workload with one pod, whose template `change` edits, and waits for that pod.
fn start(
    cluster: &Cluster,
    Kind(version, kind): Kind,
    name: &'static str,
    change: impl Fn(&mut Json),
) {
    let mut spec = json!({"template": App::new(name).template()});
    match kind {
        "Job" => spec["template"]["spec"]["restartPolicy"] = json!("Never"),
        _ => spec["selector"] = json!({"matchLabels": {"app": name}}),
    }
    change(&mut spec);
    cluster.apply(
        &json!({"apiVersion": version, "kind": kind, "metadata": {"name": name}, "spec": spec}),
    );
    cluster.wait_for_pods(name, 1);
}

#[test]
fn precheck_finds_refused_pods_of_each_kind_of_controller() {
    let cluster = Cluster::start();
    cluster.deploy(App::new("web"));
    start(&cluster, Kind("apps/v1", "StatefulSet"), "db", |_| {});
    start(&cluster, Kind::JOB, "import", |_| {});
    start_pod(&cluster, "own", json!([]));
    let uid = cluster.get(Kind::NAMESPACE, "default")["metadata"]["uid"].take();
    let owner = json!({"apiVersion": "v1", "kind": "Namespace", "name": "default", "uid": uid, "controller": true});
    cluster.patch(Kind::POD, "own", json!({"metadata": {"ownerReferences": [owner]}}));
    let precheck = precheck(&cluster).args("--format json");
    assert_eq!(findings(&precheck.run().json(), FINDING), []);

    restrict(&cluster);
    let output = precheck.code(2).run();

    let names = ["default/db", "default/default", "default/import", "default/web"];
    assert_eq!(findings(&output.json(), FINDING), names.map(|name| ("error", name)));
    output.assert_message("admission refuses it: violates PodSecurity");
}

#[test]
fn precheck_finds_missing_objects_and_keys() {
    let cluster = Cluster::start();
    cluster.apply_yaml(
        "{apiVersion: v1, kind: Secret, metadata: {name: login}, stringData: {user: a}}",
    );
    let with_key = |name, key: &str, optional: bool| {
        let source = json!({"secretKeyRef": {"name": "login", "key": key, "optional": optional}});
        start(&cluster, Kind::DEPLOYMENT, name, |spec| {
            spec["template"]["spec"]["containers"][0]["env"] =
                json!([{"name": "A", "valueFrom": source}]);
        });
    };
    with_key("complete", "user", false);
    with_key("optional", "password", true);
    with_key("lacking", "password", false);
    start(&cluster, Kind::DEPLOYMENT, "mounting", |spec| {
        spec["template"]["spec"]["volumes"] = json!([{"name": "a", "configMap": {"name": "gone"}}]);
        spec["template"]["spec"]["containers"][0]["volumeMounts"] =
            json!([{"name": "a", "mountPath": "/a"}]);
    });

    let output = precheck(&cluster).args("--format json").code(2).run();

    let expected = [("error", "default/lacking"), ("error", "default/mounting")];
    assert_eq!(findings(&output.json(), FINDING), expected);
    output.assert_message("Secret login has no key password");
    output.assert_message("ConfigMap gone does not exist");
}

#[test]
fn policy_for_people_does_not_hinder_a_controller() {
    let cluster = Cluster::start();
    cluster.deploy(App::new("web"));
    cluster.apply_yaml(
        "
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicy
metadata: {name: controllers}
spec:
  matchConstraints: {resourceRules: [{apiGroups: [''], apiVersions: [v1], operations: [CREATE], resources: [pods]}]}
  validations: [{expression: \"request.userInfo.username.startsWith('system:')\"}]
---
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicyBinding
metadata: {name: controllers}
spec: {policyName: controllers, validationActions: [Deny]}",
    );
    let pod = json!({"apiVersion": "v1", "kind": "Pod", "metadata": {"name": "probe"},
        "spec": App::new("probe").template()["spec"]});
    wait::until("the policy", || cluster.dry_run(&pod).is_err());

    let report = precheck(&cluster).args("--format json").run().json();

    assert_eq!(findings(&report, FINDING), []);
}

#[test]
fn workload_with_a_pod_on_another_node_is_only_a_warning() {
    let cluster = Cluster::start();
    start(&cluster, Kind::DEPLOYMENT, "web", |_| {});
    cluster.cordon("w1");
    cluster.patch(Kind::DEPLOYMENT, "web", json!({"spec": {"replicas": 2}}));
    cluster.wait_for_pods("web", 2);
    cluster.patch(Kind::NODE, "w1", json!({"spec": {"unschedulable": null}}));
    restrict(&cluster);

    let output = cluster.user().maintenance("- ping:").args("-l w1").run();

    output.assert_message("warning pod-cannot-return default/web");
    assert_eq!(cluster.pod("web").node, "w2");
}

#[test]
fn drain_keeps_the_last_pod_that_admission_would_refuse() {
    let cluster = Cluster::start();
    start(&cluster, Kind("apps/v1", "StatefulSet"), "db", |_| {});
    restrict(&cluster);
    let nodes = cluster.history(Kind::NODE);

    let output = cluster.play("w1", DRAIN).code(2).run();

    output.assert_message(
        "default/db-0 is the last working pod of default/db, and would not come back",
    );
    output.assert_message("add pod-cannot-return:default/db to precheck_ignore");
    assert!(cluster.pod("db").is_available());
    assert_eq!(nodes.cordons(), [""; 0]);
}

#[test]
fn ignored_finding_accepts_the_outage_and_nothing_waits_for_it() {
    let cluster = Cluster::start();
    cluster.deploy(App::new("web").with_service());
    restrict(&cluster);
    let maintenance = cluster.user().maintenance("- ping:");
    maintenance.code(2).run().assert_message("pod-cannot-return: default/web");

    let ignored = json!({"precheck_ignore": ["pod-cannot-return:default/web"]});
    let output = maintenance.arg("-e").arg(ignored.to_string()).run();

    output.assert_message("default/web will be down: its pods cannot be created again");
    output.assert_message("unhealthy default/deployments.apps/web: 0 of 1 pods are ready");
    cluster.assert_restored();
}

#[test]
fn drain_keeps_the_pod_whose_replacement_cannot_pull_its_image() {
    let cluster = Cluster::start();
    cluster.deploy(App::new("cache").with_service());
    cluster.hold_on("w2", "cache", Hold::WithoutImage);
    let pod = cluster.pod("cache");

    let output = cluster.play("w1", DRAIN).code(2).run();

    output
        .assert_message("its replacement does not start (ImagePullBackOff with app:1: not found)");
    cluster.wait_for_pods("cache", 1);
    assert_eq!(cluster.pod("cache").uid, pod.uid);
    cluster.assert_restored();

    let rollback = DRAIN.replace("state: drained", "state: drained, rollback: true");
    cluster
        .play("w1", &rollback)
        .arg("-v")
        .run()
        .assert_message("whose replacement does not start");
}

#[test]
fn pod_is_evicted_when_its_replacement_runs_and_waits() {
    let cluster = Cluster::start();
    cluster.deploy(App::new("leader").with_service());
    cluster.hold_on("w2", "leader", Hold::Unready);

    let tasks = DRAIN.replace("state: drained", "state: drained, replacement_timeout: 20");
    let output = cluster.play("w1", &tasks).arg("-v").run();

    output.assert_message("whose replacement is not ready after 20 seconds");
}

#[test]
fn plan_and_drain_tell_what_happens_to_each_pod() {
    let cluster = Cluster::start();
    cluster.deploy(App::new("api").with_service());
    start(&cluster, Kind::JOB, "export", |spec| spec["backoffLimit"] = json!(0));
    start_pod(&cluster, "bare", json!([]));
    cluster.limit_pods("default", 3);

    let output = precheck(&cluster).args("--format json -e drain_force=true").run();

    let report = output.json();
    assert_eq!(findings(&report, "job-ended"), [("warning", "default/export")]);
    assert_eq!(report["forecast"]["awaited_jobs"], json!(["default/export"]));
    let outage =
        "default/api will be down: one replica, whose quota has no room for an additional pod";
    let of_api = "The API will be unavailable while its only server restarts";
    assert_eq!(report["forecast"]["outages"], json!([of_api, outage]));
    let steps = report["steps"].as_array().into_iter().flatten();
    let moving: Vec<_> =
        steps.filter_map(|step| step["nodes"][0]["pods"].as_array()).flatten().collect();
    assert_eq!(moving, [&json!(format!("default/{}", cluster.pod("api").name))]);

    let waiting =
        json!({"drain_force": true, "drain_wait_for": [{"labels": {"job-name": "export"}}]});
    let report = precheck(&cluster).args("--format json -e").arg(waiting.to_string()).run().json();
    assert_eq!(findings(&report, "job-ended"), []);

    // Nothing waits for the Job that has failed.
    let maintenance = cluster.user().maintenance("- ping:").args("-e drain_force=true");
    let output = maintenance.args("--ignore job-ended:default/export").run();
    output.assert_message("Accepted loss for default/export: the Job has no retry left");
    output.assert_message("Accepted loss for default/bare: on node w1");
    output.assert_message("w1 is drained: 2 pods moved, 1 deleted");
}

#[test]
fn drain_names_the_pod_that_returns_to_its_node() {
    let cluster = Cluster::start();
    start(&cluster, Kind::DEPLOYMENT, "pinned", |spec| {
        spec["template"]["spec"]["nodeName"] = json!("w1");
    });
    cluster.hold("pinned", Hold::Terminating);

    let mut run = cluster.user().maintenance("- ping:").args("-l w1").start();
    run.wait_until("the new pod", || cluster.pods("pinned").len() == 2);
    cluster.release("pinned");

    let output = run.exits_with(0);
    output.assert_message(&format!(
        "default/{} has returned to the node",
        cluster.pod("pinned").name
    ));
}
