//! A cluster whose upgrade would stop halfway: a newer CoreDNS, a policy, a proxy, no port forwarding, a locked dpkg.

use crate::harness::{Findings, Lab, assert_has};
use crate::support::versions::new;

const HARDEN: &str = r#"
    image=$(ctr -n k8s.io images ls -q | grep coredns/coredns: | sort -V | tail -n 1)
    ctr -n k8s.io images tag "$image" "${image%:*}:v1.99.0"
    nodes=$(ip -4 route show dev host0 scope link | awk '/\/24/ { print $1; exit }')
    printf '%s\n' {http,https}_proxy=http://ops:hunter2@127.0.0.1:3128 "no_proxy=localhost,127.0.0.1,packages.lab,$nodes" >>/etc/environment
    echo 'DisableForwarding yes' >/etc/ssh/sshd_config.d/forwarding.conf
    systemctl reload ssh"#;
const POLICY: &str = "
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicy
metadata: {name: limits}
spec:
  matchConstraints: {resourceRules: [{apiGroups: [''], apiVersions: [v1], operations: [CREATE], resources: [pods]}]}
  matchConditions: [{name: ordinary, expression: \"!has(object.spec.priorityClassName)\"}]
  validations: [{expression: 'object.spec.containers.all(c, has(c.resources.limits))', message: containers need limits}]
---
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicyBinding
metadata: {name: limits}
spec: {policyName: limits, validationActions: [Deny]}
";
const LOCK: &str = "systemd-run -q -u other-apt apt-get -y --allow-change-held-packages \
    -o 'DPkg::Pre-Invoke::=touch /run/locked; sleep 600; false' install --reinstall kubectl; \
    until [ -e /run/locked ]; do sleep 1; done";

#[test]
fn precheck_finds_each_obstacle_and_its_fix_works() {
    let lab = Lab::new(1, 1);
    lab.on_all_hosts(HARDEN);
    let image = lab.ssh("cp1", "ctr -n k8s.io images ls -q | grep coredns:v1.99.0");
    lab.kubectl(&[
        "-n",
        "kube-system",
        "set",
        "image",
        "deployment/coredns",
        &format!("coredns={}", image.trim()),
    ]);
    lab.wait_for_rollout("kube-system", "deployment/coredns");
    lab.apply(POLICY);
    lab.ssh("w1", &format!("{LOCK}; mount --bind -o ro /usr/bin /usr/bin"));
    lab.ssh("w1", "sed -i s/packages.lab/packages.typo/ /etc/environment; echo 'Acquire::Retries 0;' >/etc/apt/apt.conf.d/retries");

    let found = Findings::from_run(&lab.kup(&format!("precheck --to {}", new())).code(2));

    assert_eq!(found.with_id("addon-left-alone"), [("info", "coredns")]);
    assert_eq!(found.with_id("host-proxy"), [("info", "cp1")]);
    assert_eq!(found.with_id("manifest-edited"), []);
    assert_has(&found.text("target-repository-missing", "w1"), &["127.0.0.1:3128", "its proxy"]);
    assert_eq!(found.with_id("package-manager-busy"), [("warning", "w1")]);
    assert_eq!(found.with_id("path-read-only"), [("error", "w1")]);
    assert_eq!(found.with_id("kubeadm-refuses"), [("error", "kube-system/upgrade-health-check")]);
    lab.ssh("w1", "systemctl stop other-apt; umount -l /usr/bin");
    lab.ssh("w1", "sed -i s/packages.typo/packages.lab/ /etc/environment");

    // A user who ignores the finding gets the reason from kubeadm, and follows the summary.
    let user = Lab::user();
    let failed = lab.upgrade(&user).args("--ignore kubeadm-refuses").code(2).run();
    assert_has(&failed, &["containers need limits", "kubeadm_ignore_preflight_errors"]);
    println!("{}", failed.suggested(&user, "ignores the failed checks").run());

    lab.assert_version(new());
    assert_has(&lab.system("deployment/coredns"), &[image.trim()]);
    let workloads = lab.kubectl(&["-n", "kube-system", "get", "daemonsets,pods", "-o", "yaml"]);
    assert!(!workloads.contains("_proxy"), "{workloads}");
    assert_eq!(lab.kubectl(&["-n", "kube-system", "get", "jobs", "-o", "name"]), "");
}
