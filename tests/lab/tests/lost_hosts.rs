//! Hosts that are lost during an upgrade, and come back after its end.

use crate::harness::kills::PHASES;
use crate::harness::{Lab, assert_has, recap};
use crate::support::hooks::of_nodes;
use crate::support::versions::{new, old};

#[test]
fn resume_completes_upgrade_after_a_loss_in_each_phase() {
    let lab = Lab::new(1, 2);
    lab.start_app();
    let user = Lab::user();
    // Each loss lasts until a time limit has expired.
    let limits = "-e drain_timeout=90 -e ready_timeout=120 -e worker_order=inventory";
    // For each phase, a later task that must not begin without the host.
    let later = [
        Some(("Download the packages", "cp1")),
        Some(("Install kubeadm", "w1")),
        Some(("Upgrade the kubelet's configuration", "w2")),
        None,
    ];

    let mut run = lab.upgrade(&user).args(limits).start();
    for ((task, host), later) in PHASES.into_iter().zip(later) {
        run.wait_until(task, || user.begun(task, host) > 0);
        lab.cut(host);
        let output = run.end();
        lab.heal(host);

        // The host is unreachable by ssh (4), or a wait for the API has failed (2).
        assert!(matches!(output.code, Some(2 | 4)), "{task}: {output}");
        assert!(
            later.is_none_or(|(task, host)| user.begun(task, host) == 0),
            "{later:?}: {output}"
        );
        lab.wait_ready(host);
        run = user.args("resume").start();
    }

    let output = run.end();
    assert!(output.is_success(), "{output}");
    lab.assert_version(new());
    for (task, host) in later.into_iter().flatten() {
        assert!(user.begun(task, host) > 0, "there is no task '{task}' on {host}");
    }
}

#[test]
fn second_run_completes_upgrade_after_a_drained_node_was_lost() {
    let lab = Lab::new(1, 2);
    let backups = lab.with_old_backups();
    // Holds the drained w2 the first time, until it is disconnected.
    let hold = "- command: touch /root/held creates=/root/held\n  register: touched\n\
                - wait_for: timeout=600\n  when: touched is changed and inventory_hostname == 'w2'\n";
    let user = Lab::user().with_hooks().file("node.yml", hold);
    let tasks = format!("-e node_tasks={}", user.path("node.yml").display());
    let upgrade = user.args("upgrade.yml -e kube_version=minor -e worker_order=inventory");
    let upgrade = lab.play(&upgrade).args(&backups).args(&tasks).using_hooks();

    let lost = lab.run_with_lost_host("w2", &upgrade, "test -e /root/held");
    assert_eq!((lost.code, recap(&lost)["w2"]["unreachable"]), (Some(4), 1), "{lost}");
    assert_eq!(lab.cordoned(), ["w2"], "it cannot pass its test");
    let first = of_nodes(&["cp1", "w1"]);
    assert_eq!(user.take_hooks(), format!("before_upgrade cp1, {first}, before_node w2"));

    // As after an interrupted `kubeadm upgrade apply`, only the static pods have the new version.
    lab.configure(&format!("s/kubernetesVersion: {}/kubernetesVersion: {}/", new(), old()));
    upgrade.run();
    let last = of_nodes(&["w2"]);
    let tested = "before_uncordon w2, after_node w2";
    assert_eq!(
        user.take_hooks(),
        format!("{tested}, before_upgrade cp1, {last}, after_upgrade cp1")
    );
    lab.assert_version(new());
    assert_has(
        &lab.system("configmap/kubeadm-config"),
        &[&format!("kubernetesVersion: {}", new())],
    );

    // No backup is deleted in the middle of an upgrade, and the one from before it is restored.
    assert_eq!(lab.list_backups().len(), 3);
    lab.kup("rollback --yes").args(&backups).run();
    lab.assert_version(old());
}
