//! Nothing is destroyed for good without a consent that names it. `generated` has the refusals before a run.

use serde_json::{Value as Json, json};

use crate::cluster::{App, Cluster, Hold, Kind};
use crate::drains::DRAIN;
use crate::generated::blueprint::Controller::{Deployment, Job, StatefulSet};
use crate::generated::blueprint::{Blueprint, Trait, Workload};
use crate::support::versions::{new, old};

/// Returns the part of a pod's spec with an emptyDir at this path.
fn empty_dir(path: &str) -> Json {
    let container = json!({"name": "main", "image": "app:1", "volumeMounts": [{"name": "own", "mountPath": path}]});
    json!({"containers": [container], "volumes": [{"name": "own", "emptyDir": {}}]})
}

fn drain(options: &str) -> String {
    DRAIN.replace(
        "state: drained",
        &format!("state: drained, delete_emptydir_data: true, {options}"),
    )
}

#[test]
fn drain_refuses_each_loss_that_no_precheck_has_seen() {
    let pair = |workload| Workload { replicas: 2, ..workload };
    let cluster = Blueprint::new(&[
        Workload::new("orders", Deployment, &[Trait::EmptyDir]),
        pair(Workload::new("minio", StatefulSet, &[Trait::HostPath])),
        Workload::new("edge", Deployment, &[Trait::HostPort]),
        pair(Workload::new("cache", Deployment, &[Trait::HostPath])),
    ])
    .start();
    cluster.deploy(App::new("web").with_spec(empty_dir("/var/lib/nginx")));
    let nodes = cluster.history(Kind::NODE);
    let play = cluster.play("w1", &drain(""));

    let findings =
        "host-port-moves:default/edge,pod-empty-dir:default/orders,pod-leaves-data:default/minio";
    play.code(2).run().assert_message(&format!("--ignore {findings}, or resume"));
    let others = play.args("-e precheck_ignore=pod-empty-dir:default/web,pod-leaves-data");
    others.code(2).run().assert_message("default/orders: /var/lib/postgresql/data is an emptyDir");
    assert_eq!(nodes.cordons(), [""; 0]);

    play.args(&format!("-e precheck_ignore={findings}")).run();
    assert!(cluster.pods("orders").iter().all(|pod| pod.node != "w1"));
}

#[test]
fn drain_waits_for_a_job_without_retries_up_to_its_time_limit() {
    let cluster = Blueprint::new(&[
        Workload::new("export", Job, &[Trait::NoRetry]),
        Workload::new("report", Job, &[]),
    ])
    .start();
    let attempt = cluster.pod("export");

    let late = cluster.play("w1", &drain("timeout: 2")).code(2).run();
    late.assert_message("--ignore job-ended:default/export, or resume");
    assert!(cluster.pod("export").is_available());

    let mut run = cluster.play("w1", DRAIN).arg("-v").start();
    run.wait_for_message(&format!("{} would not be retried after an eviction", attempt.name));
    cluster.hold("export", Hold::Finished);
    run.exits_with(0);

    assert_eq!(cluster.pod("export").uid, attempt.uid);
    assert!(cluster.pods("report").iter().all(|pod| pod.node != "w1"));
}

#[test]
fn last_member_stays_if_its_peer_finds_no_node() {
    let members = Workload::new("pg", StatefulSet, &[Trait::NetworkVolume]);
    let confined = Workload::new("zk", StatefulSet, &[Trait::EmptyDir, Trait::Pinned]);
    let cluster =
        Blueprint::new(&[members, confined].map(|set| Workload { replicas: 2, ..set })).start();
    // The members do not show that this pod keeps them from w2.
    let term = json!({"topologyKey": "kubernetes.io/hostname", "labelSelector": {"matchLabels": {"app": "pg"}}});
    let affinity =
        json!({"podAntiAffinity": {"requiredDuringSchedulingIgnoredDuringExecution": [term]}});
    cluster.deploy(App::new("loner").pinned_to("w2").with_spec(json!({"affinity": affinity})));
    cluster.cordon("w1");
    let ready = |app| cluster.pods(app).iter().filter(|pod| pod.is_available()).count();

    for (app, finding, kept) in [("pg", "database-last-pod", 1), ("zk", "pod-empty-dir", 2)] {
        let play = cluster.play("w1", &drain(&format!("pod_selector: app={app}")));

        play.code(2).run().assert_message(&format!("--ignore {finding}:default/{app}"));
        assert_eq!(ready(app), kept);

        play.args(&format!("-e precheck_ignore={finding}:default/{app}")).run();
        assert_eq!(ready(app), 0);
    }
}

#[test]
fn rollback_asks_about_losses_at_its_start_and_then_reaches_its_end() {
    let cluster = Cluster::start();
    let hosts = cluster.hosts();
    let user = hosts.user(&cluster);
    user.args("upgrade --yes --to").arg(new()).run();
    cluster.deploy(App::new("orders").with_spec(empty_dir("/var/lib/mysql")));
    Workload::new("export", Job, &[Trait::NoRetry]).start(&cluster);

    let refusal = user.args("rollback --yes -e precheck_settle=0").code(2).run();
    refusal.assert_message(
        "add --ignore job-ended:default/export --ignore pod-empty-dir:default/orders",
    );
    hosts.assert_version(new());

    let rollback = user.args("rollback -e drain_timeout=15");
    let output = rollback.run_on_terminal(&[("Type yes", "yes\n")]);
    output.assert_message("The drains cause these losses: default/orders: /var/lib/mysql");
    output.assert_message("ended default/export, which has no retry left");
    hosts.assert_version(old());
}
