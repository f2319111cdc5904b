//! Upgrades that are stopped with Ctrl-C, started again, and rolled back.

use crate::harness::kills::KUBEADM;
use crate::harness::{Lab, assert_has};
use crate::support::run::Output;
use crate::support::test::Test;
use crate::support::versions::{new, number, old};

/// Prints what an upgrade changes on a host: packages, repositories, and the files of Kubernetes.
const HOST: &str = "dpkg-query -W kubeadm kubectl kubelet; apt-mark showhold; \
    cat /etc/apt/sources.list.d/kubernetes.list; \
    find /etc/kubernetes /var/lib/kubelet/config.yaml /var/lib/kubelet/kubeadm-flags.env -type f \
        -not -path '*/tmp/*' -print0 | sort -z | xargs -0 sha256sum";

/// Starts an upgrade, and interrupts it when a task has begun on a host.
fn interrupt(upgrade: &Test, task: &str, host: &str) -> Output {
    let known = upgrade.journals().len();
    let mut run = upgrade.start();
    run.wait_until(task, || upgrade.journals().len() > known && upgrade.begun(task, host) > 0);
    run.signal("INT");

    let output = run.end();
    assert_eq!(output.code, Some(99), "{task}: {output}");
    output
}

#[test]
fn rollback_restores_repositories_after_interrupted_downloads() {
    let lab = Lab::new(1, 1);
    let hosts = lab.on_all_hosts(HOST);
    interrupt(&lab.upgrade(&Lab::user()), "Fetch kubeadm, kubelet, kubectl", "w1");
    assert_ne!(lab.on_all_hosts(HOST), hosts);

    lab.kup("rollback --yes").run();
    assert_eq!(lab.on_all_hosts(HOST), hosts);
    assert_has(&lab.kup("rollback.yml").run(), &["nothing to roll back"]);

    // The repositories were switched manually before the first backup, which saves them like that.
    for host in lab.hosts() {
        lab.ssh(&host, "rm -r /var/lib/kup-play/backup");
        lab.switch_repository(&host, new());
    }
    lab.kup("backup").run();
    lab.install_kubeadm(new());
    lab.kup("rollback --yes").run();
    assert_eq!(lab.on_all_hosts(HOST), hosts);
}

#[test]
fn upgrade_started_again_after_each_phase_can_be_rolled_back() {
    let lab = Lab::new(1, 1);
    lab.create_shop();
    let objects = lab.objects();
    let hosts = lab.on_all_hosts(HOST);
    let user = Lab::user().with_hooks();
    let upgrade = lab.upgrade(&user).using_hooks();

    interrupt(&upgrade, "Take a snapshot of etcd", "cp1");
    interrupt(&upgrade, "Fetch kubeadm, kubelet, kubectl", "w1");
    user.hook("before_upgrade", "- fail:\n");
    upgrade.code(2).run();
    user.with_hooks();
    interrupt(&upgrade, "Install kubeadm, kubectl", "cp1");
    interrupt(&upgrade, KUBEADM, "cp1");
    interrupt(&upgrade, "Restart the kubelet", "cp1");
    interrupt(&upgrade, "Upgrade the kubelet's configuration", "w1");
    let last = interrupt(&upgrade, "Restart the kubelet", "w1");
    assert_has(&last, &[&format!("# restores {}", number(old()))]);
    upgrade.run();
    lab.assert_version(new());

    lab.kup("rollback --yes").run();
    lab.assert_version(old());
    assert_eq!(lab.on_all_hosts(HOST), hosts);
    lab.assert_objects(&objects);
}
