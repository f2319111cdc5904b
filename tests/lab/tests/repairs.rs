//! Certificates, settings and etcd of a single control plane node.

use crate::harness::{Lab, repairs};

#[test]
fn full_database_accepts_writes_again() {
    repairs::defragment_full_database(&Lab::new(1, 1));
}

#[test]
fn renewal_updates_copies_of_the_kubeconfig_and_shows_no_key() {
    let lab = Lab::new(1, 1);
    let copy = "mkdir -p ~ops/.kube ~nosudo/.kube && cp /etc/kubernetes/admin.conf ~ops/.kube/config && \
        sed 's/client-key-data: .*/client-key-data: AAAA/' /etc/kubernetes/admin.conf > ~nosudo/.kube/config";
    lab.ssh("cp1", copy);
    let user = Lab::user();

    let output = repairs::renew(&lab, &user);

    lab.ssh("cp1", "cmp /etc/kubernetes/admin.conf ~ops/.kube/config");
    lab.ssh("cp1", "grep -q AAAA ~nosudo/.kube/config");
    let journals: String = user.journals().iter().flat_map(std::fs::read_to_string).collect();
    assert!(!journals.contains("PRIVATE KEY") && !output.contains("PRIVATE KEY"));
}
