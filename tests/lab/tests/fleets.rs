//! Several clusters: the operator's waves.

use std::fs;

use serde_json::json;

use crate::harness::{Lab, assert_has};
use crate::support::versions::{new, number, old};

const NAMES: [&str; 2] = ["berlin", "oslo"];

const APPLICATION: &str = "
apiVersion: apps/v1
kind: Deployment
metadata: {name: web}
spec:
  selector: {matchLabels: {app: web}}
  strategy: {type: Recreate}
  template:
    metadata: {labels: {app: web}}
    spec:
      tolerations: [{operator: Exists, effect: NoSchedule}]
      containers: [{name: web, image: 'docker.io/library/pause:1', imagePullPolicy: Never}]
";

/// Installs the operator, with an upgrade of `first` in wave 1, and one of `second` in wave 2.
fn start_waves(operator: &Lab, first: &Lab, second: &Lab) {
    // The networks of labs are separate, and their pods have the same addresses.
    fs::write("/proc/sys/net/ipv4/ip_forward", "1").expect("cannot connect the labs");
    operator.on_all_hosts(
        "iptables -t nat -A POSTROUTING -s 10.244.0.0/16 ! -d 10.244.0.0/16 ! -o cni0 -j MASQUERADE",
    );
    operator.install_operator(&[("first", first), ("second", second)]);

    for (kind, content, lab) in [("Secret", "stringData", first), ("ConfigMap", "data", second)] {
        let metadata = json!({"name": "hosts", "namespace": "kup-play"});
        let files = json!({"inventory.yml": lab.inventory_for_pod()});
        let object =
            json!({"apiVersion": "v1", "kind": kind, "metadata": metadata, content: files});
        operator.apply(&object.to_string());
    }
    for (name, wave, inventory) in [("second", 2, "configMap"), ("first", 1, "secret")] {
        let spec = json!({"channel": "minor", "wave": wave, "kubeconfig": name, "storage": "kup-play",
            "inventory": {inventory: "hosts"}, "ssh": {"secret": format!("ssh-{name}")},
            "healthCheckAfterUpgrade": wave == 2, "variables": {"backups_keep": 3}});
        assert_eq!(operator.apply_upgrade(name, &spec), "");
    }
}

fn pause_second(operator: &Lab, is_paused: bool) {
    let patch = json!({"spec": {"paused": is_paused}}).to_string();
    operator.kubectl(&[
        "-n",
        "kup-play",
        "patch",
        "clusterupgrade/second",
        "--type=merge",
        "-p",
        &patch,
    ]);
}

#[test]
fn operator_upgrades_other_clusters_in_waves() {
    let operator = Lab::new(1, 0);
    let [first, second] = NAMES.map(|name| Lab::with_name(name, 1, 0));
    first.apply(APPLICATION);
    first.wait_for_rollout("default", "deployment/web");
    let set_image = |image: &str| first.kubectl(&["set", "image", "deployment/web", image]);

    start_waves(&operator, &first, &second);
    operator.wait_for_phase("first", "Running");
    operator.wait_for_phase("second", "Waiting");
    pause_second(&operator, true);
    // A pod that is killed is replaced, and resumes the run.
    let kill = "-n kup-play delete pod -l kup-play.dev/upgrade=first --force --grace-period=0";
    operator.kubectl(&kill.split(' ').collect::<Vec<_>>());
    operator.wait_for_phase("first", "Succeeded");
    first.start_witness("the operator's upgrade");
    assert_eq!([first.versions(), second.versions()], [[new()], [old()]]);

    // The next wave waits for an application that breaks after the upgrade.
    set_image("web=docker.io/library/missing:1");
    first.wait_until("web is broken", |lab| lab.kubectl(&["get", "pods"]).contains("ErrImage"));
    pause_second(&operator, false);
    operator.wait_until("second waits", |lab| {
        let status = lab.upgrade_status("second");
        let message = status["message"].as_str().unwrap_or_default();
        status["phase"] == "Waiting"
            && message.contains("first is not healthy: default/deployments.apps/web")
    });
    set_image("web=docker.io/library/pause:1");
    let status = operator.wait_for_phase("second", "Running");
    assert_eq!(status["run"]["spec"]["version"], number(new()));
    assert_eq!(operator.versions(), [old()]);

    // Only root can write to this volume.
    assert_has(&operator.kubectl(&["-n", "kup-play", "get", "events"]), &["the Jobs run as root"]);
}
