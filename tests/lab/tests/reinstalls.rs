//! A control plane host that is installed anew during a soak, and whose Node is deleted.

use crate::harness::{Lab, assert_has};
use crate::support::versions::{minor, new, old};

/// Returns a field of the static pods of a component, or of all of them.
fn static_pods(lab: &Lab, selector: &str, field: &str) -> String {
    let path = format!("jsonpath={{.items[*].spec.containers[0].{field}}}");
    lab.kubectl(&["-n", "kube-system", "get", "pods", "-l", selector, "-o", &path])
}

fn taints(lab: &Lab) -> String {
    lab.kubectl(&["get", "node", "cp1", "-o", "jsonpath={.spec.taints[*].key}"])
}

#[test]
fn soak_is_rolled_back_after_a_host_has_joined_again() {
    let lab = Lab::new(3, 1);
    let before = (taints(&lab), static_pods(&lab, "component=etcd", "image"));
    lab.kup(&format!("upgrade --yes --soak --to {}", minor(new()))).run();

    lab.kubectl(&["delete", "node", "cp1"]);
    lab.ssh("cp1", include_str!("../../data/repairs/reinstall.sh"));
    lab.ssh("cp1", "rm -rf /var/lib/kup-play /var/backups/kup-play");
    println!("{}", lab.kup("etcd replace-member cp1 --yes").run());
    assert_eq!((taints(&lab), static_pods(&lab, "component=etcd", "image")), before);

    lab.kup("backup").run();
    assert_has(&lab.kup("rollback --check").run(), &["cp1 has joined since the backup"]);
    println!("{}", lab.kup("rollback --yes").run());

    lab.assert_version(old());
    assert!(!static_pods(&lab, "tier=control-plane", "command").contains("emulat"));
    assert!(!lab.system("configmap/kubeadm-config").contains("emulat"));
}
