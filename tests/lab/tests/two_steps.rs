//! Three control plane nodes in two steps: the soak, its rollback and the finish, each killed once, and a host that is installed anew during a soak.

use crate::harness::furniture::COMMANDS;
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

/// Returns three control plane nodes during a soak.
fn soaking() -> Lab {
    Lab::from_saved(3, 1, "soaking", |lab| {
        lab.start_app();
        let before = others(lab);
        assert_has(&run_killed(lab, &soak(), KUBEADM, "cp3"), &["kup-play upgrade --finish -i "]);
        assert_control_plane(lab, new(), true);
        assert_eq!(others(lab), before);
        assert_commands_know_the_soak(lab);
    })
}

fn assert_commands_know_the_soak(lab: &Lab) {
    lab.kup("versions").stdout_contains(&format!("emulates {}", number(minor(old())))).run();
    lab.kup("verify").run();
    lab.kup(&format!("precheck --to {}", new())).code(2).stdout_contains("emulation-active").run();
    lab.kup("rollback --trial").run();
    lab.while_locked(|| assert_has(&lab.kup(FINISH).code(4).run(), &["has held the lock"]));

    let process = lab.ssh("cp1", "pgrep -x kube-apiserver");
    lab.kup(&soak()).run();
    assert_eq!(lab.ssh("cp1", "pgrep -x kube-apiserver"), process, "a second run has restarted it");
}

#[test]
fn change_from_the_soak_survives_finish_and_rollback() {
    let lab = soaking();
    let writer = Writer::start(&lab);
    lab.configure("s/^    scheduler:$/&\\n      extraEnvs: [{name: SOAKED, value: \"yes\"}]/");

    run_killed(&lab, FINISH, KUBEADM, "cp1");
    assert_control_plane(&lab, new(), false);
    lab.assert_version(new());

    lab.kup("rollback --yes").run();

    assert_control_plane(&lab, old(), false);
    assert_has(&lab.system("configmap/kubeadm-config"), &["SOAKED"]);
    writer.assert_nothing_is_lost(&lab);
}

#[test]
fn soak_is_rolled_back_after_a_host_has_joined_again() {
    let lab = soaking();
    let state = || {
        let taints = lab.kubectl(&["get", "node", "cp1", "-o", "jsonpath={.spec.taints[*].key}"]);
        (taints, containers(&lab, "component=etcd", "image"))
    };
    let before = state();

    lab.kubectl(&["delete", "node", "cp1"]);
    lab.ssh("cp1", include_str!("../../data/repairs/reinstall.sh"));
    lab.ssh("cp1", "rm -rf /var/lib/kup-play /var/backups/kup-play");
    println!("{}", lab.kup("etcd replace-member cp1 --yes").run());
    assert_eq!(state(), before);

    lab.kup("backup").run();
    assert_has(&lab.kup("rollback --check").run(), &["cp1 has joined since the backup"]);
    run_killed(&lab, "rollback --yes", "Restore the saved configuration", "cp2");

    lab.assert_version(old());
    assert_control_plane(&lab, old(), false);
}
