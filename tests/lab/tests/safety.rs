//! Killed runs on real clusters: resumption, restored nodes and the cluster lock. Needs root and
//! `tests/lab/lab build`.

use std::collections::HashSet;

use serde_json::json;

use crate::support::apiserver::Apiserver;
use crate::support::journal::records;
use crate::support::lab::Lab;
use crate::support::versions;

/// Drains the only worker. The PodDisruptionBudget blocks it until a test allows it.
const DRAIN: &str = "- hosts: w1
  gather_facts: false
  tasks:
    - kubectl_drain: {state: drained, timeout: 600}
    - kubectl_drain: {state: uncordoned}
";

/// Starts an app with a PodDisruptionBudget on the only worker.
fn start_app(lab: &Lab) {
    let image = "--image=docker.io/library/app:1";
    lab.kubectl(&["create", "deployment", "app", image, "--", "sleep", "100000"]);
    let budget = ["create", "poddisruptionbudget", "app", "--selector=app=app"];
    lab.kubectl(&[&budget[..], &["--min-available=1"]].concat());
    lab.kubectl(&["rollout", "status", "deployment/app", "--timeout=120s"]);
}

fn set_budget(lab: &Lab, min_available: u8) {
    let patch = format!("{{\"spec\":{{\"minAvailable\":{min_available}}}}}");
    lab.kubectl(&["patch", "pdb", "app", "--type=merge", "-p", &patch]);
}

/// Waits until the app runs, and forbids to evict it.
fn block_drain(lab: &Lab) {
    lab.kubectl(&["rollout", "status", "deployment/app", "--timeout=120s"]);
    set_budget(lab, 1);
}

#[test]
fn resume_or_next_run_cleans_up_after_killed_drain() {
    let lab = Lab::new("single", 1, 1);
    start_app(&lab);
    let (first, second) = (Lab::user(), Lab::user());
    let drain = "- hosts: kube_node
  gather_facts: false
  serial: 1
  tasks:
    - shell: echo before >> /root/journal-log
    - kubectl_drain: {state: drained, timeout: 600}
    - shell: echo drained >> /root/journal-log
    - kubectl_drain: {state: uncordoned}
";
    let play = lab.play(&first.playbook(drain));

    let mut run = play.start();
    run.wait_until("the cordon", || lab.is_cordoned("w1"));
    // The drain names the pod that it waits for, and its budget.
    lab.wait_until("the pod's name", |_| run.output().unwrapped().contains("default/app-"));
    let budget = "PodDisruptionBudget default/app";
    lab.wait_until("its budget", |_| run.output().unwrapped().contains(budget));
    let locked = lab.play(&second.playbook(drain)).code(4).run();
    assert!(locked.contains("cannot lock the cluster: "), "{locked}");
    run.kill();
    assert!(lab.is_cordoned("w1"));
    set_budget(&lab, 0);
    first.args("resume").run();
    assert!(!lab.is_cordoned("w1"));
    assert_eq!(lab.lease(), "", "the lock was not released");
    let log = lab.ssh("w1", "cat /root/journal-log");
    let count = |word: &str| log.split_whitespace().filter(|line| *line == word).count();
    // The second user's first task ran before the lock was needed.
    assert_eq!((count("drained"), count("before")), (1, 2), "{log}");

    // A killed run that is not resumed: the next run restores the node first.
    block_drain(&lab);
    let mut run = play.start();
    run.wait_until("the cordon", || lab.is_cordoned("w1"));
    run.kill();
    set_budget(&lab, 0);
    let next = play.run();
    assert!(next.unwrapped().contains("had left node w1 cordoned"), "{next}");
    assert!(!lab.is_cordoned("w1"));
    assert_eq!(lab.lease(), "");
    lab.release();
}

#[test]
#[ignore = "takes long: make chaos"]
fn node_stays_cordoned_when_user_had_cordoned_it() {
    let lab = Lab::new("single", 1, 1);
    start_app(&lab);
    let user = Lab::user();
    let drain = lab.play(&user.playbook(DRAIN));
    let annotation = "the annotation of the cordon";
    for next in [&user.args("resume"), &drain] {
        block_drain(&lab);
        lab.kubectl(&["cordon", "w1"]);
        let mut run = drain.start();
        run.wait_until(annotation, || lab.cordon_annotations() == "true");
        run.kill();
        set_budget(&lab, 0);
        next.run();
        assert_eq!(lab.cordoned(), ["w1"]);
        assert_eq!(lab.cordon_annotations(), "");
        lab.kubectl(&["uncordon", "w1"]);
    }
    block_drain(&lab);
    lab.kubectl(&["cordon", "w1"]);
    for signal in ["INT", "TERM", "HUP"] {
        let mut run = drain.start();
        run.wait_until(annotation, || lab.cordon_annotations() == "true");
        run.signal(signal);
        let output = run.end();
        assert_eq!(output.code, Some(99), "{signal}: {output}");
        assert_eq!(lab.cordoned(), ["w1"], "{signal}");
        assert_eq!(lab.cordon_annotations(), "", "{signal}");
    }
    // A node that was schedulable becomes schedulable again.
    lab.kubectl(&["uncordon", "w1"]);
    let mut run = drain.start();
    run.wait_until(annotation, || lab.cordon_annotations() == "false");
    run.signal("TERM");
    let output = run.end();
    assert_eq!(output.code, Some(99), "{output}");
    assert_eq!((lab.cordoned(), lab.cordon_annotations()), (Vec::new(), String::new()));
    lab.release();
}

#[test]
#[ignore = "takes long: make chaos"]
fn lock_is_taken_over_from_unresponsive_holder_or_by_force() {
    let lab = Lab::new("single", 1, 1);
    start_app(&lab);
    let (first, second) = (Lab::user(), Lab::user());
    let [drain, other] = [&first, &second].map(|user| lab.play(&user.playbook(DRAIN)));
    let assert_locked = |arguments: &str, message: &str| {
        let output = other.args(arguments).code(4).run();
        assert!(output.unwrapped().contains(message), "{arguments}: {output}");
    };

    let mut holder = drain.start();
    holder.wait_until("the cordon", || lab.is_cordoned("w1"));
    assert_locked("--break-lock", "wait until that run has finished");
    holder.signal("STOP");
    std::thread::sleep(std::time::Duration::from_secs(35));
    assert_locked("", "use --break-lock to take over the lock");
    set_budget(&lab, 0);
    let output = other.args("--break-lock").run();
    let message = output.unwrapped();
    assert!(message.contains("because it was unresponsive"), "{output}");
    // The node is restored without the journal of the first user.
    let restored = "had left node w1 cordoned; its scheduling state was restored";
    assert!(message.contains(restored), "{output}");
    let shown = second.args("show").run();
    assert!(shown.unwrapped().contains("took over the cluster lock from"), "{shown}");
    holder.signal("CONT");
    let output = holder.end();
    // Its drain is complete, or it has lost the lock.
    assert!(matches!(output.code, Some(0 | 4)), "{output}");
    assert_eq!(lab.cordoned(), Vec::<String>::new());

    // By force: the holder stops.
    block_drain(&lab);
    let mut holder = drain.start();
    holder.wait_until("the cordon", || lab.is_cordoned("w1"));
    let mut forced = other.args("--break-lock=always").start();
    forced.wait_until("the lock", || second.begun("kubectl_drain", "w1") > 0);
    let output = holder.end();
    assert_eq!(output.code, Some(4), "{output}");
    assert!(output.unwrapped().contains("lost the cluster lock to another run"), "{output}");
    assert!(lab.is_cordoned("w1"), "the node belongs to the other run");
    set_budget(&lab, 0);
    let output = forced.end();
    assert!(output.is_success(), "{output}");
    assert!(output.unwrapped().contains("by force"), "{output}");
    assert_eq!(lab.cordoned(), Vec::<String>::new());
    assert_eq!(lab.cordon_annotations(), "");
    assert_eq!(lab.lease(), "");
    lab.release();
}

#[test]
#[ignore = "takes long: make chaos"]
fn lock_is_a_file_on_first_control_plane_when_api_is_down() {
    let lab = Lab::new("single", 1, 1);
    lab.ssh(
        "cp1",
        "mv /etc/kubernetes/manifests/kube-apiserver.yaml /root
         while pgrep -x kube-apiserver; do sleep 1; done",
    );
    let playbook = "- hosts: cp1
  gather_facts: false
  become: true
  tasks:
    - static_pods: {names: [kube-scheduler], state: stopped}
    - wait_for: {path: /root/go-on, timeout: 300}
    - static_pods: {names: [kube-scheduler], state: started}
";
    let mut holder = lab.play(&Lab::user().playbook(playbook)).start();
    let stopped = "ls /etc/kubernetes/manifests.stopped/kube-scheduler.yaml 2>/dev/null || true";
    holder.wait_until("the first change", || !lab.ssh("cp1", stopped).is_empty());
    let output = lab.play(&Lab::user().playbook(playbook)).code(4).run();
    assert!(output.unwrapped().contains("cannot lock the cluster"), "{output}");
    lab.ssh("cp1", "mv /root/kube-apiserver.yaml /etc/kubernetes/manifests; touch /root/go-on");
    let output = holder.end();
    assert!(output.is_success(), "{output}");
    let left = lab.ssh("cp1", "ls /var/lib/kup-play/cluster-lock.json 2>/dev/null || true");
    assert_eq!(left, "", "the file was not removed");
    lab.release();
}

/// Files of the system, its packages and its backups that have changed since `/run/test-began`.
const CHANGED_FILES: &str = "find /etc /opt /usr /var/backups /var/cache/apt /var/lib/apt /var/lib/dpkg \
    /var/lib/kup-play -newer /run/test-began -type f ! -name 'cluster-lock.*' 2>/dev/null || true";

#[test]
fn refused_run_changes_nothing() {
    let lab = Lab::new("single", 1, 1);
    let playbook = "- hosts: w1
  become: true
  gather_facts: false
  tasks:
    - lock_cluster:
    - wait_for: {path: /root/go-on, timeout: 600}
";
    let mut holder = lab.play(&Lab::user().playbook(playbook)).start();
    holder.wait_until("the lock", || !lab.lease().is_empty());
    lab.on_all_hosts("touch /run/test-began; sleep 1");
    let user = Lab::user();
    let backups = user.path("backups");
    let version = versions::number(versions::new());
    for command in [
        &format!("upgrade --yes --to {version}"),
        "backup",
        "rollback --yes",
        "maintenance.yml",
        &format!("download.yml -e kube_version={version}"),
    ] {
        let run = lab
            .play(&user.args(command))
            .arg("-e")
            .arg(format!("backup_root={}", backups.display()));
        let output = run.code(4).run();
        let text = output.unwrapped();
        assert!(text.contains("nothing was changed"), "{command}: {output}");
        assert!(!text.contains("kup-play rollback"), "{command}: {output}");
    }
    assert!(!backups.exists());
    assert_eq!(lab.on_all_hosts(CHANGED_FILES).concat(), "");
    lab.ssh("w1", "touch /root/go-on");
    let output = holder.end();
    assert!(output.is_success(), "{output}");
    lab.ssh("w1", "rm /root/go-on");
    lab.release();
}

/// Starts two backups at once. One completes, and the other one has changed nothing.
fn back_up_twice(lab: &Lab) {
    let snapshots = || -> HashSet<String> {
        let names = lab.ssh("cp1", "ls /var/backups/kup-play 2>/dev/null || true");
        names.lines().map(str::to_owned).collect()
    };
    let before = snapshots();
    let users = [Lab::user(), Lab::user()];
    let runs = users.each_ref().map(|user| {
        let root = format!("backup_root={}", user.path("backups").display());
        lab.play(&user.args("backup -e").arg(root)).start()
    });
    let outputs = runs.map(crate::support::run::Run::end);
    let mut codes = outputs.each_ref().map(|output| output.code);
    codes.sort_unstable();
    assert_eq!(codes, [Some(0), Some(4)], "{}\n{}", outputs[0], outputs[1]);
    for (user, output) in users.iter().zip(&outputs).filter(|(_, output)| !output.is_success()) {
        assert!(output.unwrapped().contains("nothing was changed"), "{output}");
        assert!(!user.path("backups").exists(), "{output}");
        let records = records(&user.journal());
        let begun = records.iter().filter(|record| record["record"] == "begun");
        assert_eq!(begun.map(|record| &record["name"]).collect::<Vec<_>>(), [""; 0], "{output}");
    }
    // Each backup has a snapshot of its own.
    assert_eq!(snapshots().difference(&before).count(), 1);
    assert_eq!(lab.lease(), "");
}

#[test]
#[ignore = "takes long: make chaos"]
fn one_of_two_simultaneous_runs_completes() {
    let lab = Lab::new("single", 1, 1);
    back_up_twice(&lab);
    lab.release();
}

#[test]
#[ignore = "takes long: make chaos"]
fn one_of_two_simultaneous_runs_completes_each_time() {
    let lab = Lab::new("single", 1, 1);
    for _ in 0..20 {
        back_up_twice(&lab);
    }
    lab.release();
}

#[test]
fn hosts_are_unchanged_when_kubeconfig_is_of_another_cluster() {
    let lab = Lab::new("single", 1, 1);
    // Its node has the name of a host in the inventory.
    let staging = Apiserver::start();
    staging.put("", "nodes", "w1");
    let authority = "-----BEGIN CERTIFICATE-----\nMIIC\n-----END CERTIFICATE-----\n";
    staging.put_object(
        "/api/v1/namespaces/kube-system/configmaps/kube-root-ca.crt",
        json!({"data": {"ca.crt": authority}}),
    );
    let user = Lab::user().file("staging.conf", staging.kubeconfig());
    let staging_conf = user.path("staging.conf");
    let maintenance = lab.play(&user.args("maintenance.yml -l w1 -e maintenance_reboot=always"));
    let output = maintenance.env("K8S_AUTH_KUBECONFIG", &staging_conf).code(4).run();
    let text = output.unwrapped();
    assert!(text.contains("leads to another cluster (http://127.0.0.1:"), "{output}");
    assert!(text.contains("than that of cp1") && text.contains("nothing was changed"), "{output}");
    let is_change = |request: &String| !request.starts_with("GET ");
    assert_eq!(staging.requests().into_iter().filter(is_change).collect::<Vec<_>>(), [""; 0]);

    // The kubeconfig of the cluster itself, and tasks that concern no host.
    let lock = "- hosts: w1\n  gather_facts: false\n  tasks: [{lock_cluster: }]\n";
    lab.play(&user.playbook(lock)).env("K8S_AUTH_KUBECONFIG", lab.kubeconfig()).run();
    let drain = "- hosts: localhost\n  gather_facts: false\n  tasks:\n    \
        - kubectl_drain: {name: w1, state: uncordoned}\n";
    lab.play(&user.playbook(drain)).env("K8S_AUTH_KUBECONFIG", &staging_conf).run();
    lab.release();
}
