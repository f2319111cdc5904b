//! Clusters that are upgraded already, for the tests of rollbacks.

use std::fs;

use super::Lab;
use crate::support::objects::Objects;
use crate::support::versions::{minor_number, new, number, old};

/// Minor versions of Kubernetes that come with a new minor version of etcd, and so with a new format of its data.
const NEW_ETCD: [u32; 2] = [22, 34];

/// Renews the API server's client certificate for kubelets, for one day only.
const RENEW_FOR_A_DAY: &str = "cd /etc/kubernetes/pki && \
     echo extendedKeyUsage=clientAuth > /tmp/usage && \
     openssl req -new -key apiserver-kubelet-client.key \
         -subj /O=system:masters/CN=kube-apiserver-kubelet-client \
     | openssl x509 -req -CA ca.crt -CAkey ca.key -set_serial 77 -days 1 \
         -extfile /tmp/usage -out apiserver-kubelet-client.crt";

/// The trial takes only the binary `etcd` from its image, so the one behind the lab's wrapper for 3.6 has to be on the host.
pub(crate) const INSTALL_STAND_IN: &str = r#"
    ctr -n k8s.io images mount "$(ctr -n k8s.io images ls -q | grep /etcd:3.5)" /mnt
    cp /mnt/usr/local/bin/etcd /usr/local/bin/etcd-3.5
    ctr -n k8s.io images unmount --rm /mnt"#;

/// The lab's etcd is from before 3.5.20, so its database lists promoted members as learners. Only a real etcd 3.6 minds that.
pub(crate) const IGNORE_LEARNERS: &str = "--ignore etcd-version-gate";

/// Returns an upgraded cluster with one worker and the shop, and its objects before the upgrade. One certificate in its backup
/// expires soon.
pub(crate) fn upgraded() -> (Lab, Objects) {
    upgraded_after(1, RENEW_FOR_A_DAY, "")
}

/// Returns such a cluster with a number of control plane nodes. A script runs on cp1 before the upgrade, which gets these options.
pub(crate) fn upgraded_after(control_planes: usize, script: &str, options: &str) -> (Lab, Objects) {
    let lab = Lab::from_saved(control_planes, 1, "upgraded", |lab| {
        lab.create_shop();
        lab.ssh("cp1", script);
        let objects = serde_json::to_string(&lab.objects()).expect("JSON");
        fs::write(lab.path("shared/objects.json"), objects).expect("cannot write the objects");
        lab.upgrade(&Lab::user()).args(options).run();
    });
    lab.wait_for_rollout("shop", "deployment/web");

    let objects = fs::read(lab.path("shared/objects.json")).expect("cannot read the objects");
    (lab, serde_json::from_slice(&objects).expect("JSON"))
}

/// Returns whether a rollback to the lab's first version can keep etcd's data.
pub(crate) fn keeps_data() -> bool {
    !NEW_ETCD.iter().any(|minor| (minor_number(old()) + 1..=minor_number(new())).contains(minor))
}

/// Returns the words with which a rollback of the control plane announces itself.
pub(crate) fn expected_case() -> String {
    format!(
        "roll back to {} and {}",
        number(old()),
        if keeps_data() { "keep the data" } else { "restore etcd" }
    )
}
