//! Rollbacks and restores of real clusters, whose objects are compared before and after. Needs root
//! and `tests/lab/lab build`.

use std::path::PathBuf;

use crate::support::lab::Lab;
use crate::support::run::Output;
use crate::support::test::Test;
use crate::support::versions::{minor, new, number, old, package};

/// Renews the apiserver's client certificate for kubelets, for one day only.
const RENEW_FOR_A_DAY: &str = "cd /etc/kubernetes/pki && \
     echo extendedKeyUsage=clientAuth > /tmp/usage && \
     openssl req -new -key apiserver-kubelet-client.key \
         -subj /O=system:masters/CN=kube-apiserver-kubelet-client \
     | openssl x509 -req -CA ca.crt -CAkey ca.key -set_serial 77 -days 1 \
         -extfile /tmp/usage -out apiserver-kubelet-client.crt";

/// A cluster with objects, and a user whose backups are in the directory of the test.
struct Cluster {
    lab: Lab,
    user: Test,
}

impl Cluster {
    fn new(name: &'static str, control_planes: usize, workers: usize) -> Self {
        let lab = Lab::new(name, control_planes, workers);
        lab.create_shop();
        Self { lab, user: Lab::user() }
    }

    /// A playbook of the repository with the usual variables and these arguments.
    fn playbook(&self, name: &str, arguments: &str) -> Test {
        let directory = self.user.directory();
        let usual = format!(
            "playbooks/{name}.yml -e kube_version={} -e backup_root={} -e drain_force=true",
            new(),
            directory.display()
        );
        self.lab.play(&self.user.args(&usual)).args(arguments)
    }

    fn run(&self, playbook: &str, arguments: &str) -> Output {
        self.playbook(playbook, arguments).run()
    }

    /// The newest backup.
    fn backup(&self) -> PathBuf {
        let entries = std::fs::read_dir(self.user.directory()).expect("cannot list backups");
        let directories = entries.map(|entry| entry.expect("an entry").path());
        let backups = directories.filter(|path| path.join("etcd-snapshot.db").exists());
        backups.max().expect("there is no backup")
    }

    /// Checks that all nodes have the old version and are schedulable.
    fn assert_old(&self) {
        let nodes = self.lab.hosts().len();
        assert_eq!(self.lab.versions(), vec![old(); nodes]);
        assert_eq!(self.lab.cordoned(), Vec::<String>::new());
        for host in self.lab.hosts() {
            let held = self.lab.ssh(&host, "kubeadm version -o short; apt-mark showhold | wc -l");
            assert_eq!(held.split_whitespace().collect::<Vec<_>>(), [old(), "3"], "{host}");
        }
        let images = self.lab.kubectl(&[
            "-n",
            "kube-system",
            "get",
            "pods",
            "-o",
            "jsonpath={range .items[*]}{.spec.containers[0].image}{\"\\n\"}{end}",
        ]);
        assert!(!images.contains(new()), "{images}");
    }
}

#[test]
#[ignore = "takes long: make chaos"]
fn rollback_restores_cluster_in_every_case() {
    let cluster = Cluster::new("back", 1, 1);
    let lab = &cluster.lab;
    let before = lab.objects();
    let confirm = "-e rollback_confirm=true";

    // Nothing is upgraded.
    cluster.run("upgrade", "--tags precheck,backup");
    let nothing = cluster.run("rollback", "");
    assert!(nothing.contains("nothing to roll back"), "{nothing}");

    // Case A: only kubeadm is upgraded.
    install_new_kubeadm(lab);
    // It has to be confirmed.
    cluster.playbook("rollback", "").code(2).run();
    let checked = cluster.run("rollback", "--check");
    assert!(checked.contains(&format!("case A, roll back to {}", number(old()))), "{checked}");
    assert!(
        checked.contains(&format!("cp1: kubeadm {} -> {}", package(new()), package(old()))),
        "{checked}"
    );
    cluster.run("rollback", confirm);
    cluster.assert_old();
    lab.assert_objects(&before);

    // Case B: everything except etcd is upgraded. One saved certificate expires soon.
    lab.ssh("cp1", RENEW_FOR_A_DAY);
    cluster.run("upgrade", "");
    assert_eq!(lab.versions(), vec![new(); 2]);
    lab.kubectl(&["-n", "shop", "create", "configmap", "later", "--from-literal=a=b"]);
    let state = lab.on_all_hosts(
        "find /etc/kubernetes /var/lib/kubelet/config.yaml -type f | sort | xargs sha256sum",
    );
    let checked = cluster.run("rollback", "--check");
    // A new minor version of etcd changes its data, which then has to be restored.
    let keeps_data = !checked.contains("the data format of etcd is");
    let case = if keeps_data { "B" } else { "C" };
    assert!(checked.contains(&format!("case {case}, roll back to {}", number(old()))), "{checked}");
    assert!(checked.contains("cp1: keep the renewed /etc/kubernetes/pki/apiserver-kubelet-client.crt, /etc/kubernetes/pki/apiserver-kubelet-client.key, because"), "{checked}");
    assert_eq!(
        lab.on_all_hosts(
            "find /etc/kubernetes /var/lib/kubelet/config.yaml -type f | sort | xargs sha256sum"
        ),
        state
    );
    cluster.run("rollback", confirm);
    cluster.assert_old();
    lab.ssh("cp1", "cd /etc/kubernetes/pki && openssl x509 -noout -checkend 5184000 -in apiserver-kubelet-client.crt && openssl verify -CAfile ca.crt apiserver-kubelet-client.crt");
    lab.kubectl(&["-n", "shop", "logs", "deployment/web", "--tail=1"]);
    if keeps_data {
        // Objects that were created after the backup remain.
        lab.kubectl(&["-n", "shop", "delete", "configmap", "later"]);
    }
    lab.assert_objects(&before);

    // Case C is requested: the objects are those of the backup.
    cluster.run("upgrade", "");
    lab.kubectl(&["-n", "shop", "create", "configmap", "later", "--from-literal=a=b"]);
    lab.kubectl(&["-n", "shop", "delete", "configmap", "settings"]);
    let output = cluster.run("rollback", &format!("{confirm} -e rollback_case=C"));
    assert!(output.contains("writes since the snapshot are lost"), "{output}");
    cluster.assert_old();
    lab.assert_objects(&before);
}

fn install_new_kubeadm(lab: &Lab) {
    lab.ssh(
        "cp1",
        &format!(
            "sed -i s/{}/{}/ /etc/apt/sources.list.d/kubernetes.list && apt-get -qq update && \
             apt-mark unhold kubeadm && apt-get install -y kubeadm={} >/dev/null",
            minor(old()),
            minor(new()),
            package(new())
        ),
    );
}

#[test]
#[ignore = "takes long: make chaos"]
fn rollback_of_three_control_planes_keeps_later_writes() {
    let cluster = Cluster::new("quorum", 3, 1);
    let lab = &cluster.lab;
    let before = lab.objects();
    let confirm = "-e rollback_confirm=true";
    cluster.run("upgrade", "--tags precheck,backup");
    install_new_kubeadm(lab);
    let output = cluster.run("rollback", confirm);
    assert!(output.contains("case A, roll back to "), "{output}");
    cluster.assert_old();
    lab.assert_objects(&before);

    cluster.run("upgrade", "");
    lab.kubectl(&["-n", "shop", "create", "configmap", "later", "--from-literal=a=b"]);
    let output = cluster.run("rollback", confirm);
    assert!(output.contains("case B, roll back to "), "{output}");
    cluster.assert_old();
    lab.kubectl(&["-n", "shop", "delete", "configmap", "later"]);
    lab.assert_objects(&before);
    let nothing = cluster.run("rollback", "");
    assert!(nothing.contains("nothing to roll back"), "{nothing}");
}

#[test]
#[ignore = "takes long: make chaos"]
fn upgrade_rolls_back_when_verification_fails() {
    let cluster = Cluster::new("back", 1, 1);
    let before = cluster.lab.objects();
    // The image of the verification pod does not exist.
    let rules = "-e verify_image=docker.io/library/none:1 \
                 -e '{\"rollback_on\": {\"verify_failed\": true}}'";
    let output = cluster.playbook("upgrade-or-rollback", rules).code(2).run();
    let message = &*format!("the cluster was rolled back to {}: Start a test pod", number(old()));
    assert!(output.contains(message), "{output}");
    cluster.assert_old();
    cluster.lab.assert_objects(&before);
}

#[test]
#[ignore = "takes long: make chaos"]
fn upgrade_rolls_back_when_worker_fails_or_time_is_up() {
    let cluster = Cluster::new("back", 1, 1);
    let lab = &cluster.lab;
    let never = "{\"spec\":{\"maxUnavailable\":0}}";
    lab.kubectl(&["-n", "shop", "patch", "pdb", "web", "--type=merge", "-p", never]);
    let before = lab.objects();
    let upgrade = |rules: &str| {
        let arguments = format!(
            "-e '{{\"rollback_on\": {rules}}}' -e '{{\"precheck_ignore\": [\"budget-blocks-drain\"]}}' \
             -e drain_timeout=20 -e drain_budget_timeout=5"
        );
        cluster.playbook("upgrade-or-rollback", &arguments).code(2).run()
    };

    // The worker cannot be drained, and the rule needs two failed nodes.
    let output = upgrade("{\"nodes_failed\": 2, \"verify_failed\": false}");
    assert!(output.contains("the cluster was not rolled back"), "{output}");
    assert!(output.contains("Drain the node: "), "{output}");
    assert_eq!(lab.versions(), [new(), old()]);
    assert_eq!(lab.cordoned(), Vec::<String>::new());

    let output = upgrade("{\"nodes_failed\": 1, \"verify_failed\": false}");
    let message = &*format!("the cluster was rolled back to {}: Drain the node: ", number(old()));
    assert!(output.contains(message), "{output}");
    cluster.assert_old();
    lab.assert_objects(&before);

    // The upgrade of the control plane takes longer than a minute.
    let output = upgrade("{\"minutes\": 1}");
    let message =
        &*format!("the cluster was rolled back to {}: 1 minutes have passed", number(old()));
    assert!(output.contains(message), "{output}");
    cluster.assert_old();
    lab.assert_objects(&before);
}

#[test]
#[ignore = "takes long: make chaos"]
fn rollback_completes_after_being_killed_mid_restore() {
    let cluster = Cluster::new("quorum", 3, 1);
    let lab = &cluster.lab;
    let before = lab.objects();
    cluster.run("upgrade", "");
    lab.kubectl(&["-n", "shop", "create", "configmap", "later", "--from-literal=a=b"]);
    let confirm = "-e rollback_confirm=true";
    let mut run = cluster.playbook("rollback", &format!("{confirm} -e rollback_case=C")).start();
    let begun = || cluster.user.begun("Restore the snapshot", "cp2") > 0;
    run.wait_until("the second member", begun);
    run.kill();

    // The case is not requested again, but detected.
    let output = cluster.run("rollback", confirm);
    let message =
        &*format!("case C, roll back to {}: a previous restore was interrupted", number(old()));
    assert!(output.contains(message), "{output}");
    cluster.assert_old();
    lab.assert_objects(&before);
    assert_eq!(lab.cordon_annotations(), "");
    assert_eq!(lab.lease(), "", "the lock was not released");
}

#[test]
#[ignore = "takes long: make chaos"]
fn rollback_works_after_upgrade_was_killed_midway() {
    let cluster = Cluster::new("quorum", 3, 1);
    let before = cluster.lab.objects();
    let mut run = cluster.playbook("upgrade", "").start();
    let begun = || cluster.user.begun("Upgrade the control plane components", "cp2") > 0;
    run.wait_until("the second control plane", begun);
    // kubeadm continues on the host.
    run.kill();
    let output = cluster.run("rollback", "-e rollback_confirm=true");
    assert!(output.contains(&format!("case B, roll back to {}", number(old()))), "{output}");
    cluster.assert_old();
    cluster.lab.assert_objects(&before);
    assert_eq!(cluster.lab.cordon_annotations(), "");
    assert_eq!(cluster.lab.lease(), "", "the lock was not released");
}

/// Prints what an upgrade changes on a host: packages, repositories, and the files of Kubernetes.
const HOST: &str = "dpkg-query -W kubeadm kubectl kubelet; apt-mark showhold; \
    cat /etc/apt/sources.list.d/kubernetes.list; \
    find /etc/kubernetes /var/lib/kubelet/config.yaml /var/lib/kubelet/kubeadm-flags.env -type f \
        -not -path '*/tmp/*' -print0 | sort -z | xargs -0 sha256sum";

#[test]
#[ignore = "takes long: make chaos"]
fn upgrade_started_again_after_each_phase_can_be_rolled_back() {
    let cluster = Cluster::new("back", 1, 1);
    let lab = &cluster.lab;
    let objects = lab.objects();
    let hosts = lab.on_all_hosts(HOST);
    let hook =
        "- command: test ! -e {{ hooks_dir }}/fail\n  delegate_to: localhost\n  become: false\n";
    let user = cluster.user.file("hooks/before_upgrade.yml", hook);
    let hooks = format!("-e hooks_dir={}", user.path("hooks").display());
    let upgrade = cluster.playbook("upgrade", &hooks);
    let begun = |task: &str, host: &str| user.begun(task, host) > 0;
    let interrupt = |task: &str, host: &str| {
        let known = user.journals().len();
        let mut run = upgrade.start();
        run.wait_until(task, || user.journals().len() > known && begun(task, host));
        run.signal("INT");
        let output = run.end();
        assert_eq!(output.code, Some(99), "{task}: {output}");
        println!("interrupted on {host}: {task}\n{}", output.stderr);
        output
    };

    interrupt("Take a snapshot of etcd", "cp1");
    interrupt("Download the packages", "w1");
    user.file("hooks/fail", "");
    upgrade.code(2).run();
    std::fs::remove_file(user.path("hooks/fail")).expect("cannot delete the file");
    interrupt("Install kubeadm", "cp1");
    interrupt("Upgrade the control plane components", "cp1");
    interrupt("Restart the kubelet", "cp1");
    interrupt("Upgrade the kubelet's configuration", "w1");
    let output = interrupt("Restart the kubelet", "w1");
    assert!(output.contains(&format!("# restores {}", number(old()))), "{output}");
    upgrade.run();
    assert_eq!(lab.versions(), vec![new(); 2]);

    cluster.run("rollback", "-e rollback_confirm=true");
    cluster.assert_old();
    assert_eq!(lab.on_all_hosts(HOST), hosts);
    lab.assert_objects(&objects);
}

#[test]
#[ignore = "takes long: make chaos"]
fn rollback_restores_repositories_after_interrupted_downloads() {
    let cluster = Cluster::new("back", 1, 1);
    let lab = &cluster.lab;
    let hosts = lab.on_all_hosts(HOST);
    let mut run = cluster.playbook("upgrade", "").start();
    let begun = || cluster.user.begun("Download the packages", "w1") > 0;
    run.wait_until("the downloads", begun);
    run.signal("INT");
    run.end();
    assert_ne!(lab.on_all_hosts(HOST), hosts);
    cluster.run("rollback", "-e rollback_confirm=true");
    assert_eq!(lab.on_all_hosts(HOST), hosts);
    let nothing = cluster.run("rollback", "");
    assert!(nothing.contains("nothing to roll back"), "{nothing}");

    // The repositories were switched by hand before the first backup, which saves them like that.
    let switch = format!(
        "rm -r /var/lib/kup-play/backup && sed -i s/{}/{}/ /etc/apt/sources.list.d/kubernetes.list && \
         apt-get -qq update",
        minor(old()),
        minor(new())
    );
    lab.on_all_hosts(&switch);
    cluster.run("backup", "");
    install_new_kubeadm(lab);
    cluster.run("rollback", "-e rollback_confirm=true");
    assert_eq!(lab.on_all_hosts(HOST), hosts);
}

#[test]
#[ignore = "takes long: make chaos"]
fn restore_resources_creates_deleted_objects() {
    let cluster = Cluster::new("single", 1, 1);
    let lab = &cluster.lab;
    let before = lab.objects();
    cluster.run("backup", "");
    let resources = format!("-e restore_resources={}/resources", cluster.backup().display());
    let nothing = cluster.run("restore-resources", &resources);
    assert!(nothing.contains("0 restored"), "{nothing}");

    lab.kubectl(&["delete", "namespace", "shop"]);
    lab.kubectl(&["delete", "crd", "apps.example.org"]);
    lab.kubectl(&["delete", "pv", "vol"]);
    let checked = cluster.run("restore-resources", &format!("{resources} --check --diff"));
    assert!(checked.contains("+++ after: shop/apps.example.org/one"), "{checked}");
    assert!(!checked.contains("aHVudGVyMg"), "a Secret is shown");
    assert_ne!(lab.objects(), before);
    let confirmed = format!("{resources} -e restore_confirm=true");
    cluster.run("restore-resources", &confirmed);
    lab.kubectl(&["-n", "shop", "rollout", "status", "deployment/web", "--timeout=180s"]);
    lab.assert_objects(&before);
    let again = cluster.run("restore-resources", &confirmed);
    assert!(again.contains("0 restored"), "{again}");
    lab.delete_shop();
    cluster.lab.release();
}

#[test]
#[ignore = "takes long: make chaos"]
fn restore_etcd_restores_three_members() {
    let cluster = Cluster::new("quorum", 3, 1);
    let lab = &cluster.lab;
    let before = lab.objects();
    cluster.run("backup", "");
    let snapshot = format!("-e restore_snapshot={}/etcd-snapshot.db", cluster.backup().display());
    lab.kubectl(&["-n", "shop", "create", "configmap", "later", "--from-literal=a=b"]);
    lab.kubectl(&["-n", "shop", "delete", "deployment", "web"]);

    // It has to be confirmed.
    cluster.playbook("restore-etcd", &snapshot).code(2).run();
    let confirmed = format!("{snapshot} -e restore_confirm=true");
    // One restored member alone would be a cluster of its own.
    let alone = cluster.playbook("restore-etcd", &format!("{confirmed} -l cp1")).start().end();
    assert!(alone.contains("run this without --limit"), "{alone}");
    // An inventory without the third member is rejected, too.
    let listed = std::fs::read_to_string(lab.inventory()).expect("cannot read the inventory");
    let without: Vec<_> = listed.lines().filter(|line| !line.contains("cp3")).collect();
    let user = cluster.user.file("two.yml", without.join("\n"));
    let user = user.args("playbooks/restore-etcd.yml -i").arg(user.path("two.yml"));
    let unlisted = user.args(&confirmed).code(2).run();
    assert!(unlisted.contains("not in the inventory: cp3"), "{unlisted}");
    let restored = cluster.run("restore-etcd", &confirmed);
    assert!(restored.contains("writes since the snapshot are lost"), "{restored}");
    lab.kubectl(&["-n", "shop", "rollout", "status", "deployment/web", "--timeout=180s"]);
    lab.assert_objects(&before);
    for host in ["cp1", "cp2", "cp3"] {
        let kept = lab.ssh(host, "ls -d /var/lib/etcd.failed-*; stat -c %a /var/lib/etcd; ls /var/lib/etcd.restoring 2>&1 || true");
        assert!(kept.contains("\n700\n") && kept.contains("cannot access"), "{kept}");
    }
    // Clients that were not restarted, such as kube-proxy, see new objects.
    lab.kubectl(&["-n", "shop", "create", "service", "clusterip", "after", "--tcp=80:8080"]);
    lab.kubectl(&[
        "-n",
        "shop",
        "patch",
        "service",
        "after",
        "-p",
        "{\"spec\":{\"selector\":{\"app\":\"web\"}}}",
    ]);
    let address =
        lab.kubectl(&["-n", "shop", "get", "service", "after", "-o", "jsonpath={.spec.clusterIP}"]);
    let rule = format!(
        "for i in $(seq 60); do iptables-save -t nat | grep -q {address}/32 && exit 0; sleep 1; done; exit 1"
    );
    lab.ssh("w1", &rule);
    assert!(cluster.backup().exists());
}
