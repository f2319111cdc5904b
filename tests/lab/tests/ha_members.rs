//! Members of etcd that are lost or replaced, and killed repairs, with three control plane nodes.

use serde_json::{Value as Json, json};

use crate::harness::furniture::{TRAITS, assert_furnished, furnished};
use crate::harness::repairs::{self, PROCESSES, etcd_status};
use crate::harness::settings::{FILES, reconfigure, with_flag};
use crate::harness::{KUBECTL, Lab, Writer, assert_has};

const DATA: &str = "/var/lib/etcd-from-backup";

fn member_id(lab: &Lab, name: &str) -> Json {
    let status = etcd_status(lab);
    let mut members = status["members"].as_array().into_iter().flatten();
    members.find(|member| member["name"] == name).expect("a member")["id"].clone()
}

/// Damages a host with a script, and replaces its member.
fn replace_member(lab: &Lab, host: &str, damage: &str) {
    let before = member_id(lab, host);
    lab.ssh(host, damage);
    println!("{}", lab.kup(&format!("etcd replace-member {host} --yes")).run());
    assert_eq!(etcd_status(lab)["healthy"], true);
    assert_ne!(member_id(lab, host), before);
}

#[test]
fn damaged_members_are_replaced_without_a_lost_write() {
    let lab = furnished(3, &format!("{TRAITS},containerd-2"));
    lab.wait_for_rollout("kube-system", "deployment/coredns");
    lab.wait_for_rollout("kube-system", "daemonset/kube-proxy");
    lab.start_app();
    let users = lab.start_users(&["app"]);
    let writer = Writer::start(&lab);

    replace_member(&lab, "cp1", &format!("rm -r {DATA}/member; pkill -KILL -x etcd"));
    // A learner that has failed to join is in the way of the next one.
    let pki = "/etc/kubernetes/pki/etcd";
    let etcdctl =
        format!("etcdctl --cacert {pki}/ca.crt --cert {pki}/peer.crt --key {pki}/peer.key");
    let learner = "member add failed --learner --peer-urls https://127.0.0.1:1";
    lab.ssh("cp3", &format!("{KUBECTL} -n kube-system exec etcd-cp3 -- {etcdctl} {learner}"));
    let corrupt =
        format!("dd if=/dev/urandom of={DATA}/member/snap/db bs=4096 count=64 conv=notrunc");
    replace_member(&lab, "cp2", &format!("{corrupt}; pkill -KILL -x etcd"));
    lab.ssh("cp2", &format!("ls {DATA}/member.failed-*/snap/db"));
    users.assert_unnoticed();
    assert_furnished(&lab);

    assert_reinstalled_host_joins_with_its_edits(&lab);
    let broken = reconfigure(&lab, &Lab::user(), &with_flag("scheduler", "config", "/missing"));
    let broken = broken.code(2).run();
    assert!(broken.contains("Stopped: ") && !broken.contains("kup-play resume"), "{broken}");
    writer.assert_nothing_is_lost(&lab);
}

fn assert_reinstalled_host_joins_with_its_edits(lab: &Lab) {
    lab.kubectl(&["label", "node", "cp3", "rack=3"]);
    replace_member(lab, "cp3", include_str!("../../data/repairs/reinstall.sh"));

    assert_has(&lab.kubectl(&["get", "nodes", "-l", "rack=3"]), &["cp3", " Ready "]);
    let secret = format!("{KUBECTL} --server https://cp3:6443 get secret orders -o yaml");
    assert_has(&lab.ssh("cp3", &secret), &["word: ZXhhbXBsZQ=="]);
    let flags = ["--quota-backend-bytes=8589934592", "--bind-address=0.0.0.0"];
    assert_has(&lab.ssh("cp3", PROCESSES), &flags);
    assert_has(&lab.ssh("cp3", FILES), &[DATA, "memory: 123Mi", "containerLogMaxFiles: 7"]);
}

#[test]
fn drain_uses_another_control_plane_node_when_the_first_is_lost() {
    let lab = Lab::new(3, 1);
    lab.start_app();
    let budget = |pods: u8| {
        format!("{KUBECTL} patch pdb app -p '{}'", json!({"spec": {"minAvailable": pods}}))
    };
    lab.ssh("cp1", &budget(3));
    let node = lab.kubectl(&["get", "pods", "-o", "jsonpath={.items[*].spec.nodeName}"]);
    let node = node.split(' ').find(|node| *node != "cp1").expect("a node with the app");
    let playbook = format!(
        "- hosts: {node}\n  gather_facts: false\n  tasks:\n    \
         - kubectl_drain: {{state: drained}}\n    - kubectl_drain: {{state: uncordoned}}\n"
    );
    let mut run = lab.play(&Lab::user().playbook(&playbook)).start();
    run.wait_until("the cordon", || lab.cordoned() == [node]);

    lab.cut("cp1");
    lab.wait_until("the budget allows the drain", |lab| lab.succeeds("cp2", &budget(0)));
    let output = run.end();
    lab.heal("cp1");

    assert!(output.is_success(), "{output}");
    lab.wait_ready("cp1");
    lab.assert_released();
}

#[test]
fn repairs_complete_after_kills() {
    let commands = ["renew-certificates", "etcd defragment", "etcd replace-member cp2"];
    repairs::kill_repairs(&Lab::new(3, 1), &commands, 3);
}
