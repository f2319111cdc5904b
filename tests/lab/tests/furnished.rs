//! One furnished cluster: refusals, backup, trial, upgrade, second run and rollback.

use std::fs;

use serde_json::{Value as Json, json};

use crate::harness::furniture::{self, TRAITS};
use crate::harness::{Findings, Lab, assert_has, wiki};
use crate::support::apiserver::Apiserver;
use crate::support::hooks::of_nodes;
use crate::support::versions::{minor, minor_number, new};

/// Prints everything that an upgrade can change on a host.
const STATE: &str = "find /etc/kubernetes /etc/apt /etc/systemd/system /var/lib/kubelet/*.* /var/lib/kup-play \
    -type f 2>/dev/null | sort | xargs sha256sum";
/// Prints the files of the system, its packages and its backups that have changed since `/run/test-began`.
const CHANGED_FILES: &str = "find /etc /opt /usr /var/backups /var/cache/apt /var/lib/apt /var/lib/dpkg \
    /var/lib/kup-play -newer /run/test-began -type f ! -name 'cluster-lock.*' 2>/dev/null || true";

/// Returns the cluster. The tests run in the order of their names, and all but the last one leave it as it was.
fn cluster() -> Lab {
    // From Kubernetes 1.36 on, only containerd 2 is supported.
    let runtime = if minor_number(new()) >= 36 { ",containerd-2" } else { "" };
    furniture::furnished(1, &format!("{TRAITS}{runtime}"))
}

#[test]
fn backup_is_encrypted_and_replaces_the_oldest() {
    let lab = cluster();
    let options = lab.with_old_backups();

    lab.kup("backup").args(&options).run();

    let backups = lab.list_backups();
    assert_eq!(backups.len(), 2, "{backups:?}");
    assert!(backups[0].ends_with("20210101T000000Z"), "{backups:?}");
    assert!(backups[1].join("rollback-plan.md").exists());
    assert!(!backups[1].join("etcd-snapshot.db").exists());
    // The rollback can open it.
    lab.kup("rollback --check -e rollback_case=C").args(&options).run();

    assert_clean_keeps_other_files(&lab);
    lab.release();
}

fn assert_clean_keeps_other_files(lab: &Lab) {
    let clean = lab.kup("clean --backups");
    lab.ssh("cp1", "cd /var/lib/kup-play/backup; mkdir customer; touch customer/db");
    let saved = || {
        lab.ssh("cp1", "ls -d /var/lib/kup-play/backup/*/state.json /root/.cache/kup-play; true")
    };

    assert_has(&clean.code(2).run(), &["Nothing was changed: not confirmed"]);
    assert_ne!(saved(), "");

    clean.arg("--yes").run();
    assert_eq!(saved(), "");
    let left = lab.ssh("cp1", "find /var/lib/kup-play/backup /var/backups/kup-play -type f; true");
    assert_eq!(left.trim(), "/var/lib/kup-play/backup/customer/db");
}

#[test]
fn cluster_as_inventory_uses_the_current_directory() {
    let lab = cluster();
    let inventory: Json = serde_yaml::from_str(&lab.read_inventory()).expect("YAML");
    let user = Lab::user().with_hooks().file("ssh.json", inventory["all"]["vars"].to_string());
    let user = user.file("node.yml", "- ping:\n").current_dir(user.directory());
    let source = format!("-i cluster:{} -e @ssh.json", lab.path("kubeconfig").display());
    let command = |words: &str| user.args(words).args(&source);

    command("maintenance -l w1 -e maintenance_packages=false -e node_tasks=node.yml").run();
    assert_eq!(user.take_hooks(), of_nodes(&["w1"]));

    command("backup").run();
    let plan = command("rollback --check -e rollback_case=C");
    assert_has(&plan.run(), &[&user.path("backups").display().to_string()]);

    // Version 0.1.0 has stored them next to its playbooks.
    let earlier = user.runs().with_file_name("playbooks").join("0.1.0-12ab34cd");
    fs::create_dir(&earlier).expect("cannot create a directory");
    fs::rename(user.path("backups"), earlier.join("backups")).expect("cannot move the backups");
    user.args("clean").run();
    assert_has(&plan.run(), &[&earlier.join("backups").display().to_string()]);
    lab.release();
}

#[test]
fn full_disk_is_reported_and_leaves_no_partial_files() {
    let lab = cluster();
    lab.ssh("cp1", "mkdir -p /mnt/full && mount -t tmpfs -o size=1m none /mnt/full");
    let etcd = lab.ssh("cp1", "pgrep -x etcd");
    let user = Lab::user().file("big", vec![b'x'; 4 << 20]).file("full/.keep", "");
    let task = |task: &str| {
        lab.play(&user.playbook(&format!("- {{hosts: cp1, gather_facts: false, tasks: [{task}]}}")))
    };

    let copied = task("copy: {src: big, dest: /mnt/full/big}").code(2).run();
    assert_has(&copied, &["No space left on device"]);
    // The size of etcd's database is checked before anything is written.
    let saved = task("etcd_snapshot: {state: saved, folder: /mnt/full}").code(2).run();
    assert_has(&saved, &["MB free", "database"]);
    assert_eq!(lab.ssh("cp1", "ls -A /mnt/full; umount /mnt/full"), "");

    // The snapshot does not fit on this machine either.
    let full = user.path("full").display().to_string();
    user.program("mount").args("-t tmpfs -o size=1m none").arg(&full).run();
    let fetched =
        task(&format!("etcd_snapshot: {{state: copied, dest: {full}/etcd.db}}")).start().end();
    let left = fs::read_dir(&full).expect("cannot list the directory").flatten();
    let left = left.filter(|entry| entry.file_name() != ".gitignore").count();
    user.program("umount").arg(&full).run();
    assert_eq!((fetched.code, left), (Some(2), 0), "{fetched}");
    assert_has(&fetched, &["No space left on device", &full]);
    assert_eq!(lab.ssh("cp1", "pgrep -x etcd"), etcd, "the failed backup has restarted etcd");
    lab.release();
}

#[test]
fn hosts_are_unchanged_when_kubeconfig_is_of_another_cluster() {
    let lab = cluster();
    // Its node has the name of a host in the inventory.
    let staging = Apiserver::start();
    staging.put("", "nodes", "w1");
    let authority = "-----BEGIN CERTIFICATE-----\nMIIC\n-----END CERTIFICATE-----\n";
    staging.put_object(
        "/api/v1/namespaces/kube-system/configmaps/kube-root-ca.crt",
        json!({"data": {"ca.crt": authority}}),
    );
    let user = Lab::user().file("staging.conf", staging.kubeconfig());
    let in_staging = user.env("K8S_AUTH_KUBECONFIG", user.path("staging.conf"));

    let maintenance = in_staging.args("maintenance.yml -l w1 -e maintenance_reboot=always");
    assert_has(
        &lab.play(&maintenance).code(4).run(),
        &["leads to another cluster (http://127.0.0.1:", "than that of cp1", "nothing was changed"],
    );
    let changes = staging.requests().into_iter().filter(|request| !request.starts_with("GET "));
    assert_eq!(changes.collect::<Vec<_>>(), [""; 0]);

    // The kubeconfig of the cluster itself, and tasks that concern no host.
    let lock = "- hosts: w1\n  gather_facts: false\n  tasks: [{lock_cluster: }]\n";
    lab.play(&user.playbook(lock)).env("K8S_AUTH_KUBECONFIG", lab.path("kubeconfig")).run();
    let drain = "- hosts: localhost\n  gather_facts: false\n  tasks:\n    \
        - kubectl_drain: {name: w1, state: uncordoned}\n";
    lab.play(&in_staging.playbook(drain)).run();
    lab.release();
}

#[test]
fn last_version_is_checked_before_the_first_step() {
    let lab = cluster();
    // No repository has it.
    let last = format!("1.{}.0", minor_number(new()) + 1);
    let upgrade = lab.kup(&format!("upgrade -e precheck_settle=0 --to {last}"));

    let refused = upgrade.arg("--yes").code(2).run();
    assert_has(&refused, &["target-repository-missing", "Nothing was changed"]);

    let plan = upgrade.args("--ignore target-repository-missing").code(2).run();
    assert_has(&plan, &["Step Node Role", "not confirmed"]);
    lab.release();
}

#[test]
fn plan_check_and_trial_change_nothing() {
    let lab = cluster();
    let state = || (lab.on_all_hosts(STATE), lab.system("configmap/kubeadm-config"));
    let before = state();
    let command = |words: &str| lab.kup(words).arg("--to").arg(minor(new()));

    let plan = command("plan").run();
    assert_has(
        &plan,
        &["key of the package repository is renewed", "maxPods: 250", "etcd-from-backup"],
    );
    command("upgrade --yes --check").run();
    // It has to renew the key, and to verify the signature of the next repository.
    let trial = Findings::from_run(&command("trial"));
    assert_eq!(trial.with_id("trial-skipped"), [], "{trial:#?}");

    assert_eq!(state(), before);
    lab.release();
}

#[test]
fn refused_run_changes_nothing() {
    let lab = cluster();
    let upgrade = format!("upgrade --yes --to {}", new());
    let download = format!("download.yml -e kube_version={}", new());

    lab.while_locked(|| {
        lab.on_all_hosts("touch /run/test-began; sleep 1");
        for command in [&upgrade, "backup", "rollback --yes", "maintenance.yml", &download] {
            let output = lab.kup(command).code(4).run();
            assert_has(&output, &["nothing was changed"]);
            assert!(!output.unwrapped().contains("kup-play rollback"), "{command}: {output}");
        }
        assert!(!lab.backups().exists());
        assert_eq!(lab.on_all_hosts(CHANGED_FILES).concat(), "");
    });
    lab.release();
}

#[test]
fn upgrade_and_rollback_keep_the_edits() {
    let lab = cluster();
    wiki::start(&lab);

    furniture::upgrade_and_roll_back(&lab);

    wiki::assert_works(&lab);
}
