//! Three control plane nodes that run the workloads, upgraded with an edited copy of the playbooks, and restored in spite of a kill.

use std::os::unix::fs::PermissionsExt;

use crate::harness::kills::KUBEADM;
use crate::harness::{Lab, assert_has};
use crate::support::guides;
use crate::support::hooks::of_nodes;
use crate::support::test::Test;
use crate::support::versions::{minor, new, old};

/// Prints the state of a host that an upgrade changes.
const STATE: &str = "find /etc/kubernetes /var/lib/kubelet/config.yaml /etc/cni /usr/bin/kube* \
    -type f -not -path '*/tmp/*' -print0 | sort -z | xargs -0 sha256sum; apt-mark showhold; \
    dpkg-query -W; ls /var/lib/kup-play /var/backups 2>/dev/null; true";

/// Tasks for the hook `before_node` that fail unless the add-ons are rolled out.
const AFTER_THE_GATE: &str = "\
- command: kubectl --kubeconfig /etc/kubernetes/admin.conf -n kube-system rollout status --watch=false {{ item }}
  loop: [daemonset/kube-proxy, deployment/coredns]
  register: rollout
  delegate_to: cp1
  failed_when: \"'successfully rolled out' not in rollout.stdout\"
";

#[test]
fn check_and_backup_change_no_version() {
    let lab = Lab::new(3, 0);
    let upgrade = lab.kup(&format!("upgrade.yml -e kube_version={}", new()));
    let before = lab.on_all_hosts(STATE);
    upgrade.arg("--check").run();
    assert_eq!(lab.on_all_hosts(STATE), before, "--check has changed something");

    upgrade.args("--tags backup").run();
    let snapshot = lab.list_backups()[0].join("etcd-snapshot.db");
    std::fs::copy(&snapshot, lab.path("shared/snapshot.db")).expect("cannot copy the snapshot");
    lab.ssh("cp1", "/usr/lib/lab/etcdctl snapshot status /srv/shared/snapshot.db");
    assert_eq!(snapshot.metadata().expect("a file").permissions().mode() & 0o7777, 0o600);
    lab.assert_version(old());

    // Up to 1.32, the kubelets of control plane nodes use the load balancer.
    let precheck = lab.kup(&format!("precheck --to {}", new())).run();
    let is_balanced =
        lab.succeeds("cp2", "grep -q 'server: .*[.]1:6443' /etc/kubernetes/kubelet.conf");
    assert_eq!(precheck.contains("kubelet-through-balancer: cluster"), is_balanced, "{precheck}");
    lab.release();
}

/// Returns a user whose directory has a copy of the playbooks with the example of the guide.
fn user_with_edited_copy() -> Test {
    let user = Lab::user().with_hooks().hook("before_node", AFTER_THE_GATE);
    let user = user.current_dir(user.directory());
    user.args("init").run();
    user.program("git").args("apply -p0").stdin(guides::patch("## Add a step")).run();
    user
}

/// It would roll back, as the operator's upgrades do.
#[test]
fn nobody_notices_an_upgrade_with_an_edited_copy() {
    let lab = Lab::new(3, 0);
    lab.start_app();
    let services = lab.start_services();
    let objects = lab.objects();
    let user = user_with_edited_copy();
    let checkpoints = || lab.on_all_hosts("stat -c %w /var/lib/kubelet/cpu_manager_state");
    let before = checkpoints();
    let users = lab.start_users(&services);
    let watch = lab.watch_app();

    let upgrade =
        user.args("upgrade --yes -v -e rollback_automatically=true --to").arg(minor(new()));
    let output = lab.play(&upgrade.using_hooks()).run();

    users.assert_unnoticed();
    assert!(watch.fewest_ready() >= 2, "the app's budget allows 2 ready pods:\n{output}");
    assert_has(&output, &["no Service was without a ready pod"]);
    assert!(!output.contains("will be down") && !output.contains("PLAY [Plan the rollback]"));
    lab.assert_version(new());

    let nodes = of_nodes(&["cp1", "cp2", "cp3"]);
    assert_eq!(user.take_hooks(), format!("before_upgrade cp1, {nodes}, after_upgrade cp1"));
    let last_server = output.stdout.rfind(&format!("TASK [{KUBEADM}]")).expect("kubeadm's task");
    let first_kubelet =
        output.stdout.find("TASK [Restart the kubelet]").expect("the kubelet's task");
    assert!(last_server < first_kubelet, "a kubelet was newer than an API server:\n{output}");

    assert_eq!(output.stdout.matches("TASK [Delete the kubelet's checkpoints]").count(), 3);
    assert!(checkpoints().iter().zip(&before).all(|(now, before)| now != before));
    // kubeadm's switch to the local API server was deferred, not left out.
    let servers = lab.on_all_hosts("grep server: /etc/kubernetes/kubelet.conf");
    assert!(servers[0] != servers[1] && servers[1] != servers[2], "{servers:?}");

    assert_killed_restore_is_completed(&lab);
    lab.assert_objects(&objects);
}

fn assert_killed_restore_is_completed(lab: &Lab) {
    lab.kubectl(&["create", "configmap", "later"]);
    let user = Lab::user();
    let rollback = lab.play(&user.args("rollback --yes -v"));
    let mut run = rollback.args("-e rollback_case=C -e rollback_may_restore=true").start();
    run.wait_until("the second member", || user.begun("Restore the snapshot", "cp2") > 0);
    run.kill();

    assert_has(&rollback.run(), &["a previous restore was interrupted"]);
    lab.assert_version(old());
}
