//! Reads and changes the objects of a cluster with kubectl on cp1, and checks its state.

use std::thread::sleep;
use std::time::Duration;

use super::Lab;
use super::lab::input;
use crate::support::objects::{self, Objects};
use crate::support::versions::{minor, new, old, package};

pub(crate) const KUBECTL: &str = "kubectl --kubeconfig /etc/kubernetes/admin.conf";

fn kubectl_script(arguments: &[&str]) -> String {
    let arguments = shlex::try_join(arguments.iter().copied()).expect("no zero byte");
    format!("{KUBECTL} {arguments}")
}

impl Lab {
    #[track_caller]
    pub(crate) fn kubectl(&self, arguments: &[&str]) -> String {
        self.ssh("cp1", &kubectl_script(arguments))
    }

    /// Repeats the command until the API server is up.
    pub(super) fn kubectl_until_success(&self, arguments: &[&str]) {
        let script = kubectl_script(arguments);
        self.wait_until(&script, |lab| lab.succeeds("cp1", &script));
    }

    /// Runs `kubectl apply` with these manifests.
    pub(crate) fn apply(&self, manifests: &str) {
        self.send(manifests, "apply");
    }

    /// Runs `kubectl create` with manifests that are too large for the annotation of `apply`.
    pub(crate) fn create(&self, manifests: &str) {
        self.send(manifests, "create");
    }

    fn send(&self, manifests: &str, command: &str) {
        // The API servers of a new cluster restart once, and new kinds are not available at once.
        let mut errors = String::new();
        for _ in 0..30 {
            let mut kubectl = self.ssh_command("cp1", &format!("{KUBECTL} {command} -f -"));
            let output = kubectl.stdin(input(manifests)).output().expect("cannot run ssh");
            if output.status.success() {
                return;
            }
            errors = String::from_utf8_lossy(&output.stderr).into_owned();
            sleep(Duration::from_secs(2));
        }
        panic!("kubectl {command} fails: {errors}");
    }

    /// Returns an object of kube-system, such as `pod/etcd-cp1`, as YAML.
    pub(crate) fn system(&self, object: &str) -> String {
        self.kubectl(&["-n", "kube-system", "get", object, "-o", "yaml"])
    }

    /// Changes an object of kube-system with sed.
    pub(crate) fn edit_system(&self, object: &str, script: &str) {
        let get = format!("{KUBECTL} -n kube-system get {object} -o yaml");
        self.ssh("cp1", &format!("{get} | sed '{script}' | {KUBECTL} replace -f -"));
    }

    /// Changes the ClusterConfiguration with sed.
    pub(crate) fn configure(&self, script: &str) {
        self.edit_system("configmap/kubeadm-config", script);
    }

    /// Runs sed on a manifest of cp1, and waits until its pod is Ready with a flag, or without it.
    pub(crate) fn edit_manifest(&self, component: &str, script: &str, flag: &str, is_set: bool) {
        let path = format!("/etc/kubernetes/manifests/{component}.yaml");
        self.ssh(
            "cp1",
            &format!("sed '{script}' {path} >/root/edited && cat /root/edited >{path}"),
        );

        let pod = format!("-n kube-system pod/{component}-cp1");
        let running = format!(
            "{KUBECTL} get {pod} -o json && {KUBECTL} wait --for=condition=Ready {pod} --timeout=1s; true"
        );
        self.wait_until(flag, |lab| {
            let pod = lab.ssh("cp1", &running);
            pod.contains("condition met") && pod.contains(flag) == is_set
        });
    }

    /// Adds a flag to a manifest of cp1, as a manual edit.
    pub(crate) fn add_flag(&self, component: &str, flag: &str) {
        let script = format!("s|^\\( *- \\){component}$|&\\n\\1{flag}|");
        self.edit_manifest(component, &script, flag, true);
    }

    /// Switches a host's repository to the minor version of `version`, as a person would.
    pub(crate) fn switch_repository(&self, host: &str, version: &str) {
        let script = format!("s|/v1[.][0-9]*/|/{}/|", minor(version));
        let list = "/etc/apt/sources.list.d/kubernetes.list";
        self.ssh(host, &format!("sed -i '{script}' {list} && apt-get -qq update"));
    }

    /// Installs a version of kubeadm on cp1, as a person would.
    pub(crate) fn install_kubeadm(&self, version: &str) {
        self.switch_repository("cp1", version);
        let options = "-y --allow-downgrades --allow-change-held-packages";
        self.ssh("cp1", &format!("apt-get install {options} kubeadm={}", package(version)));
    }

    /// Returns the UID that identifies the cluster.
    pub(crate) fn uid(&self) -> String {
        self.kubectl(&["get", "namespace", "kube-system", "-o", "jsonpath={.metadata.uid}"])
    }

    pub(crate) fn wait_ready(&self, node: &str) {
        self.kubectl_until_success(&[
            "wait",
            "--for=condition=Ready",
            "node",
            node,
            "--timeout=5s",
        ]);
    }

    pub(crate) fn wait_for_system_pods(&self) {
        let ready =
            ["-n", "kube-system", "wait", "--for=condition=Ready", "pods", "--all", "--timeout=5s"];
        self.kubectl_until_success(&ready);
    }

    /// Returns the kubelets' versions.
    pub(crate) fn versions(&self) -> Vec<String> {
        self.node_fields("{.items[*].status.nodeInfo.kubeletVersion}")
    }

    /// Returns the cordoned nodes.
    pub(crate) fn cordoned(&self) -> Vec<String> {
        self.node_fields("{.items[?(@.spec.unschedulable==true)].metadata.name}")
    }

    fn node_fields(&self, path: &str) -> Vec<String> {
        let fields = self.kubectl(&["get", "nodes", "-o", &format!("jsonpath={path}")]);
        fields.split_whitespace().map(str::to_owned).collect()
    }

    /// Returns whether the Lease exists that is the cluster lock.
    pub(crate) fn is_locked(&self) -> bool {
        let lease = ["-n", "kube-system", "get", "lease/kup-play", "--ignore-not-found"];
        !self.kubectl(&lease).is_empty()
    }

    /// Returns whether the Secret exists with which a run checks kubeadm's work.
    pub(crate) fn has_mark(&self) -> bool {
        self.kubectl(&["-n", "kube-system", "get", "secrets"]).contains("kup-play-mark")
    }

    /// Checks that no run has left a cordon, its annotation, or the lock.
    #[track_caller]
    pub(crate) fn assert_released(&self) {
        let annotations = "{.items[*].metadata.annotations.kup-play\\.dev/cordoned-before}";
        assert_eq!(self.cordoned(), [""; 0], "nodes are cordoned");
        assert_eq!(self.node_fields(annotations), [""; 0], "nodes have a cordon's annotation");
        let marked = self.kubectl(&["get", "nodes", "-l", "kup-play.dev/test", "-o", "name"]);
        assert_eq!(marked, "", "nodes have not passed their test");
        assert!(!self.is_locked(), "the lock was not released");
    }

    /// Checks that kubelets, held packages and the pods of kube-system have this version, and that no run has left anything.
    #[track_caller]
    pub(crate) fn assert_version(&self, version: &str) {
        assert_eq!(self.versions(), vec![version; self.hosts().len()]);
        self.assert_released();

        let packages = "dpkg --audit; dpkg-query -Wf '${db:Status-Abbrev}${Version}\\n' \
                        $(dpkg-query -S /usr/bin/kubeadm /usr/bin/kubectl /usr/bin/kubelet | cut -d: -f1)";
        let expected = format!("{}{version}\n", format!("hi {}\n", package(version)).repeat(3));
        for host in self.hosts() {
            let installed = self.ssh(&host, &format!("{packages}; kubeadm version -o short"));
            assert_eq!(installed, expected, "{host}");
        }

        let path = "jsonpath={.items[*].spec.containers[0].image}";
        let images = self.kubectl(&["-n", "kube-system", "get", "pods", "-o", path]);
        let other = if version == new() { old() } else { new() };
        assert!(images.contains(version) && !images.contains(other), "{images}");
    }

    /// Returns the objects of all users; see [`objects`].
    pub(crate) fn objects(&self) -> Objects {
        let names = self.kubectl(&["api-resources", "--verbs=list", "-o", "name"]);
        let kinds: Vec<_> = names.lines().filter(|name| objects::is_compared(name)).collect();
        objects::parse(&self.kubectl(&["get", &kinds.join(","), "-A", "-o", "json"]))
    }

    /// Waits until the objects equal those of before, for a minute at most.
    #[track_caller]
    pub(crate) fn assert_objects(&self, before: &Objects) {
        let mut differences = Vec::new();
        for _ in 0..20 {
            differences = objects::difference(before, &self.objects());
            if differences.is_empty() {
                return;
            }
            sleep(Duration::from_secs(3));
        }
        panic!("the objects differ:\n{}", differences.join("\n"));
    }
}
