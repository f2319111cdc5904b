//! The taint of waiting workers, with the real scheduler and default batches.

use serde_json::json;

use crate::cluster::{App, Cluster, Kind};
use crate::support::versions::new;

const WORKERS: usize = 12;
const APPS: [&str; 3] = ["api", "queue", "web"];

const COUNT_TAINTS: &str = "
- k8s_info: {kind: Node, label_selectors: [kup-play.dev/awaits-upgrade]}
  register: tainted
  run_once: true
- debug: {msg: 'batch of {{ ansible_play_batch | length }}, {{ tainted.resources | length }} tainted'}
  run_once: true
";

#[test]
fn pods_do_not_pile_up_in_an_upgrade_or_its_rollback() {
    let workers: Vec<_> = (1..=WORKERS).map(|number| format!("w{number}")).collect();
    let cluster = Cluster::with_workers(&workers);
    let hosts = cluster.hosts();
    let container = json!({"name": "main", "image": "app:1", "resources": {"requests": {"cpu": "400m", "memory": "800Mi"}}});
    for name in APPS {
        cluster.deploy(
            App::new(name)
                .anywhere()
                .replicas(WORKERS)
                .with_spec(json!({"containers": [container]})),
        );
    }
    let user = hosts.user(&cluster).hook("before_node", COUNT_TAINTS);
    let plan = user.args("plan --no-hosts --format json --to").arg(new()).run().json();
    let steps = plan["steps"].as_array().into_iter().flatten();
    let planned = steps.filter_map(|step| step["loads"][0]["pods"].as_u64()).max();
    let history = cluster.history(Kind::POD);

    let upgraded = user.upgrade().arg("-v").using_hooks().run();
    let fullest = history.most_on_a_node();
    assert!(
        planned.is_some_and(|planned| planned.abs_diff(fullest as u64) <= 3),
        "{planned:?}, not {fullest}"
    );
    let report = user.arg("report").run();
    let history = cluster.history(Kind::POD);
    user.args("rollback --yes").run();

    let most = history.most_on_a_node().max(fullest);
    assert!(most <= 2 * APPS.len(), "a node had {most} pods:\n{upgraded}");
    report.assert_message("the fullest node is w");
    assert!(!upgraded.contains("fullest") && !upgraded.contains("moved once"), "{upgraded}");
    // After four workers, pods are steered away from all others.
    upgraded.assert_message("batch of 3, 8 tainted");
    cluster.assert_restored();
}
