//! Faults of hosts, network and apiserver during runs on real clusters. Needs root and
//! `tests/lab/lab build`.

use std::thread::sleep;
use std::time::{Duration, Instant};

use crate::support::busy::Busy;
use crate::support::lab::Lab;
use crate::support::run::Run;
use crate::support::test::Test;
use crate::support::versions::{minor, new, old, package};

const SHORT: Duration = Duration::from_secs(5);

/// An app that runs only on w1, and its PodDisruptionBudget.
const PINNED: &str = "
apiVersion: apps/v1
kind: Deployment
metadata: {name: pinned, namespace: default}
spec:
  selector: {matchLabels: {app: pinned}}
  template:
    metadata: {labels: {app: pinned}}
    spec:
      nodeSelector: {kubernetes.io/hostname: w1}
      terminationGracePeriodSeconds: 1
      containers: [{name: pause, image: docker.io/library/pause:1}]
---
apiVersion: policy/v1beta1
kind: PodDisruptionBudget
metadata: {name: pinned, namespace: default}
spec: {minAvailable: 1, selector: {matchLabels: {app: pinned}}}
";

fn start_pinned_app(lab: &Lab) {
    lab.apply(PINNED);
    lab.kubectl(&["rollout", "status", "deployment/pinned", "--timeout=180s"]);
}

/// Forbids to evict the app.
fn forbid_eviction(lab: &Lab) {
    let patch = "{\"spec\":{\"minAvailable\":1}}";
    lab.kubectl(&["patch", "pdb", "pinned", "--type=merge", "-p", patch]);
}

const ALLOWED: &str = "{\"spec\":{\"minAvailable\":0}}";

fn allow_eviction(lab: &Lab) {
    lab.kubectl(&["patch", "pdb", "pinned", "--type=merge", "-p", ALLOWED]);
}

/// Creates an object, drains w1 and makes it schedulable again.
const DRAIN: &str = "- hosts: w1
  gather_facts: false
  tasks:
    - k8s:
        definition: {apiVersion: v1, kind: ConfigMap, metadata: {name: drained, namespace: default}}
    - name: drain
      kubectl_drain: {state: drained, timeout: \"{{ drain_timeout | default(300) }}\"}
    - kubectl_drain: {state: uncordoned}
";

fn assert_restored(lab: &Lab) {
    assert_eq!(lab.cordoned(), Vec::<String>::new());
    assert_eq!(lab.cordon_annotations(), "");
    assert_eq!(lab.lease(), "", "the lock was not released");
}

#[test]
#[ignore = "takes long: make chaos"]
fn drain_retries_when_apiserver_rejects_requests() {
    let lab = Lab::new("workers", 1, 2);
    start_pinned_app(&lab);
    allow_eviction(&lab);
    let user = Lab::user();
    let busy = Busy::start(&lab);
    let output = drain_through(&busy, &lab, &user).end();
    assert!(output.is_success(), "{output}");
    // Requests for the lock, the cordon, evictions and the object were rejected at first.
    for request in [
        "POST /apis/coordination.k8s.io/",
        "PATCH /api/v1/nodes/w1",
        "POST /api/v1/namespaces/default/pods/pinned-",
        "PATCH /api/v1/namespaces/default/configmaps/",
    ] {
        assert!(busy.rejected(request) >= 2, "{request} was never rejected:\n{output}");
    }
    assert!(!output.contains("WARNING"), "{output}");
    assert_restored(&lab);
    lab.release();
}

/// Starts the drain with a kubeconfig for the proxy.
fn drain_through(busy: &Busy, lab: &Lab, user: &Test) -> Run {
    let user = user.file("kubeconfig", busy.kubeconfig()).playbook(DRAIN);
    lab.play(&user.env("K8S_AUTH_KUBECONFIG", user.path("kubeconfig"))).start()
}

#[test]
#[ignore = "takes long: make chaos"]
fn drain_continues_when_apiserver_is_busy_for_a_minute() {
    let lab = Lab::new("chaos", 1, 2);
    start_pinned_app(&lab);
    forbid_eviction(&lab);
    let user = Lab::user();
    let busy = Busy::start(&lab);
    let mut run = drain_through(&busy, &lab, &user);
    run.wait_until("the cordon", || lab.is_cordoned("w1"));
    let minute = Duration::from_secs(60);
    busy.reject_for(minute);
    let began = Instant::now();
    allow_eviction(&lab);
    let output = run.end();
    assert!(output.is_success(), "{output}");
    assert!(began.elapsed() > minute, "the drain did not need the apiserver");
    assert_restored(&lab);
}

#[test]
#[ignore = "takes long: make chaos"]
fn drain_continues_after_short_network_loss_and_times_out_on_budget() {
    let lab = Lab::new("workers", 1, 2);
    start_pinned_app(&lab);
    forbid_eviction(&lab);
    let user = Lab::user();
    let drain = lab.play(&user.playbook(DRAIN));
    let mut run = drain.start();
    run.wait_until("the cordon", || lab.is_cordoned("w1"));
    lab.cut_for("cp1", SHORT);
    lab.cut_for("w1", SHORT);
    allow_eviction(&lab);
    let output = run.end();
    assert!(output.is_success(), "{output}");
    assert_restored(&lab);

    lab.kubectl(&["rollout", "status", "deployment/pinned", "--timeout=180s"]);
    forbid_eviction(&lab);
    let output = drain.args("-e drain_timeout=10").code(2).run();
    let message = output.unwrapped();
    assert!(
        message.contains("cannot drain node w1 within 10 seconds: default/pinned-"),
        "{output}"
    );
    assert!(message.contains("PodDisruptionBudget"), "{output}");
    assert_restored(&lab);
    lab.release();
}

#[test]
#[ignore = "takes long: make chaos"]
fn apt_hold_waits_for_dpkg_lock_and_names_its_holder() {
    let lab = Lab::new("workers", 1, 2);
    let user = Lab::user();
    let playbook = lab.play(&user.playbook(
        "- hosts: w2\n  gather_facts: false\n  become: true\n  tasks:\n    - apt_hold:\n        \
         packages: [kubectl]\n        version: \"{{ wanted }}\"\n        \
         allow_downgrade: true\n        \
         lock_timeout: \"{{ lock_timeout }}\"\n",
    ));
    // Locks the file as dpkg does, while the marker exists.
    let hold = || {
        let perl = "use Fcntl; open(F, \">>\", \"/var/lib/dpkg/lock-frontend\"); \
             my $lock = pack(\"s s x4 q q i x4\", F_WRLCK, 0, 0, 0, 0); \
             fcntl(F, F_SETLK, $lock) or die; sleep 1 while -e \"/run/locked\"";
        lab.ssh(
            "w2",
            &format!("touch /run/locked; nohup perl -e '{perl}' >/dev/null 2>&1 & sleep 1"),
        );
    };
    let install = |version: &str, timeout: u8| {
        playbook.args(&format!("-e wanted={version} -e lock_timeout={timeout}"))
    };
    let installed = || lab.ssh("w2", "dpkg-query -W -f '${Version} ${Status}' kubectl");
    // Both minor versions are available during the test.
    lab.ssh(
        "w2",
        &format!(
            "cd /etc/apt/sources.list.d && sed s/{}/{}/ kubernetes.list >next.list && \
             apt-get -qq update",
            minor(old()),
            minor(new())
        ),
    );

    let (before, other) = (&*package(old()), &*package(new()));
    let held = |version: &str| format!("{version} hold ok installed");

    hold();
    let output = install(other, 3).code(2).run();
    assert!(output.contains("was locked by another process with pid "), "{output}");
    let waiting = install(other, 240).start();
    sleep(Duration::from_secs(5));
    assert_eq!(installed(), held(before));
    lab.ssh("w2", "rm /run/locked");
    let output = waiting.end();
    assert!(output.is_success(), "{output}");
    assert_eq!(installed(), held(other));
    install(before, 3).run();
    assert_eq!(installed(), held(before));
    lab.ssh("w2", "rm /etc/apt/sources.list.d/next.list && apt-get -qq update");
    lab.release();
}

/// An upgrade during which faults happen.
struct Upgrade {
    lab: Lab,
    user: Test,
}

impl Upgrade {
    fn new() -> Self {
        let lab = Lab::new("chaos", 1, 2);
        lab.start_app();
        Self { lab, user: Lab::user() }
    }

    fn start(&self) -> Run {
        self.command().start()
    }

    fn command(&self) -> Test {
        let backups = self.user.path("backups");
        let arguments = format!(
            "playbooks/upgrade.yml -e kube_version={} \
             -e verify_image=docker.io/library/app:1 -e backup_root={}",
            new(),
            backups.display()
        );
        self.lab.play(&self.user.args(&arguments))
    }

    fn assert_complete(&self) {
        assert_eq!(self.lab.versions(), vec![new(); 3]);
        assert_restored(&self.lab);
        self.lab.wait_until("the verification pod is deleted", |lab| {
            lab.kubectl(&["get", "pod", "kup-play-verify", "--ignore-not-found"]).is_empty()
        });
    }
}

/// A task of each phase, and the host that is lost during or directly after it.
const PHASES: [(&str, &str, &str); 4] = [
    ("backup", "Save configuration, certificates, package sources and versions", "w1"),
    ("control plane", "Upgrade the control plane components", "cp1"),
    ("worker drain", "Drain the node", "w1"),
    (
        "verify",
        "Check that nodes and control plane components are Ready with the expected version",
        "cp1",
    ),
];

#[test]
#[ignore = "takes long: make chaos"]
fn upgrade_continues_after_short_network_loss_in_each_phase() {
    let upgrade = Upgrade::new();
    let mut run = upgrade.start();
    for (phase, task, host) in PHASES {
        run.wait_until(phase, || upgrade.user.begun(task, host) > 0);
        upgrade.lab.cut_for(host, SHORT);
        println!("{phase}: {host} was disconnected for 5 s");
    }
    let output = run.end();
    assert!(output.is_success(), "{output}");
    upgrade.assert_complete();
}

#[test]
#[ignore = "takes long: make chaos"]
fn resume_completes_upgrade_after_host_loss_in_each_phase() {
    let upgrade = Upgrade::new();
    let (lab, user) = (&upgrade.lab, &upgrade.user);
    // The pods of a lost host are never deleted.
    let mut run = upgrade.command().args("-e drain_timeout=90").start();
    let install = "Install kubeadm";
    for (phase, task, host) in PHASES {
        let before = user.begun(task, host);
        run.wait_until(phase, || user.begun(task, host) > before);
        lab.cut(host);
        let cut = Instant::now();
        let output = run.end();
        lab.heal(host);
        let time = cut.elapsed().as_secs();
        println!("{phase}: exit code {:?} {time} s after {host} was lost", output.code);
        // Later batches do not begin.
        if phase == "control plane" {
            assert_eq!(user.begun(install, "w1"), 0, "{output}");
        }
        if phase == "worker drain" {
            assert_eq!(user.begun("Upgrade the kubelet's configuration", "w2"), 0, "{output}");
        }
        // The host is unreachable by ssh (4), or a wait for the API has failed (2).
        assert!(matches!(output.code, Some(2 | 4)), "{phase}: {output}");
        lab.wait_ready(host);
        run = user.args("resume").start();
    }
    let output = run.end();
    assert!(output.is_success(), "{output}");
    upgrade.assert_complete();
}

#[test]
#[ignore = "takes long: make chaos"]
fn resume_completes_upgrade_after_power_loss_and_killed_etcd() {
    let upgrade = Upgrade::new();
    let (lab, user) = (&upgrade.lab, &upgrade.user);
    let mut run = upgrade.start();
    let manifest = format!(
        "grep -q {} /etc/kubernetes/manifests/kube-apiserver.yaml && echo new || true",
        new()
    );
    run.wait_until("the apiserver's new manifest", || lab.ssh("cp1", &manifest).contains("new"));
    lab.power_cycle("cp1");
    let output = run.end();
    println!("exit code {:?} after the power loss", output.code);
    assert!(matches!(output.code, Some(2 | 4)), "{output}");
    lab.wait_ready("cp1");

    // The kubelet restarts etcd; until then there is no API.
    let mut run = user.args("resume").start();
    for worker in ["w1", "w2"] {
        run.wait_until(worker, || user.begun("Drain the node", worker) > 0);
        lab.ssh("cp1", "pkill -KILL -x etcd");
    }
    let output = run.end();
    assert!(output.is_success(), "{output}");
    upgrade.assert_complete();
}

#[test]
#[ignore = "takes long: make chaos"]
fn upgrade_names_static_pod_that_does_not_start() {
    let upgrade = Upgrade::new();
    let (lab, user) = (&upgrade.lab, &upgrade.user);
    let mut run = upgrade.start();
    run.wait_until("kubeadm", || user.begun("Upgrade the control plane components", "cp1") > 0);
    // Without the kubelet no pod starts, and kubeadm waits for five minutes.
    lab.ssh("cp1", "systemctl stop kubelet");
    let output = run.end();
    lab.ssh("cp1", "systemctl start kubelet");
    assert_eq!(output.code, Some(2), "{output}");
    assert!(output.contains("the static pod kube-apiserver did not come up"), "{output}");
    lab.wait_ready("cp1");
    user.args("resume").run();
    upgrade.assert_complete();
}

#[test]
#[ignore = "takes long: make chaos"]
fn drain_uses_another_control_plane_when_first_is_lost() {
    let lab = Lab::new("quorum", 3, 1);
    start_pinned_app(&lab);
    let user = Lab::user();
    forbid_eviction(&lab);
    let mut run = lab.play(&user.playbook(DRAIN)).start();
    run.wait_until("the cordon", || lab.is_cordoned("w1"));
    lab.cut("cp1");
    let allowed = format!(
        "for i in $(seq 60); do kubectl --kubeconfig /etc/kubernetes/admin.conf patch pdb pinned \
         --type=merge -p '{ALLOWED}' && exit 0; sleep 2; done; exit 1"
    );
    lab.ssh("cp2", &allowed);
    let began = Instant::now();
    let output = run.end();
    println!("{} s until the drain was complete without cp1", began.elapsed().as_secs());
    lab.heal("cp1");
    assert!(output.is_success(), "{output}");
    lab.wait_ready("cp1");
    assert_restored(&lab);

    // The guard fails while etcd of another control plane is down.
    lab.ssh(
        "cp3",
        "mv /etc/kubernetes/manifests/etcd.yaml /root; while pgrep -x etcd; do sleep 1; done",
    );
    let guard = lab.play(&user.playbook(
        "- hosts: cp1\n  gather_facts: false\n  become: true\n  tasks:\n    \
         - upgrade_guard: {timeout: \"{{ guard_timeout }}\"}\n",
    ));
    let run_guard = |timeout: u8| guard.args(&format!("-e guard_timeout={timeout}")).start().end();
    let output = run_guard(5);
    lab.ssh("cp3", "mv /root/etcd.yaml /etc/kubernetes/manifests");
    assert_eq!(output.code, Some(2), "{output}");
    assert!(output.unwrapped().contains("cp3 is unhealthy"), "{output}");
    let output = run_guard(120);
    assert!(output.is_success(), "{output}");

    // It also fails while the apiserver of another control plane is down.
    lab.ssh("cp3", "mv /etc/kubernetes/manifests/kube-apiserver.yaml /root");
    lab.wait_until("the deletion of its pod", |lab| {
        let pod = ["-n", "kube-system", "get", "pod", "kube-apiserver-cp3", "--ignore-not-found"];
        lab.kubectl(&pod).is_empty()
    });
    let output = run_guard(5);
    lab.ssh("cp3", "mv /root/kube-apiserver.yaml /etc/kubernetes/manifests");
    assert_eq!(output.code, Some(2), "{output}");
    assert!(output.contains("no API server is running on cp3"), "{output}");
}

/// A pod whose replacement has the same name, and four pods that take 20 seconds to end.
const SLOW: &str = "
apiVersion: apps/v1
kind: StatefulSet
metadata: {name: same, namespace: default}
spec:
  serviceName: same
  selector: {matchLabels: {app: same}}
  template:
    metadata: {labels: {app: same}}
    spec:
      terminationGracePeriodSeconds: 1
      containers: [{name: pause, image: docker.io/library/pause:1}]
---
apiVersion: apps/v1
kind: Deployment
metadata: {name: slow, namespace: default}
spec:
  replicas: 4
  selector: {matchLabels: {app: slow}}
  template:
    metadata: {labels: {app: slow}}
    spec:
      nodeSelector: {kubernetes.io/hostname: w1}
      terminationGracePeriodSeconds: 20
      containers:
        - name: sh
          image: docker.io/library/app:1
          command: [sh, -c, 'trap \"\" TERM; while :; do sleep 1; done']
";

#[test]
#[ignore = "takes long: make chaos"]
fn drain_evicts_concurrently_and_ignores_replacement_with_same_name() {
    let lab = Lab::new("workers", 1, 2);
    lab.kubectl(&["cordon", "w2"]);
    lab.apply(SLOW);
    for app in ["statefulset/same", "deployment/slow"] {
        lab.kubectl(&["rollout", "status", app, "--timeout=300s"]);
    }
    lab.kubectl(&["uncordon", "w2"]);
    let uid = || {
        lab.kubectl(&[
            "get",
            "pod",
            "same-0",
            "--ignore-not-found",
            "-o",
            "jsonpath={.metadata.uid}",
        ])
    };
    let terminating = || {
        let times = "jsonpath={.items[*].metadata.deletionTimestamp}";
        let pods = lab.kubectl(&["get", "pods", "-l", "app=slow", "-o", times]);
        pods.split_whitespace().count()
    };
    let before = uid();
    let user = Lab::user();
    let mut run = lab.play(&user.playbook(DRAIN)).start();
    run.wait_until("all four pods are terminating", || terminating() == 4);
    let output = run.end();
    assert!(output.is_success(), "{output}");
    assert_eq!(terminating(), 0, "the drain did not wait for the slow pods");
    lab.wait_until("the replacement runs", |_| {
        let now = uid();
        !now.is_empty() && now != before
    });
    assert_restored(&lab);
    lab.release();
}

#[test]
#[ignore = "takes long: make chaos"]
fn secret_of_a_killed_kubeadm_task_is_deleted() {
    const STATE: &str = "/var/lib/kup-play/edits/previous.json";
    let (lab, user) = (Lab::new("back", 1, 1), Lab::user());
    let has_mark =
        || lab.kubectl(&["-n", "kube-system", "get", "secrets"]).contains("kup-play-mark");
    let upgrade = lab.play(&user.args(&format!("upgrade --yes --to {}", new())));
    let kill_in_kubeadm = || {
        let is_running =
            || lab.ssh("cp1", "pgrep -cf '[k]ubeadm upgrade apply' || true").trim() != "0";
        let has_state = || lab.ssh("cp1", &format!("ls {STATE} || true")).contains(STATE);
        let mut run = upgrade.start();
        run.wait_until("kubeadm", || has_state() && is_running());
        run.kill();
        lab.ssh("cp1", "timeout 600 sh -c 'while pgrep -x kubeadm; do sleep 2; done'");
        assert!(has_mark());
    };

    kill_in_kubeadm();
    lab.play(&user.args("rollback --yes")).run();
    assert!(!has_mark());
    lab.ssh("cp1", &format!("test ! -e {STATE}"));

    kill_in_kubeadm();
    // As after a kill between the removals of the state and of the Secret.
    lab.ssh("cp1", &format!("rm {STATE}"));
    user.args("resume").run();
    assert!(!has_mark());

    // The interrupted run of another host still needs its own.
    lab.kubectl(&["-n", "kube-system", "create", "secret", "generic", "kup-play-mark"]);
    lab.kubectl(&[
        "-n",
        "kube-system",
        "label",
        "secret",
        "kup-play-mark",
        "kup-play.dev/host=other",
    ]);
    let apply =
        format!("- {{hosts: cp1, tasks: [kubeadm: {{command: apply, version: {}}}]}}", new());
    lab.play(&user.playbook(&apply)).run();
    assert!(has_mark());
}
