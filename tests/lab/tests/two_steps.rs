//! Upgrades in two steps. Needs root and the programs of `tests/lab/lab download`.

use std::time::{Duration, Instant};

use crate::support::lab::Lab;
use crate::support::run::Output;
use crate::support::test::Test;
use crate::support::versions::{minor, new, number, old};
use crate::support::writer::Writer;

/// Returns the images of a component's pods, and whether any of them emulates a version.
fn component(lab: &Lab, label: &str) -> (String, bool) {
    let get = |field: &str| {
        let path = format!("jsonpath={{.items[*].spec.containers[0].{field}}}");
        lab.kubectl(&["-n", "kube-system", "get", "pods", "-l", label, "-o", &path])
    };
    (get("image"), get("command").contains("--emulated-version"))
}

/// Runs a command, kills it when a task has begun on a host, and resumes it.
fn run_killed(lab: &Lab, words: &str, (task, host): (&str, &str)) -> Output {
    let user = Lab::user();
    let mut run = lab.play(&user.args(words)).start();
    run.wait_until(task, || !user.journals().is_empty() && user.begun(task, host) > 0);
    std::thread::sleep(Duration::from_secs(5));
    run.kill();
    user.args("resume --yes").run()
}

fn timed(test: &Test) -> Duration {
    let began = Instant::now();
    test.run();
    began.elapsed()
}

fn soak_roll_back_and_finish(name: &str, control_planes: usize) {
    let (lab, user) = (Lab::new(name, control_planes, 1), Lab::user());
    let command = |words: &str| lab.play(&user.args(words));
    lab.start_app();
    let writer = Writer::start(&lab);
    let untouched = || {
        let pods = lab.kubectl(&["get", "pods", "-o", "jsonpath={.items[*].metadata.uid}"]);
        (
            pods,
            lab.versions(),
            ["component=etcd", "k8s-app=kube-proxy", "k8s-app=kube-dns"]
                .map(|it| component(&lab, it)),
        )
    };
    let before = untouched();
    let assert_control_plane = |version: &str, emulates: bool| {
        let (images, found) =
            component(&lab, "component in (kube-apiserver,kube-controller-manager,kube-scheduler)");
        assert_eq!(
            (images.matches(version).count(), found),
            (3 * control_planes, emulates),
            "{images}"
        );
        let configuration =
            lab.kubectl(&["-n", "kube-system", "get", "configmap", "kubeadm-config", "-o", "yaml"]);
        assert_eq!(configuration.contains("emulated-version"), emulates, "{configuration}");
    };
    let last = format!("cp{control_planes}");
    let (soak, kubeadm) = (
        format!("upgrade --yes --soak --to {}", minor(new())),
        "Upgrade the control plane components",
    );

    let first = run_killed(&lab, &soak, (kubeadm, &last));
    assert!(first.contains("kup-play upgrade --finish -i "), "{first}");
    assert_control_plane(new(), true);
    assert_eq!(untouched(), before);
    command("versions").stdout_contains(&format!("emulates {}", number(minor(old())))).run();
    command("verify").run();
    command(&format!("precheck --to {}", new())).code(2).stdout_contains("emulation-active").run();

    run_killed(&lab, "rollback --yes", ("Restore the saved configuration", "cp1"));
    assert_control_plane(old(), false);
    assert_eq!(untouched(), before);

    command(&soak).run();
    let mut short = None;
    if control_planes == 1 {
        short = Some(timed(&command("rollback --yes")));
        command(&soak).run();
        let started = || lab.ssh("cp1", "pgrep -x kube-apiserver");
        let process = started();
        command(&soak).run();
        assert_eq!(started(), process, "a second run has restarted the API server");
    }
    assert_control_plane(new(), true);
    assert_eq!(untouched(), before);
    // A change during the soak is not part of the upgrade.
    lab.configure("s/^    scheduler:$/&\\n      extraEnvs: [{name: SOAKED, value: \"yes\"}]/");

    run_killed(&lab, "upgrade --yes --finish", (kubeadm, "cp1"));
    assert_control_plane(new(), false);
    assert_eq!(lab.versions(), vec![new(); control_planes + 1]);
    assert!(component(&lab, "k8s-app=kube-proxy").0.contains(new()));

    if let Some(short) = short {
        let whole = timed(&command("rollback --yes"));
        println!("rollback of the first step: {short:.0?}; of both: {whole:.0?}");
        assert_control_plane(old(), false);
        assert!(
            lab.kubectl(&["-n", "kube-system", "get", "configmap", "kubeadm-config", "-o", "yaml"])
                .contains("SOAKED")
        );
    }
    writer.assert_nothing_is_lost(&lab);
}

#[test]
#[ignore = "takes long: make chaos"]
fn one_control_plane_is_upgraded_in_two_steps() {
    soak_roll_back_and_finish("soak", 1);
}

#[test]
#[ignore = "takes long: make chaos"]
fn three_control_planes_are_upgraded_in_two_steps() {
    soak_roll_back_and_finish("ha-soak", 3);
}
