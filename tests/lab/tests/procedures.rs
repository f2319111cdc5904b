//! Procedures around upgrades on real clusters: versions, plan, live view, revisions, maintenance, and the move to
//! another cluster. Needs root and `tests/lab/lab build`.

use serde_json::{Value as Json, json};

use crate::support::lab::{Lab, recap};
use crate::support::requests::Requests;
use crate::support::versions::{is_debian, new, old};

const ROLLOUT: &str = "- hosts: kube_control_plane
  gather_facts: false
  become: true
  tasks:
    - k8s:
        state: patched
        definition:
          apiVersion: apps/v1
          kind: Deployment
          metadata: {name: app, namespace: default}
          spec: {template: {metadata: {annotations: {release: '2'}}}}
    - rollout: {command: wait, kind: Deployment, name: app}
    - rollout: {command: undo, kind: Deployment, name: app}
      register: undone
    - rollout: {command: history, kind: Deployment, name: app}
      register: history
    - assert:
        that:
          - undone is changed and undone.previous_revision == 2 and undone.revision == 3
          - history.revisions | map(attribute='revision') | list == [3, 2]
    - rollout: {command: pause, kind: Deployment, name: app}
    - rollout: {command: undo, kind: Deployment, name: app}
      register: paused
      failed_when: \"'it is paused' not in paused.msg\"
    - rollout: {command: resume, kind: Deployment, name: app}
    - k8s_health:
      register: health
    - assert:
        that: health.unhealthy | selectattr('object', 'match', 'default/') | list == []
";

const FRONT: &str = "apiVersion: v1
kind: Service
metadata: {name: front}
spec: {type: NodePort, selector: {app: app}, ports: [{port: 80, targetPort: 8080, nodePort: 30080}]}
";

#[test]
#[ignore = "takes long: make chaos"]
fn cluster_is_described_rolled_back_and_maintained() {
    let lab = Lab::new("workers", 1, 2);
    lab.start_app();
    let number = |version: &str| version.trim_start_matches('v').to_owned();

    let versions = lab.kup("versions --format json");
    let versions: Json = serde_json::from_str(&versions.stdout).expect("JSON");
    let components = versions["components"].as_array().expect("a list");
    let version_of = |name: &str, host: &str| {
        let found = components.iter().find(|one| one["name"] == name && one["host"] == host);
        found.map(|one| one["version"].clone())
    };
    for (name, host) in [("kubelet", "w2"), ("kubeadm", "w1"), ("kube-apiserver", "cp1")] {
        assert_eq!(version_of(name, host), Some(json!(number(old()))), "{name} on {host}");
    }

    let plan = lab.kup(&format!("plan --to {}", number(new())));
    let change = format!("w1: kubelet {} to {}", number(old()), number(new()));
    assert!(plan.contains(&change) && plan.contains("default/app-"), "{plan}");
    assert!(lab.kup("watch --once").contains("Ready, control plane"));

    lab.play(&Lab::user().playbook(ROLLOUT)).run();

    // Only the node with something to do is drained.
    let user = Lab::user().file("node.yml", "- command: touch /run/maintained\n");
    let tasks = format!(
        "-e 'node_tasks={{{{ \"{}\" if inventory_hostname == \"w1\" else \"\" }}}}'",
        user.path("node.yml").display()
    );
    let maintenance = user.args("playbooks/maintenance.yml").args(&tasks);
    let watch = lab.watch_app();
    let run = lab.play(&maintenance).run();
    assert!(watch.fewest_ready() >= 2, "{run}");
    let changed: Vec<_> = ["cp1", "w1", "w2"].map(|host| recap(&run)[host]["changed"] > 0).into();
    assert_eq!(changed, [false, true, false], "{run}");
    lab.ssh("w1", "rm /run/maintained");
    lab.release();
}

#[test]
#[ignore = "takes long: make chaos"]
fn applications_move_to_another_cluster() {
    let (blue, green) = (Lab::new("blue", 1, 1), Lab::new("green", 1, 1));
    blue.create_shop();
    blue.start_app();
    blue.apply(FRONT);
    let host = |lab: &Lab| -> Json {
        let text = std::fs::read_to_string(lab.inventory()).expect("an inventory");
        let inventory: Json = serde_yaml::from_str(&text).expect("YAML");
        let mut variables = inventory["all"]["vars"].clone();
        let own = &inventory["all"]["children"]["kube_control_plane"]["hosts"]["cp1"];
        variables["ansible_host"] = own["ansible_host"].clone();
        variables
    };
    let inventory = json!({"all": {"children": {
        "blue": {"hosts": {"blue-cp1": host(&blue)}},
        "green": {"hosts": {"green-cp1": host(&green)}},
    }}});
    let switch = "- shell: echo {{ active }} >> {{ bluegreen_dir }}.switched\n  delegate_to: localhost\n  become: false\n";
    let user = Lab::user().file("inventory.yml", inventory.to_string()).file("switch.yml", switch);
    let path = |name: &str| user.path(name).display().to_string();
    let copy = user.args(&format!(
        "playbooks/bluegreen.yml -i {} -e bluegreen_dir={} -e bluegreen_switch={} -e bluegreen_confirm=true \
         -e bluegreen_watch=1",
        path("inventory.yml"),
        path("export"),
        path("switch.yml")
    ));
    // Clients use the cluster to which the hook has sent the traffic, as with DNS.
    let switched = user.path("export.switched");
    let addresses = [&blue, &green].map(|lab| {
        let address = host(lab)["ansible_host"].as_str().map(|host| format!("{host}:30080"));
        address.and_then(|address| address.parse().ok()).expect("an address")
    });
    let requests = Requests::start(move || {
        let active = std::fs::read_to_string(&switched).unwrap_or_default();
        addresses[usize::from(active.trim_end().ends_with("green"))]
    });
    copy.run();
    let objects = |lab: &Lab| {
        lab.kubectl(&["-n", "shop", "get", "deployment,service,configmap,pdb", "-o", "name"])
    };
    assert_eq!(objects(&green), objects(&blue));
    assert_eq!(user.read("export.switched"), "green\n");

    // A second run changes nothing; checks that fail after the switch switch back.
    assert_eq!(recap(&copy.run())["blue-cp1"]["changed"], 0);
    let check = format!("#!/bin/sh\ntest $(wc -l < {}) -lt 3\n", path("export.switched"));
    user.executable("check", &check);
    let checks = json!({"app_checks": [{"command": path("check")}]});
    let failing = copy.arg("-e").arg(checks.to_string()).code(2);
    failing.stdout_contains("the traffic was switched back").run();
    copy.args("--tags switch-back").run();
    assert_eq!(user.read("export.switched"), "green\ngreen\ngreen\nblue\nblue\n");
    let counts = requests.end();
    println!("{} requests, {} failed", counts.sent, counts.errors.len());
    assert!(counts.sent > 100 && counts.errors.is_empty(), "{counts:?}");
}

#[test]
#[ignore = "takes long: make chaos"]
fn upgrade_is_rehearsed_with_the_objects_of_a_backup() {
    let lab = Lab::new("rehearsal", 3, 1);
    lab.create_shop();
    lab.start_app();
    let user = Lab::user();
    let backups = user.path("backups");
    lab.play(&user.args(&format!("backup -e backup_root={}", backups.display()))).run();
    let mut entries = std::fs::read_dir(&backups).expect("backups").flatten();
    let backup = entries.find(|entry| entry.path().is_dir()).expect("a backup");

    // The cluster of the backup is deleted, and created again. Hosts of the lab have no modules of the kernel. Its
    // own versions have no CoreDNS.
    let options = if is_debian() { "--skip-phases=addon/coredns" } else { "" };
    let rehearsal = user.args(&format!(
        "rehearse.yml -e rehearse_backup={} -e kube_version={} -e backup_root={} -e rehearse_confirm=true -e rehearse_replaces_original=true \
         -e rehearse_options=--ignore-preflight-errors=all -e rehearse_init_options={options} \
         -e rehearse_image=docker.io/library/pause:1 -e drain_force=true",
        backup.path().display(),
        new(),
        user.path("rehearsed").display()
    ));
    lab.play(&rehearsal).stdout_contains("succeeded on 4 hosts").run();
    assert!(lab.versions().iter().all(|version| version == new()));
    lab.kubectl(&["-n", "shop", "get", "deployment", "web"]);
}
