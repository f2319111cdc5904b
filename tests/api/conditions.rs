//! The user's conditions in `wait_for_objects`, with the mistakes that people make in them.

use serde_json::{Value as Json, json};

use crate::cluster::{App, Cluster, Kind};
use crate::precheck::precheck;
use crate::support::test::Test;

const REPORT: Kind = Kind("example.com/v1", "Report");
const IS_DONE: &str = "status.active | default(0) == 0";

#[test]
fn drain_waits_until_status_of_condition_is_true() {
    let cluster = cluster_with_report();
    let condition = json!({"until": "status.conditions[0].status"});
    let nodes = cluster.history(Kind::NODE);

    let mut run = maintenance(&cluster, condition).args("-e precheck_ignore=data-degraded").start();
    run.wait_for_message("status.conditions[0].status is false");
    set_status(&cluster, "Unknown");
    run.wait_for_message("status.conditions[0].status is unknown");
    assert!(nodes.cordons().is_empty());

    let nodes = cluster.history(Kind::NODE);
    set_status(&cluster, "True");
    run.exits_with(0);
    assert_eq!(nodes.cordons(), ["w1"]);
}

#[test]
fn condition_that_cannot_select_anything_is_refused() {
    let cluster = cluster_with_report();
    let nodes = cluster.history(Kind::NODE);

    for (key, value, message) in [
        ("namespace", "*", "'*' is not the name of a namespace"),
        ("namespace", "default,shop", "'default,shop' is not the name of a namespace"),
        ("when", "metadata.name == daily", "'daily' is not a field of the objects"),
        ("when", "inventory_hostname == 'w1'", "'inventory_hostname' is not a field"),
    ] {
        let condition = json!({key: value, "until": IS_DONE});
        maintenance(&cluster, condition).code(2).run().assert_message(message);
    }

    assert!(nodes.cordons().is_empty());
}

#[test]
fn plan_counts_objects_and_warns_about_doubtful_conditions() {
    let cluster = cluster_with_report();
    let conditions = json!({"wait_for_objects": [
        {"kind": "Report", "when": "metadata.name is match('da')", "until": IS_DONE},
        {"kind": "Report", "when": "spec.missing == 1", "until": IS_DONE},
        {"kind": "Report", "namespace": "defualt", "until": IS_DONE},
        {"kind": "Report", "until": "not item.status.active | default(0)"},
    ]});

    let report =
        precheck(&cluster).args("--format json -e").arg(conditions.to_string()).run().json();

    let expected = json!([
        "The condition wait_for_objects[0] on Report selects 1, and does not hold for 1.",
        "The condition wait_for_objects[1] on Report selects no object now.",
        "The condition wait_for_objects[2] on Report selects no object now.",
        "The condition wait_for_objects[3] on Report selects 1, and holds.",
    ]);
    assert_eq!(report["conditions"], expected);
    let findings = report["findings"].as_array().expect("no findings").iter();
    let doubts: Vec<_> = findings.filter(|it| it["id"] == "condition-doubtful").collect();
    let [namespace, variable] = doubts[..] else { panic!("{doubts:?}") };
    assert_eq!(namespace["evidence"], "the cluster has no namespace 'defualt'");
    assert_eq!(variable["object"], "wait_for_objects[3]");
}

#[test]
fn plan_counts_the_pods_of_groups_and_warns_about_unknown_names() {
    let cluster = Cluster::start();
    cluster.deploy(App::new("web").replicas(2));
    let settings = json!({
        "drain_wait_for": [{"namespace": "bacth"}],
        "drain_order": [{"labels": {"app": "web"}}],
        "drain_budget_policies": {"default/wbe": {"policy": "skip", "timeout": "5m"}},
    });

    let report = precheck(&cluster).args("--format json -e").arg(settings.to_string()).run().json();

    let expected = [
        "The group drain_wait_for[0] selects no pod now.",
        "The group drain_order[0] selects 2 pods.",
    ];
    assert_eq!(report["conditions"], json!(expected));
    let findings = report["findings"].as_array().expect("no findings").iter();
    let doubts = findings.filter(|finding| finding["id"] == "condition-doubtful");
    let expected = [
        "the cluster has no PodDisruptionBudget default/wbe",
        "the cluster has no namespace 'bacth'",
    ];
    let mut doubts: Vec<_> = doubts.filter_map(|finding| finding["evidence"].as_str()).collect();
    doubts.sort_unstable();
    assert_eq!(doubts, expected);
}

#[test]
fn maintenance_shows_doubts_and_skips_objects_ignored_by_name() {
    let cluster = cluster_with_report();
    let condition = json!({"when": "item.name | default(true)", "until": IS_DONE});

    let output =
        maintenance(&cluster, condition).args("-e precheck_ignore=data-degraded:*/daily").run();

    output.assert_message("on Report selects 1, and does not hold for 1");
    output.assert_message("'item' is not a field of the objects");
}

/// Starts a cluster with the active Report `daily`.
fn cluster_with_report() -> Cluster {
    let cluster = Cluster::start();
    cluster.define(REPORT);
    cluster.apply(&json!({
        "apiVersion": REPORT.0, "kind": REPORT.1, "metadata": {"name": "daily"},
        "spec": {}, "status": {"active": 1},
    }));
    set_status(&cluster, "False");
    cluster
}

fn set_status(cluster: &Cluster, status: &str) {
    let conditions = json!([{"type": "Complete", "status": status}]);
    cluster.patch(REPORT, "daily", json!({"status": {"conditions": conditions}}));
}

/// Returns a maintenance of w1 with a condition on Reports.
fn maintenance(cluster: &Cluster, mut condition: Json) -> Test {
    condition["kind"] = json!(REPORT.1);
    let setting = json!({"wait_for_objects": [condition]}).to_string();
    cluster.user().maintenance("- debug: {msg: work}\n").args("-v --limit w1 -e").arg(setting)
}
