//! The comparison of health: numbers of pods, and what nothing waits for.

use serde_json::json;

use crate::cluster::{App, Breakpoint, Cluster, Hold, Kind};
use crate::generated::blueprint::{Blueprint, Controller, Trait, Workload};
use crate::generated::objects::MONITORED;
use crate::support::run::Output;

/// Compares the health after a change with that before it.
fn compare(cluster: &Cluster, code: i32, change: impl Fn()) -> Output {
    let user = cluster.user();
    let measured = Breakpoint::new(&user);
    let tasks = format!(
        "- {{k8s_health: {{}}, register: before}}\n{}- k8s_health: {{before: '{{{{ before }}}}'}}\n",
        measured.task()
    );

    let mut run = user.tasks("cp1", &tasks).start();
    measured.wait(&mut run);
    change();
    measured.release();
    run.exits_with(code)
}

#[test]
fn daemon_set_with_an_unready_pod_must_not_lose_another() {
    let cluster = Cluster::start();
    cluster.deploy_daemon_set("cni");
    let fail_on = |node, ready| {
        cluster.hold_on(node, "cni", Hold::Unready);
        cluster.wait_for_daemons("cni", ready);
    };
    fail_on("w1", 2);

    compare(&cluster, 0, || {});
    compare(&cluster, 2, || fail_on("w2", 1)).assert_message("cni: 1 of 3 pods are ready");
}

#[test]
fn pods_on_a_dead_node_do_not_count() {
    let cluster = Cluster::start();
    cluster.deploy_daemon_set("cni");

    compare(&cluster, 0, || {
        let conditions = json!([{"type": "Ready", "status": "False"}]);
        cluster.hold_on("w2", "cni", Hold::Unready);
        cluster.patch_status(Kind::NODE, "w2", json!({"conditions": conditions}));
        cluster.wait_for_daemons("cni", 2);
    });
}

#[test]
fn workload_that_kept_crashing_may_fail_with_its_service() {
    let cluster = Cluster::start();
    cluster.deploy(App::new("flaky").with_service());
    let now = jiff::Timestamp::now().strftime("%FT%TZ").to_string();
    let crash = json!({"exitCode": 1, "reason": "Error", "startedAt": now, "finishedAt": now});
    let pod = cluster.pod("flaky");
    let mut container = pod.object["status"]["containerStatuses"][0].clone();
    (container["restartCount"], container["lastState"]) = (json!(7), json!({"terminated": crash}));
    cluster.patch_status(Kind::POD, &pod.name, json!({"containerStatuses": [container]}));

    compare(&cluster, 0, || {
        cluster.hold("flaky", Hold::Unready);
        cluster.wait_for_endpoints("flaky", 0);
        cluster.wait_for(Kind::DEPLOYMENT, "flaky", |app| app["status"]["readyReplicas"].is_null());
    });
}

#[test]
fn job_that_fails_by_itself_is_only_listed() {
    let cluster = Cluster::start();
    let mut template = App::new("export").template();
    template["spec"]["restartPolicy"] = json!("Never");
    let spec = json!({"backoffLimit": 0, "template": template});
    cluster.apply(&json!({"apiVersion": "batch/v1", "kind": "Job", "metadata": {"name": "export"}, "spec": spec}));
    cluster.wait_for_pods("export", 1);

    compare(&cluster, 0, || {
        cluster.delete(Kind::POD, &cluster.pod("export").name);
        cluster.wait_for(Kind::JOB, "export", |job| {
            job["status"]["conditions"].to_string().contains("\"Failed\"")
        });
    });

    cluster.user().arg("verify").run().assert_message("jobs.batch/export: it failed");
}

#[test]
fn workloads_may_be_deleted_or_scaled_but_must_not_lose_their_nodes() {
    let cluster = Blueprint::new(&[
        Workload::new("deleted", Controller::Deployment, &[]),
        Workload::new("scaled", Controller::Deployment, &[Trait::Pinned, Trait::Large]),
        Workload::new("paused", Controller::DaemonSet, &[]),
        Workload::new("gpu", Controller::DaemonSet, &[]),
    ])
    .start();
    let wait_for_nodes = |set, count: usize| {
        cluster.wait_for(Kind::DAEMON_SET, set, |set| {
            ["desiredNumberScheduled", "numberReady"]
                .iter()
                .all(|field| set["status"][field] == count)
        });
    };

    compare(&cluster, 0, || {
        cluster.delete(Kind::DEPLOYMENT, "deleted");
        cluster.patch(Kind::DEPLOYMENT, "scaled", json!({"spec": {"replicas": 2}}));
        cluster.patch(
            Kind::DAEMON_SET,
            "paused",
            json!({"spec": {"template": {"spec": {"nodeSelector": {"run": "no"}}}}}),
        );
        cluster.patch(Kind::NODE, "w2", json!({"spec": {"taints": [{"key": "ToBeDeletedByClusterAutoscaler", "effect": "NoSchedule"}]}}));
        cluster.wait_for_endpoints("deleted", 0);
        wait_for_nodes("paused", 0);
        wait_for_nodes("gpu", 1);
    });

    let output = compare(&cluster, 2, || {
        cluster.patch(Kind::NODE, "w1", json!({"metadata": {"labels": {MONITORED: null}}}));
        wait_for_nodes("gpu", 0);
    });
    output.assert_message("default/daemonsets.apps/gpu: it no longer runs on w1");
}
