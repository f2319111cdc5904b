//! Situations from public reports, in which the precheck used to pass and the run stopped later.

use crate::harness::{Findings, Lab, assert_has, report};
use crate::support::versions::new;

/// Forbids the host's network to kubelets, which create the mirror pods.
const POLICY: &str = r#"
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicy
metadata: {name: network}
spec:
  matchConstraints: {resourceRules: [{apiGroups: [''], apiVersions: [v1], operations: [CREATE], resources: [pods]}]}
  matchConditions: [{name: nodes, expression: "'system:nodes' in request.userInfo.groups"}]
  validations: [{expression: '!has(object.spec.hostNetwork)', message: no host network}]
---
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicyBinding
metadata: {name: network}
spec: {policyName: network, validationActions: [Deny]}
"#;
/// Lets the only member of etcd listen on loopback alone.
const LOOPBACK: &str = r"
    cd /etc/kubernetes/pki/etcd
    etcdctl() { /usr/lib/lab/etcdctl --cacert ca.crt --cert peer.crt --key peer.key $@; }
    etcdctl member update $(etcdctl member list | cut -d, -f1) --peer-urls https://127.0.0.1:2380
    sed -E 's|,https://[0-9.]+:2379||; s|https://[0-9.]+:|https://127.0.0.1:|' ../../manifests/etcd.yaml >/root/etcd.yaml
    cat /root/etcd.yaml >../../manifests/etcd.yaml";
/// Lets kubeadm's copy of etcd's data fail once, as if etcd had renamed a file.
const FLAKE: &str = r#"cat >/usr/local/sbin/cp <<'END'
#!/bin/sh
/usr/bin/cp "$@" || exit
case "$*" in *kubeadm-backup-etcd*)
    mkdir /root/flaked 2>/dev/null || exit 0
    echo "cp: cannot stat '/var/lib/etcd/member/wal/0.tmp': No such file or directory" >&2; exit 1
esac
END
chmod +x /usr/local/sbin/cp"#;
const SOCKET: &str = "kubeadm.alpha.kubernetes.io/cri-socket";

#[test]
fn precheck_finds_what_would_stop_the_run() {
    let lab = Lab::new(1, 1);
    lab.ssh("cp1", LOOPBACK);
    lab.wait_until("etcd on loopback", |lab| {
        let pod = "kubectl --kubeconfig /etc/kubernetes/admin.conf -n kube-system get pod etcd-cp1 -o yaml";
        lab.succeeds("cp1", &format!("{pod} | grep 'urls: https://127.0.0.1'"))
    });
    lab.wait_for_system_pods();
    lab.apply(POLICY);
    lab.kubectl(&[
        "annotate",
        "node",
        "--all",
        "--overwrite",
        &format!("{SOCKET}=/var/run/dockershim.sock"),
    ]);
    lab.ssh("w1", "cp /usr/bin/kubeadm /usr/bin/kubelet /usr/bin/kubectl /usr/local/bin");
    lab.ssh("cp1", "ln -s /usr/bin/kubeadm /usr/local/bin; cd /etc/kubernetes; mv kubelet.conf /root; cp admin.conf kubelet.conf");
    lab.ssh("cp1", FLAKE);

    let found = Findings::from_run(&lab.kup(&format!("precheck --to {}", new())).code(2));

    assert_eq!(found.with_id("kubelet-identity"), [("error", "cp1:/etc/kubernetes/kubelet.conf")]);
    let hidden = [
        ("error", "w1:/usr/local/bin/kubeadm"),
        ("warning", "w1:/usr/local/bin/kubectl"),
        ("warning", "w1:/usr/local/bin/kubelet"),
    ];
    assert_eq!(found.with_id("program-hidden"), hidden);
    assert_eq!(found.with_id("kubeadm-refuses").len(), 5, "{found:#?}");
    assert_has(&found.text("kubeadm-refuses", "kube-system/etcd-cp1"), &["no host network"]);
    assert_has(&found.text("kubeadm-refuses", "cp1"), &["dockershim.sock", "--overwrite"]);

    // Each finding that is ignored comes back as a failure with its true cause.
    let user = Lab::user();
    let upgrade = lab.upgrade(&user).args("--ignore kubeadm-refuses:kube-system/*,program-hidden");
    lab.kubectl(&[
        "annotate",
        "node",
        "cp1",
        "--overwrite",
        &format!("{SOCKET}=/var/run/containerd/containerd.sock"),
    ]);
    let failed = upgrade.args("--ignore kubelet-identity").code(2).run();
    assert_has(&failed, &["does not find its Node", "precheck  ignored kubelet-identity"]);

    lab.ssh("cp1", "mv /root/kubelet.conf /etc/kubernetes");
    let mut run = upgrade.start();
    run.wait_for("but the API has no pod");
    lab.kubectl(&["delete", "validatingadmissionpolicybinding", "network"]);
    let failed = run.end();
    println!("{failed}");
    assert_has(
        &failed,
        &["no host network", "remove /usr/local/bin/kubeadm, which hides the new /usr/bin/kubeadm"],
    );

    lab.ssh("w1", "rm /usr/local/bin/kubeadm");
    println!("{}", failed.suggested(&user, "continues").run());
    lab.assert_version(new());
    assert!(lab.succeeds("cp1", "test -d /root/flaked"));
    assert_has(&lab.system("pod/etcd-cp1"), &["advertise-client-urls: https://127.0.0.1:2379"]);
    assert!(!lab.system("configmap/kubeadm-config").contains("127.0.0.1"));
}

#[test]
fn kubeconfigs_with_the_first_nodes_address_work() {
    let lab = Lab::new(3, 0);
    let address =
        lab.kubectl(&["get", "node", "cp1", "-o", "jsonpath={.status.addresses[0].address}"]);
    lab.on_all_hosts(&format!(
        "cd /etc/kubernetes; sed -i 's|server: .*|server: https://{address}:6443|' kubelet.conf admin.conf; systemctl restart kubelet"
    ));

    let found = Findings::from_run(&lab.kup(&format!("precheck --to {}", new())));
    assert_eq!(found.with_id("kubelet-single-server"), [("warning", "cp1")]);
    for id in ["apiserver-not-ready", "kubelet-through-balancer", "not-checked"] {
        assert_eq!(found.with_id(id), []);
    }

    let user = Lab::user();
    println!("{}", lab.upgrade(&user).run());
    lab.assert_version(new());
    assert!(report(&user)["api_unmeasured"].is_null());
}
