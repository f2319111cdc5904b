//! Updates that break a node, clusters on which its test must not fail, and an image that is gone.

use serde_json::json;

use crate::harness::{KUBECTL, Lab, SERVE, assert_has, deployment};

/// Setting without which only the probes notice that pods are cut off.
const OF_PODS: &str = "conf/cni0/forwarding";

/// Returns a command for cp1 that changes the extended resource of w1.
fn offer(amount: &str) -> String {
    let patch = format!(r#"{{"status": {{"capacity": {{"example.com/gpu": {amount}}}}}}}"#);
    format!("{KUBECTL} patch node w1 --subresource=status --type=merge -p '{patch}'")
}

/// Returns a task that runs a script on a host while w1 is drained.
fn while_w1_is_drained(host: &str, script: &str) -> String {
    json!([{"shell": script, "delegate_to": host, "when": "inventory_hostname == 'w1'"}])
        .to_string()
}

#[test]
fn bad_update_costs_one_empty_node() {
    let lab = Lab::new(1, 2);
    lab.ssh("cp1", &offer("2"));
    let users = lab.start_users(&lab.start_services());
    let plugin = |from: &str, to: &str| format!("mv /usr/lib/cni/{from} /usr/lib/cni/{to}");
    let forward = |setting: &str, value: u8| format!("echo {value} >/proc/sys/net/ipv4/{setting}");

    for (host, fault, repair, message) in [
        ("w1", plugin("bridge", "gone"), plugin("gone", "bridge"), "failed to find plugin"),
        ("w1", forward("ip_forward", 0), forward("ip_forward", 1), "- IP forwarding"),
        (
            "w1",
            forward(OF_PODS, 0),
            forward(OF_PODS, 1),
            "- the connection to a pod on another node",
        ),
        ("cp1", offer("null"), offer("2"), "- the resource example.com/gpu"),
    ] {
        let user = Lab::user();
        let output = lab.maintenance(&user, &while_w1_is_drained(host, &fault)).code(2).run();
        println!("{output}");
        assert_has(&output, &["node w1 has failed its test, and stays cordoned", message]);
        assert_eq!(lab.cordoned(), ["w1"]);

        lab.ssh(host, &repair);
        user.args("resume --yes").run();
        lab.assert_released();
    }

    users.assert_unnoticed();
}

/// Runs a maintenance that restarts each kubelet.
fn maintain(lab: &Lab) -> String {
    let user = Lab::user().file("node.yml", "- systemd: {name: kubelet, state: restarted}");
    let tasks = format!("node_tasks={}", user.path("node.yml").display());
    let output =
        lab.play(&user.args("maintenance --yes -e maintenance_packages=false -e").arg(tasks)).run();
    println!("{output}");
    lab.assert_released();
    output.unwrapped()
}

#[test]
fn policies_and_old_faults_are_no_alarm() {
    let lab = Lab::new(1, 2);
    let system = |words: &str| lab.ssh("cp1", &format!("{KUBECTL} -n kube-system {words}"));
    let secure = json!({"spec": {"template": {"spec": {
        "securityContext": {"runAsNonRoot": true, "runAsUser": 65532, "seccompProfile": {"type": "RuntimeDefault"},
            "sysctls": [{"name": "net.ipv4.ip_unprivileged_port_start", "value": "53"}]},
    }}}});
    system(&format!("patch deployment coredns -p '{secure}'"));
    lab.wait_for_rollout("kube-system", "deployment/coredns");
    system("label namespace --all pod-security.kubernetes.io/enforce=restricted");
    assert!(!maintain(&lab).contains("not checked"));
    lab.kup("verify").stdout_contains("w2: 9 of 9 checks passed").run();

    lab.edit_system("configmap/coredns", "s/kubernetes cluster.local/kubernetes other.local/");
    system("rollout restart deployment coredns");
    lab.wait_for_rollout("kube-system", "deployment/coredns");
    assert!(maintain(&lab).contains("DNS is not checked"));

    system("delete daemonset kube-proxy");
    maintain(&lab);
    lab.kup("verify").run();
}

#[test]
fn pod_whose_image_is_gone_is_kept() {
    const IMAGE: &str = "127.0.0.1:5000/vendor/cache:7";
    let lab = Lab::new(1, 2);
    lab.ssh("w1", &format!("ctr -n k8s.io images tag docker.io/library/app:1 {IMAGE}"));
    let mut cache = deployment("cache", 1, SERVE);
    cache["spec"]["template"]["spec"]["containers"][0]["image"] = json!(IMAGE);
    lab.kubectl(&["cordon", "w2"]);
    lab.start_service(cache);
    lab.kubectl(&["uncordon", "w2"]);
    let users = lab.start_users(&["cache"]);

    let refused = lab.upgrade(&Lab::user()).code(2).run().unwrapped();
    assert!(
        refused.contains(&format!("w2 cannot get the image {IMAGE}: 127.0.0.1:5000")),
        "{refused}"
    );

    let drain = Lab::user()
        .playbook("- {hosts: w1, become: true, tasks: [kubectl_drain: {state: drained}]}");
    assert_has(&lab.play(&drain).code(2).run(), &["would not come back", IMAGE]);
    users.assert_unnoticed();
    lab.assert_released();
}
