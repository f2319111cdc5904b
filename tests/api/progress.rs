//! Waits that outlast their limits while a pod pulls an image, is within its startup probe, or ends by itself.

use std::thread::sleep;
use std::time::Duration;

use serde_json::json;

use crate::cluster::{Breakpoint, Cluster, Hold, Kind};
use crate::drains::start_pod;
use crate::generated::blueprint::Controller::{DaemonSet, Deployment};
use crate::generated::blueprint::{Blueprint, Trait, Workload};

/// The limit of each wait in seconds, and a time beyond it.
const LIMIT: u64 = 12;
const LONGER: Duration = Duration::from_secs(LIMIT + 1);

#[test]
fn drain_waits_for_pulls_and_startup_probes() {
    let pair =
        Workload { replicas: 2, ..Workload::new("pair", Deployment, &[Trait::MinAvailable(1)]) };
    let cluster = Blueprint::new(&[
        Workload::new("web", Deployment, &[]),
        Workload::new("java", Deployment, &[]),
        pair,
    ])
    .start();
    let apps = ["web", "java", "pair"];
    for (app, hold) in apps.into_iter().zip([Hold::Pulling, Hold::Starting, Hold::Pulling]) {
        cluster.hold_on("w2", app, hold);
    }
    let pods = cluster.history(Kind::POD);

    let mut run = cluster
        .play("w1", &format!("- kubectl_drain: {{state: drained, replacement_timeout: {LIMIT}}}"))
        .start();
    run.wait_for_message("is pulling the image app:1");
    run.wait_for_message("is within its startup probe");
    sleep(LONGER);
    apps.iter().for_each(|app| cluster.release(app));

    run.exits_with(0);
    assert_eq!(pods.fewest_available(apps), [1; 3]);
}

#[test]
fn node_test_and_health_wait_for_a_startup_probe() {
    let cluster = Blueprint::new(&[Workload::new("driver", DaemonSet, &[])]).start();
    let user = cluster.user();
    let drained = Breakpoint::new(&user);
    let limit = format!("timeout: {LIMIT}, extend_timeout: true");
    // Each host has one of the waits.
    let playbook = format!(
        "
- hosts: w1
  tasks:
    - {{k8s_health: {{}}, register: before}}
    - {{node_test: {{state: measured}}, register: measured}}
    - kubectl_drain: {{state: drained, worked: '{{{{ measured.worked }}}}'}}
    {}
- hosts: w1,w2
  strategy: free
  tasks:
    - {{node_test: {{state: passed, {limit}}}, when: inventory_hostname == 'w1'}}
    - {{k8s_health: {{before: '{{{{ hostvars.w1.before }}}}', {limit}}}, when: inventory_hostname == 'w2'}}",
        drained.task()
    );

    let mut run = user.playbook(&playbook).arg("-v").start();
    drained.wait(&mut run);
    cluster.hold_on("w1", "driver", Hold::Starting);
    cluster.wait_for_daemons("driver", 1);
    drained.release();
    run.wait_for_message("is within its startup probe");
    sleep(LONGER);
    cluster.release("driver");

    let output = run.exits_with(0);
    output.assert_message("is not ready; driver-");
    output.assert_message("1 of 2 pods are ready; driver-");
}

#[test]
fn drain_waits_for_a_pod_that_a_ci_system_starts_during_the_run() {
    let cluster = Cluster::start();
    let user = cluster.user();
    let planned = Breakpoint::new(&user);
    let mut run = user
        .hook("before_node", &planned.task())
        .maintenance("- ping:")
        .using_hooks()
        .args("-l w1")
        .start();
    planned.wait(&mut run);
    start_pod(&cluster, "job", json!([]));
    planned.release();

    run.wait_for_message(
        "default/job has no controller that would recreate it, and has to finish first",
    );
    assert_eq!(cluster.cordoned(), ["w1"]);
    cluster.hold("job", Hold::Finished);
    run.exits_with(0);

    start_pod(&cluster, "shell", json!([]));
    let output = cluster.play("w1", "- kubectl_drain: {state: drained, timeout: 5}").code(2).run();
    output.assert_message(
        "list them in drain_wait_for and raise drain_timeout; to delete them, set drain_force",
    );
    assert!(cluster.pod("shell").is_available());
    cluster.assert_restored();
}
