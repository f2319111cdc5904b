//! Modules that need a real host or kubelet: packages, dpkg's lock, reboots, lost connections and logs.

use std::collections::BTreeMap;
use std::thread::{self, sleep};
use std::time::Duration;

use serde_json::{Value as Json, json};

use crate::harness::{Findings, Lab, assert_has, assert_unchanged, recap};
use crate::support::test::Test;
use crate::support::versions::{minor, new, old, package};

/// Prints the state and the version of the package kubectl, after any damage to its files.
const INSTALLED: &str = "dpkg -V kubectl; dpkg-query -Wf '${db:Status-Abbrev}${Version}' kubectl";

fn held(version: &str) -> String {
    format!("hi {}", package(version))
}

/// Returns the command that runs a module for the package kubectl on w1.
fn install(lab: &Lab, module: &str, version: &str, arguments: &str) -> Test {
    let arguments = format!(
        "packages: [kubectl], version: {}, allow_downgrade: true, {arguments}",
        package(version)
    );
    let playbook =
        format!("- {{hosts: w1, gather_facts: false, tasks: [{module}: {{{arguments}}}]}}");
    lab.play(&Lab::user().playbook(&playbook))
}

#[test]
fn apt_hold_waits_for_dpkg_lock_and_reports_its_holder() {
    let lab = Lab::new(1, 1);
    lab.switch_repository("w1", new());
    // Locks the file as dpkg does, while the marker exists.
    let perl = "use Fcntl; open(F, \">>\", \"/var/lib/dpkg/lock-frontend\"); \
         my $lock = pack(\"s s x4 q q i x4\", F_WRLCK, 0, 0, 0, 0); \
         fcntl(F, F_SETLK, $lock) or die; open(M, \">\", \"/run/locked\"); sleep 1 while -e \"/run/locked\"";
    lab.ssh("w1", &format!("nohup perl -e '{perl}' >/dev/null 2>&1 &"));
    lab.wait_until("dpkg's lock", |lab| lab.succeeds("w1", "test -e /run/locked"));

    let refused = install(&lab, "apt_hold", new(), "lock_timeout: 3").code(2).run();
    assert_has(&refused, &["was locked by another process with pid "]);

    let waiting = install(&lab, "apt_hold", new(), "lock_timeout: 240").start();
    sleep(Duration::from_secs(5));
    assert_eq!(lab.ssh("w1", INSTALLED), held(old()));
    lab.ssh("w1", "rm /run/locked");
    let output = waiting.end();
    assert!(output.is_success(), "{output}");
    assert_eq!(lab.ssh("w1", INSTALLED), held(new()));

    lab.switch_repository("w1", old());
    install(&lab, "apt_hold", old(), "lock_timeout: 3").run();
    assert_eq!(lab.ssh("w1", INSTALLED), held(old()));
    lab.release();
}

#[test]
fn commands_terminate_when_their_host_is_lost() {
    let lab = Lab::new(1, 1);
    // The login user runs one, and root the other.
    let playbook = "- hosts: cp1,as_user,as_root
  gather_facts: false
  become: \"{{ inventory_hostname != 'as_user' }}\"
  tasks:
    - command: sleep {{ 1 if inventory_hostname == 'cp1' else 4321 }}
    - {command: id -un, register: who}
    - assert: {that: who.stdout == 'root'}
";
    let inventory = lab.read_inventory();
    let w1 = inventory.lines().find(|line| line.contains("w1:")).expect("the worker");
    let aliases = ["as_user", "as_root"].map(|name| w1.replace("w1", name)).join("\n");
    let user =
        Lab::user().file("inventory.yml", inventory.replace(w1, &aliases)).playbook(playbook);
    let command = user.args("-e ansible_user=ops -i").arg(user.path("inventory.yml"));

    let both = "pgrep -u ops -xf 'sleep 4321' && pgrep -u root -xf 'sleep 4321'";
    let lost = lab.run_with_lost_host("w1", &command, both);

    assert_eq!(lost.code, Some(4), "{lost}");
    let counts = recap(&lost);
    assert_eq!(["as_user", "as_root"].map(|host| counts[host]["unreachable"]), [1, 1]);
    assert_eq!(counts["cp1"]["ok"], 3);
    // The agent exits after a minute without messages from the controller.
    lab.wait_until("the commands terminate", |lab| lab.succeeds("w1", "! pgrep -xf 'sleep 4321'"));
    lab.release();
}

#[test]
fn k8s_log_reads_by_name_and_by_labels() {
    let lab = Lab::new(1, 1);
    let playbook = "- hosts: cp1
  gather_facts: false
  tasks:
    - kubernetes.core.k8s_log: {namespace: kube-system, name: kube-scheduler-cp1, tail_lines: 3}
      register: log
    - k8s_log: {namespace: kube-system, label_selectors: [component=kube-scheduler], all_containers: true, since_seconds: 86400}
      register: labelled
    - k8s_log: {namespace: kube-system, name: nobody}
      register: missing
      ignore_errors: true
    - assert:
        that:
          - log is not changed
          - log.log_lines | select | list | length == 3
          - log.log_lines[0] in labelled.log_lines
          - missing.msg == 'Pod kube-system/nobody not found.'
";
    lab.play(&Lab::user().playbook(playbook)).run();
    lab.release();
}

/// `tests/kubernetes_core/record` has recorded the results of the collection. The API tier compares the other cases.
#[test]
fn log_exec_and_cp_have_the_results_of_kubernetes_core() {
    let lab = Lab::new(1, 1);
    let user = Lab::user();
    let variables =
        json!({"kubeconfig": lab.path("kubeconfig"), "results": user.path("results.json")});

    let playbook = user.args("tests/kubernetes_core/site.yml --tags kubelet -e");
    let output = lab.play(&playbook.arg(variables.to_string())).run();

    let parse = |text: &str| serde_json::from_str::<BTreeMap<String, Json>>(text).expect("JSON");
    let results = parse(&user.read("results.json"));
    let expected = parse(include_str!("../../kubernetes_core/expected.json"));
    assert_eq!(results.len(), 24, "{output}");
    for (case, result) in results {
        for key in ["changed", "failed", "method", "skipped"] {
            assert_eq!(result[key], expected[&case][key], "{key} of {case}:\n{output}");
        }
    }
    lab.release();
}

#[test]
fn maintenance_without_updates_drains_no_node() {
    let lab = Lab::new(1, 1);
    assert_unchanged(&lab.kup("maintenance.yml").run(), &lab.hosts());
    lab.release();
}

#[test]
fn prepared_package_is_installed_without_apt_unless_packages_have_changed() {
    let lab = Lab::new(1, 1);
    let changes = |version: &str, state: &str| {
        let output = install(&lab, "kube_packages", version, &format!("state: {state}")).run();
        recap(&output)["w1"]["changed"] == 1
    };
    let state = || {
        let files = lab.ssh("w1", "find /var/cache/apt -name '*kup-play*'");
        (lab.ssh("w1", INSTALLED), files.lines().count())
    };
    let history = || lab.ssh("w1", "cat /var/log/apt/history.log");
    let before = history();

    lab.switch_repository("w1", new());
    // As after an interrupted preparation.
    lab.ssh("w1", "mkdir -p /var/cache/apt/kup-play-prepare/tree/DEBIAN");
    assert!(changes(new(), "prepared") && !changes(new(), "prepared"));
    assert_eq!(state(), (held(old()), 1));
    assert!(changes(new(), "installed") && !changes(new(), "prepared"));
    assert_eq!(state(), (held(new()), 0));
    assert_eq!(history(), before);

    lab.switch_repository("w1", old());
    assert!(changes(old(), "prepared"));
    lab.ssh("w1", "apt-mark unhold kubeadm && apt-mark hold kubeadm");
    assert!(changes(old(), "installed"));
    assert_eq!(state(), (held(old()), 0));
    assert_ne!(history(), before);
    lab.release();
}

#[test]
fn reboot_continues_the_play() {
    let lab = Lab::new(1, 1);
    let boot = || lab.ssh("w1", "cat /proc/sys/kernel/random/boot_id; stat -c %Y /proc/1");
    let before = boot();
    let playbook = "- hosts: w1
  gather_facts: false
  tasks:
    - command: touch /run/before
    - reboot: {reboot_timeout: 240, test_command: systemctl is-system-running --wait || true}
      register: rebooted
    - assert:
        that: [rebooted is changed, rebooted.rebooted, rebooted.elapsed > 0]
    - command: test ! -e /run/before
";

    let output = thread::scope(|scope| {
        // A machine of the lab switches off when it reboots. sshd exits before the machine, which cannot start until then.
        scope.spawn(|| {
            lab.wait_until("w1 is down", |lab| !lab.succeeds("w1", "true"));
            lab.wait_until("w1 is up", |lab| {
                lab.start("w1");
                lab.succeeds("w1", "true")
            });
        });
        lab.play(&Lab::user().playbook(playbook)).run()
    });

    assert_eq!(recap(&output)["w1"]["ok"], 4);
    assert_ne!(boot(), before);
}

#[test]
fn download_is_refused_near_the_threshold_of_the_kubelet() {
    let lab = Lab::new(1, 1);
    let settings = "/var/lib/kubelet/config.yaml";
    // The kubelet does not restart, so it evicts nothing while other tests fill the disk.
    let reserve = |level: &str| {
        lab.ssh(
            "w1",
            &format!("sed -i \"s/nodefs.available: .*/nodefs.available: {level}/\" {settings}"),
        )
    };
    let precheck = lab.kup(&format!("precheck --to {}", new()));

    reserve("$(($(df -m --output=avail /var/lib/kubelet | tail -1) + 20000))Mi");
    let found = Findings::from_run(&precheck.code(2));
    assert_eq!(found.with_id("disk-space"), [("error", "w1:/var")]);
    assert_has(&found.text("disk-space", "w1:/var"), &["the kubelet evicts pods below"]);

    reserve("1%");
    assert_eq!(Findings::from_run(&precheck).with_id("disk-space"), []);
    lab.release();
}

#[test]
fn apt_in_german_is_waited_for() {
    let lab = Lab::new(1, 1);
    lab.ssh(
        "w1",
        "systemd-run apt-get -o 'APT::Update::Pre-Invoke::=touch /run/locked; sleep 15' update",
    );
    lab.wait_until("apt's lock", |lab| lab.succeeds("w1", "rm /run/locked"));

    let task = "{host_updates: {state: downloaded}, environment: {LANGUAGE: 'de_DE:de'}}";
    lab.play(
        &Lab::user().playbook(&format!("- {{hosts: w1, gather_facts: false, tasks: [{task}]}}")),
    )
    .run();
    lab.release();
}

#[test]
fn fix_for_the_former_repository_works_when_pasted() {
    let lab = Lab::new(1, 1);
    let list = "/etc/apt/sources.list.d/kubernetes.list";
    let address =
        lab.ssh("w1", &format!("cut -d' ' -f3 {list}")).trim().replace(minor(old()), minor(new()));
    lab.on_all_hosts(&format!(
        "echo 'deb https://apt.kubernetes.io/ kubernetes-xenial main' >{list}; rm -r /etc/apt/keyrings /var/lib/apt/lists/*_*"
    ));
    let precheck = lab.kup(&format!("precheck --to {}", minor(new())));
    assert_has(&precheck.code(2).run(), &["target-repository-missing", "closed in 2024"]);

    let refused = precheck.arg(format!("-ekube_repository={address}")).code(2).run().to_string();
    let fix =
        refused.lines().find_map(|line| line.trim().strip_prefix("kup-play ")).expect("a command");
    let wrong = fix.replace(&format!("version={}", minor(new())), "version=v1.99");
    assert_has(&Lab::user().args(&wrong).code(2).run(), &["it has no kubeadm 1.99"]);
    assert!(lab.succeeds("w1", &format!("grep -q xenial {list}")));
    Lab::user().args(fix).run();

    precheck.run();
    assert!(!Lab::user().args(fix).run().contains("CHANGED"));
    lab.ssh("w1", &format!("apt-get download kubeadm={}", package(new())));
}
