//! Restores of exported objects, and the wait for a restored CoreDNS.

use serde_json::json;

use crate::cluster::{App, Cluster, Hold, Kind, wait};
use crate::support::objects::difference;
use crate::support::test::Test;

const CUSTOM: Kind = Kind("example.org/v1", "App");
const NOTHING_RESTORED: &str = r#""msg": "0 restored"#;
const NO_DNS: &str = "warning: lookups in the cluster can fail";

#[test]
fn restore_changes_nothing_when_objects_are_unchanged() {
    let cluster = Cluster::start();
    let restore = export_shop(&cluster);

    restore.run().assert_message(NOTHING_RESTORED);
}

#[test]
fn restore_creates_deleted_objects_after_showing_them() {
    let cluster = Cluster::start();
    let restore = export_shop(&cluster);
    let before = cluster.objects();
    cluster.delete(Kind("v1", "Namespace"), "shop");
    cluster.delete(Kind::DEFINITION, "apps.example.org");
    cluster.delete(Kind("v1", "PersistentVolume"), "vol");
    cluster.wait_for_discovery(CUSTOM, false);
    let deleted = cluster.objects();
    assert_ne!(deleted, before);

    let checked = restore.args("--check --diff").run();
    checked.assert_message("+++ after: shop/apps.example.org/one");
    // The beginning of the Secret's password, in base64.
    checked.assert_no_message("aHVudGVyMg");
    assert_eq!(difference(&deleted, &cluster.objects()), [""; 0]);

    let restore = restore.args("-e restore_confirm=true");
    restore.run();
    wait_for_shop(&cluster);
    wait::for_ok("the objects of the export", || match &*difference(&before, &cluster.objects()) {
        [] => Ok(()),
        lines => Err(lines.join("\n")),
    });
    restore.run().assert_message(NOTHING_RESTORED);
}

#[test]
fn restore_warns_when_coredns_does_not_become_ready() {
    let cluster = Cluster::start();
    cluster.hold("coredns", Hold::Unready);
    cluster.apply(&json!({
        "apiVersion": "apps/v1", "kind": "Deployment",
        "metadata": {"namespace": "kube-system", "name": "coredns"},
        "spec": {"selector": {"matchLabels": {"app": "coredns"}}, "template": App::new("coredns").template()},
    }));
    let tasks = include_str!("../../playbooks/tasks/dns.yml");

    let impatient = tasks.replace("wait_timeout: 60", "wait_timeout: 5");
    let output = cluster.play("cp1", &impatient).run();
    output.assert_message(&format!("{NO_DNS}: Deployment coredns did not become Ready"));

    cluster.release("coredns");
    cluster.play("cp1", tasks).run().assert_no_message(NO_DNS);
}

/// Creates the namespace `shop` with objects of many kinds, and exports the cluster. Returns the command that restores it.
fn export_shop(cluster: &Cluster) -> Test {
    cluster.apply_yaml(&include_str!("../data/shop.yaml").replace("policy/v1beta1", "policy/v1"));
    wait_for_shop(cluster);

    let user = cluster.user();
    let export = user.path("backup/resources").display().to_string();
    user.tasks("cp1", &format!("- k8s_export: {{dest: '{export}'}}")).run();
    user.args("restore-resources.yml -e").arg(json!({"restore_resources": export}).to_string())
}

fn wait_for_shop(cluster: &Cluster) {
    cluster.wait_for_discovery(CUSTOM, true);
    cluster.wait_for(Kind::DEPLOYMENT, "shop/web", |web| web["status"]["availableReplicas"] == 2);
    cluster.wait_for(Kind::CLAIM, "shop/data", |claim| claim["status"]["phase"] == "Bound");
}

#[test]
fn restore_of_a_namespace_creates_it_and_binds_its_retained_volume() {
    const VOLUME: Kind = Kind("v1", "PersistentVolume");
    let cluster = Cluster::start();
    let patterns = json!({"restore_include": ["shop/*"], "restore_confirm": true});
    let restore = export_shop(&cluster).arg("-e").arg(patterns.to_string());
    let delete = |kind, name| {
        cluster.delete(kind, name);
        cluster.wait_for(VOLUME, "vol", |volume| volume["status"]["phase"] == "Released");
    };

    delete(Kind("v1", "Namespace"), "shop");
    restore.run();
    wait_for_shop(&cluster);

    // The volume's last claim is now another one than that of the export.
    delete(Kind("v1", "Namespace"), "shop");
    restore.run().assert_message("its volume vol has been used by the claim shop/data since");
    assert_eq!(cluster.get(VOLUME, "vol")["status"]["phase"], "Released");
}
