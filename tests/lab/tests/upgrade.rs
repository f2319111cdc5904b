//! Upgrades of real clusters. Needs root and `tests/lab/lab build`.

use std::fs;

use crate::support::hooks::of_nodes;
use crate::support::lab::{self, Lab, recap};
use crate::support::test::Test;
use crate::support::versions::{is_debian, minor, new, old, package};

/// Prints the state of a host that an upgrade changes.
const STATE: &str = "find /etc/kubernetes /var/lib/kubelet/config.yaml /etc/cni /usr/bin/kube* \
    -type f -not -path '*/tmp/*' -print0 | sort -z | xargs -0 sha256sum; apt-mark showhold; \
    dpkg-query -W; ls /var/lib/kup-play /var/backups 2>/dev/null; true";

#[test]
#[ignore = "takes long: make chaos"]
fn upgrade_of_three_control_planes_respects_budget() {
    let lab = Lab::new("ha", 3, 2);
    lab.start_app();
    let user = Lab::user();
    let backups = user.path("backups");
    let upgrade = format!(
        "playbooks/upgrade.yml -e kube_version={} -e backup_root={}",
        new(),
        backups.display()
    );
    let upgrade = lab.play(&user.args(&upgrade));

    // --check changes nothing.
    let before = lab.on_all_hosts(STATE);
    upgrade.args("--check").run();
    assert_eq!(lab.on_all_hosts(STATE), before, "--check changed something");
    assert_eq!(lab.versions(), vec![old(); 5]);

    // --tags backup creates a snapshot that etcdctl accepts.
    upgrade.args("--tags backup").run();
    let snapshot = lab::find_file(&backups, "etcd-snapshot.db").expect("there is no snapshot");
    let etcdctl = user.program("etcdctl").args("snapshot status").arg(&snapshot);
    etcdctl.run();
    assert_eq!(lab::mode(&snapshot), 0o600);
    assert_eq!(lab.versions(), vec![old(); 5]);

    // Up to 1.32, the kubelets of control planes use haproxy. They are upgraded after all apiservers.
    let precheck = lab.kup(&format!("precheck --to {}", new()));
    assert!(precheck.is_success(), "{precheck}");
    let server = lab.ssh("cp2", "grep server: /etc/kubernetes/kubelet.conf");
    let is_balanced = server.trim().ends_with(".1:6443");
    assert_eq!(precheck.contains("kubelet-through-balancer: cluster"), is_balanced, "{precheck}");

    // The upgrade, while the app is watched through the API.
    let runtime = || lab.on_all_hosts("systemctl show -p MainPID containerd");
    let runtime_before = runtime();
    let watch = lab.watch_app();
    let upgraded = upgrade.start().end();
    let fewest = watch.fewest_ready();
    assert!(upgraded.is_success(), "{upgraded}");
    assert_eq!(lab.versions(), vec![new(); 5]);
    assert_eq!(lab.cordoned(), Vec::<String>::new());
    assert!(fewest >= 2, "the app had only {fewest} ready pods, its budget allows 2");
    let text = upgraded.stdout;
    let apiserver =
        text.rfind("TASK [Upgrade the control plane components]").expect("the last control plane");
    let kubelet = text.find("TASK [Restart the kubelet]").expect("the first kubelet");
    assert!(apiserver < kubelet, "a kubelet was newer than an apiserver:\n{text}");
    for host in lab.hosts() {
        let held = lab.ssh(&host, "apt-mark showhold");
        assert_eq!(held.split_whitespace().collect::<Vec<_>>(), ["kubeadm", "kubectl", "kubelet"]);
        let versions = lab.ssh(&host, "dpkg-query -W -f '${Version} ' kubeadm kubectl kubelet");
        assert_eq!(versions.split_whitespace().collect::<Vec<_>>(), vec![package(new()); 3]);
    }
    // No container runtime was restarted, and no copies of manifests remain.
    assert_eq!(runtime(), runtime_before);
    for host in ["cp1", "cp2", "cp3"] {
        let manifests = lab.ssh(host, "ls -A /etc/kubernetes/manifests | wc -l");
        assert_eq!(manifests.trim(), "4", "{host}");
    }

    // A second run changes nothing.
    let again = upgrade.run();
    for (host, counts) in recap(&again) {
        assert_eq!(counts["changed"], 0, "{host} changed in a second run:\n{again}");
    }
}

#[test]
fn kubeadm_errors_are_reported_before_any_change() {
    let lab = Lab::new("workers", 1, 2);
    // The Job of kubeadm's health check cannot be created.
    lab.kubectl(&["-n", "kube-system", "create", "quota", "none", "--hard=count/jobs.batch=0"]);
    let [version, packages] = [new().to_owned(), package(new())];
    let apply = Lab::user().playbook(&format!(
        "- hosts: kube_control_plane\n  gather_facts: false\n  become: true\n  tasks:\n    \
         - kube_repository: {{version: {version}}}\n    \
         - apt_hold: {{packages: [kubeadm], version: {packages}}}\n    \
         - kubeadm: {{command: apply, version: {version}}}\n",
    ));
    let manifests = || lab.ssh("cp1", "cat /etc/kubernetes/manifests/* | sha256sum");
    let before = manifests();
    let run = lab.play(&apply).code(2).run();
    assert!(run.contains("CreateJob: ") && run.contains("upgrade-health-check"), "{run}");
    assert!(run.contains("ignore_preflight_errors"), "{run}");
    assert_eq!(manifests(), before);

    let newer = Lab::user().playbook(&format!(
        "- hosts: kube_control_plane\n  gather_facts: false\n  become: true\n  tasks:\n    \
         - copy: {{dest: /root/newer.yaml, content: \"kind: UpgradeConfiguration\\n\"}}\n    \
         - kubeadm: {{command: plan, version: {version}, config: /root/newer.yaml}}\n",
    ));
    let run = lab.play(&newer).code(2).run();
    // Later versions know the kind, but not without its apiVersion.
    let expected = if is_debian() { "requires kubeadm 1.31" } else { "apiVersion is mandatory" };
    assert!(run.contains(expected), "{run}");
    lab.kubectl(&["-n", "kube-system", "delete", "quota", "none"]);
    lab.ssh(
        "cp1",
        &format!(
            "sed -i s/{}/{}/ /etc/apt/sources.list.d/kubernetes.list && apt-get -qq update && \
             apt-get install -y --allow-downgrades --allow-change-held-packages \
             kubeadm={} >/dev/null && apt-mark hold kubeadm",
            minor(new()),
            minor(old()),
            package(old())
        ),
    );
    lab.release();
}

#[test]
#[ignore = "takes long: make chaos"]
fn etcd_is_upgraded_without_kubernetes() {
    let lab = Lab::new("workers", 1, 2);
    let manifest = "/etc/kubernetes/manifests/etcd.yaml";
    let old = &*lab.ssh("cp1", &format!("sed -n 's/^ *image: //p' {manifest}"));
    let old = old.trim();
    let new = &*old.replace("-0", "-1");
    lab.ssh("cp1", &format!("ctr -n k8s.io images tag --force {old} {new}"));
    let playbook = lab.play(&Lab::user().args("playbooks/upgrade-etcd.yml"));
    let missing = playbook.code(2).run();
    assert!(missing.contains("no image given"), "{missing}");
    let upgrade = playbook.args(&format!("-e etcd_image={new}"));
    upgrade.run();
    let again = upgrade.run();
    assert_eq!(recap(&again)["cp1"]["changed"], 0, "{again}");

    // The API does not respond while etcd restarts.
    let running = "kubectl --kubeconfig /etc/kubernetes/admin.conf -n kube-system get pod \
                   etcd-cp1 -o jsonpath={.spec.containers[0].image}";
    lab.ssh(
        "cp1",
        &format!("timeout 120 sh -c 'until {running} | grep -q {new}; do sleep 1; done'"),
    );
    // Not released: a kubelet of 1.20 that gets the old manifest back at once can start its container twice.
}

#[test]
fn interrupted_drain_leaves_no_node_cordoned() {
    let lab = Lab::new("workers", 1, 2);
    lab.start_app();
    // The budget blocks the drain until it is interrupted.
    lab.kubectl(&["patch", "pdb", "app", "--type=merge", "-p", "{\"spec\":{\"minAvailable\":3}}"]);
    let user = Lab::user().playbook(
        "- hosts: kube_node\n  gather_facts: false\n  serial: 1\n  tasks:\n    \
         - kubectl_drain: {state: drained, timeout: 600}\n",
    );
    let mut run = lab.play(&user).arg("-v").start();
    run.wait_until("the cordon", || !lab.cordoned().is_empty());
    run.signal("INT");
    let output = run.end();
    assert_eq!(output.code, Some(99), "{output}");
    assert_eq!(lab.cordoned(), Vec::<String>::new());
    lab.release();
}

#[test]
fn unreachable_host_has_cause_and_others_continue() {
    let lab = Lab::new("workers", 1, 2);
    let user = Lab::user().playbook(
        "- hosts: all\n  gather_facts: false\n  tasks:\n    - command: hostname\n      \
         become: \"{{ wants_root | default(false) }}\"\n",
    );
    let play = lab.play(&user);

    // A disconnected host.
    lab.cut("w2");
    let run = play.args("-T 5").start().end();
    lab.heal("w2");
    assert_eq!(run.code, Some(4), "{run}");
    let counts = recap(&run);
    assert_eq!((counts["w2"]["unreachable"], counts["cp1"]["ok"], counts["w1"]["ok"]), (1, 1, 1));

    // A wrong key.
    let play = play.args("-l w1");
    user.program("ssh-keygen").args("-q -t ed25519 -N '' -f").arg(user.path("key")).start().end();
    let wrong = format!("ansible_ssh_private_key_file={}", user.path("key").display());
    let run = play.arg("-e").arg(wrong).code(4).run();
    assert!(run.contains("Permission denied"), "{run}");

    // An unknown host key.
    let unknown = r#"{"ansible_ssh_common_args": "-o UserKnownHostsFile=/dev/null"}"#;
    let run = play.arg("-e").arg(unknown).code(4).run();
    assert!(run.contains("Host key verification failed"), "{run}");

    // Users without sudo, with sudo and a password, and with sudo only.
    let become_root = |user: &str| play.args(&format!("-e ansible_user={user} -e wants_root=true"));
    become_root("nosudo").code(2).run();
    let run = become_root("opspw").code(2).run();
    assert!(run.contains("Missing sudo password"), "{run}");
    become_root("opspw").args("-e ansible_become_password=labpass").run();
    become_root("ops").run();
    lab.release();
}

#[test]
fn full_disk_is_reported_and_leaves_no_partial_files() {
    let lab = Lab::new("workers", 1, 2);
    for host in ["cp1", "w1"] {
        lab.ssh(host, "mkdir -p /mnt/full && mount -t tmpfs -o size=1m none /mnt/full");
    }
    let copy = Lab::user().file("big", vec![b'x'; 4 << 20]).playbook(
        "- hosts: w1\n  gather_facts: false\n  tasks:\n    \
         - copy: {src: big, dest: /mnt/full/big}\n",
    );
    let run = lab.play(&copy).code(2).run();
    assert!(run.contains("No space left on device"), "{run}");
    assert_eq!(lab.ssh("w1", "ls -A /mnt/full"), "");

    let etcd = || lab.ssh("cp1", "pgrep -x etcd");
    let etcd_before = etcd();
    // etcd's database does not fit on the host, which is reported before anything is written.
    let saved = Lab::user().playbook(
        "- hosts: cp1\n  gather_facts: false\n  become: true\n  tasks:\n    \
         - etcd_snapshot: {state: saved, folder: /mnt/full}\n",
    );
    let run = lab.play(&saved).code(2).run();
    assert!(run.contains("MB free") && run.contains("database"), "{run}");
    assert_eq!(lab.ssh("cp1", "ls -A /mnt/full"), "");

    // It does not fit on the controller either.
    let small = tempfile::tempdir().expect("cannot create a directory");
    let path = small.path().display().to_string();
    lab::run("mount", &["-t", "tmpfs", "-o", "size=1m", "none", &path]);
    let copied = Lab::user().playbook(&format!(
        "- hosts: cp1\n  gather_facts: false\n  become: true\n  tasks:\n    \
         - etcd_snapshot: {{state: copied, dest: {path}/etcd-snapshot.db}}\n"
    ));
    let run = lab.play(&copied).start().end();
    let left = fs::read_dir(&path).expect("cannot list the directory").count();
    lab::run("umount", &[&path]);
    assert_eq!(run.code, Some(2), "{run}");
    assert!(run.contains("No space left on device") && run.contains(&path), "{run}");
    assert_eq!(left, 0, "files remain in the full directory");
    assert_eq!(etcd(), etcd_before, "the failed backup has restarted etcd");
    for host in ["cp1", "w1"] {
        lab.ssh(host, "umount /mnt/full");
    }
    lab.release();
}

#[test]
#[ignore = "takes long: make chaos"]
fn command_ends_when_its_host_is_lost() {
    let lab = Lab::new("workers", 1, 2);
    let sleep = Lab::user().playbook(
        "- hosts: kube_node\n  gather_facts: false\n  tasks:\n    \
         - command: sleep {{ 1234 if inventory_hostname == 'w2' else 1 }}\n    \
         - command: hostname\n",
    );
    let lost = lab.run_with_lost_host("w2", &sleep, |lab| {
        !lab.ssh("w2", "pgrep -f 'sleep 1234' || true").is_empty()
    });
    assert_eq!(lost.code, Some(4), "{lost}");
    let counts = recap(&lost);
    assert_eq!((counts["w2"]["unreachable"], counts["w1"]["ok"]), (1, 2));
    lab.wait_until("the command ends", |lab| {
        lab.ssh("w2", "pgrep -f 'sleep 123[4]' || true").is_empty()
    });
    lab.release();
}

/// Returns a user with two old backups of the cluster, and options that keep two encrypted ones.
fn with_backups(lab: &Lab) -> (Test, String) {
    let backup = format!(
        r#"{{"at": "", "uid": "{}", "version": "v1.20.0", "nodes": [], "served": []}}"#,
        lab.uid()
    );
    let user = Lab::user()
        .file("password", "fish\n")
        .file("backups/20200101T000000Z/resources/cluster.json", &backup)
        .file("backups/20210101T000000Z/resources/cluster.json", &backup);
    let options = format!(
        "-e backup_root={} -e backup_encrypt=true -e backups_keep=2 --vault-password-file {}",
        user.path("backups").display(),
        user.path("password").display()
    );
    (user, options)
}

fn count_backups(user: &Test) -> usize {
    let entries = fs::read_dir(user.path("backups")).expect("a directory").flatten();
    entries.filter(|entry| entry.path().is_dir()).count()
}

#[test]
fn backup_is_encrypted_and_replaces_the_oldest() {
    let lab = Lab::new("single", 1, 1);
    let (user, options) = with_backups(&lab);
    lab.play(&user.args("backup").args(&options)).run();
    assert_eq!((count_backups(&user), user.path("backups/20200101T000000Z").exists()), (2, false));
    assert!(lab::find_file(&user.path("backups"), "etcd-snapshot.db").is_none());
    assert!(lab::find_file(&user.path("backups"), "rollback-plan.md").is_some());
    // The rollback can open it.
    lab.play(&user.args("rollback --check -e rollback_case=C").args(&options)).run();
    lab.on_all_hosts("rm -rf /var/lib/kup-play/backup /var/backups/kup-play");
    lab.release();
}

/// Uses a copy of the playbooks with the example of the guide, and would roll back, as the operator does.
#[test]
fn three_control_planes_with_workloads_are_upgraded() {
    let lab = Lab::new("compact", 3, 0);
    lab.start_app();
    let user = Lab::user().with_hooks().hook("before_node", &crate::services::after_the_gate());
    let user = user.current_dir(user.directory());
    user.args("init").run();
    let guide = include_str!("../../../docs/guides/edit-playbooks.md");
    let (_, example) = guide.split_once("```diff\n").expect("the example");
    let (patch, _) = example.split_once("```").expect("its end");
    user.program("git").args("apply -p0").stdin(patch).run();
    let checkpoints = || lab.on_all_hosts("stat -c %w /var/lib/kubelet/cpu_manager_state");
    let before = checkpoints();

    let watch = lab.watch_app();
    let run = lab
        .play(
            &user
                .args(&format!(
                    "upgrade --yes -v -e rollback_automatically=true --to {}",
                    minor(new())
                ))
                .using_hooks(),
        )
        .run();
    assert!(watch.fewest_ready() >= 2, "the app's budget allows 2 ready pods:\n{run}");
    assert_eq!((lab.versions(), lab.cordoned()), (vec![new().to_owned(); 3], Vec::new()));
    let nodes = of_nodes(&["cp1", "cp2", "cp3"]);
    assert_eq!(user.take_hooks(), format!("before_upgrade cp1, {nodes}, after_upgrade cp1"));
    let last_server = run.stdout.rfind("TASK [Upgrade the control plane components]");
    assert!(last_server < run.stdout.find("TASK [Restart the kubelet]"), "{run}");
    assert!(!run.contains("PLAY [Plan the rollback]"), "{run}");
    assert_eq!(run.stdout.matches("TASK [Delete the kubelet's checkpoints]").count(), 3, "{run}");
    assert!(checkpoints().iter().zip(&before).all(|(now, before)| now != before));

    crate::repairs::replace_member(&lab, "cp2", "rm -r /var/lib/etcd/member");
}

#[test]
#[ignore = "takes long: make chaos"]
fn upgrade_completes_after_lost_connection() {
    let lab = Lab::new("lost", 1, 2);
    let (user, options) = with_backups(&lab);
    // Holds the drained w2 the first time, until it is disconnected.
    let hold = "- command: touch /root/held creates=/root/held\n  register: touched\n\
                - wait_for: timeout=600\n  when: touched is changed and inventory_hostname == 'w2'\n";
    let user = user.with_hooks().file("node.yml", hold);
    let upgrade = user
        .args("playbooks/upgrade.yml -e kube_version=minor -e worker_order=inventory")
        .args(&options);
    let upgrade = upgrade
        .arg("-e")
        .arg(format!("node_tasks={}", user.path("node.yml").display()))
        .using_hooks();
    let lost = lab.run_with_lost_host("w2", &upgrade, |lab| {
        !lab.ssh("w2", "ls /root/held 2>/dev/null || true").is_empty()
    });
    assert_eq!((lost.code, recap(&lost)["w2"]["unreachable"]), (Some(4), 1), "{lost}");
    assert_eq!(lab.cordoned(), Vec::<String>::new());
    assert_eq!(
        user.take_hooks(),
        format!("before_upgrade cp1, {}, before_node w2", of_nodes(&["cp1", "w1"]))
    );

    // As after an interrupted `kubeadm apply`, the static pods have the new version and the
    // configuration of the cluster has the old one.
    lab.configure(&format!("s/kubernetesVersion: {}/kubernetesVersion: {}/", new(), old()));
    lab.play(&upgrade).run();
    assert_eq!(
        user.take_hooks(),
        format!("before_upgrade cp1, {}, after_upgrade cp1", of_nodes(&["w2"]))
    );
    assert_eq!(lab.versions(), vec![new(); 3]);
    let configuration =
        lab.kubectl(&["-n", "kube-system", "get", "cm", "kubeadm-config", "-o", "yaml"]);
    assert!(configuration.contains(&format!("kubernetesVersion: {}", new())));
    // No backup is deleted in the middle of an upgrade, and the one from before it is restored.
    assert_eq!(count_backups(&user), 3);
    lab.play(&user.args("rollback --yes").args(&options)).run();
    assert_eq!(lab.versions(), vec![old(); 3]);
}
