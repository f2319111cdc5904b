//! The lock without the API, simultaneous runs, a node that is lost while drained, and kubeadm's refusals.

use crate::harness::{Lab, assert_has, recap};
use crate::support::hooks::of_nodes;
use crate::support::journal::records;
use crate::support::run::Run;
use crate::support::versions::{new, old, package};

#[test]
fn kubeadm_errors_are_reported_before_any_change() {
    let lab = Lab::new(1, 1);
    // The Job of kubeadm's health check cannot be created.
    lab.kubectl(&["-n", "kube-system", "create", "quota", "none", "--hard=count/jobs.batch=0"]);
    let manifests = || lab.ssh("cp1", "cat /etc/kubernetes/manifests/* | sha256sum");
    let before = manifests();
    let playbook = format!(
        "- hosts: cp1\n  gather_facts: false\n  tasks:\n    \
         - kube_repository: {{version: {version}}}\n    \
         - apt_hold: {{packages: [kubeadm], version: {}}}\n    \
         - kubeadm: {{command: apply, version: {version}}}\n",
        package(new()),
        version = new(),
    );

    let refused = lab.play(&Lab::user().playbook(&playbook)).code(2).run();
    assert_has(&refused, &["CreateJob: ", "upgrade-health-check", "ignore_preflight_errors"]);
    assert_eq!(manifests(), before);

    lab.ssh("cp1", "echo 'kind: UpgradeConfiguration' >/root/newer.yaml");
    let plan =
        format!("run cp1 -m kubeadm -a 'command=plan version={} config=/root/newer.yaml'", new());
    assert_has(&lab.kup(&plan).code(2).run(), &["apiVersion is mandatory"]);

    lab.kubectl(&["-n", "kube-system", "delete", "quota", "none"]);
    lab.install_kubeadm(old());
    lab.ssh("cp1", "apt-mark hold kubeadm");
    lab.release();
}

#[test]
fn only_worker_that_is_lost_while_drained_is_uncordoned() {
    let lab = Lab::new(1, 1);
    let user = Lab::user().with_hooks();
    // Holds the node the first time, until it is disconnected.
    let tasks = "- command: touch /run/drained creates=/run/drained\n  register: touched\n\
                 - wait_for: timeout=600\n  when: touched is changed\n";
    let maintenance = lab.maintenance(&user, tasks).using_hooks().arg("-v");

    let lost = lab.run_with_lost_host("w1", &maintenance, "test -e /run/drained");

    assert_eq!((lost.code, recap(&lost)["w1"]["unreachable"]), (Some(4), 1), "{lost}");
    assert_eq!(lab.cordoned(), [""; 0]);
    maintenance.run();
    assert_eq!(
        user.take_hooks(),
        format!("before_node w1, before_uncordon w1, after_node w1, {}", of_nodes(&["w1"]))
    );
    lab.release();
}

#[test]
fn one_of_two_simultaneous_backups_completes() {
    let lab = Lab::new(1, 1);
    let users = [Lab::user(), Lab::user()];
    let runs = users.each_ref().map(|user| {
        let root = format!("backup_root={}", user.path("backups").display());
        lab.play(&user.args("backup -e").arg(root)).start()
    });

    let mut results: Vec<_> = runs.map(Run::end).into_iter().zip(&users).collect();

    results.sort_by_key(|(output, _)| output.code);
    let [(first, _), (second, refused)] = &results[..] else { unreachable!() };
    assert_eq!((first.code, second.code), (Some(0), Some(4)), "{first}\n{second}");
    assert_has(second, &["nothing was changed"]);
    assert!(!refused.path("backups").exists(), "{second}");
    assert!(records(&refused.journal()).iter().all(|record| record["record"] != "begun"));
    assert_eq!(lab.ssh("cp1", "ls /var/backups/kup-play").lines().count(), 1);
    lab.release();
}

#[test]
fn without_the_api_the_lock_is_a_file() {
    let lab = Lab::new(1, 1);
    lab.ssh("cp1", "mv /etc/kubernetes/manifests/kube-apiserver.yaml /root");
    lab.wait_until("the API server has exited", |lab| {
        lab.succeeds("cp1", "! pgrep -x kube-apiserver")
    });
    let playbook = "- hosts: cp1
  gather_facts: false
  tasks:
    - static_pods: {names: [kube-scheduler], state: stopped}
    - wait_for: {path: /root/go-on, timeout: 300}
    - static_pods: {names: [kube-scheduler], state: started}
";
    let mut holder = lab.play(&Lab::user().playbook(playbook)).start();
    let is_stopped = "test -e /etc/kubernetes/manifests.stopped/kube-scheduler.yaml";
    holder.wait_until("the first change", || lab.succeeds("cp1", is_stopped));

    let refused = lab.play(&Lab::user().playbook(playbook)).code(4).run();

    assert_has(&refused, &["cannot lock the cluster"]);
    lab.ssh("cp1", "mv /root/kube-apiserver.yaml /etc/kubernetes/manifests; touch /root/go-on");
    let output = holder.end();
    assert!(output.is_success(), "{output}");
    lab.ssh("cp1", "test ! -e /var/lib/kup-play/cluster-lock.json");
}
