//! The checks of drains agree with the scheduler and with the controller of budgets.

use serde_json::json;

use crate::cluster::{App, Breakpoint, Cluster, Hold, Kind, wait};

/// Returns an app with two pods on each node, which are spread evenly.
fn spread(taints: &str) -> App {
    let constraint = json!({
        "maxSkew": 1, "topologyKey": "kubernetes.io/hostname", "whenUnsatisfiable": "DoNotSchedule",
        "labelSelector": {"matchLabels": {"app": "even"}}, "nodeTaintsPolicy": taints,
    });
    let app = App::new("even").anywhere().replicas(6).max_unavailable(1);
    app.with_spec(json!({"topologySpreadConstraints": [constraint]}))
}

#[test]
fn budgets_that_would_never_open_are_refused_with_a_fix_that_works() {
    let cluster = Cluster::start();
    cluster.patch(Kind::NODE, "cp1", json!({"spec": {"taints": null}}));
    cluster.deploy(spread("Ignore"));
    cluster.deploy(App::new("web").replicas(2).max_unavailable(1));
    let mut template =
        App::new("web").with_labels(json!({"role": "job"})).pinned_to("w2").template();
    template["spec"]["restartPolicy"] = json!("Never");
    cluster.apply(&json!({"apiVersion": "batch/v1", "kind": "Job", "metadata": {"name": "report"}, "spec": {"template": template}}));
    cluster.wait_for(Kind::BUDGET, "web", |budget| {
        budget["status"]["conditions"][0]["reason"] == "SyncFailed"
    });
    let maintenance = cluster.user().maintenance("- ping:").args("-l w1");

    let refused = maintenance.args("-e precheck_settle=0").code(2).run();
    for message in [
        "2 of them cannot be scheduled on another node",
        "set nodeTaintsPolicy: Honor",
        "Kubernetes cannot evaluate it (jobs.batch does not implement the scale subresource)",
        "a number as minAvailable",
    ] {
        refused.assert_message(message);
    }

    cluster.patch(
        Kind::BUDGET,
        "web",
        json!({"spec": {"maxUnavailable": null, "minAvailable": 2}}),
    );
    cluster.wait_for(Kind::BUDGET, "web", |budget| budget["status"]["disruptionsAllowed"] == 1);
    cluster.delete(Kind::DEPLOYMENT, "even");
    cluster.wait_for_pods("even", 0);
    cluster.delete(Kind::BUDGET, "even");
    cluster.deploy(spread("Honor"));
    maintenance.run().assert_no_message("pod-no-place");
}

#[test]
fn placeholders_broken_pods_and_a_deleted_namespace_do_not_stop_a_drain() {
    let cluster = Cluster::start();
    cluster.apply(&json!({"apiVersion": "scheduling.k8s.io/v1", "kind": "PriorityClass", "metadata": {"name": "spare"}, "value": -10}));
    let large =
        json!([{"name": "main", "image": "app:1", "resources": {"requests": {"cpu": "3"}}}]);
    cluster.deploy(
        App::new("web").replicas(2).min_available(1).with_spec(json!({"containers": large})),
    );
    cluster.deploy(
        App::new("spare")
            .replicas(2)
            .with_spec(json!({"containers": large, "priorityClassName": "spare"})),
    );

    cluster.deploy(App::new("broken").replicas(2).min_available(1));
    cluster.patch(
        Kind::BUDGET,
        "broken",
        json!({"spec": {"unhealthyPodEvictionPolicy": "AlwaysAllow"}}),
    );
    cluster.hold("broken", Hold::Unready);
    cluster.wait_for(Kind::BUDGET, "broken", |budget| budget["status"]["currentHealthy"] == 0);

    cluster.apply(&json!({"apiVersion": "v1", "kind": "Namespace", "metadata": {"name": "ci"}}));
    for mut object in App::new("preview").with_service().pinned_to("w2").objects() {
        object["metadata"]["namespace"] = json!("ci");
        cluster.apply(&object);
    }
    wait::until("the preview's endpoint", || {
        let mut slices = cluster.list(Kind::ENDPOINT_SLICE).into_iter();
        slices.any(|slice| slice["endpoints"][0]["conditions"]["ready"] == true)
    });
    let user = cluster.user();
    let drained = Breakpoint::new(&user);

    let mut run = user.maintenance(&drained.task()).args("-l w1").start();
    drained.wait(&mut run);
    cluster.delete(Kind::NAMESPACE, "ci");
    drained.release();

    let output = run.exits_with(0);
    output.assert_message("they preempt pods of a lower priority");
    output.assert_no_message("ci/preview had no ready pod");
    cluster.wait_for_pods("spare", 2);
}
