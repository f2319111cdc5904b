//! A node with the real kubeadm 1.33 and 1.34, and neither a kubelet nor a runtime. Its agent runs in a user namespace, with
//! directories of the test as `/etc` and `/var/lib`.

use std::fs;
use std::os::unix::fs::symlink;
use std::path::PathBuf;

use serde_json::{Value as Json, json};

use super::Cluster;
use crate::support::run::Output;
use crate::support::test::Test;

pub(crate) const FROM: &str = "1.33.4";
pub(crate) const TO: &str = "1.34.3";

/// Takes the place of sudo, whose last three arguments are the command.
const SUDO: &str = r#"#!/bin/bash
exec unshare --map-root-user --mount --uts --pid --fork --mount-proc bash -ec '
    hostname "$(<"$0/etc/hostname")"
    mount --bind "$0/etc" /etc
    mount --bind "$0/var/lib" /var/lib
    export PATH=$0/bin:/usr/bin:/bin
    exec "$@"' "$(dirname "$0")/root" "${@: -3}"
"#;
const SYSTEMCTL: &str = "#!/bin/sh\n[ \"$1\" = show ] && echo ExecStart=kubelet\n";

/// The node's own input of kubeadm.
const CONFIGURATION: &str = "
apiVersion: kubeadm.k8s.io/v1beta4
kind: InitConfiguration
localAPIEndpoint: {advertiseAddress: 192.0.2.1}
nodeRegistration: {name: NAME, criSocket: 'unix:///run/containerd/containerd.sock'}
PATCHES
---
";

pub(crate) struct KubeadmNode {
    user: Test,
    name: &'static str,
}

impl Cluster {
    /// Lets kubeadm 1.33 write the files of cp1 or w1, its ConfigMaps and CoreDNS.
    pub(crate) fn kubeadm_node(&self, name: &'static str) -> KubeadmNode {
        let user = self.user().executable("sudo", SUDO).executable("root/bin/systemctl", SYSTEMCTL);
        let group = if name == "cp1" { "kube_control_plane" } else { "kube_node" };
        let inventory = format!(
            "[{group}]\n{name} ansible_connection=local ansible_become=true ansible_become_exe={}\n",
            user.path("sudo").display()
        );
        let node = KubeadmNode { user: user.file("inventory", inventory), name };

        node.write("/etc/hostname", name);
        node.write("/etc/passwd", "root:x:0:0::/var/lib:/bin/sh\n");
        node.write("/etc/kubernetes/admin.conf", &self.control_plane.kubeconfig);
        node.write("/etc/kubernetes/kubelet.conf", &self.control_plane.kubeconfig);
        for program in ["kubeadm", "kubelet", "kubectl"] {
            node.link(&format!("/bin/{program}"), FROM);
        }
        node.link(&format!("/var/lib/kup-play/backup/{TO}/programs/kubeadm"), TO);

        let cluster = format!(
            "apiVersion: kubeadm.k8s.io/v1beta4\nkind: ClusterConfiguration\nkubernetesVersion: v{FROM}\n\
             networking: {{serviceSubnet: 127.96.0.0/24}}\nproxy: {{disabled: true}}\ndns: {{disabled: {}}}\n",
            name != "cp1"
        );
        let own = if name == "cp1" {
            &["control-plane all", "etcd local", "addon coredns"][..]
        } else {
            &[]
        };
        node.run_phases(&cluster, "", &[&["upload-config all", "kubelet-start"], own].concat());
        node
    }

    /// Changes the `ClusterConfiguration`.
    pub(crate) fn configure(&self, change: impl FnOnce(&mut Json)) {
        let mut configuration = self.configuration();
        change(&mut configuration);
        let data = json!({"data": {"ClusterConfiguration": configuration.to_string()}});
        self.patch(super::Kind::CONFIG_MAP, "kube-system/kubeadm-config", data);
    }

    fn configuration(&self) -> Json {
        let map = self.get(super::Kind::CONFIG_MAP, "kube-system/kubeadm-config");
        serde_yaml::from_str(map["data"]["ClusterConfiguration"].as_str().expect("a string"))
            .expect("YAML")
    }
}

impl KubeadmNode {
    fn path(&self, path: &str) -> PathBuf {
        self.user.path(&format!("root{path}"))
    }

    pub(crate) fn write(&self, path: &str, text: &str) {
        self.user.file(&format!("root{path}"), text);
    }

    pub(crate) fn read(&self, path: &str) -> Json {
        serde_yaml::from_str(&self.user.read(&format!("root{path}"))).expect("YAML")
    }

    /// Edits a file by hand.
    pub(crate) fn edit(&self, path: &str, change: impl FnOnce(&mut Json)) {
        let mut document = self.read(path);
        change(&mut document);
        self.write(path, &serde_yaml::to_string(&document).expect("YAML"));
    }

    /// Makes a path a link to the program of its name.
    fn link(&self, path: &str, version: &str) {
        let directory = std::env::var_os("KUP_TEST_KUBEADM")
            .expect("KUP_TEST_KUBEADM is not set\nhint: use `make test-api`");
        let path = self.path(path);
        let program = PathBuf::from(directory)
            .join(format!("v{version}"))
            .join(path.file_name().expect("a name"));

        fs::create_dir_all(path.parent().expect("a parent")).expect("cannot create a directory");
        let _ = fs::remove_file(&path);
        symlink(program, path).expect("cannot create a link");
    }

    pub(crate) fn install_new_kubeadm(&self) {
        self.link("/bin/kubeadm", TO);
    }

    /// Runs tasks on the node.
    #[track_caller]
    pub(crate) fn run(&self, tasks: &str) -> Output {
        self.user.tasks(self.name, tasks).run()
    }

    /// Returns the command that keeps the edits for the upgrade to 1.34.
    pub(crate) fn keeping_edits(&self) -> Test {
        // The program is stored on the node, so that nothing is downloaded.
        let programs = json!({"url": "http://127.0.0.1:1/{version}/{program}"});
        let tasks = format!(
            "- keep_edits: {{version: {TO}, programs: {programs}}}\n  register: kept\n\
             - copy: {{content: '{{{{ kept.lines | to_json }}}}', dest: /var/lib/findings}}"
        );
        self.user.tasks(self.name, &tasks)
    }

    /// Runs that command, and returns its findings.
    #[track_caller]
    pub(crate) fn keep_edits(&self) -> Vec<String> {
        self.keeping_edits().run();
        serde_json::from_value(self.read("/var/lib/findings")).expect("lines")
    }

    /// Lets kubeadm 1.34 write components with the cluster's configuration and the patches, as its upgrade would.
    pub(crate) fn rewrite(&self, cluster: &Cluster, phases: &[&str]) {
        let mut configuration = cluster.configuration();
        configuration["kubernetesVersion"] = json!(format!("v{TO}"));
        let text = serde_yaml::to_string(&configuration).expect("YAML");

        self.install_new_kubeadm();
        self.run_phases(&text, "patches: {directory: /etc/kubernetes/patches}", phases);
    }

    fn run_phases(&self, cluster: &str, patches: &str, phases: &[&str]) {
        self.write(
            "/etc/kubeadm.yaml",
            &(CONFIGURATION.replace("NAME", self.name).replace("PATCHES", patches) + cluster),
        );
        let task = |phase: &&str| {
            let has_api = phase.starts_with("addon") || phase.starts_with("upload");
            let kubeconfig = if has_api { "--kubeconfig /etc/kubernetes/admin.conf" } else { "" };
            format!(
                "- command: kubeadm init phase {phase} --config /etc/kubeadm.yaml {kubeconfig}\n"
            )
        };
        self.run(&phases.iter().map(task).collect::<String>());
    }
}
