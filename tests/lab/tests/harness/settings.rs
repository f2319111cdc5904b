//! Changes of a cluster's settings with `kup-play reconfigure`.

use super::repairs::PROCESSES;
use super::{Lab, assert_has, assert_unchanged};
use crate::support::test::Test;

/// Prints the files that have a host's settings.
pub(crate) const FILES: &str = "cat /var/lib/kubelet/config.yaml; find /etc/kubernetes/manifests -name '*.yaml' | sort | xargs -r cat";
/// Prints the configuration with which kube-proxy runs.
const PROXY: &str =
    "exec 3<>/dev/tcp/127.0.0.1/10249; printf 'GET /configz HTTP/1.0\\r\\n\\r\\n' >&3; cat <&3";

/// Returns a section of the `ClusterConfiguration` with one flag.
pub(crate) fn with_flag(section: &str, name: &str, value: &str) -> String {
    format!("{section}: {{extraArgs: [{{name: {name}, value: '{value}'}}]}}")
}

/// Returns the command that applies these sections of the `ClusterConfiguration`.
pub(crate) fn reconfigure(lab: &Lab, user: &Test, sections: &str) -> Test {
    let header = "apiVersion: kubeadm.k8s.io/v1beta4\nkind: ClusterConfiguration";
    apply(lab, user, &format!("{header}\n{sections}\n"))
}

fn apply(lab: &Lab, user: &Test, settings: &str) -> Test {
    let user = user.file("settings.yml", settings);
    lab.play(&user.args("reconfigure --yes").arg(user.path("settings.yml")))
}

/// The exported settings of a cluster.
pub(crate) struct Settings<'a> {
    lab: &'a Lab,
    export: String,
}

impl<'a> Settings<'a> {
    pub(crate) fn export(lab: &'a Lab) -> Self {
        Self { lab, export: lab.kup("reconfigure --export").run().stdout }
    }

    fn with_flag(&self, section: &str, name: &str, value: &str) -> String {
        self.export.replace(&format!("{section}: {{}}"), &with_flag(section, name, value))
    }

    fn with_kubelet_field(&self, field: &str) -> String {
        self.export.replace("syncFrequency:", &format!("{field}\nsyncFrequency:"))
    }

    fn apply(&self, settings: &str) -> Test {
        apply(self.lab, &Lab::user(), settings).arg("-v")
    }

    fn state(&self) -> [Vec<String>; 2] {
        [FILES, PROCESSES].map(|script| self.lab.on_all_hosts(script))
    }

    /// Checks that settings which the trial refuses change no file and restart no process.
    pub(crate) fn assert_wrong_ones_are_refused(&self) {
        let before = self.state();
        let threshold =
            self.export.replace("HighThresholdPercent: 100", "HighThresholdPercent: 101");
        for (settings, reason) in [
            (self.with_flag("apiServer", "no-such-flag", "1"), "unknown flag"),
            (self.with_flag("apiServer", "audit-policy-file", "/missing"), "/missing"),
            (self.with_kubelet_field("maxPod: 1"), "does not know the field maxPod"),
            (threshold, "kubelet refuses"),
        ] {
            assert_has(&self.apply(&settings).code(2).run(), &[reason]);
            assert_eq!(self.state(), before);
        }
    }

    /// Checks that settings which pass the trial are undone on the first node. The trial does not start the scheduler, and
    /// stops the kubelet before it opens its logs.
    pub(crate) fn assert_broken_ones_are_undone(&self) {
        let before = self.lab.on_all_hosts(FILES);
        let undone = "cp1 does not work with the settings, and has its previous ones again";
        for (settings, reason) in [
            (self.with_flag("scheduler", "config", "/missing"), "open /missing"),
            (self.with_kubelet_field("containerLogMaxFiles: 1"), "the kubelet crash-loops"),
        ] {
            assert_has(&self.apply(&settings).code(2).run(), &[undone, reason]);
            assert_eq!(self.lab.on_all_hosts(FILES), before);
        }
    }

    /// Changes settings of the API server, the kubelets and kube-proxy, and checks that a second run changes nothing.
    pub(crate) fn change(&self) {
        let settings = self
            .with_flag("apiServer", "event-ttl", "2h")
            .replace("apiServer: {", "apiServer: {certSANs: [api.lab.example], ")
            .replace("syncFrequency:", "registryBurst: 77\nsyncFrequency:")
            .replace("enableProfiling: false", "enableProfiling: true");
        self.apply(&settings).run();
        self.assert_changed();

        let changed = self.state();
        assert_unchanged(&self.apply(&settings).run(), &self.lab.hosts());
        assert_eq!(self.state(), changed);
    }

    /// Checks that the components run with the settings of [`Self::change`].
    pub(crate) fn assert_changed(&self) {
        let lab = self.lab;
        let certificate = "openssl s_client -connect 127.0.0.1:6443 </dev/null 2>/dev/null | openssl x509 -noout -text";
        for host in lab.hosts() {
            let kubelet =
                lab.kubectl(&["get", "--raw", &format!("/api/v1/nodes/{host}/proxy/configz")]);
            assert_has(&kubelet, &["\"registryBurst\":77"]);
            assert_has(&lab.ssh(&host, PROXY), &["\"EnableProfiling\":true"]);
            if host.starts_with("cp") {
                assert_has(&lab.ssh(&host, PROCESSES), &["--event-ttl=2h"]);
                assert_has(&lab.ssh(&host, certificate), &["DNS:api.lab.example"]);
            }
        }
    }
}
