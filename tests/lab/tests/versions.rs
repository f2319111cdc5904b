//! Upgrades over all versions of the lab, which `make test-versions` chooses. Needs root and `tests/lab/lab build`.

use std::thread::sleep;
use std::time::Duration;

use serde_json::Value;

use crate::support::lab::{Lab, recap};
use crate::support::versions::{is_debian, minor_number, new, number, old, steps};

#[test]
#[ignore = "takes long: make chaos"]
fn nodes_are_drained_once_and_a_rollback_returns_to_the_first_version() {
    upgrade_and_roll_back(&Lab::new("workers", 1, 2));
}

#[test]
#[ignore = "takes long: make chaos"]
fn three_control_planes_pass_all_versions_without_a_lost_request() {
    upgrade_and_roll_back(&Lab::new("ha", 3, 2));
}

/// Kills the upgrade in each version. kubeadm before 1.29 accepts only kubelets of the previous version, so nodes are drained
/// for each version, and each rollback takes back one.
fn upgrade_and_roll_back(lab: &Lab) {
    let hosts = lab.hosts().len();
    let requests = lab.start_requests();
    let user = Lab::user();
    let times = if is_debian() { steps() as usize } else { 1 };
    let upgrade = lab.play(&user.args("upgrade --yes --to").arg(number(new())));
    let mut run = upgrade.start();
    for version in minor_number(old()) + 1..=minor_number(new()) {
        // While kubeadm waits for the new API server.
        let image = format!("kube-apiserver:v1.{version}.");
        run.wait_until(&image, || {
            sleep(Duration::from_secs(2));
            lab.ssh("cp1", "cat /etc/kubernetes/manifests/*; true").contains(&image)
        });
        run.kill();
        run = user.args("resume --yes").start();
    }
    let upgraded = run.end();
    assert!(upgraded.is_success(), "{upgraded}");
    println!("{upgraded}");
    assert_eq!(lab.versions(), vec![new(); hosts]);
    let report = user.args("report --format json").run().stdout;
    let report: Value = serde_json::from_str(&report).expect("a report");
    let nodes = report["nodes"].as_array().expect("nodes");
    assert_eq!(nodes.len(), hosts);
    for node in nodes {
        assert_eq!(node["cordoned"].as_array().map(Vec::len), Some(times), "{node}");
    }

    let again = upgrade.arg("-v").run();
    assert_eq!(recap(&again).len(), hosts, "{again}");
    for (host, counts) in recap(&again) {
        assert_eq!(counts["changed"], 0, "{host} changed in a second run:\n{again}");
    }

    for _ in 0..times {
        assert_ne!(lab.versions(), vec![old(); hosts]);
        println!("{}", lab.play(&user.args("rollback --yes")).run());
    }
    assert_eq!(lab.versions(), vec![old(); hosts]);
    assert_eq!(lab.cordoned(), Vec::<String>::new());
    let counts = requests.end();
    println!("{} requests, {} failed", counts.sent, counts.errors.len());
    assert!(counts.sent > 100 && counts.errors.is_empty(), "{counts:?}");
}
