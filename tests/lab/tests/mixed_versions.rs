//! A `kubeadm upgrade apply` that somebody has begun by hand, and interrupted.

use crate::harness::{Findings, Lab, assert_has, assert_unchanged};
use crate::support::versions::{new, old};

fn precheck(lab: &Lab) -> Findings {
    Findings::from_run(&lab.kup(&format!("precheck --to {}", new())))
}

#[track_caller]
fn assert_has_backup(lab: &Lab) {
    assert!(lab.list_backups()[0].join("etcd-snapshot.db").exists());
}

#[test]
fn interrupted_apply_is_completed_with_a_backup() {
    let lab = Lab::new(1, 1);
    lab.install_kubeadm(new());
    let apply = format!("kubeadm upgrade apply -y {} --ignore-preflight-errors=all", new());
    let replaced = format!("grep -qs {} /etc/kubernetes/manifests/kube-apiserver.yaml", new());
    lab.ssh(
        "cp1",
        &format!(
            "{apply} </dev/null >/root/apply.log 2>&1 & \
             timeout 400 sh -c 'until {replaced}; do sleep 0.2; done'; kill $!"
        ),
    );
    let server = "kubectl --kubeconfig /etc/kubernetes/admin.conf -n kube-system get pod/kube-apiserver-cp1 -o yaml";
    lab.wait_until("the new API server", |lab| {
        lab.succeeds("cp1", &format!("{server} | grep {}", new()))
    });
    lab.wait_for_system_pods();
    let findings = precheck(&lab);
    assert_has(&findings.text("components-differ", "cp1"), &["kube-scheduler", old()]);
    assert_eq!(findings.with_id("rollback-state-missing"), [("warning", "cp1")]);

    let upgrade = lab.upgrade(&Lab::user());
    upgrade.run();

    lab.assert_version(new());
    assert_has_backup(&lab);
    assert_unchanged(&upgrade.arg("-v").run(), &lab.hosts());
}
