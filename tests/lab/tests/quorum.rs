//! A real etcd without a PodDisruptionBudget, and a kube-proxy that is held back, during one upgrade.

use crate::harness::Lab;
use crate::harness::clients::Target;
use crate::support::versions::new;

const STORE: Target = ("default/store", "etcd://{}:2379");
/// Seconds without a write that count as a gap. A single write to a member that is stopping can fail.
const GAP: f64 = 3.0;

fn start_store(lab: &Lab) {
    for number in 0..3 {
        lab.create_volume("store", &number.to_string(), &["w1", "w2"]);
    }
    let path = "jsonpath={.spec.containers[0].image}";
    let image = lab.kubectl(&["-n", "kube-system", "get", "pod/etcd-cp1", "-o", path]);

    // Each drain then has to move all three members.
    lab.kubectl(&["cordon", "w2"]);
    lab.apply(&include_str!("../add_ons/etcd.yaml").replace("@IMAGE@", &image));
    lab.wait_for_rollout("default", "statefulset/store");
    lab.kubectl(&["uncordon", "w2"]);
}

#[test]
fn upgrade_keeps_a_majority_and_waits_for_a_late_proxy() {
    let lab = Lab::new(1, 2);
    start_store(&lab);
    let (users, clients) = (lab.start_users(&[]), lab.start_clients(&[STORE]));

    // The new kubelet of cp1 restarts the API server.
    let mut run = lab.upgrade(&Lab::user()).start();
    run.wait_for("cp1 is drained");
    lab.ssh("w2", "pkill -STOP -x kube-proxy");
    run.wait_for("waiting for the Service proxy on w2");
    assert_eq!(lab.cordoned(), [""; 0]);
    lab.ssh("w2", "pkill -CONT -x kube-proxy");
    let output = run.end();
    println!("{output}");

    assert!(output.is_success() && !output.contains("fell to"));
    let store = &clients.end()[STORE.0];
    assert!(store.lost.is_empty() && store.outages.iter().all(|outage| outage.seconds < GAP));
    users.assert_unnoticed();
    lab.assert_version(new());
}
