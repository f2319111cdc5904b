//! Kubernetes' packages on a host with dnf 4, dnf 5 or zypper.
//!
//! The packages are real, the programs in them only know their version.

use std::net::{TcpListener, TcpStream};
use std::process::{Child, Command, Stdio};
use std::thread::sleep;
use std::time::Duration;

use serde_json::json;

use crate::support::apiserver::Apiserver;
use crate::support::run::Output;
use crate::support::test::Test;

/// Collections that a maintenance reads, besides those of every [`Apiserver`].
const EMPTY_LISTS: &[&str] = &[
    "/api/v1/endpoints",
    "/api/v1/persistentvolumeclaims",
    "/api/v1/persistentvolumes",
    "/api/v1/services",
    "/apis/apiregistration.k8s.io/v1/apiservices",
    "/apis/apps/v1/daemonsets",
    "/apis/apps/v1/statefulsets",
    "/apis/batch/v1/jobs",
    "/apis/discovery.k8s.io/v1beta1/endpointslices",
    "/apis/policy/v1beta1/poddisruptionbudgets",
    "/apis/storage.k8s.io/v1/volumeattachments",
];

struct Host {
    process: Child,
    user: Test,
}

impl Drop for Host {
    fn drop(&mut self) {
        let _ = self.process.kill();
        let _ = self.process.wait();
    }
}

impl Host {
    fn start() -> Self {
        let user = Test::new();
        let listener = TcpListener::bind("127.0.0.1:0").expect("cannot find a free port");
        let port = listener.local_addr().expect("an address").port();
        drop(listener);
        let directory = user.path("host");
        let mut process = Command::new("tests/lab/rpm-host")
            .arg(&directory)
            .arg(port.to_string())
            .stdout(Stdio::null())
            .spawn()
            .expect("cannot start the host");
        // The first start builds it.
        while TcpStream::connect(("127.0.0.1", port)).is_err() {
            let status = process.try_wait().expect("a status");
            assert!(status.is_none(), "the host has ended: {status:?}");
            sleep(Duration::from_millis(200));
        }
        let key = directory.join("key");
        let inventory = format!(
            "[kube_node]\nrpm ansible_host=127.0.0.1 ansible_port={port} ansible_user=root \
             ansible_ssh_private_key_file={} \
             ansible_ssh_common_args='-o StrictHostKeyChecking=no -o UserKnownHostsFile=/dev/null'\n",
            key.display()
        );
        Self { process, user: user.file("hosts", inventory).args("-i hosts") }
    }

    fn run(&self, tasks: &str) -> Output {
        let playbook = format!(
            "- hosts: rpm\n  vars:\n    kube_version: 1.34.9\n    \
             kube_package_version: \"{{{{ kube_version }}}}-*\"\n  tasks:\n{tasks}"
        );
        self.user.playbook(&playbook).run()
    }

    fn command(&self, command: &str) -> String {
        let task = format!(
            "    - shell: {command}\n      register: done\n    - debug: {{var: done.stdout_lines}}\n"
        );
        self.run(&task).stdout
    }

    /// Chooses a package manager, and offers updates of all packages.
    fn with_updates(&self, manager: &str) {
        let installed = "rpm -U --oldpackage --force /lab/core:/stable:/v1.33/rpm/*/*.rpm";
        let files = "/etc/yum.repos.d/kubernetes.repo /etc/zypp/repos.d/kubernetes.repo";
        let offered = format!("sed -i 's/v1.33/v1.34/; /^exclude/d' {files}");
        self.command(&format!("use {manager} && {installed} && {offered}"));
        self.assert_versions("1.33.13");
    }

    /// Runs maintenance.yml for the only node of a cluster, whose kubelet renews its Lease.
    fn maintain(&self) -> Output {
        let apiserver = Apiserver::start();
        let node = json!({"metadata": {"name": "rpm"}, "spec": {},
            "status": {"conditions": [{"type": "Ready", "status": "True"}]}});
        apiserver.put_object("/api/v1/nodes", json!({"kind": "NodeList", "items": [&node]}));
        apiserver.put_object("/api/v1/nodes/rpm", node);
        let leases =
            json!({"name": "leases", "kind": "Lease", "namespaced": true, "verbs": ["get"]});
        let leases = json!({"kind": "APIResourceList", "resources": [leases]});
        apiserver.put_object("/apis/coordination.k8s.io/v1", leases);
        apiserver.put_object("/apis", json!({"groups": []}));
        let version = json!({"major": "1", "minor": "33", "gitVersion": "v1.33.13"});
        apiserver.put_object("/version", version);
        for path in EMPTY_LISTS {
            apiserver.put_object(path, json!({"metadata": {"resourceVersion": "1"}, "items": []}));
        }
        let user = self.user.file("kubeconfig", apiserver.kubeconfig());
        let user = user.env("K8S_AUTH_KUBECONFIG", user.path("kubeconfig"));
        let mut run = user.args("maintenance.yml -e maintenance_reboot=never").start();
        let path = "/apis/coordination.k8s.io/v1/namespaces/kube-node-lease/leases";
        for version in 1.. {
            let metadata = json!({"name": "rpm", "resourceVersion": version.to_string()});
            let lease = json!({"kind": "Lease", "metadata": metadata, "spec": {}});
            apiserver
                .put_object(path, json!({"metadata": {"resourceVersion": "1"}, "items": [&lease]}));
            apiserver.put_object(&format!("{path}/rpm"), lease);
            if run.status().is_some() {
                break;
            }
            sleep(Duration::from_millis(500));
        }
        let output = run.end();
        assert_eq!(output.code, Some(0), "{output}\n{:#?}", apiserver.requests());
        output
    }

    fn assert_versions(&self, version: &str) {
        let installed = self.command("rpm -q kubeadm kubelet kubectl");
        assert_eq!(installed.matches(&format!("-{version}-150500")).count(), 3, "{installed}");
    }
}

const UPGRADE: &str = "    \
    - kube_repository: {version: \"{{ kube_version }}\"}
      register: switched_repository
    - kube_packages:
        packages: [kubeadm, kubelet, kubectl]
        version: \"{{ kube_package_version }}\"
        state: downloaded
    - kube_packages: {packages: [kubeadm], version: \"{{ kube_package_version }}\"}
    - rpm_hold: {packages: [kubelet], version: \"{{ kube_package_version }}\"}
    - kube_packages: {packages: [kubelet, kubectl], version: \"{{ kube_package_version }}\"}
";

const ROLLBACK: &str = "    \
    - host_state: {state: listed}
      register: states
    - set_fact:
        saved: \"{{ states.saved | selectattr('version', 'equalto', '1.33.13') | first }}\"
    - host_state: {state: restored, path: \"{{ saved.path }}\", parts: [sources]}
    - kube_repository: {version: 1.33.13}
    - kube_packages: {packages: [\"{{ item.key }}\"], version: \"{{ item.value }}\", allow_downgrade: true}
      loop: \"{{ saved.packages | dict2items }}\"
";

#[test]
fn packages_are_upgraded_and_rolled_back_by_each_package_manager() {
    let host = Host::start();
    for (manager, lock, locks) in [
        ("dnf4", "dnf versionlock add", "cat /etc/dnf/plugins/versionlock.list"),
        ("dnf5", "dnf versionlock add", "cat /etc/dnf/versionlock.toml"),
        ("zypper", "zypper --non-interactive addlock", "zypper locks"),
    ] {
        host.command(&format!("use {manager} && {lock} kubeadm kubelet kubectl"));
        host.assert_versions("1.33.13");
        host.run("    - host_state: {state: saved}\n");
        host.run(UPGRADE);
        host.assert_versions("1.34.9");
        let again = host.run(UPGRADE);
        assert!(again.contains("changed=0 "), "{manager}: {again}");
        let locked = host.command(locks);
        for name in ["kubeadm", "kubelet", "kubectl"] {
            assert!(locked.contains(name), "{manager}: {locked}");
        }
        assert!(!locked.contains("1.33.13"), "{manager}: {locked}");
        host.run(ROLLBACK);
        host.assert_versions("1.33.13");
    }
}

#[test]
fn packages_with_the_minor_version_in_their_names_are_replaced() {
    let host = Host::start();
    host.command(
        "rpm -e kubeadm kubelet kubectl && rpm -i /lab/versioned/*/kubernetes1.33*.rpm && \
         sed -i 's,^baseurl.*,baseurl=file:///lab/versioned,; /^exclude/d' /etc/yum.repos.d/kubernetes.repo",
    );
    let install = |names: &str, version: &str| {
        host.run(&format!(
            "    - kube_packages: {{packages: [{names}], version: {version}-*, allow_downgrade: true}}\n"
        ))
    };
    let installed = || host.command("rpm -qa 'kube*' | sort | xargs");

    for manager in ["dnf4", "dnf5"] {
        host.command(&format!("use {manager} && dnf versionlock add 'kubernetes1.33*'"));
        let before = installed();

        // This kubeadm requires the kubelet of its version, which has to wait for the drain.
        install("kubeadm, kubectl", "1.34.9");
        let ahead = installed();
        assert!(
            ahead.contains("kubernetes1.33-1.33.13") && ahead.contains("kubernetes1.34-kubeadm"),
            "{ahead}"
        );

        install("kubelet, kubectl", "1.34.9");
        assert!(!installed().contains("1.33"), "{manager}");
        let locks = host.command("rpm -Va 'kube*' && dnf versionlock list");
        assert!(locks.contains("kubernetes1.34-client") && !locks.contains("1.33"), "{locks}");
        assert!(install("kubeadm, kubelet, kubectl", "1.34.9").contains("changed=0 "), "{manager}");

        install("kubeadm, kubelet, kubectl", "1.33.13");
        assert_eq!(installed(), before);
    }
}

#[test]
fn maintenance_updates_packages_with_each_package_manager() {
    let host = Host::start();
    for manager in ["dnf4", "dnf5", "zypper"] {
        host.with_updates(manager);
        let output = host.maintain();
        assert!(output.contains("TASK [Drain the node]"), "{manager}: {output}");
        assert!(output.contains("update packages (1)"), "{manager}: {output}");
        assert!(host.command("rpm -q tool").contains("tool-1.34.9"), "{manager}");
        // They are neither held nor excluded.
        host.assert_versions("1.33.13");
        // Without updates, the node stays in service.
        let output = host.maintain();
        assert!(output.contains("changed=0 "), "{manager}: {output}");
        host.command("sed -i s/v1.34/v1.33/ /etc/yum.repos.d/*.repo /etc/zypp/repos.d/*.repo");
    }
}

const PACKAGES: &str = "    \
    - package: {name: kubectl, state: absent}
      register: removed
    - package: {name: kubectl, state: absent}
      register: removed_again
    - package: {name: '*', state: latest, update_cache: true}
      register: upgraded
    - package: {name: '*', state: latest}
      register: upgraded_again
    - package: {name: nosuch}
      register: unknown
      ignore_errors: true
    - command: rpm -q kubectl
      register: kubectl
      failed_when: kubectl.rc == 0
    - package: {name: 'kube*'}
      register: installed
    - package: {name: 'kube*'}
      register: installed_again
    - assert:
        that:
          - removed.changed and upgraded.changed and installed.changed
          - not (removed_again.changed or upgraded_again.changed or installed_again.changed)
          - \"'nosuch' in unknown.msg\"
";

#[test]
fn package_uses_the_module_of_each_package_manager() {
    let host = Host::start();
    for manager in ["dnf4", "dnf5", "zypper"] {
        host.with_updates(manager);
        host.run(PACKAGES);
        host.assert_versions("1.34.9");
        host.command("sed -i s/v1.34/v1.33/ /etc/yum.repos.d/*.repo /etc/zypp/repos.d/*.repo");
    }
}
