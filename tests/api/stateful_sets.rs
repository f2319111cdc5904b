//! The pods of a StatefulSet are peers in a drain, whatever its Services select.

use serde_json::json;

use crate::cluster::{App, Cluster, Hold, Kind, Pod};
use crate::drains::DRAIN;
use crate::support::versions::new;

/// Starts a StatefulSet with Services like Patroni's: none selects the primary, and a new pod has no role.
fn deploy(cluster: &Cluster, app: &App, replicas: usize) {
    let template = app.template();
    let name = template["metadata"]["labels"]["app"].as_str().expect("a name");
    cluster.apply(&json!({
        "apiVersion": "apps/v1", "kind": "StatefulSet", "metadata": {"name": name},
        "spec": {"replicas": replicas, "serviceName": name, "selector": {"matchLabels": {"app": name}}, "template": template},
    }));
    cluster.apply(&json!({
        "apiVersion": "v1", "kind": "Service", "metadata": {"name": format!("{name}-repl")},
        "spec": {"selector": {"app": name, "role": "replica"}, "ports": [{"port": 5432}]},
    }));

    cluster.wait_for_pods(name, replicas);
    (1..replicas).for_each(|ordinal| set_role(cluster, &format!("{name}-{ordinal}"), "replica"));
}

fn set_role(cluster: &Cluster, pod: &str, role: &str) {
    cluster.patch(Kind::POD, pod, json!({"metadata": {"labels": {"role": role}}}));
}

#[test]
fn promoted_member_is_evicted_when_another_is_ready() {
    let cluster = Cluster::start();
    deploy(&cluster, &App::new("pair"), 2);
    deploy(&cluster, &App::new("trio"), 3);
    deploy(&cluster, &App::new("single"), 1);
    cluster.deploy(App::new("web").with_service());
    ["pair", "trio", "web"].iter().for_each(|app| cluster.hold_on("w2", app, Hold::Unready));
    let history = cluster.history(Kind::POD);

    let mut run = cluster.play("w1", DRAIN).arg("-v").start();
    run.wait_until("the primary's move", || {
        cluster.pods("pair").iter().any(|pod| pod.node == "w2")
    });
    set_role(&cluster, "pair-1", "primary");
    cluster.release("web");
    cluster.release("trio");
    run.wait_for_message(
        "pair-1 is the last ready pod of StatefulSet default/pair, and waits for another",
    );
    cluster.release("pair");

    let output = run.exits_with(0);
    assert!(!history.fewest_available(["pair", "trio"]).contains(&0), "{output}");
}

/// Gives a StatefulSet the objects with which Patroni leads to its first pod, and keeps its state.
fn lead_to_primary(cluster: &Cluster, name: &str, configuration: &str) {
    let address = &cluster.get(Kind::POD, &format!("{name}-0"))["status"]["podIP"];
    let annotations = json!({"initialize": "7", "config": configuration});
    for object in [
        json!({"apiVersion": "v1", "kind": "Service", "metadata": {"name": name}, "spec": {"ports": [{"port": 5432}]}}),
        json!({"apiVersion": "discovery.k8s.io/v1", "kind": "EndpointSlice", "addressType": "IPv4",
            "metadata": {"name": name, "labels": {"kubernetes.io/service-name": name}}, "endpoints": [{"addresses": [address]}]}),
        json!({"apiVersion": "v1", "kind": "ConfigMap", "metadata": {"name": format!("{name}-config"), "annotations": annotations}}),
    ] {
        cluster.apply(&object);
    }
}

#[test]
fn primary_is_announced_and_moves_after_its_replica() {
    let cluster = Cluster::start();
    for (name, configuration) in [("plain", "{}"), ("safe", r#"{"failsafe_mode": true}"#)] {
        deploy(&cluster, &App::new(name), 2);
        lead_to_primary(&cluster, name, configuration);
    }
    let hosts = cluster.hosts();
    let plan = hosts.user(&cluster).args("plan --no-hosts --to").arg(new());

    let whole = plan.run();
    whole.assert_message("default/plain accepts no writes while the API is unavailable");
    whole.assert_message("default/safe fails over");
    whole.assert_no_message("default/safe accepts no writes");

    cluster.hold_on("w2", "plain", Hold::Unready);
    let history = r#"[[1, 9, "no recovery target specified"]]"#;
    let mut run = hosts.user(&cluster).maintenance("- ping:").args("--limit w1").start();
    run.wait_until("the replica's move", || {
        cluster.pods("plain").iter().any(|pod| pod.node == "w2")
    });
    let primary = cluster.get(Kind::POD, "plain-0");
    assert!(
        primary["spec"]["nodeName"] == "w1" && primary["metadata"]["deletionTimestamp"].is_null()
    );
    cluster.patch(
        Kind::CONFIG_MAP,
        "plain-config",
        json!({"metadata": {"annotations": {"history": history}}}),
    );
    cluster.release("plain");
    for name in ["plain", "safe"] {
        run.wait_until("the primary's move", || {
            cluster.pods(name).iter().filter(|pod| pod.node == "w2").count() == 2
        });
        set_role(&cluster, &format!("{name}-0"), "replica");
    }

    let output = run.exits_with(0);
    output.assert_message("database default/plain: 1 promotion");
    output.assert_no_message("accepts no writes");
}

#[test]
fn last_member_stays_in_each_run_until_its_loss_is_accepted() {
    let cluster = Cluster::start();
    deploy(&cluster, &App::new("pair"), 2);
    cluster.hold_on("w2", "pair", Hold::Unready);
    // The replacement must not return to w1 between the runs.
    cluster.cordon("w1");
    let drain = cluster
        .play("w1", &DRAIN.replace("state: drained", "state: drained, replacement_timeout: 2"));

    for _ in 0..2 {
        drain.code(2).run().assert_message("may have the only copy of its latest writes");
        assert!(cluster.pods("pair").iter().any(Pod::is_available));
    }

    drain.args("-e precheck_ignore=pod-cannot-return:default/pair").run();
    assert!(cluster.pods("pair").iter().all(|pod| pod.node != "w1"));
}

#[test]
fn members_go_together_when_no_other_node_can_take_one() {
    let cluster = Cluster::start();
    let requesting = |cpu: u8| json!({"containers": [{"name": "main", "image": "app:1", "resources": {"requests": {"cpu": cpu}}}]});
    cluster.deploy(App::new("filler").pinned_to("w2").with_spec(requesting(7)));
    deploy(&cluster, &App::new("bound").pinned_to("w1"), 2);
    deploy(&cluster, &App::new("large").with_spec(requesting(2)), 2);
    cluster.deploy(App::new("web").with_service());
    cluster.hold_on("w2", "web", Hold::Unready);
    let sets = ["bound", "large"];
    sets.iter().for_each(|set| cluster.hold(set, Hold::Terminating));

    let mut run = cluster.play("w1", DRAIN).arg("-v").start();
    run.wait_for_message("bound-0 is evicted after the pods that can be replaced");
    assert_eq!(sets.map(|set| cluster.terminating(set)), [0; 2]);
    cluster.release("web");
    run.wait_until("all evictions", || sets.map(|set| cluster.terminating(set)) == [2; 2]);
    sets.iter().for_each(|set| cluster.release(set));

    run.exits_with(0).assert_no_message("waits for another");
}

#[test]
fn drain_continues_when_members_are_never_ready_alone_or_at_once() {
    let cluster = Cluster::start();
    deploy(&cluster, &App::new("leader"), 1);
    deploy(&cluster, &App::new("quorum"), 2);
    ["leader", "quorum"].iter().for_each(|set| cluster.hold_on("w2", set, Hold::Unready));
    cluster.cordon("w1");
    cluster.patch(Kind("apps/v1", "StatefulSet"), "leader", json!({"spec": {"replicas": 2}}));
    cluster.wait_for(Kind::POD, "leader-1", |pod| pod["spec"]["nodeName"] == "w2");
    let drain = |options: &str| {
        cluster.play("w1", &format!("- kubectl_drain: {{state: drained, {options}}}"))
    };

    drain("pod_selector: app=leader, replacement_timeout: 2").run();

    let mut run = drain("pod_selector: app=quorum").arg("-v").start();
    run.wait_for_message("is the last ready pod of StatefulSet default/quorum");
    cluster.hold("quorum", Hold::Unready);
    run.wait_until("the loss of the quorum", || {
        cluster.pods("quorum").iter().all(|pod| !pod.is_ready)
    });
    cluster.release("quorum");
    run.exits_with(0);
}

#[test]
fn majority_stays_ready_and_its_primary_goes_last() {
    let cluster = Cluster::start();
    deploy(&cluster, &App::new("trio"), 3);
    deploy(&cluster, &App::new("five"), 5);
    cluster.apply(&json!({"apiVersion": "v1", "kind": "Service", "metadata": {"name": "leader"},
        "spec": {"selector": {"app": "trio", "role": "leader"}, "ports": [{"port": 1}]}}));
    set_role(&cluster, "trio-0", "leader");
    ["trio", "five"].iter().for_each(|set| cluster.hold_on("w2", set, Hold::Unready));
    let history = cluster.history(Kind::POD);

    let mut run = cluster.play("w1", DRAIN).arg("-v").start();
    run.wait_for_message("is needed for a majority of StatefulSet default/trio");
    assert!(cluster.pods("trio").iter().any(|pod| pod.name == "trio-0" && pod.is_available()));
    ["trio", "five"].iter().for_each(|set| cluster.release(set));

    run.exits_with(0).assert_no_message("fell to");
    assert_eq!(history.fewest_available(["trio", "five"]), [2, 3]);
}

#[test]
fn drain_continues_and_warns_when_the_majority_cannot_be_kept() {
    let cluster = Cluster::start();
    deploy(&cluster, &App::new("bound").pinned_to("w1"), 3);
    for set in ["degraded", "slow"] {
        deploy(&cluster, &App::new(set), 2);
    }
    cluster.cordon("w1");
    for set in ["degraded", "slow"] {
        cluster.patch(Kind("apps/v1", "StatefulSet"), set, json!({"spec": {"replicas": 3}}));
        cluster.wait_for_pods(set, 3);
    }
    cluster.patch(Kind::NODE, "w1", json!({"spec": {"unschedulable": null}}));
    let hosts = cluster.hosts();
    let plan = hosts.user(&cluster).args("plan --no-hosts --to").arg(new()).run();
    plan.assert_message(
        "StatefulSet default/bound will lose its majority: 3 of its 3 pods are on w1",
    );
    plan.assert_no_message("default/slow will lose");

    // Its two members on w1 can only wait for each other.
    cluster.hold_on("w2", "degraded", Hold::Unready);
    cluster.wait_for(Kind("apps/v1", "StatefulSet"), "degraded", |set| {
        set["status"]["readyReplicas"] == 2
    });
    let drain = |set: &str, options: &str| {
        let task =
            format!("- kubectl_drain: {{state: drained, pod_selector: app={set}, {options}}}");
        cluster.play("w1", &task).args("-v -e precheck_ignore=pod-cannot-return")
    };
    let mut run = drain("degraded", "").start();
    run.wait_until("the first eviction", || {
        cluster.pods("degraded").iter().filter(|pod| pod.node == "w1").count() == 1
    });
    cluster.release("degraded");
    run.exits_with(0).assert_message("StatefulSet default/degraded fell to 1 of 3 ready pods");

    let output = drain("bound", "").run();
    output.assert_message("StatefulSet default/bound fell to 1 of 3 ready pods");
    output.assert_no_message("waits for");

    cluster.hold_on("w2", "slow", Hold::Unseen);
    drain("slow", "replacement_timeout: 2")
        .run()
        .assert_message("StatefulSet default/slow fell to 1 of 3");
}
