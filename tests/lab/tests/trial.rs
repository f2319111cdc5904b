//! The trial of the next version on a real cluster. Needs root and `tests/lab/lab build`.

use serde_json::Value as Json;

use crate::support::lab::Lab;
use crate::support::versions::{is_debian, new};

/// Whatever a trial could leave on a host: processes with their ports, mounts, snapshots and temporary files.
const LEFT: &str = "
    for name in etcd kube-apiserver kubelet unshare; do pgrep -c -x $name; done
    ss -Hltn | awk '{print $4}' | sort
    grep -c . /proc/mounts
    find /sys/fs/cgroup -maxdepth 2 -name 'kup-play-*'
    ctr -n k8s.io snapshots ls | grep -c kup-play
    ctr -n k8s.io leases ls | grep -c kup-play
    ls -A /tmp /etc/kubernetes/manifests /etc/apt/sources.list.d";

/// Runs a trial and returns its exit code and its findings, each with its component or object and message.
fn trial(lab: &Lab, arguments: &str) -> (Option<i32>, Vec<(String, String, String)>) {
    let output = lab.kup(&format!("trial --to {} --format json {arguments}", new()));
    let report: Json =
        serde_json::from_str(&output.stdout).unwrap_or_else(|error| panic!("{error}: {output}"));
    let findings = report["findings"].as_array().into_iter().flatten();
    let text = |finding: &Json, key: &str| finding[key].as_str().unwrap_or_default().to_owned();
    let findings = findings.map(|one| {
        (text(one, "id"), text(one, "object"), text(one, "evidence") + &text(one, "fix"))
    });
    (output.code, findings.collect())
}

/// Returns scripts for `configure` that set wrong flags of etcd and the API server, then a wrong admission plugin, and
/// remove it. Since v1beta4, kubeadm's arguments are a list.
fn wrong_settings() -> [&'static str; 3] {
    match is_debian() {
        true => [
            "s/^        authorization-mode: .*/&\\n        no-such-flag: \"1\"/
             s/^        dataDir: .*/&\\n        extraArgs: {no-such-option: \"1\"}/",
            "/no-such-option/d; s/no-such-flag: \"1\"/enable-admission-plugins: NoSuchPlugin/",
            "/NoSuchPlugin/d",
        ],
        false => [
            "s/^    apiServer: .*/    apiServer: {extraArgs: [{name: no-such-flag, value: \"1\"}]}/
             s/^        dataDir: .*/&\\n        extraArgs: [{name: no-such-option, value: \"1\"}]/",
            "/no-such-option/d; s/no-such-flag, value: \"1\"/enable-admission-plugins, value: NoSuchPlugin/",
            "s/^    apiServer: .*/    apiServer: {}/",
        ],
    }
}

#[test]
#[ignore = "takes long: make chaos"]
fn trial_finds_what_the_next_version_refuses() {
    let lab = Lab::new("workers", 1, 2);
    lab.apply(include_str!("../../data/trial/definition.yaml"));
    let before = lab.ssh("cp1", LEFT);
    let (code, findings) = trial(&lab, "");
    assert_eq!((code, findings), (Some(0), Vec::new()));
    assert_eq!(lab.ssh("cp1", LEFT), before);

    // Flags, and a setting of the kubelet. Kubernetes of a distribution may accept unknown feature gates.
    let (setting, name) = match is_debian() {
        true => ("featureGates: {NoSuchGate: true}", "NoSuchGate"),
        false => ("imageGCHighThresholdPercent: 200", "imageGCHighThresholdPercent"),
    };
    let config = "/var/lib/kubelet/config.yaml";
    lab.ssh(
        "cp1",
        &format!(
            "cp {config} /root; sed -i /^imageGCHighThresholdPercent/d {config}; echo '{setting}' >> {config}"
        ),
    );
    let [wrong_flags, wrong_plugin, right] = wrong_settings();
    lab.configure(wrong_flags);
    let (code, findings) = trial(&lab, "");
    lab.ssh("cp1", &format!("mv /root/config.yaml {config}"));
    assert_eq!(code, Some(2), "{findings:#?}");
    for (component, message) in [
        ("cp1:etcd", "no-such-option"),
        (
            "cp1:kube-apiserver",
            "unknown flag: --no-such-flagexport the settings, change apiServer.extraArgs.no-such-flag",
        ),
        ("cp1:kubelet", name),
    ] {
        let is_it = |(id, object, text): &(String, String, String)| {
            id == "component-refuses" && object == component && text.contains(message)
        };
        assert!(findings.iter().any(is_it), "{component}: {findings:#?}");
    }

    lab.configure(wrong_plugin);
    let (code, findings) = trial(&lab, "");
    lab.configure(right);
    assert_eq!(code, Some(2), "{findings:#?}");
    assert!(findings[0].2.contains("NoSuchPlugin"), "{findings:#?}");

    // A private file below /usr, which the trial shares with the host, stops the current kubelet too.
    let flags = "/etc/default/kubelet";
    let restart = "systemctl restart kubelet && sleep 2";
    let copy = "install -D -m 600 /etc/kubernetes/pki/ca.crt /usr/local/private/ca.crt";
    lab.ssh("cp1", &format!("{copy} && sed -i 's|$| --client-ca-file=/usr/local/private/ca.crt|' {flags} && {restart}"));
    let (code, findings) = trial(&lab, "");
    lab.ssh("cp1", &format!("sed -i 's| --client-ca-file.*||' {flags} && {restart}"));
    if !is_debian() {
        assert_eq!(
            (code, findings.len(), findings[0].0.as_str()),
            (Some(2), 1, "trial-skipped"),
            "{findings:#?}"
        );
        assert!(findings[0].2.contains("not even the current version"), "{findings:#?}");
    }

    // An object that no API server can read, and the user's manifests.
    let etcdctl = "ETCDCTL_API=3 etcdctl --cacert /etc/kubernetes/pki/etcd/ca.crt \
        --cert /etc/kubernetes/pki/etcd/server.crt --key /etc/kubernetes/pki/etcd/server.key";
    let key = "/registry/lab.example/things/default/broken";
    lab.ssh("cp1", &format!("{etcdctl} put {key} nonsense"));
    let (code, findings) = trial(&lab, "tests/data/trial/manifests");
    lab.ssh("cp1", &format!("{etcdctl} del {key}"));
    assert_eq!(code, Some(2), "{findings:#?}");
    let found: Vec<_> =
        findings.iter().map(|(id, object, _)| (id.as_str(), object.as_str())).collect();
    let removed = "tests/data/trial/manifests/removed.yaml: Deployment old";
    assert_eq!(found, [("object-unreadable", "things.lab.example"), ("manifest-refused", removed)]);
    assert_eq!(lab.ssh("cp1", LEFT), before);
    lab.kubectl(&["delete", "crd", "things.lab.example"]);
    lab.release();
}
