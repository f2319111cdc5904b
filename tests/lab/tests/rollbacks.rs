//! Rollbacks with and without the snapshot, after later changes, and from another machine. They share one upgrade.

use std::fs;
use std::thread::sleep;
use std::time::Duration;

use crate::harness::rollbacks::{self, expected_case, upgraded};
use crate::harness::{Findings, Lab, assert_has};
use crate::support::versions::{minor, new, number, old};

#[test]
fn later_writes_and_renewed_certificate_are_kept() {
    let (lab, before) = upgraded();
    let files =
        "find /etc/kubernetes /var/lib/kubelet/config.yaml -type f | sort | xargs sha256sum";
    let state = lab.on_all_hosts(files);
    let client = "/etc/kubernetes/pki/apiserver-kubelet-client";
    let kept = format!("cp1: keep the renewed {client}.crt, {client}.key, because");
    assert_has(&lab.kup("rollback.yml --check").run(), &[&expected_case(), &kept]);
    assert_eq!(lab.on_all_hosts(files), state);

    rollbacks::assert_later_write_is_kept(&lab, &before);

    lab.ssh("cp1", &format!("openssl x509 -noout -checkend 5184000 -in {client}.crt"));
    lab.ssh("cp1", &format!("openssl verify -CAfile /etc/kubernetes/pki/ca.crt {client}.crt"));
    lab.kubectl(&["-n", "shop", "logs", "deployment/web", "--tail=1"]);
}

#[test]
fn snapshot_restores_objects_and_lookups_work_at_once() {
    let (lab, before) = upgraded();
    lab.kubectl(&["-n", "shop", "create", "configmap", "later"]);
    lab.kubectl(&["-n", "shop", "delete", "configmap", "settings"]);

    let output = lab.kup("rollback --yes -e rollback_case=C").run();

    let users = lab.start_users_at_once();
    sleep(Duration::from_secs(8));
    users.assert_unnoticed();
    assert_has(
        &output,
        &["writes since the snapshot are lost", "unknown after the restore of etcd"],
    );
    assert!(
        !output.contains("no Service was") && !output.contains("lookups in the cluster can fail")
    );
    lab.assert_version(old());
    lab.assert_objects(&before);
}

#[test]
fn etcd_is_restored_while_the_api_server_crash_loops() {
    let (lab, before) = upgraded();
    lab.kubectl(&["-n", "shop", "create", "configmap", "later"]);
    let images =
        format!("registry.k8s.io/kube-scheduler:{0} registry.k8s.io/kube-apiserver:{0}", new());
    lab.ssh(
        "cp1",
        &format!("ctr -n k8s.io images tag --force {images} && kill -9 $(pidof kube-apiserver)"),
    );

    // The rollback restarts the kubelet, which then removes no pod until it has reached the API.
    let output = lab.kup("rollback --yes -e rollback_case=C").run();

    println!("{output}");
    assert_has(&output, &["no API server runs on cp1", "writes since the snapshot are lost"]);
    lab.assert_version(old());
    lab.assert_objects(&before);
    assert_eq!(lab.ssh("cp1", "ls -A /etc/kubernetes/manifests.stopped"), "");
}

#[test]
fn trial_lists_what_only_the_new_version_has() {
    assert_eq!(minor(new()), "v1.33", "the kind, the field and its gate are new in that version");
    let (lab, _) = upgraded();
    let gate = "--feature-gates=ContainerStopSignals=true";
    lab.add_flag("kube-apiserver", gate);
    lab.apply(
        "---\n{apiVersion: networking.k8s.io/v1, kind: ServiceCIDR, metadata: {name: more}, spec: {cidrs: [10.200.0.0/24]}}\n---\n\
         {apiVersion: v1, kind: PodTemplate, metadata: {name: signals}, template: {spec: {os: {name: linux},
           containers: [{name: a, image: none, lifecycle: {stopSignal: SIGUSR1}}]}}}",
    );

    // The previous API server does not know the gate, so the rollback changes nothing.
    assert_has(
        &lab.kup("rollback --yes").code(2).run(),
        &["component-refuses", "ContainerStopSignals"],
    );

    lab.edit_manifest("kube-apiserver", "/ContainerStopSignals/d", gate, false);
    let found = Findings::from_run(&lab.kup("rollback --trial").code(2));
    assert_eq!(found.findings.iter().filter(|finding| finding.severity == "error").count(), 2);
    let kind = found.text("rollback-kind-lost", "_cluster/servicecidrs.networking.k8s.io/more");
    assert_has(&kind, &[&format!("{} does not serve the kind ServiceCIDR", number(old()))]);
    let field = found.text("rollback-field-lost", "default/podtemplates/signals");
    assert_has(&field, &["drops template.spec.containers[a].lifecycle.stopSignal"]);

    lab.kubectl(&["delete", "servicecidr/more", "podtemplate/signals"]);
    lab.kup("rollback --trial").run();
    lab.assert_version(new());
}

#[test]
fn without_backup_certificates_and_new_nodes_are_kept() {
    let (lab, _) = upgraded();
    install_worker_anew(&lab);
    lab.ssh("cp1", "kubeadm certs renew apiserver");
    let certificate = || lab.ssh("cp1", "sha256sum /etc/kubernetes/pki/apiserver.*");
    let renewed = certificate();
    lab.configure(&format!("s/kubernetesVersion: .*/kubernetesVersion: {}-custom/", new()));
    // A colleague has an inventory of their own, without backups next to it.
    let colleague = Lab::user().file("inventory.yml", lab.read_inventory());
    let rollback = colleague.args("rollback -i").arg(colleague.path("inventory.yml"));
    let backups = lab.backups().display().to_string();

    assert_has(&rollback.args("--check -e rollback_case=C").run(), &[&backups]);
    fs::remove_dir_all(&backups).expect("cannot delete the backups");
    let missing = rollback.args("--yes -e rollback_case=C").code(2).run();
    assert_has(&missing, &["it was written to ", &backups]);
    assert_has(&rollback.arg("--yes").code(2).run(), &["kubernetesVersion", "--prefer"]);
    assert_eq!(lab.versions(), [new(), new()]);

    let output = rollback.args("--yes --prefer previous").run();
    assert_has(&output, &["w1 has joined since the backup"]);
    lab.assert_version(old());
    assert_eq!(certificate(), renewed);
    let version = format!("kubernetesVersion: {}\n", old());
    assert_has(&lab.system("configmap/kubeadm-config"), &[&version]);
}

fn install_worker_anew(lab: &Lab) {
    lab.kubectl(&["drain", "w1", "--ignore-daemonsets"]);
    lab.ssh("w1", "systemctl stop kubelet; rm -rf /var/lib/kup-play /etc/kubernetes/kubelet.conf /var/lib/kubelet/pki");
    lab.kubectl(&["delete", "node", "w1"]);

    let join = lab.ssh("cp1", "kubeadm token create --print-join-command");
    lab.ssh("w1", &format!("{} --ignore-preflight-errors=all", join.trim()));
    lab.wait_ready("w1");
    lab.wait_for_rollout("shop", "deployment/web");
}
