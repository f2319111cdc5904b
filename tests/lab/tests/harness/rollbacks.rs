//! Clusters that are upgraded already, for the tests of rollbacks.

use std::fs;

use super::{Lab, assert_has};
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

/// Returns an upgraded cluster with one worker and the shop, and its objects before the upgrade. One certificate in its backup
/// expires soon.
pub(crate) fn upgraded() -> (Lab, Objects) {
    let lab = Lab::from_saved(1, 1, "upgraded", |lab| {
        lab.create_shop();
        lab.ssh("cp1", RENEW_FOR_A_DAY);
        let objects = serde_json::to_string(&lab.objects()).expect("JSON");
        fs::write(lab.path("shared/objects.json"), objects).expect("cannot write the objects");
        lab.upgrade(&Lab::user()).run();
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
    format!("case {}, roll back to {}", if keeps_data() { "B" } else { "C" }, number(old()))
}

/// Rolls an upgraded cluster back, and checks that only an object that was created meanwhile differs from before.
pub(crate) fn assert_later_write_is_kept(lab: &Lab, before: &Objects) {
    lab.kubectl(&["-n", "shop", "create", "configmap", "later"]);

    assert_has(&lab.kup("rollback --yes -v").run(), &[&expected_case()]);

    lab.assert_version(old());
    if keeps_data() {
        lab.kubectl(&["-n", "shop", "delete", "configmap", "later"]);
    }
    lab.assert_objects(before);
    assert_has(&lab.kup("rollback.yml").run(), &["nothing to roll back"]);
}
