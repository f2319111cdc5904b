//! Controllers that revert the changes of a run, as Argo CD and Flux do.

use serde_json::json;

use crate::cluster::{App, Cluster, Hold, Kind};
use crate::support::versions::old;

#[test]
fn upgrade_fails_when_its_cordon_or_its_configuration_is_reverted() {
    let (cluster, hosts) = Cluster::with_hosts(&["cp1", "w1"]);
    cluster.deploy(App::new("web"));
    cluster.hold("web", Hold::Terminating);
    let mark =
        json!({"argocd.argoproj.io/tracking-id": "cluster:/ConfigMap:kube-system/kubeadm-config"});
    cluster.patch(
        Kind::CONFIG_MAP,
        "kube-system/kubeadm-config",
        json!({"metadata": {"annotations": mark}}),
    );
    let user = hosts.user(&cluster);

    let mut run = user.upgrade().start();
    run.wait_until("the eviction", || cluster.terminating("web") == 1);
    cluster.patch(Kind::NODE, "w1", json!({"spec": {"unschedulable": false}}));
    cluster.release("web");

    let output = run.exits_with(2);
    output.assert_message("configuration-managed kube-system/kubeadm-config: Argo CD manages");
    output.assert_message("cannot drain node w1: something else has uncordoned it");
    assert_eq!(hosts.kubelets()[1], old());
    cluster.assert_restored();

    hosts.configure(old());
    let output = user.args("resume --yes").code(2).run();

    output.assert_message("the ConfigMap kubeadm-config has the version");
    assert_eq!(hosts.take_violations(), [""; 0]);
}
