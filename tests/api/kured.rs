//! The lock of kured. Its DaemonSet is a stand-in that drains nothing.

use serde_json::{Value as Json, json};

use crate::cluster::{Breakpoint, Cluster, Kind};
use crate::precheck::{findings, precheck};

const LOCK: &str = "weave.works/kured-node-lock";

fn with_kured() -> Cluster {
    let cluster = Cluster::start();
    cluster.deploy_daemon_set("kured");
    cluster
}

fn set_lock(cluster: &Cluster, holder: Option<&str>) {
    let value = holder.map(|holder| json!({"nodeID": holder}).to_string());
    cluster.patch(Kind::DAEMON_SET, "kured", json!({"metadata": {"annotations": {LOCK: value}}}));
}

fn holder(cluster: &Cluster) -> Json {
    let set = cluster.get(Kind::DAEMON_SET, "kured");
    let value = set["metadata"]["annotations"][LOCK].as_str().unwrap_or("{}");
    serde_json::from_str::<Json>(value).expect("JSON")["nodeID"].take()
}

#[test]
fn run_waits_for_the_lock_and_holds_it_to_its_end() {
    let cluster = with_kured();
    let report = precheck(&cluster).args("--format json").run().json();
    assert_eq!(findings(&report, "node-manager"), [("warning", "default/kured")]);
    set_lock(&cluster, Some("w2"));
    let user = cluster.user();
    let drained = Breakpoint::new(&user);

    let mut run = user.maintenance(&drained.task()).args("-v -l w1").start();
    run.wait_for_message("kured holds its lock for w2");
    assert_eq!(cluster.cordoned(), [""; 0]);

    set_lock(&cluster, None);
    drained.wait(&mut run);
    assert_eq!(holder(&cluster), "kup-play");
    drained.release();
    run.exits_with(0);
    assert_eq!(holder(&cluster), Json::Null);
}

#[test]
fn pause_of_a_person_is_left_as_it_is() {
    let cluster = with_kured();
    set_lock(&cluster, Some("manual"));

    cluster.user().maintenance("- ping:").args("-l w1").run();

    assert_eq!(holder(&cluster), "manual");
}

#[test]
fn next_run_releases_the_lock_of_a_killed_one() {
    let cluster = with_kured();
    let user = cluster.user();
    let drained = Breakpoint::new(&user);
    let mut run = user.maintenance(&drained.task()).start();
    drained.wait(&mut run);
    run.kill();
    assert_eq!(holder(&cluster), "kup-play");

    user.tasks("w1", "- lock_cluster:").run();

    assert_eq!(holder(&cluster), Json::Null);
}
