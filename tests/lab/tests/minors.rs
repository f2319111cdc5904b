//! One run over two minor versions with three control plane nodes, killed in each version, and its rollback.

use crate::harness::{Lab, assert_unchanged, report};
use crate::support::versions::{minor_number, new, old, steps};

#[test]
fn nodes_are_drained_once_and_one_rollback_restores_the_first_version() {
    assert!(steps() > 1, "the lab has only two minor versions");
    let lab = Lab::new(3, 2);
    let requests = lab.start_requests();
    let user = Lab::user();

    let mut run = lab.upgrade(&user).start();
    for version in minor_number(old()) + 1..=minor_number(new()) {
        // While kubeadm waits for the new API server.
        let replaced = format!("grep -q kube-apiserver:v1.{version}. /etc/kubernetes/manifests/*");
        run.wait_until(&replaced, || lab.succeeds("cp1", &replaced));
        run.kill();
        run = user.args("resume --yes").start();
    }
    let upgraded = run.end();
    assert!(upgraded.is_success(), "{upgraded}");

    lab.assert_version(new());
    assert_eq!(lab.list_backups().len(), steps() as usize);
    let report = report(&user);
    let nodes = report["nodes"].as_array().expect("nodes").iter();
    let drains: Vec<_> = nodes.map(|node| node["cordoned"].as_array().map(Vec::len)).collect();
    assert_eq!(drains, [Some(1); 5], "{report}");
    assert_unchanged(&lab.upgrade(&user).arg("-v").run(), &lab.hosts());

    println!("{}", lab.play(&user.args("rollback --yes")).run());
    lab.assert_version(old());
    requests.assert_unnoticed();
}
