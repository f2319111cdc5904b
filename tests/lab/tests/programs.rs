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
fn etcd_alone_is_upgraded_or_keeps_its_image() {
    let lab = Lab::new(1, 1);
    let manifest = || lab.ssh("cp1", "cat /etc/kubernetes/manifests/etcd.yaml");
    let before = manifest();
    let image =
        before.lines().find_map(|line| line.trim().strip_prefix("image: ")).expect("an image");
    let next = image.replace("-0", "-1");
    let tag =
        |source: &str| lab.ssh("cp1", &format!("ctr -n k8s.io images tag --force {source} {next}"));
    let playbook = lab.kup("upgrade-etcd.yml");
    let upgrade = playbook.args(&format!("-e etcd_image={next}"));
    assert_has(&playbook.code(2).run(), &["no image given"]);

    tag("docker.io/library/app:1");
    let failed = upgrade.code(2).run();
    println!("{failed}");
    assert_has(&failed, &["executable file not found", "has the previous image again"]);
    assert_eq!(manifest(), before);
    lab.kubectl(&["create", "configmap", "afterwards"]);

    // The new member needs half a minute longer than usual.
    tag(image);
    let previous = lab.ssh("cp1", "pgrep -x etcd");
    let pause = format!(
        "new=$(pgrep -x etcd | grep -vx {}) && kill -STOP $new && sleep 30 && kill -CONT $new",
        previous.trim()
    );
    let mut run = upgrade.start();
    run.wait_until("the new member", || lab.succeeds("cp1", &pause));
    let upgraded = run.end();
    println!("{upgraded}");
    assert!(upgraded.is_success());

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
