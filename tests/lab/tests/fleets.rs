//! Several clusters: the operator's waves, and a move from blue to green.

use std::fs;
use std::path::PathBuf;

use serde_json::{Value as Json, json};

use crate::harness::requests::Requests;
use crate::harness::{Lab, assert_unchanged};
use crate::support::versions::{new, old};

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
        "iptables -t nat -A POSTROUTING -s 10.244.0.0/16 -d 10.77.0.0/16 ! -o cni0 -j MASQUERADE",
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

#[test]
fn operator_upgrades_other_clusters_in_waves() {
    let operator = Lab::new(1, 0);
    let [first, second] = NAMES.map(|name| Lab::with_name(name, 1, 0));
    first.apply(APPLICATION);
    first.wait_for_rollout("default", "deployment/web");
    let set_image = |image: &str| first.kubectl(&["set", "image", "deployment/web", image]);

    start_waves(&operator, &first, &second);
    operator.wait_for_phase("first", "Running");
    set_image("web=docker.io/library/missing:1");
    // A pod that is killed is replaced, and resumes the run.
    let kill = "-n kup-play delete pod -l kup-play.dev/upgrade=first --force --grace-period=0";
    operator.kubectl(&kill.split(' ').collect::<Vec<_>>());
    operator.wait_for_phase("first", "Succeeded");
    assert_eq!([first.versions(), second.versions()], [[new()], [old()]]);

    // The next wave waits until the cluster is healthy.
    operator.wait_until("second waits", |lab| {
        let status = lab.upgrade_status("second");
        let message = status["message"].as_str().unwrap_or_default();
        status["phase"] == "Waiting"
            && message.contains("first is not healthy: default/deployments.apps/web")
    });
    set_image("web=docker.io/library/pause:1");
    operator.wait_for_phase("second", "Succeeded");
    assert_eq!([second.versions(), operator.versions()], [[new()], [old()]]);
}

const FRONT: &str = "apiVersion: v1
kind: Service
metadata: {name: front}
spec: {type: NodePort, selector: {app: app}, ports: [{port: 80, targetPort: 8080, nodePort: 30080}]}
";
const SWITCH: &str = "- shell: echo {{ active }} >> {{ bluegreen_dir }}.switched
  delegate_to: localhost
  become: false
";

/// Returns the variables with which cp1 is reached.
fn first_host(lab: &Lab) -> Json {
    let inventory: Json = serde_yaml::from_str(&lab.read_inventory()).expect("YAML");
    let own = &inventory["all"]["children"]["kube_control_plane"]["hosts"]["cp1"];
    let mut variables = inventory["all"]["vars"].clone();
    variables["ansible_host"] = own["ansible_host"].clone();
    variables
}

/// Sends requests to the cluster that the switch has named, as clients do with DNS.
fn follow_switch(switched: PathBuf, labs: [&Lab; 2]) -> Requests {
    let addresses = labs.map(|lab| {
        let address = first_host(lab)["ansible_host"].as_str().map(|host| format!("{host}:30080"));
        address.and_then(|address| address.parse().ok()).expect("an address")
    });
    Requests::start(move || {
        let active = fs::read_to_string(&switched).unwrap_or_default();
        addresses[usize::from(active.trim_end().ends_with("green"))]
    })
}

#[test]
fn applications_move_to_another_cluster() {
    let [blue, green] = ["blue", "green"].map(|name| Lab::with_name(name, 1, 1));
    blue.create_shop();
    blue.start_app();
    blue.apply(FRONT);
    let inventory = json!({"all": {"children": {
        "blue": {"hosts": {"blue-cp1": first_host(&blue)}},
        "green": {"hosts": {"green-cp1": first_host(&green)}},
    }}});
    let user = Lab::user().file("inventory.yml", inventory.to_string()).file("switch.yml", SWITCH);
    let variables = json!({"bluegreen_dir": user.path("export"), "bluegreen_switch": user.path("switch.yml"),
        "bluegreen_confirm": true, "bluegreen_watch": 1});
    let copy = user.args("bluegreen.yml -i").arg(user.path("inventory.yml"));
    let copy = copy.arg("-e").arg(variables.to_string());
    let switched = user.path("export.switched");
    let requests = follow_switch(switched.clone(), [&blue, &green]);

    copy.run();
    let objects = ["-n", "shop", "get", "deployment,service,configmap,pdb", "-o", "name"];
    assert_eq!(green.kubectl(&objects), blue.kubectl(&objects));
    assert_eq!(user.read("export.switched"), "green\n");
    assert_unchanged(&copy.run(), &["blue-cp1".to_owned()]);

    // A check that fails after the switch switches back.
    user.executable("check", &format!("#!/bin/sh\ntest $(wc -l < {}) -lt 3\n", switched.display()));
    let checks = json!({"app_checks": [{"command": user.path("check")}]});
    let failing = copy.arg("-e").arg(checks.to_string()).code(2);
    failing.stdout_contains("the traffic was switched back").run();
    copy.args("--tags switch-back").run();
    assert_eq!(user.read("export.switched"), "green\ngreen\ngreen\nblue\nblue\n");
    requests.assert_unnoticed();
}
