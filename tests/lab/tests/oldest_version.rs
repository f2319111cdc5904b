//! The oldest version that kup-play supports: 1.20, upgraded to 1.21.

use std::io::Write;

use base64::Engine;
use base64::engine::general_purpose::STANDARD;
use flate2::Compression;
use flate2::write::GzEncoder;
use serde_json::json;

use crate::harness::{Findings, Lab, assert_has, assert_unchanged};
use crate::support::versions::{new, old};

/// An Ingress of an API version that 1.22 removes.
const OLD_INGRESS: &str = "
apiVersion: networking.k8s.io/v1beta1
kind: Ingress
metadata: {name: old, namespace: default}
spec: {backend: {serviceName: app, servicePort: 80}}
";

/// Returns a Helm release with that Ingress: a Secret with base64 of gzip of JSON.
fn old_release() -> String {
    let release = json!({"name": "shop", "manifest": OLD_INGRESS}).to_string();
    let mut packed = GzEncoder::new(Vec::new(), Compression::default());
    packed.write_all(release.as_bytes()).expect("cannot compress");
    let packed = STANDARD.encode(packed.finish().expect("cannot compress"));

    let labels = json!({"owner": "helm", "status": "deployed", "name": "shop", "version": "1"});
    let secret = json!({
        "apiVersion": "v1", "kind": "Secret", "type": "helm.sh/release.v1", "stringData": {"release": packed},
        "metadata": {"name": "sh.helm.release.v1.shop.v1", "labels": labels},
    });
    secret.to_string()
}

#[test]
fn precheck_finds_removed_apis_and_old_etcd() {
    let lab = Lab::new(1, 1);
    lab.apply(OLD_INGRESS);
    lab.apply(&old_release());

    let found = Findings::from_run(&lab.kup("precheck --to 1.22.1").code(2));

    let ingress = "Ingress in networking.k8s.io/v1beta1";
    assert_eq!(found.with_id("removed-api-object"), [("warning", ingress)]);
    assert_eq!(found.with_id("removed-api-helm"), [("error", "default/shop")]);
    let requested = found.with_id("removed-api-requested");
    assert!(
        requested.iter().any(|(_, api)| api.contains("networking.k8s.io/v1beta1")),
        "{found:#?}"
    );

    // Its etcd is too old for an upgrade to 3.6.
    let found = Findings::from_run(&lab.kup("precheck --to 1.34.1").code(2));
    assert_eq!(found.with_id("etcd-version-gate"), [("error", "cp1")]);
    lab.kubectl(&["delete", "ingress/old"]);
    lab.release();
}

#[test]
fn upgrade_and_rollback_work() {
    let lab = Lab::new(1, 1);
    lab.apply(&include_str!("../app.yaml").replace("policy/v1", "policy/v1beta1"));
    lab.wait_for_rollout("default", "deployment/app");
    let upgrade = lab.upgrade(&Lab::user());

    upgrade.run();
    lab.assert_version(new());
    assert_unchanged(&upgrade.arg("-v").run(), &lab.hosts());

    lab.ssh("cp1", "echo 'kind: UpgradeConfiguration' >/root/newer.yaml");
    let plan =
        format!("run cp1 -m kubeadm -a 'command=plan version={} config=/root/newer.yaml'", new());
    assert_has(&lab.kup(&plan).code(2).run(), &["requires kubeadm 1.31"]);

    lab.kup("rollback --yes").run();
    lab.assert_version(old());
}
