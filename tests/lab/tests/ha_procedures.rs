//! Three control plane nodes that the operator upgrades from within.

use jiff::{SignedDuration, Timestamp};
use serde_json::json;

use crate::harness::{Lab, assert_has};
use crate::support::versions::new;

#[test]
fn operator_upgrades_its_own_cluster_on_schedule() {
    let lab = Lab::new(3, 1);
    lab.start_app();
    lab.install_operator(&[("own", &lab)]);
    lab.ssh("cp1", "install -d -m 777 /srv/shared/volume");
    lab.kubectl(&[
        "label",
        "namespace",
        "kup-play",
        "pod-security.kubernetes.io/enforce=restricted",
    ]);
    let at = |minutes, format: &str| {
        (Timestamp::now() + SignedDuration::from_mins(minutes)).strftime(format).to_string()
    };
    let spec = json!({
        "version": new(), "ssh": {"secret": "ssh-own"}, "storage": "kup-play",
        "schedule": {"cron": at(2, "%M %H * * *")},
        "window": {"start": at(-60, "%H:%M"), "end": at(120, "%H:%M")},
        // The pod that leaves its node is not a failure.
        "rollback": {},
    });
    let watch = lab.watch_app();

    assert_eq!(lab.apply_upgrade("own", &spec), "");
    lab.wait_for_phase("own", "Waiting");
    let status = lab.wait_for_phase("own", "Succeeded");
    lab.start_witness("the operator's upgrade");

    // The pod has left its node before that was drained.
    assert!(status["run"]["job"].as_u64() > Some(1), "{status:#}");
    assert!(watch.fewest_ready() >= 2);
    lab.assert_version(new());

    let get = |words: &str| {
        lab.kubectl(&format!("-n kup-play get {words}").split(' ').collect::<Vec<_>>())
    };
    assert_eq!(get("jobs -o jsonpath={.items[*].status.failed}"), "");
    assert_has(&get("events"), &["Upgrade the control plane nodes: cp"]);
    assert_has(
        &get("configmap own-report -o jsonpath={.data.log}"),
        &["Try the new version", "resuming run"],
    );
    assert_has(&get("configmap own-report -o jsonpath={.data.report}"), &["finished"]);
}
