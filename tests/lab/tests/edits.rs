//! Manual edits in reconfigurations, with kubelets that are ahead, and when the user discards them.

use crate::harness::furniture::{COMMANDS, TRAITS, assert_furnished, furnished};
use crate::harness::settings::{FILES, Settings};
use crate::harness::{Findings, Lab, assert_has, assert_unchanged, repairs};
use crate::support::versions::{new, old};

#[test]
fn edits_are_kept_when_kubelets_already_have_the_target() {
    let lab = Lab::new(1, 1);
    lab.add_flag("kube-apiserver", "--event-ttl=3h");
    let server = lab.ssh("cp1", "pgrep -x kube-apiserver");
    // An update of packages that were not held.
    for host in ["w1", "cp1"] {
        lab.switch_repository(host, new());
        lab.ssh(host, "apt-mark unhold kubeadm kubelet kubectl && apt-get -y upgrade");
        lab.ssh(host, "systemctl daemon-reload && systemctl restart kubelet");
    }
    // The new kubelets restart all containers.
    lab.wait_until("a new API server", |lab| {
        lab.succeeds("cp1", &format!("pgrep -x kube-apiserver | grep -vx {}", server.trim()))
    });
    lab.wait_for_system_pods();
    assert_eq!(lab.versions(), [new(), new()]);
    let precheck = Findings::from_run(&lab.kup(&format!("precheck --to {}", new())));
    assert_eq!(precheck.with_id("kubelet-ahead"), [("warning", "cp1"), ("warning", "w1")]);

    let upgrade = lab.upgrade(&Lab::user());
    let upgraded = upgrade.run();

    assert!(upgraded.contains("Try the new version") && !upgraded.contains("trial-skipped"));
    assert!(lab.list_backups()[0].join("etcd-snapshot.db").exists());
    assert_has(&lab.system("pod/kube-apiserver-cp1"), &[new(), "--event-ttl=3h"]);
    assert_unchanged(&upgrade.arg("-v").run(), &lab.hosts());

    // No state has the previous kubelets, so the cluster is outside of the skew policy again.
    let rolled_back = lab.kup("rollback --yes").code(2).run();
    assert_has(&rolled_back, &["kubelets that had", "node w1: it is schedulable"]);
    assert_has(&lab.system("pod/kube-apiserver-cp1"), &[old(), "--event-ttl=3h"]);

    upgrade.run();
    assert_has(&lab.system("pod/kube-apiserver-cp1"), &[new(), "--event-ttl=3h"]);
    lab.assert_released();
}

#[test]
fn node_is_restored_when_data_or_encryption_are_lost() {
    let lab = furnished(1, TRAITS);
    lab.create_shop();
    let mut objects = lab.objects();
    let manifests = lab.ssh("cp1", "cat /etc/kubernetes/manifests/*");
    let upgrade = lab.upgrade(&Lab::user());
    // The trial would find the lost encryption before the node's own check.
    let assert_restored = |options: &str, problem: &str| {
        let stopped = upgrade.args(options).args("-e trial=false").code(2).run();
        assert_has(&stopped, &[problem, "the previous manifests are restored", "seconds"]);
        assert_eq!(lab.ssh("cp1", "cat /etc/kubernetes/manifests/*"), manifests);
        lab.ssh("cp1", "ls /var/lib/etcd/member /var/lib/etcd-from-backup/member");
    };

    let refused = upgrade.args("-e keep_edits=false").code(2).run();
    assert_has(&refused, &["edit-lost", "--encryption-provider-config", "etcd-from-backup"]);

    assert_restored("-e keep_edits=false --ignore edit-lost", "etcd has started with other data");
    lab.assert_objects(&objects);

    let dropped = r#"-e '{"drop_edits": ["kube-apiserver:--encryption-provider-config"]}'"#;
    assert_restored(dropped, "cannot decrypt Secrets");
    // The other edits have moved to the configuration.
    let moved = ["ConfigMap kube-system/kubeadm-config", "ConfigMap kube-system/kubelet-config"];
    objects.extend(lab.objects().into_iter().filter(|(name, _)| moved.contains(&name.as_str())));
    lab.assert_objects(&objects);

    upgrade.run();
    lab.assert_version(new());
    // The snapshot is restored to the directory that etcd uses.
    lab.kubectl(&["create", "configmap", "later"]);
    lab.kup("rollback --yes -e rollback_case=C -e rollback_may_restore=true").run();
    lab.assert_objects(&objects);
}

#[test]
fn repairs_keep_the_edits_and_an_upgrade_keeps_the_settings() {
    let lab = furnished(1, TRAITS);
    lab.start_app();
    repairs::renew(&lab, &Lab::user());
    lab.kup("etcd defragment --yes").run();

    let settings = Settings::export(&lab);
    settings.assert_wrong_ones_are_refused();
    settings.assert_broken_ones_are_undone();
    settings.change();

    lab.upgrade(&Lab::user()).run();
    settings.assert_changed();
    assert_furnished(&lab);

    let dropped = lab.kup(r#"reconfigure --yes -e '{"drop_edits": ["kubelet:maxPods"]}'"#).run();
    assert_has(&dropped, &["These nodes are drained: w1"]);
    assert!(!lab.ssh("w1", FILES).contains("maxPods"));
    assert_has(&lab.ssh("cp1", COMMANDS), &["--kube-api-burst=123"]);
}
