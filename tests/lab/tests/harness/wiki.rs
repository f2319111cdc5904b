//! An application with dependencies: a wiki that needs its database to start, and a log shipper that needs it to be ready.

use serde_json::{Value as Json, json};

use super::applications::{SERVE, deployment};
use super::{Lab, assert_has};
use crate::support::versions::new;

/// A volume as in Kubernetes' tutorials, which nothing ties to its node.
const VOLUME: &str = "
apiVersion: v1
kind: PersistentVolume
metadata: {name: pages}
spec: {capacity: {storage: 1Mi}, accessModes: [ReadWriteOnce], hostPath: {path: /srv/pages}}
---
apiVersion: v1
kind: PersistentVolumeClaim
metadata: {name: pages}
spec: {volumeName: pages, accessModes: [ReadWriteOnce], resources: {requests: {storage: 1Mi}}}
";
const QUERY: &str = "busybox timeout 3 wget -qO- $DATABASE_SERVICE_HOST";

/// Starts the application on w1, lets cp1 accept pods too, and pins the volume as the precheck advises.
pub(crate) fn start(lab: &Lab) {
    lab.ssh("w1", "mkdir -p /srv/pages /srv/shared/uploads && echo 4711 pages | tee /srv/{pages,shared/uploads}/index.html");
    lab.apply(VOLUME);
    lab.start_service(serving(
        "database",
        json!({"persistentVolumeClaim": {"claimName": "pages"}}),
    ));
    lab.apply(
        &serving("uploads", json!({"hostPath": {"path": "/srv/shared/uploads"}})).to_string(),
    );
    lab.start_service(deployment("wiki", 1, &format!("sleep 2; {QUERY} && {SERVE}")));
    lab.kubectl(&["taint", "node", "cp1", "node-role.kubernetes.io/control-plane-"]);
    lab.apply(&shipper().to_string());

    let refused = lab.kup(&format!("precheck --to {}", new())).code(2).run();
    assert_has(&refused, &["pod-leaves-data: default/database"]);
    assert!(!refused.contains("pod-leaves-data: default/uploads"), "{refused}");
    let fix = refused.stdout.lines().find(|line| line.contains("kubectl patch pv")).expect("a fix");
    lab.ssh("cp1", &format!("KUBECONFIG=/etc/kubernetes/admin.conf {fix}"));
    assert_works(lab);
}

/// Waits for all parts, and checks that the database has its data.
pub(crate) fn assert_works(lab: &Lab) {
    for workload in
        ["deployment/database", "deployment/uploads", "deployment/wiki", "daemonset/shipper"]
    {
        lab.wait_for_rollout("default", workload);
    }
    assert_has(
        &lab.kubectl(&["exec", "deployment/database", "--", "busybox", "cat", "/www/index.html"]),
        &["4711 pages"],
    );
}

fn serving(name: &str, mut volume: Json) -> Json {
    let mut app = deployment(name, 1, SERVE);
    volume["name"] = json!("data");
    let pod = &mut app["spec"]["template"]["spec"];
    pod["volumes"] = json!([volume]);
    pod["containers"][0]["volumeMounts"] = json!([{"name": "data", "mountPath": "/www"}]);
    app
}

fn shipper() -> Json {
    let mut set = deployment("shipper", 1, SERVE);
    set["kind"] = json!("DaemonSet");
    set["spec"].as_object_mut().expect("a spec").remove("replicas");
    set["spec"]["template"]["spec"]["containers"][0]["readinessProbe"] = json!({"exec": {"command": ["sh", "-c", QUERY]}, "periodSeconds": 2, "timeoutSeconds": 10, "failureThreshold": 1});
    set
}
