//! Lookups, requests and the stand-ins for operators while nodes are drained.

use std::io::{BufRead, BufReader, Read};
use std::process::{Command, Stdio};

use serde_json::json;

use crate::harness::{Lab, SERVE, assert_has, deployment, report};
use crate::support::test::Test;

/// Calls a function that drains each node while databases and storage run, and checks that no data were endangered.
fn with_databases(lab: &Lab, function: impl FnOnce()) {
    let mut command = Command::new("tests/lab/stand_ins/run");
    command.arg(lab.path("kubeconfig")).env("PYTHONDONTWRITEBYTECODE", "1");
    let stand_ins = command.stdin(Stdio::piped()).stdout(Stdio::piped()).spawn();
    let mut stand_ins = stand_ins.expect("cannot run the stand-ins");
    let mut events = BufReader::new(stand_ins.stdout.take().expect("a pipe"));
    let mut log = String::new();
    events.read_line(&mut log).expect("cannot read");
    lab.wait_until("Ceph is healthy", |lab| {
        lab.kubectl(&["get", "cephclusters", "-A", "-o", "yaml"]).contains("HEALTH_OK")
    });

    function();

    lab.wait_for_witness();
    drop(stand_ins.stdin.take());
    events.read_to_string(&mut log).expect("cannot read");
    assert!(stand_ins.wait().expect("a status").success(), "data were endangered:\n{log}");
    // Each node was cordoned once, and alone.
    assert_eq!((log.matches("cordoned ").count(), log.matches('+').count()), (3, 0), "{log}");

    // Without their stand-ins, these would block all further drains.
    lab.kubectl(&["delete", "validatingwebhookconfigurations,crds", "--all"]);
    lab.kubectl(&["delete", "namespaces", "primary", "instancemanager", "osds", "webhook"]);
}

#[test]
fn nobody_notices_an_upgrade_a_rollback_and_a_maintenance() {
    let lab = Lab::new(1, 2);
    let services = lab.start_services();
    let user = Lab::user().file("node.yml", "- systemd: {name: kubelet, state: restarted}\n");
    let maintenance = user.args("maintenance --yes -e maintenance_packages=false -e");
    let maintenance = maintenance.arg(format!("node_tasks={}", user.path("node.yml").display()));

    let assert_unnoticed = |command: Test| {
        let users = lab.start_users(&services);
        let output = command.run();
        println!("{output}");

        users.assert_unnoticed();
        assert_has(&output, &["no Service was without a ready pod"]);
        assert!(!output.contains("will be down"));
    };

    with_databases(&lab, || assert_unnoticed(lab.upgrade(&user)));
    assert_unnoticed(lab.play(&user.args("rollback --yes")));
    assert_unnoticed(lab.play(&maintenance));
}

#[test]
fn outage_that_cannot_be_avoided_is_predicted_and_measured() {
    let lab = Lab::new(1, 2);
    let mut blog = deployment("blog", 1, &format!("sleep 15; {SERVE}"));
    blog["spec"]["strategy"] = json!({"type": "Recreate"});
    lab.start_service(blog);
    let users = lab.start_users(&["blog"]);
    let service = lab.watch_service("blog");
    let user = Lab::user();

    let output = lab.maintenance(&user, "- ping:\n").run();

    assert_has(&output, &["default/blog will be down: one replica, whose Deployment never"]);
    let seen = users.end()["default/blog"].seconds;
    let report = report(&user);
    let outages = report["services"]["outages"].as_array().expect("outages").iter();
    let outages = outages.filter(|outage| outage["service"] == "default/blog");
    let reported: f64 = outages.filter_map(|outage| outage["seconds"].as_f64()).sum();
    let in_api = service.seconds_without_ready_pod();
    let times = format!("{seen} s for users, {in_api} s in the API, {reported} s reported");
    println!("{times}");
    assert!(reported > 0.0 && (in_api - reported).abs() <= 2.0, "{times}");
    // Users see more: the API learns of a pod's exit only when the kubelet has removed its network.
    assert!(seen > 0.0 && (seen / 2.0..=seen + 2.0).contains(&reported), "{times}");
}
