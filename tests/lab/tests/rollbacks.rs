//! Rollbacks, restores and recoveries of one control plane node: without the API, without the previous packages and images, after
//! later changes, and from another machine. They share one upgrade.

use std::fs;
use std::thread::sleep;
use std::time::Duration;

use crate::harness::incidents::Attempt::{MoveManifests, Reboot, RestartKubelet, StopKubelet};
use crate::harness::rollbacks::{expected_case, keeps_data, upgraded};
use crate::harness::{Findings, Lab, assert_has};
use crate::support::versions::{minor, new, number, old};

#[test]
fn later_writes_are_kept_without_old_packages_and_api() {
    let (lab, before) = upgraded();
    let files =
        "find /etc/kubernetes /var/lib/kubelet/config.yaml -type f | sort | xargs sha256sum";
    let state = lab.on_all_hosts(files);
    let client = "/etc/kubernetes/pki/apiserver-kubelet-client";
    let kept = format!("cp1: keep the renewed {client}.crt, {client}.key, because");
    assert_has(&lab.kup("rollback.yml --check").run(), &[&expected_case(), &kept]);
    assert_eq!(lab.on_all_hosts(files), state);
    lab.kubectl(&["-n", "shop", "create", "configmap", "later"]);
    let rollback = lab.kup("rollback --yes");

    lab.lose_and_supply_old_version(&rollback);
    lab.break_api_servers();
    lab.attempt("cp1", &[RestartKubelet]);

    assert_has(&rollback.run_aloud(), &[&expected_case(), "no API server runs on cp1"]);
    lab.assert_version(old());
    if keeps_data() {
        lab.kubectl(&["-n", "shop", "delete", "configmap", "later"]);
    }
    lab.assert_objects(&before);
    lab.on_all_hosts("apt-get -qq update");
    assert_has(&lab.kup("rollback.yml").run(), &["nothing to roll back"]);

    lab.ssh("cp1", &format!("openssl x509 -noout -checkend 5184000 -in {client}.crt"));
    lab.ssh("cp1", &format!("openssl verify -CAfile /etc/kubernetes/pki/ca.crt {client}.crt"));
    lab.kubectl(&["-n", "shop", "logs", "deployment/web", "--tail=1"]);
}

#[test]
fn recovery_and_restore_work_with_a_stopped_kubelet() {
    let (lab, before) = upgraded();
    let backup = &lab.list_backups()[0];
    let recover = lab.recover(&Lab::user(), backup, "--yes --from backup");
    lab.break_api_servers();
    lab.attempt("cp1", &[Reboot, StopKubelet]);

    lab.lose_and_supply_old_version(&recover);
    recover.run_aloud();

    lab.assert_version(old());
    lab.assert_objects(&before);

    lab.kubectl(&["-n", "shop", "create", "configmap", "later"]);
    lab.destroy_etcd_data(&["cp1"]);
    lab.attempt("cp1", &[StopKubelet, MoveManifests("kube-apiserver.yaml", "/tmp")]);
    let restore = lab.kup("etcd restore --yes").arg(backup);

    restore.code(2).run_aloud().follow_hints();
    let output = restore.run_aloud();

    let users = lab.start_users_at_once();
    sleep(Duration::from_secs(8));
    users.assert_unnoticed();
    assert_has(&output, &["writes since the snapshot are lost"]);
    assert!(
        !output.contains("no Service was") && !output.contains("lookups in the cluster can fail")
    );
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
    let missing =
        rollback.args("--yes -e rollback_case=C -e rollback_may_restore=true").code(2).run();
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
