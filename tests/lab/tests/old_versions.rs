//! A cluster that is far behind: from 1.22 to 1.25 in one run, across the moves of the label, the taints and the registry.

use crate::harness::{Findings, Lab, assert_has, assert_unchanged, report};
use crate::support::versions::{all, minor, new, old};

const MASTER: &str = "node-role.kubernetes.io/master";
const CONTROL_PLANE: &str = "node-role.kubernetes.io/control-plane";

/// Returns a DaemonSet for the nodes with a label.
fn agent(label: &str) -> String {
    format!(
        "
apiVersion: apps/v1
kind: DaemonSet
metadata: {{name: agent}}
spec:
  selector: {{matchLabels: {{app: agent}}}}
  template:
    metadata: {{labels: {{app: agent}}}}
    spec:
      nodeSelector: {{{label}: ''}}
      tolerations: [{{operator: Exists}}]
      terminationGracePeriodSeconds: 1
      containers: [{{name: main, image: 'docker.io/library/app:1', command: [sleep, '100000']}}]
"
    )
}

fn configuration(lab: &Lab) -> String {
    lab.kubectl(&["-n", "kube-system", "get", "configmap/kubeadm-config", "-o", "jsonpath={.data}"])
}

fn taints(lab: &Lab) -> Vec<String> {
    let keys = lab.kubectl(&["get", "node/cp1", "-o", "jsonpath={.spec.taints[*].key}"]);
    let mut keys: Vec<_> = keys.split_whitespace().map(str::to_owned).collect();
    keys.sort();
    keys
}

#[test]
fn one_run_crosses_three_versions_and_the_last_is_rolled_back() {
    let lab = Lab::new(1, 1);
    let (user, previous) = (Lab::user(), &all()[2]);
    let upgrade = lab.play(&user.args("upgrade --yes --to").arg(minor(new())));
    lab.apply(include_str!("../app.yaml"));
    lab.apply(&agent(MASTER));
    lab.wait_for_rollout("default", "deployment/app");
    lab.wait_for_rollout("default", "daemonset/agent");

    let found = Findings::from_run(&lab.kup(&format!("precheck --to {}", minor(new()))).code(2));
    assert_eq!(
        found.with_id("node-label-removed"),
        [("error", "default/agent"), ("info", "cluster")]
    );
    assert_eq!(found.with_id("removed-api-requested"), []);
    assert_has(&upgrade.code(2).run(), &["node-label-removed"]);
    lab.assert_version(old());

    lab.apply(&agent(CONTROL_PLANE));
    lab.wait_for_rollout("default", "daemonset/agent");
    assert_has(&upgrade.run(), &["3 minor versions, about 12 minutes in all"]);

    lab.assert_version(new());
    lab.wait_for_rollout("default", "daemonset/agent");
    assert_has(&configuration(&lab), &["imageRepository: registry.k8s.io"]);
    assert_eq!(taints(&lab), [CONTROL_PLANE]);
    let report = report(&user);
    let nodes = report["nodes"].as_array().expect("nodes").iter();
    let drains: Vec<_> = nodes.map(|node| node["cordoned"].as_array().map(Vec::len)).collect();
    assert_eq!(drains, [Some(3); 2], "{report}");
    assert_unchanged(&upgrade.arg("-v").run(), &lab.hosts());

    // A rollback installs the packages of the versions on the way.
    for cached in lab.on_all_hosts("ls /var/cache/apt/archives") {
        assert!(cached.contains("kubelet_1.24.") && !cached.contains("_1.25."), "{cached}");
    }

    lab.play(&user.args("rollback --yes")).run();
    assert_eq!(lab.versions(), [previous.as_str(); 2]);
    assert_eq!(taints(&lab), [CONTROL_PLANE, MASTER]);
    let before = configuration(&lab);
    assert_has(&before, &["imageRepository: k8s.gcr.io"]);

    // The next kubeadm would move the registry.
    lab.kup(&format!("trial --to {}", new())).run();
    lab.play(&user.args("upgrade --yes --tags precheck,backup,download --to").arg(new())).run();
    assert_eq!(configuration(&lab), before);
}
