//! One run over two minor versions on a furnished cluster with containerd 2, killed in each version, and its rollback.

use crate::harness::furniture::{TRAITS, assert_furnished, furnished};
use crate::harness::{Lab, Writer, assert_unchanged, report};
use crate::support::versions::{minor_number, new, old, steps};

#[test]
fn nodes_are_drained_once_and_one_rollback_restores_the_first_version() {
    assert!(steps() > 1, "the lab has only two minor versions");
    let lab = furnished(1, &format!("{TRAITS},containerd-2"));
    let writer = Writer::start(&lab);
    let requests = lab.start_requests();
    let user = Lab::user();

    let mut run = lab.upgrade(&user).start();
    for version in minor_number(old()) + 1..=minor_number(new()) {
        let backups = (version - minor_number(old())) as usize;
        run.wait_until("the backup of the version", || {
            lab.path("backups").exists() && lab.list_backups().len() >= backups
        });

        // While kubeadm waits for the new API server.
        let replaced = format!("grep -q kube-apiserver:v1.{version}. /etc/kubernetes/manifests/*");
        run.wait_until(&replaced, || lab.succeeds("cp1", &replaced));
        run.kill();
        run = user.args("resume --yes").start();
    }
    let upgraded = run.end();
    assert!(upgraded.is_success(), "{upgraded}");

    lab.assert_version(new());
    assert_furnished(&lab);
    assert_eq!(lab.list_backups().len(), steps() as usize);
    let report = report(&user);
    let nodes = report["nodes"].as_array().expect("nodes").iter();
    let drains: Vec<_> = nodes.map(|node| node["cordoned"].as_array().map(Vec::len)).collect();
    assert_eq!(drains, [Some(1); 2], "{report}");
    assert_unchanged(&lab.upgrade(&user).arg("-v").run(), &lab.hosts());

    println!("{}", lab.play(&user.args("rollback --yes")).run());
    lab.assert_version(old());
    assert_furnished(&lab);
    writer.assert_nothing_is_lost(&lab);
    requests.assert_unnoticed();
}
