//! A cluster without packages, with etcd as a service and add-ons of others, and an upgrade of etcd alone.

use serde_json::json;

use crate::harness::{Lab, assert_has, assert_unchanged};
use crate::support::versions::{new, old};

/// Prints the programs of a host with their checksums, owners and modes.
const PROGRAMS: &str = "cd /usr/local/bin && sha256sum kubeadm kubelet kubectl && \
    stat -c '%n %U %a' kubeadm kubelet kubectl";
/// A rollback must not need the server.
const UNREACHABLE: &str = r#"{"kube_programs": {"url": "http://127.0.0.1:9/{version}/{program}"}}"#;

#[test]
fn etcd_is_upgraded_without_kubernetes() {
    let lab = Lab::new(1, 1);
    let image = lab.ssh("cp1", "sed -n 's/^ *image: //p' /etc/kubernetes/manifests/etcd.yaml");
    let next = image.trim().replace("-0", "-1");
    lab.ssh("cp1", &format!("ctr -n k8s.io images tag --force {} {next}", image.trim()));
    let playbook = lab.kup("upgrade-etcd.yml");
    assert_has(&playbook.code(2).run(), &["no image given"]);

    let upgrade = playbook.args(&format!("-e etcd_image={next}"));
    upgrade.run();

    assert_unchanged(&upgrade.run(), &["cp1".to_owned()]);
    assert_has(&lab.system("pod/etcd-cp1"), &[&format!("image: {next}")]);
}

#[test]
fn programs_are_replaced_and_addons_of_others_are_left_alone() {
    let lab = Lab::with_options(1, 1, "--programs --furnish helm-coredns,no-kube-proxy");
    let source = json!({"kube_programs": {"url": lab.programs()}}).to_string();
    let command = |words: &str| lab.kup(words).args("--to").arg(new()).arg("-e").arg(&source);
    let addons = || {
        let columns = "custom-columns=:.metadata.name,:.metadata.uid,:.metadata.generation";
        lab.kubectl(&["-n", "kube-system", "get", "daemonsets,deployments", "-o", columns])
    };
    let before = (lab.on_all_hosts(PROGRAMS), addons());

    let precheck = command("precheck").run();
    assert!(!precheck.contains("package"), "{precheck}");
    assert_has(&precheck, &["kubeadm does not upgrade the external etcd"]);

    let upgraded = command("upgrade --yes").run();
    assert!(!upgraded.contains("no snapshot"), "{upgraded}");
    assert_eq!(lab.versions(), [new(), new()]);
    assert_ne!(lab.on_all_hosts(PROGRAMS), before.0);
    assert_eq!(addons(), before.1);
    assert_unchanged(&command("upgrade --yes -v").run(), &lab.hosts());

    lab.kup("rollback --yes").arg("-e").arg(UNREACHABLE).run();
    assert_eq!(lab.versions(), [old(), old()]);
    assert_eq!((lab.on_all_hosts(PROGRAMS), addons()), before);
}
