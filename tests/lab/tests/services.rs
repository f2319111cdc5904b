//! Services keep a ready pod while nodes are drained, and the run tells if they have not.

use std::thread::sleep;
use std::time::Duration;

use serde_json::{Value as Json, json};

use crate::nodes::maintenance;
use crate::support::lab::Lab;
use crate::support::run::Output;
use crate::support::test::Test;
use crate::support::versions::{is_debian, new};

const SERVE: &str = "exec httpd -f -p 8080 -h /www";

/// Returns tasks for the hook `before_node` that fail unless the add-ons are rolled out.
pub(crate) fn after_the_gate() -> String {
    let addons = if is_debian() {
        "daemonset/kube-proxy"
    } else {
        "daemonset/kube-proxy, deployment/coredns"
    };
    format!(
        "- command: kubectl --kubeconfig /etc/kubernetes/admin.conf -n kube-system rollout status --watch=false {{{{ item }}}}\n  \
         loop: [{addons}]\n  register: rollout\n  delegate_to: cp1\n  \
         failed_when: \"'successfully rolled out' not in rollout.stdout\"\n"
    )
}

/// Returns a Deployment whose pods run a script, and sleep for three seconds before they end.
fn deployment(name: &str, replicas: u32, script: &str) -> Json {
    let container = json!({
        "name": "httpd", "image": "docker.io/library/app:1", "command": ["sh", "-c", script],
        "env": [{"name": "NODE", "valueFrom": {"fieldRef": {"fieldPath": "spec.nodeName"}}}],
        "lifecycle": {"preStop": {"exec": {"command": ["sleep", "3"]}}},
        "readinessProbe": {"httpGet": {"port": 8080}, "periodSeconds": 2, "timeoutSeconds": 10},
        "resources": {"requests": {"cpu": "100m"}},
    });
    let labels = json!({"app": name});
    json!({"apiVersion": "apps/v1", "kind": "Deployment", "metadata": {"name": name}, "spec": {
        "replicas": replicas, "selector": {"matchLabels": labels},
        "template": {"metadata": {"labels": labels}, "spec": {"terminationGracePeriodSeconds": 5, "containers": [container]}},
    }})
}

fn with_pod_spec(mut deployment: Json, field: &str, value: Json) -> Json {
    deployment["spec"]["template"]["spec"][field] = value;
    deployment
}

fn budget(name: &str, field: &str, value: &Json) -> Json {
    json!({"apiVersion": "policy/v1beta1", "kind": "PodDisruptionBudget", "metadata": {"name": name},
        "spec": {field: value, "selector": {"matchLabels": {"app": name}}}})
}

/// Creates objects, with a Service for each Deployment, and waits for their pods.
fn start(lab: &Lab, objects: &[Json]) {
    let deployments = objects.iter().filter(|object| object["kind"] == "Deployment");
    let services = deployments.map(|app| {
        json!({"apiVersion": "v1", "kind": "Service", "metadata": app["metadata"],
            "spec": {"selector": app["spec"]["selector"]["matchLabels"], "ports": [{"port": 80, "targetPort": 8080}]}})
    });
    let items: Vec<_> = objects.iter().cloned().chain(services).collect();
    lab.apply(&json!({"apiVersion": "v1", "kind": "List", "items": items}).to_string());
    lab.kubectl(&["wait", "--for=condition=Available", "deployment", "--all", "--timeout=180s"]);
    lab.kubectl(&["wait", "--for=condition=Ready", "pod", "--all", "--timeout=180s"]);
}

/// Starts objects like [`start`], with all pods on w1.
fn start_on_w1(lab: &Lab, objects: &[Json]) {
    lab.kubectl(&["cordon", "w2"]);
    start(lab, objects);
    lab.kubectl(&["uncordon", "w2"]);
}

fn release(lab: Lab) {
    lab.kubectl(&["delete", "service,hpa,quota", "--field-selector=metadata.name!=kubernetes"]);
    lab.release();
}

fn report(user: &Test) -> Json {
    serde_json::from_str(&user.args("report --format json").run().stdout).expect("JSON")
}

/// Returns the seconds for which the report says that a Service had no ready pod.
fn reported_seconds(report: &Json, service: &str) -> f64 {
    let outages = report["services"]["outages"].as_array().expect("outages").iter();
    outages.filter(|it| it["service"] == service).filter_map(|it| it["seconds"].as_f64()).sum()
}

/// Returns the fewest pods of each app that were ready and not ending, in the order of the API's changes after a version.
fn fewest_available(lab: &Lab, before: &Json, apps: &[&str]) -> Vec<usize> {
    let version = before["metadata"]["resourceVersion"].as_str().expect("a version");
    let path = format!(
        "/api/v1/namespaces/default/pods?watch=1&timeoutSeconds=3&resourceVersion={version}"
    );
    let changes = lab.kubectl(&["get", "--raw", &path]);
    let mut pods = before["items"].as_array().expect("pods").clone();
    let mut fewest = vec![usize::MAX; apps.len()];
    for change in changes.lines() {
        let change: Json = serde_json::from_str(change).expect("JSON");
        pods.retain(|pod| pod["metadata"]["uid"] != change["object"]["metadata"]["uid"]);
        pods.extend((change["type"] != "DELETED").then(|| change["object"].clone()));
        let is_available = |pod: &&Json| {
            let mut conditions = pod["status"]["conditions"].as_array().into_iter().flatten();
            pod["metadata"]["deletionTimestamp"].is_null()
                && conditions.any(|it| it["type"] == "Ready" && it["status"] == "True")
        };
        for (app, fewest) in apps.iter().zip(&mut fewest) {
            let count = pods
                .iter()
                .filter(is_available)
                .filter(|pod| pod["metadata"]["labels"]["app"] == *app)
                .count();
            *fewest = count.min(*fewest);
        }
    }
    fewest
}

#[test]
fn last_pod_of_a_service_is_evicted_when_another_is_ready() {
    let lab = Lab::new("workers", 1, 2);
    let slow = format!("sleep 3; {SERVE}");
    let autoscaler = json!({"apiVersion": "autoscaling/v1", "kind": "HorizontalPodAutoscaler", "metadata": {"name": "single"},
        "spec": {"maxReplicas": 2, "scaleTargetRef": {"apiVersion": "apps/v1", "kind": "Deployment", "name": "single"}}});
    // Before 1.23, a released pod would block such budgets.
    let relative = |value: Json| {
        if is_debian() { ("minAvailable", json!(1)) } else { ("maxUnavailable", value) }
    };
    let [(number, zero), (share, none)] = [json!(0), json!("0%")].map(relative);
    start_on_w1(
        &lab,
        &[
            deployment("pair", 2, &slow),
            deployment("single", 1, &slow),
            budget("single", "minAvailable", &json!(1)),
            autoscaler,
            deployment("number", 1, SERVE),
            budget("number", number, &zero),
            deployment("share", 1, SERVE),
            budget("share", share, &none),
            with_pod_spec(
                deployment("pinned", 1, SERVE),
                "nodeSelector",
                json!({"kubernetes.io/hostname": "w1"}),
            ),
        ],
    );
    let generations =
        || lab.kubectl(&["get", "deployments", "-o", "jsonpath={.items[*].metadata.generation}"]);
    let before = generations();
    let pods = lab.kubectl(&["get", "--raw", "/api/v1/namespaces/default/pods"]);
    let user = Lab::user().with_hooks();
    let run = lab.play(&maintenance(&user, "- pause: {seconds: 2}\n")).args("-l w1").run();

    let apps = ["pair", "single", "number", "share", "pinned"];
    let pods = serde_json::from_str(&pods).expect("JSON");
    assert_eq!(fewest_available(&lab, &pods, &apps), [1, 1, 1, 1, 0], "{run}");
    assert_eq!(generations(), before, "a Deployment has changed");
    for part in [
        "default/pinned will be down: one replica, without another node that can run it",
        "A replacement starts before the eviction of default/number-",
        "was the last ready pod of Service default/pinned, whose replacement finds no node",
        "Services default/pinned had no ready pod for ",
        ", during w1",
    ] {
        assert!(run.unwrapped().contains(part), "'{part}' is missing in:\n{run}");
    }
    let report = report(&user);
    assert_eq!(report["nodes"][0]["replaced"].as_array().map(Vec::len), Some(3), "{report}");
    assert!(reported_seconds(&report, "default/pinned") > 0.0, "{report}");
    release(lab);
}

#[test]
fn released_pod_is_restored_after_each_kind_of_failure() {
    let lab = Lab::new("workers", 1, 2);
    let script = format!("[ $NODE = w1 ] && {SERVE}; exec sleep 600");
    start_on_w1(&lab, &[deployment("stuck", 1, &script)]);
    let names = |selector: &str| {
        lab.kubectl(&["get", "pods", "-l", selector, "-o", "jsonpath={.items[*].metadata.name}"])
    };
    let (first, released) = (names("app=stuck"), || names("kup-play.dev/released"));
    let is_restored = |lab: &Lab| {
        let owners = lab.kubectl(&[
            "get",
            "pods",
            "-o",
            "jsonpath={.items[*].metadata.ownerReferences[*].kind}",
        ]);
        names("pod-template-hash") == first && owners == "ReplicaSet"
    };
    let drain = |arguments: &str| {
        let tasks = format!(
            "- hosts: w1\n  gather_facts: false\n  tasks:\n    - kubectl_drain: {{{arguments}}}\n"
        );
        let user = Lab::user().playbook(&tasks);
        lab.play(&user)
    };

    let mut run = drain("state: drained").start();
    run.wait_until("the release", || released() == first);
    let owners = lab.kubectl(&["get", "pod", &first, "-o", "jsonpath={.metadata.ownerReferences}"]);
    assert!(owners.contains("\"Deployment\"") && !owners.contains("controller"), "{owners}");
    run.signal("INT");
    assert_eq!((run.end().code, released()), (Some(99), String::new()));
    lab.wait_until("the ReplicaSet has only the old pod", is_restored);

    let killed = drain("state: drained");
    let mut run = killed.start();
    run.wait_until("the release", || released() == first);
    run.kill();
    killed
        .file("site.yml", "- hosts: w1\n  gather_facts: false\n  tasks:\n    - lock_cluster:\n")
        .run();
    assert_eq!((released(), lab.cordoned()), Default::default());
    // At once: a drain would refuse a pod that waits for its adoption.
    let owners = lab.kubectl(&["get", "pod", &first, "-o", "jsonpath={.metadata.ownerReferences}"]);
    assert!(owners.contains("\"ReplicaSet\"") && !owners.contains("Deployment"), "{owners}");
    lab.wait_until("the ReplicaSet has only the old pod", is_restored);

    lab.kubectl(&["create", "quota", "pods", "--hard=pods=1"]);
    lab.wait_until("the quota counts", |lab| lab.kubectl(&["get", "quota"]).contains("1/1"));
    let run = drain("state: drained").arg("-v").run();
    assert!(
        run.contains("whose replacement cannot be created (") && run.contains("exceeded quota"),
        "{run}"
    );
    drain("state: restored").run();
    release(lab);
}

/// Starts an app with three replicas, and one with a single replica that needs ten seconds to start.
fn start_apps(lab: &Lab, on_control_planes: bool) {
    let tolerations = if on_control_planes {
        json!([{"key": "node-role.kubernetes.io/control-plane"}])
    } else {
        json!([])
    };
    let apps =
        [deployment("three", 3, SERVE), deployment("single", 1, &format!("sleep 10; {SERVE}"))];
    start(lab, &apps.map(|app| with_pod_spec(app, "tolerations", tolerations.clone())));
    // Until each kube-proxy knows them.
    sleep(Duration::from_secs(5));
}

/// Runs a command, during which no lookup and no request may fail.
fn run_unnoticed(lab: &Lab, command: &Test) -> Output {
    lab.take_uses();
    lab.request("three");
    lab.request("single");
    let run = lab.play(command).run();
    println!("{run}");
    let uses = lab.take_uses();
    assert_eq!(uses.len(), if is_debian() { 2 } else { 4 });
    assert!(uses.values().all(|uses| uses.sent > 100 && uses.failures.is_empty()), "{uses:?}");
    assert!(run.contains("no Service was without a ready pod") && !run.contains("will be down"));
    run
}

/// Upgrades new clusters: KUP_CHAOS_UPGRADES, or this many. Returns the last one.
fn upgrade_unnoticed(
    name: &str,
    (control_planes, workers): (usize, usize),
    rounds: u32,
    user: &Test,
) -> Lab {
    let rounds =
        std::env::var("KUP_CHAOS_UPGRADES").map_or(rounds, |it| it.parse().expect("a number"));
    let upgrade = || {
        let lab = Lab::new(name, control_planes, workers);
        start_apps(&lab, workers == 0);
        run_unnoticed(&lab, &user.args(&format!("upgrade --yes --to {}", new())));
        lab
    };
    (1..rounds).for_each(|_| drop(upgrade()));
    upgrade()
}

#[test]
#[ignore = "takes long: make chaos"]
fn nobody_notices_upgrades_a_rollback_and_a_maintenance() {
    let user = Lab::user().file("node.yml", "- systemd: {name: kubelet, state: restarted}\n");
    let lab = upgrade_unnoticed("unnoticed", (1, 2), 6, &user);
    run_unnoticed(&lab, &user.args("rollback --yes"));
    let tasks =
        format!("-e maintenance_packages=false -e node_tasks={}", user.path("node.yml").display());
    run_unnoticed(&lab, &user.args("maintenance --yes").args(&tasks));
}

#[test]
#[ignore = "takes long: make chaos"]
fn nobody_notices_upgrades_of_three_control_planes() {
    let lab = upgrade_unnoticed("compact", (3, 0), 2, &Lab::user());
    // kubeadm's switch to the local API server was deferred, not left out.
    let servers = ["cp1", "cp2", "cp3"]
        .map(|host| lab.ssh(host, "grep server: /etc/kubernetes/kubelet.conf"));
    assert!(servers[0] != servers[1] && servers[1] != servers[2], "{servers:?}");
}

#[test]
#[ignore = "takes long: make chaos"]
fn unavoidable_outage_is_predicted_and_measured() {
    let lab = Lab::new("workers", 1, 2);
    let mut blog = deployment("blog", 1, &format!("sleep 5; {SERVE}"));
    blog["spec"]["strategy"] = json!({"type": "Recreate"});
    start_on_w1(&lab, &[blog]);
    sleep(Duration::from_secs(5));
    lab.request("blog");
    let user = Lab::user().with_hooks();
    let run = lab.play(&maintenance(&user, "- ping:\n")).run();
    println!("{run}");
    assert!(
        run.unwrapped().contains("default/blog will be down: one replica, whose Deployment never")
    );
    let (seen, reported) =
        (lab.take_uses()["default/blog"].seconds, reported_seconds(&report(&user), "default/blog"));
    println!("the users have seen {seen} s, and the report has {reported} s");
    assert!(seen > 0.0 && (seen - reported).abs() <= 2.0);
    release(lab);
}
