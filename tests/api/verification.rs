//! The verification with which every procedure ends accepts only evidence that is fresh, stable and exercised.

use std::time::{Duration, Instant};

use jiff::{SignedDuration, Timestamp};
use serde_json::json;

use crate::cluster::{App, Breakpoint, Cluster, Hold, Hosts, Kind, wait};
use crate::support::run::Run;
use crate::support::test::Test;
use crate::support::versions::{new, old};

const NODES: [&str; 3] = ["cp1", "w1", "w2"];
const CRASHED: &str = "container main has crashed with exit code 1, and has not stayed up since";

/// Reports that the only pod of an app has crashed after this many seconds. If it is ready, it runs again.
fn crash(cluster: &Cluster, app: &str, lasted: i64, restarts: u32) {
    let time =
        |ago| (Timestamp::now() - SignedDuration::from_secs(ago)).strftime("%FT%TZ").to_string();
    let pod = cluster.pod(app);
    let state = match pod.is_ready {
        true => json!({"running": {"startedAt": time(0)}}),
        false => json!({"waiting": {"reason": "CrashLoopBackOff"}}),
    };
    let container = json!({
        "name": "main", "image": "app:1", "ready": pod.is_ready, "restartCount": restarts, "state": state,
        "lastState": {"terminated": {"exitCode": 1, "startedAt": time(lasted), "finishedAt": time(0)}},
    });
    cluster.patch_status(Kind::POD, &pod.name, json!({"containerStatuses": [container]}));
}

fn with(user: &Test, settings: &str) -> Test {
    user.file("group_vars/all.yml", settings)
}

/// Runs a maintenance of these workers, and lets something happen while the first is drained.
fn maintain(user: &Test, workers: &str, meanwhile: impl FnOnce()) -> Run {
    let drained = Breakpoint::new(user);
    let mut run = user.maintenance(&drained.task()).args("-v -l").arg(workers).start();
    drained.wait(&mut run);
    meanwhile();
    drained.release();
    run
}

#[test]
fn container_that_is_ready_between_crashes_stops_the_next_node() {
    let cluster = Cluster::start();
    cluster.deploy(App::new("shop"));
    let nodes = cluster.history(Kind::NODE);
    let user = with(&cluster.user(), "ready_timeout: 20");

    let run = maintain(&user, "w1,w2", || {
        cluster.wait_for_pods("shop", 1);
        std::thread::sleep(Duration::from_secs(10));
        crash(&cluster, "shop", 10, 1);
    });
    let output = std::thread::scope(|scope| {
        let end = scope.spawn(|| run.exits_with(2));
        while !end.is_finished() {
            crash(&cluster, "shop", 10, 2);
            std::thread::sleep(Duration::from_secs(1));
        }
        end.join().expect("a failed run")
    });

    output.assert_message(CRASHED);
    assert_eq!(nodes.cordons().len(), 1);
}

#[test]
fn restarts_of_healthy_containers_do_not_stop_a_run() {
    let cluster = Cluster::start();
    for app in ["controller", "flaky"] {
        cluster.deploy(App::new(app).pinned_to("w2"));
    }
    cluster.deploy(App::new("client"));
    crash(&cluster, "flaky", 100, 1);
    let user = with(&cluster.user(), "ready_timeout: 20");

    let run = maintain(&user, "w1", || {
        cluster.wait_for_pods("client", 1);
        std::thread::sleep(Duration::from_secs(15));
        // The first has lost the API, the second crashes as it did before, and the database of the third is back now.
        crash(&cluster, "controller", 86_400, 1);
        cluster.hold("flaky", Hold::Unready);
        crash(&cluster, "client", 15, 2);
    });

    let output = run.exits_with(0);
    output.assert_message(&format!("default/deployments.apps/client: {CRASHED}"));
    output.assert_no_message("deployments.apps/controller");
}

#[test]
fn last_look_waits_for_a_moved_pod_to_fail() {
    let cluster = Cluster::start();
    cluster.deploy(App::new("shop"));
    let user = with(&cluster.user(), "ready_timeout: 20\nverify_settle: 30");

    let began = Instant::now();
    let mut run = user.maintenance("- ping:").args("-v -l w1").start();
    run.wait_for_message("waiting until the last pod has run for 30 seconds");
    cluster.hold("shop", Hold::Unready);
    cluster.wait_for(Kind::DEPLOYMENT, "shop", |shop| shop["status"]["readyReplicas"].is_null());
    crash(&cluster, "shop", 0, 1);

    let output = run.exits_with(2);
    output.assert_message("failed Verify the cluster: ");
    output.assert_message("shop: 0 of 1 pods are ready, and container main has crashed");
    assert!(began.elapsed() >= Duration::from_secs(30));
}

#[test]
fn last_look_obeys_settings_that_need_the_play() {
    let cluster = Cluster::start();
    cluster.deploy(App::new("shop"));
    let ignored =
        "health_ignore: \"{{ lookup('file', playbook_dir ~ '/ignored.txt').splitlines() }}\"";
    let user = with(&cluster.user(), ignored).file("ignored.txt", "test/*\n");
    user.arg("init").run();
    user.args("init --only tasks/end.yml").run();
    let started = Breakpoint::new(&user);
    let play = "- hosts: w1\n  gather_facts: false\n  vars: {verify_settle: 3600}\n  tasks:\n";
    let tasks = format!(
        "- import_tasks: tasks/baseline.yml\n{}\n- import_tasks: tasks/end.yml\n",
        started.task().trim()
    );
    let user = user.file("site.yml", play.to_owned() + &textwrap::indent(&tasks, "    "));

    let mut run = user.args("site.yml -v --journal").start();
    started.wait(&mut run);
    cluster.deploy(App::new("moved"));
    started.release();
    run.wait_for_message("waiting until the last pod has run for 3600 seconds");
    run.kill();

    // No task of the resumed run renders them again.
    let mut run = user.arg("resume").start();
    run.wait_for_message("waiting until the last pod has run for 3600 seconds");
    run.kill();
}

/// Creates the pod of a custom resource, as its operator would.
fn deploy_with_operator(cluster: &Cluster, name: &'static str) {
    let kind = Kind("example.com/v1", "Database");
    cluster.apply(&json!({"apiVersion": kind.0, "kind": kind.1, "metadata": {"name": name}}));
    let uid = cluster.get(kind, name)["metadata"]["uid"].take();

    let mut pod = App::new(name).pinned_to("w2").template();
    (pod["apiVersion"], pod["kind"]) = (json!("v1"), json!("Pod"));
    pod["metadata"]["name"] = json!(format!("{name}-0"));
    pod["metadata"]["ownerReferences"] = json!([{"apiVersion": kind.0, "kind": kind.1, "name": name, "uid": uid, "controller": true}]);
    cluster.apply(&pod);
    cluster.wait_for_pods(name, 1);
}

/// Lets the only pod of an app stay down after a crash.
fn crash_loop(cluster: &Cluster, app: &str) {
    cluster.hold(app, Hold::Unready);
    wait::until("an unready pod", || !cluster.pod(app).is_ready);
    crash(cluster, app, 0, 1);
}

#[test]
fn pod_of_an_operator_must_not_begin_to_crash() {
    let cluster = Cluster::start();
    cluster.define(Kind("example.com/v1", "Database"));
    for name in ["db", "flaky"] {
        deploy_with_operator(&cluster, name);
    }
    crash_loop(&cluster, "flaky");
    let user = with(&cluster.user(), "ready_timeout: 10");

    let run = maintain(&user, "w1", || {
        deploy_with_operator(&cluster, "new");
        for name in ["flaky", "new", "db"] {
            crash_loop(&cluster, name);
        }
    });

    let output = run.exits_with(2);
    output.assert_message(&format!(
        "1 object was healthy before and is not any more: default/database.example.com/db: in pod default/db-0, {CRASHED}"
    ));
}

#[test]
fn job_may_leave_its_service_behind_if_it_succeeds() {
    let cluster = Cluster::start();
    for (name, end, code) in [("report", Hold::Finished, 0), ("import", Hold::Failed, 2)] {
        let job = App::new(name).with_service().pinned_to("w2");
        let mut pod = job.clone().with_spec(json!({"restartPolicy": "Never"})).template();
        (pod["apiVersion"], pod["kind"]) = (json!("v1"), json!("Pod"));
        pod["metadata"]["name"] = json!(name);
        cluster.apply(&pod);
        cluster.apply(&job.objects()[1]);
        cluster.wait_for_endpoints(name, 1);

        let run = maintain(&with(&cluster.user(), "ready_timeout: 20"), "w1", || {
            cluster.hold(name, end);
            cluster.wait_for_endpoints(name, 0);
        });

        run.exits_with(code).assert_message(&format!("default/services/{name}"));
    }
}

#[test]
fn network_that_worked_before_has_to_work_at_the_end() {
    let (cluster, hosts) = Cluster::with_hosts(&NODES);
    // cp1 never reaches a Service. w1 loses them long after its own test.
    hosts.cut_services(|name, all| {
        name == "cp1" || name == "w1" && all.values().all(|host| new().ends_with(&host.kubelet))
    });
    hosts.enable_dns();
    let user = with(&hosts.user(&cluster), "ready_timeout: 20");

    let output = user.upgrade().code(2).run();
    output.assert_message("_cluster/nodes/w1");
    output.assert_message("lookups fail (no answer)");
    output.assert_no_message("_cluster/nodes/cp1");
    user.arg("verify").code(2).run().assert_message("_cluster/nodes/w1");

    hosts.cut_services(|name, _| name == "cp1");
    hosts.lose_packet("w1");
    user.arg("verify").run();
}

#[test]
fn resumed_repair_fails_while_its_verification_does() {
    let (cluster, hosts) = Cluster::with_hosts(&["cp1"]);
    hosts.cut_services(|name, all| all[name].certificate == Some("3000-01-01T00:00:00Z"));
    let user = with(&hosts.user(&cluster), "ready_timeout: 10\nrenew_kubelets: false");

    for command in ["renew-certificates --yes", "resume"] {
        user.args(command).code(2).run().assert_message("failed Verify the cluster: ");
    }
    hosts.cut_services(|_, _| false);
    user.arg("resume").run();
}

#[test]
fn summary_counts_the_lookups_of_the_hosts() {
    let (cluster, hosts) = Cluster::with_hosts(&NODES);
    hosts.enable_dns();
    let user = hosts.user(&cluster);
    let maintenance = user.maintenance("- pause: {seconds: 8}");

    maintenance.args("-l w1").run().assert_message("DNS 0 of ");

    let mut run = maintenance.args("-v -l w1,w2").start();
    run.wait_for_message("drained node w1");
    hosts.cut_services(|name, _| name == "w2");
    run.wait_for_message("waiting for the network and the kubelet of w2");
    hosts.cut_services(|_, _| false);

    let output = run.exits_with(0);
    output.assert_no_message("DNS 0 of ");
    output.assert_message("lookups failed, from w1, w2 w2: ");
}

/// Upgrades a cluster, and lets it have a node without a kubelet, as a snapshot has one that was removed since.
fn upgrade_and_add_ghost() -> (Cluster, Hosts, Test) {
    let (cluster, hosts) = Cluster::with_hosts(&["cp1", "w1"]);
    let user = hosts.user(&cluster);
    user.upgrade().run();
    cluster.register_node("gone", "127.0.1.99");
    let restore = user.args("rollback --yes -v -e rollback_case=C -e ready_timeout=20");
    let restore = restore.args("-e rollback_may_restore=true");
    (cluster, hosts, restore)
}

#[test]
fn pods_of_a_silent_node_do_not_count_after_a_restore() {
    let (cluster, _hosts, restore) = upgrade_and_add_ghost();
    cluster.deploy(App::new("shop").pinned_to("gone"));

    let mut run = restore.start();
    run.wait_for_message("waiting for a report of the kubelet on gone");
    cluster.hold("shop", Hold::Unready);
    cluster.wait_for(Kind::DEPLOYMENT, "shop", |shop| shop["status"]["readyReplicas"].is_null());
    cluster.set_ready("gone", false);

    let output = run.exits_with(2);
    output.assert_message("default/deployments.apps/shop");
    output.assert_message("if the machine is gone, run kubectl delete node gone");
}

#[test]
fn restore_restarts_kube_proxy_and_only_warns_of_an_empty_silent_node() {
    let (cluster, hosts, restore) = upgrade_and_add_ghost();
    cluster.deploy_kube_proxy(2);
    let state = || {
        let pods = cluster.pods("kube-proxy").into_iter().filter(|pod| pod.node != "gone");
        pods.map(|pod| pod.uid).collect::<Vec<_>>()
    };
    let template = || cluster.get(Kind::DAEMON_SET, "kube-system/kube-proxy")["spec"].take();

    let mut run = restore.start();
    run.wait_for_message("waiting for a report of the kubelet on gone");
    let before = (state(), template());
    cluster.set_ready("gone", false);

    run.exits_with(0).assert_message("its kubelet does not report");
    assert!(state().len() == 1 && state() != before.0);
    assert_eq!(template(), before.1);
    hosts.assert_version(old());
}
