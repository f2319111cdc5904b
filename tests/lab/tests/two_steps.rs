//! Upgrades in two steps: the soak, its rollback and the finish, each killed once.

use crate::harness::furniture::{COMMANDS, TRAITS, assert_furnished, furnished};
use crate::harness::kills::KUBEADM;
use crate::harness::{Lab, Writer, assert_has};
use crate::support::run::Output;
use crate::support::versions::{minor, new, number, old};

const FINISH: &str = "upgrade --yes --finish";

fn soak() -> String {
    format!("upgrade --yes --soak --to {}", minor(new()))
}

/// Returns a field of the first container of these pods in kube-system.
fn containers(lab: &Lab, selector: &str, field: &str) -> String {
    let path = format!("jsonpath={{.items[*].spec.containers[0].{field}}}");
    lab.kubectl(&["-n", "kube-system", "get", "pods", "-l", selector, "-o", &path])
}

/// Returns what the first step leaves alone: the workloads' pods, the kubelets, etcd and the add-ons.
fn others(lab: &Lab) -> (String, Vec<String>, [String; 3]) {
    let pods = lab.kubectl(&["get", "pods", "-o", "jsonpath={.items[*].metadata.uid}"]);
    let selectors = ["component=etcd", "k8s-app=kube-proxy", "k8s-app=kube-dns"];
    (pods, lab.versions(), selectors.map(|selector| containers(lab, selector, "image")))
}

#[track_caller]
fn assert_control_plane(lab: &Lab, version: &str, emulates: bool) {
    let selector = "component in (kube-apiserver,kube-controller-manager,kube-scheduler)";
    let pods = 3 * (lab.hosts().len() - 1);
    assert_eq!(containers(lab, selector, "image").matches(version).count(), pods);
    assert_eq!(containers(lab, selector, "command").contains("--emulated-version"), emulates);
    assert_eq!(
        lab.ssh("cp1", COMMANDS).matches("--emulated-version").count(),
        2 * usize::from(emulates)
    );
    assert_eq!(lab.system("configmap/kubeadm-config").contains("emulated-version"), emulates);
}

/// Runs a command, kills it in a task on a host, and resumes it.
fn run_killed(lab: &Lab, words: &str, task: &str, host: &str) -> Output {
    let user = Lab::user();
    let mut run = lab.play(&user.args(words)).start();
    if task == KUBEADM {
        lab.wait_for_kubeadm(&mut run, &user, host);
    } else {
        run.wait_until(task, || user.begun(task, host) > 0);
    }
    run.kill();
    user.args("resume --yes").run()
}

/// Soaks, and rolls that back.
fn soak_and_roll_back(lab: &Lab, last_node: &str) {
    let before = others(lab);

    assert_has(&run_killed(lab, &soak(), KUBEADM, last_node), &["kup-play upgrade --finish -i "]);
    assert_control_plane(lab, new(), true);
    assert_eq!(others(lab), before);
    lab.kup("versions").stdout_contains(&format!("emulates {}", number(minor(old())))).run();
    lab.kup("verify").run();
    lab.kup(&format!("precheck --to {}", new())).code(2).stdout_contains("emulation-active").run();
    lab.kup("rollback --trial").run();

    run_killed(lab, "rollback --yes", "Restore the saved configuration", "cp1");
    assert_control_plane(lab, old(), false);
    assert_eq!(others(lab), before);
}

fn finish(lab: &Lab) {
    run_killed(lab, FINISH, KUBEADM, "cp1");
    assert_control_plane(lab, new(), false);
    lab.assert_version(new());
}

#[test]
fn furnished_cluster_keeps_its_edits_in_each_step() {
    let lab = furnished(1, TRAITS);
    lab.start_app();
    let writer = Writer::start(&lab);
    soak_and_roll_back(&lab, "cp1");
    assert_furnished(&lab);

    let mut first = lab.play(&Lab::user().args(&soak())).start();
    first.wait_until("the lock", || lab.is_locked());
    for words in ["rollback --yes", FINISH] {
        assert_has(&lab.kup(words).code(4).run(), &["has held the lock"]);
    }
    let first = first.end();
    assert!(first.is_success(), "{first}");
    assert_furnished(&lab);
    let process = lab.ssh("cp1", "pgrep -x kube-apiserver");
    lab.kup(&soak()).run();
    assert_eq!(lab.ssh("cp1", "pgrep -x kube-apiserver"), process, "a second run has restarted it");

    finish(&lab);
    assert!(!lab.ssh("cp1", "cat /etc/kubernetes/patches/*").contains("emulat"));
    assert_furnished(&lab);

    lab.add_flag("kube-scheduler", "--kube-api-qps=61");
    lab.kup("rollback --trial").run();
    lab.kup("rollback --yes -e rollback_keep_changes=false").run();
    assert!(!lab.ssh("cp1", COMMANDS).contains("--kube-api-qps"));
    assert_furnished(&lab);
    writer.assert_nothing_is_lost(&lab);
}

#[test]
fn three_control_plane_nodes_keep_a_change_from_the_soak() {
    let lab = Lab::new(3, 1);
    lab.start_app();
    let writer = Writer::start(&lab);
    soak_and_roll_back(&lab, "cp3");

    lab.kup(&soak()).run();
    lab.configure("s/^    scheduler:$/&\\n      extraEnvs: [{name: SOAKED, value: \"yes\"}]/");
    finish(&lab);

    lab.kup("rollback --yes").run();
    assert_control_plane(&lab, old(), false);
    assert_has(&lab.system("configmap/kubeadm-config"), &["SOAKED"]);
    writer.assert_nothing_is_lost(&lab);
}
