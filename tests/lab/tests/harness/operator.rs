//! The operator in clusters of the lab.

use std::path::{Path, PathBuf};
use std::process::{Command, Output};

use serde_json::Value as Json;

use super::Lab;
use crate::support::test::binary;

const VOLUME: &str = "
apiVersion: v1
kind: PersistentVolume
metadata: {name: kup-play}
spec:
  capacity: {storage: 1Gi}
  accessModes: [ReadWriteMany]
  storageClassName: ''
  hostPath: {path: /srv/shared/volume, type: DirectoryOrCreate}
  claimRef: {namespace: kup-play, name: kup-play}
---
apiVersion: v1
kind: PersistentVolumeClaim
metadata: {name: kup-play, namespace: kup-play}
spec: {accessModes: [ReadWriteMany], storageClassName: '', resources: {requests: {storage: 1Gi}}}
";

impl Lab {
    /// Installs the operator with a volume, and the Secrets `ssh-NAME` and `NAME` (a kubeconfig) for each
    /// cluster.
    pub(crate) fn install_operator(&self, clusters: &[(&str, &Lab)]) {
        std::fs::copy(image(), self.path("shared").join("image.tar"))
            .expect("cannot copy the image");
        let import = "ctr -n k8s.io images import --base-name docker.io/library/kup-play /srv/shared/image.tar";
        self.on_all_hosts(import);
        let manifests = run(&binary().to_string_lossy(), &["operator", "manifests"]);
        self.apply(&String::from_utf8_lossy(&manifests.stdout));
        self.apply(VOLUME);
        for (name, lab) in clusters {
            let directory = self.path("shared").join(name);
            std::fs::create_dir_all(&directory).expect("cannot create a directory");
            for file in ["id_ed25519", "known_hosts", "kubeconfig"] {
                std::fs::copy(lab.path(file), directory.join(file)).expect("cannot copy a file");
            }
            let create = "-n kup-play create secret generic";
            let script = format!(
                "cd /srv/shared/{name}; export KUBECONFIG=/etc/kubernetes/admin.conf
                 kubectl {create} {name} --from-file=kubeconfig
                 kubectl {create} ssh-{name} --from-file=id_ed25519 --from-file=known_hosts"
            );
            self.ssh("cp1", &script);
        }
    }

    /// Returns the inventory for a pod, which has the ssh keys from a Secret.
    pub(crate) fn inventory_for_pod(&self) -> String {
        let inventory = self.read_inventory();
        inventory.split_inclusive('\n').filter(|line| !line.contains("ansible_ssh_")).collect()
    }

    /// Applies a ClusterUpgrade, and returns the errors of kubectl.
    pub(crate) fn apply_upgrade(&self, name: &str, spec: &Json) -> String {
        let object = serde_json::json!({"apiVersion": "kup-play.dev/v1alpha1", "kind": "ClusterUpgrade",
            "metadata": {"name": name, "namespace": "kup-play"}, "spec": spec});
        let script = format!(
            "kubectl --kubeconfig /etc/kubernetes/admin.conf apply -f - 2>&1 >/dev/null <<'END' || true\n{object}\nEND"
        );
        self.ssh("cp1", &script)
    }

    /// Returns the status of a ClusterUpgrade; null while the API server is unavailable.
    pub(crate) fn upgrade_status(&self, name: &str) -> Json {
        let script = format!(
            "kubectl --kubeconfig /etc/kubernetes/admin.conf -n kup-play get clusterupgrade {name} -o json || true"
        );
        let object: Json = serde_json::from_str(&self.ssh("cp1", &script)).unwrap_or_default();
        object["status"].clone()
    }

    /// Waits until a ClusterUpgrade has this phase, for ten minutes at most. Returns its status.
    pub(crate) fn wait_for_phase(&self, name: &str, phase: &str) -> Json {
        let mut status = Json::Null;
        for _ in 0..5 {
            let is_met = (0..60).any(|_| {
                std::thread::sleep(std::time::Duration::from_secs(2));
                status = self.upgrade_status(name);
                status["phase"] == phase
            });
            if is_met {
                return status;
            }
        }
        let logs =
            self.kubectl(&["-n", "kup-play", "logs", "-l", "kup-play.dev/upgrade", "--tail=30"]);
        panic!("{name} is not {phase}: {status:#}\n{logs}");
    }
}

/// Builds the container image of the program, as `make dist` does.
fn image() -> PathBuf {
    if !run("sh", &["-c", "command -v umoci"]).status.success() {
        let install = run("apt-get", &["install", "-y", "-qq", "umoci"]);
        assert!(install.status.success(), "{install:?}");
    }
    let directory = Path::new(env!("CARGO_TARGET_TMPDIR")).join("image");
    let script = "set -e
        rm -rf \"$1\"; mkdir -p \"$1/root/usr/bin\"
        cp \"$2\" \"$1/root/usr/bin/kup-play\"; strip \"$1/root/usr/bin/kup-play\"
        packaging/image \"$1/root\" \"$1/layout\" \"$3\"
        tar -C \"$1/layout\" -cf \"$1/image.tar\" .";
    let path = directory.display().to_string();
    let version = env!("CARGO_PKG_VERSION");
    let built = run("bash", &["-c", script, "bash", &path, &binary().to_string_lossy(), version]);
    assert!(built.status.success(), "{built:?}");
    directory.join("image.tar")
}

fn run(program: &str, arguments: &[&str]) -> Output {
    let output = Command::new(program).args(arguments).output();
    output.unwrap_or_else(|error| panic!("cannot run {program}: {error}"))
}
