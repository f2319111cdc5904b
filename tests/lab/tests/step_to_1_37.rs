//! From a stock 1.36 to 1.37 and later, with the patch version that etcd needs first, and back. No package has these versions,
//! so they come from `make test-versions`.

use crate::harness::furniture::{TRAITS, assert_furnished, furnished};
use crate::harness::{Lab, Writer, assert_has};
use crate::support::versions::{all, minor, new, old};

const PATCH: &str = "etcd:3.6.11-0";

fn version_1_37() -> &'static str {
    assert_eq!(minor(old()), "v1.36", "the lab has other versions");
    all().iter().rfind(|version| minor(version) == "v1.37").expect("the lab has no 1.37")
}

#[track_caller]
fn assert_etcd(lab: &Lab, image: &str) {
    for host in lab.hosts().iter().filter(|host| host.starts_with("cp")) {
        assert_has(&lab.system(&format!("pod/etcd-{host}")), &[image]);
    }
    assert!(!lab.system("configmap/kubeadm-config").contains("imageTag"));
}

#[test]
fn one_node_gets_the_last_version_in_one_command() {
    let previous = version_1_37();
    let lab = furnished(1, &format!("{TRAITS},containerd-2"));
    // The pods of the only worker need another node.
    lab.kubectl(&["taint", "node", "cp1", "node-role.kubernetes.io/control-plane-"]);
    let services = lab.start_services();
    let writer = Writer::start(&lab);
    let user = Lab::user();
    let plan =
        user.args("plan --no-hosts --to").arg(new()).env("KUBECONFIG", lab.path("kubeconfig"));
    assert_has(&plan.run_aloud(), &[PATCH]);

    let users = lab.start_users(&services);
    let upgrade = lab.play(&user.args("upgrade --yes --to").arg(new()));
    upgrade.env("KUP_PLAY_DEBUG_LOG", user.path("debug.log")).run_aloud();
    users.assert_unnoticed();
    lab.assert_version(new());
    assert_etcd(&lab, "etcd:3.7.");
    assert_furnished(&lab);
    assert_has(&user.read("debug.log"), &["kubelet woken", "Lease of a dead leader"]);

    let rollback = lab.play(&user.args("rollback --yes"));
    if previous != new() {
        rollback.arg("--to").arg(previous).run_aloud();
        assert_has(&lab.system("pod/kube-apiserver-cp1"), &[&format!("kube-apiserver:{previous}")]);
    }
    rollback.run_aloud();
    lab.assert_version(old());
    assert_etcd(&lab, PATCH);
    assert_furnished(&lab);
    writer.assert_nothing_is_lost(&lab);
}

#[test]
fn three_nodes_are_resumed_and_rolled_back_with_all_writes() {
    let target = version_1_37();
    let lab = Lab::with_options(3, 0, "--furnish containerd-2");
    let writer = Writer::start(&lab);
    let user = Lab::user();

    let mut run = lab.play(&user.args("upgrade --yes --to").arg(target)).start();
    let is_patched = format!("grep -q {PATCH} /etc/kubernetes/manifests/etcd.yaml");
    run.wait_until("the patch of the second member", || lab.succeeds("cp2", &is_patched));
    run.kill();
    user.args("resume --yes").run_aloud();
    lab.assert_version(target);
    assert_etcd(&lab, "etcd:3.7.");

    assert_has(&lab.play(&user.args("rollback --yes")).run_aloud(), &["-> 3.6.11-0"]);
    lab.assert_version(old());
    assert_etcd(&lab, PATCH);
    writer.assert_nothing_is_lost(&lab);
}
