//! Hosts that lose their disk, and recoveries from that.

use std::fs;
use std::path::{Path, PathBuf};
use std::process::Command;
use std::time::Instant;

use super::{Lab, assert_has};
use crate::support::test::Test;

/// Removes the packages of Kubernetes, their repository, and everything that Kubernetes and kup-play have kept.
const WIPE: &str = "set -e
    apt-get -qq purge --allow-change-held-packages kubeadm kubelet kubectl >/dev/null
    rm -rf /etc/kubernetes /var/lib/etcd* /var/lib/kubelet /var/lib/kup-play /var/backups/kup-play /var/log/pods /root/.kube \
        /etc/systemd/system/kubelet.service.d /etc/apt/sources.list.d/kubernetes.list /etc/apt/keyrings/kubernetes*
    apt-get clean
    systemctl daemon-reload";

/// Prints the processes of the app.
const APP: &str = "pgrep -x httpd";

impl Lab {
    /// Leaves a host as a new installation with sshd and a container runtime.
    pub(crate) fn wipe(&self, host: &str) {
        self.ssh(host, "systemctl disable --now kubelet && sync");
        self.power_cycle(host);
        self.ssh(host, WIPE);
    }

    /// Returns a new user who has only a copy of the newest backup, and its path.
    pub(crate) fn user_with_backup(&self) -> (Test, PathBuf) {
        let user = Self::user();
        let backup = user.path("backup");
        copy(&self.list_backups().pop().expect("a backup"), &backup);
        (user, backup)
    }

    pub(crate) fn recover(&self, user: &Test, backup: &Path, options: &str) -> Test {
        self.play(&user.arg("recover").arg(backup).args(options))
    }

    /// Returns the rules that kube-proxy has written on a host.
    pub(crate) fn service_rules(&self, host: &str) -> String {
        self.ssh(host, "iptables-save; iptables-legacy-save; true")
    }

    /// Calls a function while a worker requests the Service `app`, and checks that each request is answered.
    pub(crate) fn while_worker_requests_app(&self, worker: &str, function: impl FnOnce()) {
        let address = self.kubectl(&["get", "service", "app", "-o", "jsonpath={.spec.clusterIP}"]);
        let request = format!("timeout 10 bash -c 'exec 3</dev/tcp/{address}/80'");
        self.wait_until("the Service", |lab| lab.succeeds(worker, &request));
        let script = format!(
            "for n in $(seq 4000); do {request} && echo answered || date; sleep 0.25; done >/root/requests 2>&1"
        );
        let script = shlex::try_quote(&script).expect("no zero byte").replace('$', "$$");
        self.ssh(worker, &format!("systemd-run --unit requests --collect bash -c {script}"));

        function();

        let answers = self.ssh(worker, "systemctl stop requests; cat /root/requests");
        let (answered, failed): (Vec<_>, Vec<_>) =
            answers.lines().partition(|line| *line == "answered");
        assert!(
            answered.len() > 30 && failed.is_empty(),
            "{} answers, and {failed:?}",
            answered.len()
        );
    }
}

/// Wipes cp1, and recovers it with one command while the app answers.
pub(crate) fn lose_and_recover(lab: &Lab) {
    let (user, backup) = lab.user_with_backup();
    let before = lab.ssh("w1", APP);

    lab.while_worker_requests_app("w1", || {
        lab.wipe("cp1");
        assert_has(&lab.kup("status").code(2).run(), &["unknown", "kubelets"]);
        let began = Instant::now();
        let output = lab.recover(&user, &backup, "--yes").run();
        println!("{output}\nthe recovery took {} s", began.elapsed().as_secs());
    });

    assert_eq!(lab.ssh("w1", APP), before);
    lab.kup("verify").run();
}

pub(crate) fn copy(from: &Path, to: &Path) {
    drop(fs::remove_dir_all(to));
    let status = Command::new("cp").arg("-a").args([from, to]).status();
    assert!(status.expect("cannot run cp").success());
}
