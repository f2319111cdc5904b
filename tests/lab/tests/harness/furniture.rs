//! Clusters that people have lived in: the traits of `tests/lab/traits`, and edits after an upgrade.

use super::{Lab, Writer, assert_has, project};
use crate::support::hooks::of_nodes;
use crate::support::test::Test;
use crate::support::versions::{minor, new, old};

pub(crate) const TRAITS: &str = "edits,expired-key,hardened,keepalived,moved-etcd,patches,registry";

/// Prints the flags with which the control plane runs.
pub(crate) const COMMANDS: &str = "pgrep -a -f '^(etcd|kube-apiserver|kube-scheduler) '";

/// Returns a cluster with one worker, these traits, and an encrypted Secret.
pub(crate) fn furnished(control_planes: usize, traits: &str) -> Lab {
    let lab = Lab::with_options(control_planes, 1, &format!("--furnish {traits}"));
    lab.apply("---\n{apiVersion: v1, kind: Secret, metadata: {name: orders}, stringData: {word: example}}");
    lab
}

/// Returns a furnished cluster with applications that a copy can lose or run twice.
pub(crate) fn with_applications() -> Lab {
    let lab = furnished(1, "edits,expired-key,hardened,moved-etcd,patches");
    lab.apply(include_str!("../../moved.yaml"));
    lab.create_shop();
    lab.start_app();
    lab
}

/// Checks that the edits of [`TRAITS`] are in effect, and that the cluster has its data.
#[track_caller]
pub(crate) fn assert_furnished(lab: &Lab) {
    let hosts = lab.hosts();
    for host in hosts.iter().filter(|host| host.starts_with("cp")) {
        let commands = lab.ssh(host, COMMANDS);
        let flags = [
            "--encryption-provider-config=",
            "--quota-backend-bytes=8589934592",
            "--bind-address=0.0.0.0",
        ];
        assert_has(&commands, &flags);
        assert_eq!(commands.contains("--kube-api-burst=123"), host == "cp1", "{host}: {commands}");
        let address = lab.ssh(host, &format!("getent hosts {host} | cut -d' ' -f1"));
        assert_has(&commands, &[&format!("http://{}:2381", address.trim())]);
        assert_has(&lab.system(&format!("pod/etcd-{host}")), &["path: /var/lib/etcd-from-backup"]);
        assert_has(&lab.system(&format!("pod/kube-controller-manager-{host}")), &["memory: 123Mi"]);
    }
    assert_has(&lab.system("pod/kube-scheduler-cp1"), &["cpu: 110m"]);

    for host in &hosts {
        let running =
            lab.kubectl(&["get", "--raw", &format!("/api/v1/nodes/{host}/proxy/configz")]);
        assert_has(&running, &["\"containerLogMaxFiles\":7", "\"podPidsLimit\":4096"]);
        assert_eq!(running.contains("\"maxPods\":250"), host == "w1", "{host}: {running}");
    }
    assert_has(&lab.ssh("w1", "cat /proc/$(pgrep -x kubelet)/environ"), &["EDITED=yes"]);

    assert_has(&lab.system("deployment/coredns"), &["memory: 222Mi"]);
    assert_has(&lab.system("daemonset/kube-proxy"), &["name: EDITED"]);
    assert_has(&lab.system("service/kube-dns"), &["example.com/edited"]);
    assert_has(&lab.kubectl(&["get", "secret", "orders", "-o", "yaml"]), &["word: ZXhhbXBsZQ=="]);
}

/// Upgrades a furnished cluster with default settings, while a client writes. Then runs the
/// upgrade again, and rolls it back after further edits.
pub(crate) fn upgrade_and_roll_back(lab: &Lab) {
    assert_furnished(lab);
    // It waits to be applied, and is not an edit.
    lab.configure("s/^    controllerManager: .*/    controllerManager: {extraArgs: [{name: kube-api-burst, value: \"77\"}]}/");
    let writer = Writer::start(lab);

    let user = project::user(lab);
    upgrade(lab, &user, new());
    assert_has(&lab.system("pod/kube-controller-manager-cp1"), &["--kube-api-burst=77"]);
    lab.assert_rerun_changes_nothing(&user.args("upgrade --yes --to").arg(new()));

    roll_back_after_edits(lab, &user);
    writer.assert_nothing_is_lost(lab);
}

fn upgrade(lab: &Lab, user: &Test, version: &str) {
    let upgraded = user.args(&format!("upgrade --yes --to {}", minor(version))).run();
    println!("{upgraded}");
    assert!(upgraded.contains("Try the new version") && !upgraded.contains("trial-skipped"));
    assert_has(
        &upgraded,
        &["runtime-kept", "backup in", "inventories/prod/.backups/", "prod (cluster.local)"],
    );
    assert_has(
        &user.args("report --format html").run(),
        &["waiting for the new kube-apiserver to be ready"],
    );
    assert_eq!(lab.versions(), vec![version; lab.hosts().len()]);
    assert_has(&lab.system("daemonset/kube-proxy"), &[&format!("kube-proxy:{version}")]);

    assert_furnished(lab);
    let moved = ["dataDir: /var/lib/etcd-from-backup", "encryption-provider-config"];
    assert_has(&lab.system("configmap/kubeadm-config"), &moved);
    assert_has(&lab.system("configmap/kubelet-config"), &["containerLogMaxFiles: 7"]);
    assert!(!lab.has_mark());

    let lookup = "run lookup --rm -i --restart=Never --image=docker.io/library/app:1 -- \
        busybox nslookup kubernetes.default.svc.cluster.local";
    lab.kubectl(&lookup.split_whitespace().collect::<Vec<_>>());
}

fn roll_back_after_edits(lab: &Lab, user: &Test) {
    // The writer's custom kind gets a new storage version.
    let version = r#"{"name": "v1", "served": true, "storage": true, "schema": {"openAPIV3Schema": {"type": "object"}}}"#;
    let patch = format!(
        r#"[{{"op": "replace", "path": "/spec/versions/0/storage", "value": false}},
            {{"op": "add", "path": "/spec/versions/-", "value": {version}}}]"#
    );
    lab.kubectl(&["patch", "crd", "pools.lab.example", "--type=json", "-p", &patch]);
    lab.edit_system("configmap/coredns", "s/ttl 30/ttl 31/");
    lab.add_flag("kube-scheduler", "--kube-api-qps=61");

    let plan = user.args("rollback --yes --check").run();
    assert!(!plan.contains("Unable to parse"), "{plan}");
    assert_has(
        &plan,
        &["and keep the data", "kube-scheduler.yaml: --kube-api-qps", "coredns: data.Corefile"],
    );
    assert_eq!(lab.versions(), vec![new(); lab.hosts().len()]);

    let user = user.with_hooks();
    println!("{}", user.args("rollback --yes").using_hooks().run());
    let hosts = lab.hosts();
    let order: Vec<_> = hosts.iter().rev().map(String::as_str).collect();
    assert_eq!(user.take_hooks(), of_nodes(&order));

    lab.assert_version(old());
    assert_furnished(lab);
    assert_has(&lab.system("configmap/coredns"), &["ttl 31"]);
    assert_has(&lab.system("pod/kube-scheduler-cp1"), &["--kube-api-qps=61"]);
    assert_has(&lab.system("crd/pools.lab.example"), &["- v1\n"]);
}
