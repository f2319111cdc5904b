//! The test of a node before its uncordon, and the runs after a failed one.

use serde_json::{Value as Json, json};

use crate::cluster::{App, Breakpoint, Call, Cluster, Hold, Hosts, Kind, number};
use crate::support::hooks::of_nodes;
use crate::support::run::{Output, Run};
use crate::support::test::Test;
use crate::support::versions::{new, old};

const GPU: &str = "example.com/gpu";
const CSI_NODE: Kind = Kind("storage.k8s.io/v1", "CSINode");

/// Returns a user whose test of w1 does not wait, unless the file `repaired` exists.
pub(crate) fn impatient(user: Test) -> Test {
    let repaired = user.path("repaired");
    let tasks = format!(
        "- set_fact: {{ready_timeout: 0}}\n  when: inventory_hostname == 'w1' and '{}' is not exists\n",
        repaired.display()
    );
    user.with_hooks().hook("before_uncordon", &tasks)
}

/// Starts a maintenance of the workers, and waits until w1 is drained. These tasks follow the breakpoint.
fn start_until_drained(user: &Test, tasks: &str) -> (Run, Breakpoint) {
    let drained = Breakpoint::new(user);
    let tasks = format!("{}  when: inventory_hostname == 'w1'\n{tasks}", drained.task());
    let mut run = user.maintenance(&tasks).using_hooks().start();
    drained.wait(&mut run);
    (run, drained)
}

fn offer_gpus(cluster: &Cluster, count: &str) {
    cluster.patch_status(
        Kind::NODE,
        "w1",
        json!({"capacity": {GPU: count}, "allocatable": {GPU: count}}),
    );
}

/// Runs a maintenance in which w1 loses one of its two GPUs.
fn lose_gpu(cluster: &Cluster, user: &Test) -> Output {
    offer_gpus(cluster, "2");
    let (run, drained) = start_until_drained(user, "");
    offer_gpus(cluster, "1");
    drained.release();
    run.exits_with(2)
}

fn failure_on_node(cluster: &Cluster) -> Json {
    cluster.get(Kind::NODE, "w1")["metadata"]["annotations"]["kup-play.dev/test-failure"].take()
}

#[test]
fn node_without_its_device_stays_cordoned_until_it_is_repaired() {
    let cluster = Cluster::start();
    let user = impatient(cluster.user());

    let output = lose_gpu(&cluster, &user);

    let reason = "the resource example.com/gpu: the node offers 1 of 2";
    output.assert_message("node w1 has failed its test, and stays cordoned");
    output.assert_message(reason);
    assert_eq!(failure_on_node(&cluster), reason);
    assert_eq!(user.take_hooks(), "before_node w1, before_uncordon w1, on_failure w1");

    // Neither another run nor a new measurement gets past it.
    let other = cluster.user().maintenance("- ping:").args("-l w2").code(2).run();
    other.assert_message("cannot take down w2: node w1 has not passed its test");
    cluster.user().arg("verify").code(2).run().assert_message(reason);
    user.args("resume --yes").code(2).run().assert_message(reason);
    assert_eq!(cluster.cordoned(), ["w1"]);

    offer_gpus(&cluster, "2");
    user.file("repaired", "").args("resume --yes").run();
    assert!(user.take_hooks().ends_with(&format!("after_node w1, {}", of_nodes(&["w2"]))));
    cluster.assert_restored();
}

#[test]
fn node_that_a_person_has_accepted_is_not_drained_again() {
    let cluster = Cluster::start();
    cluster.deploy(App::new("db").with_service().pinned_to("w1"));
    let user = impatient(cluster.user());
    lose_gpu(&cluster, &user);

    cluster.patch(Kind::NODE, "w1", json!({"spec": {"unschedulable": null}}));
    cluster.wait_for_endpoints("db", 1);
    cluster.wait_for(Kind::DEPLOYMENT, "db", |db| db["status"]["availableReplicas"] == 1);
    let nodes = cluster.history(Kind::NODE);
    let output = user.args("resume --yes").run();

    assert_eq!(nodes.cordons(), ["w2"]);
    output.assert_message("waived node test: w1 was accepted as it is");
    output.assert_no_message("still had none");
    cluster.assert_restored();
}

#[test]
fn daemon_set_may_leave_a_node_only_to_a_successor() {
    let cluster = Cluster::start();
    let set_kernel = |kernel: &str| {
        cluster.patch(Kind::NODE, "w1", json!({"metadata": {"labels": {"kernel": kernel}}}));
    };
    set_kernel("old");
    for kernel in ["old", "new"] {
        let mut template = App::new(kernel).template();
        template["spec"]["nodeSelector"] = json!({"kernel": kernel});
        let spec = json!({"selector": {"matchLabels": {"app": kernel}}, "template": template});
        cluster.apply(&json!({"apiVersion": "apps/v1", "kind": "DaemonSet", "metadata": {"name": kernel}, "spec": spec}));
    }
    cluster.wait_for_daemons("old", 1);
    let boot = |user: Test, kernel, code| {
        let (run, drained) = start_until_drained(&user, "");
        set_kernel(kernel);
        drained.release();
        run.exits_with(code)
    };

    boot(cluster.user(), "new", 0);
    boot(impatient(cluster.user()), "other", 2)
        .assert_message("DaemonSet default/new: the node has none");
    assert_eq!(cluster.cordoned(), ["w1"]);
}

#[test]
fn later_run_of_another_user_tests_pods_and_drivers_again() {
    let cluster = Cluster::start();
    cluster.deploy_daemon_set("agent");
    let register = |drivers: Json| {
        let (metadata, spec) = (json!({"name": "w1"}), json!({"drivers": drivers}));
        cluster.apply(&json!({"apiVersion": CSI_NODE.0, "kind": CSI_NODE.1, "metadata": metadata, "spec": spec}));
    };
    let driver = json!([{"name": "disks.example.com", "nodeID": "w1"}]);
    register(driver.clone());

    let (run, drained) = start_until_drained(&impatient(cluster.user()), "");
    cluster.hold_on("w1", "agent", Hold::Unready);
    cluster.wait_for_daemons("agent", 2);
    register(json!([]));
    drained.release();

    let output = run.exits_with(2);
    output.assert_message("the pod of DaemonSet default/agent: agent-");
    output.assert_message("the CSI driver disks.example.com: the driver has not registered");

    cluster.release("agent");
    register(driver);
    let user = cluster.user().with_hooks();
    user.args("maintenance --yes").using_hooks().run();
    assert_eq!(user.take_hooks(), "before_uncordon w1, after_node w1");
    cluster.assert_restored();
}

#[test]
fn failed_hook_keeps_the_node_cordoned_unless_the_test_is_off() {
    let cluster = Cluster::start();
    let user = cluster.user().with_hooks().hook("before_uncordon", "- fail:\n");
    let maintenance = user.maintenance("- ping:").using_hooks().code(2);

    maintenance.run();
    assert_eq!(failure_on_node(&cluster), "the hook before_uncordon has not completed");
    user.tasks("w1", "- lock_cluster:").run();
    assert_eq!(cluster.cordoned(), ["w1"]);

    maintenance.args("-e node_test=false").run().assert_message("waived node test");
    cluster.assert_restored();
}

#[test]
fn only_node_for_workloads_is_uncordoned_before_the_run_stops() {
    let cluster = Cluster::start();
    cluster.cordon("w2");
    let user = impatient(cluster.user());

    lose_gpu(&cluster, &user).assert_message("node w1 has failed its test, and is in service");

    assert_eq!(cluster.cordoned(), ["w2"]);
    user.args("resume --yes").code(2).run().assert_message("the node offers 1 of 2");
    offer_gpus(&cluster, "2");
    user.args("resume --yes").run();
    cluster.assert_restored_with_cordons(&["w2"]);
}

#[test]
fn node_is_uncordoned_after_another_failure_only_if_it_passes() {
    let cluster = Cluster::start();
    offer_gpus(&cluster, "2");
    let (run, drained) = start_until_drained(&cluster.user(), "- fail:\n");
    drained.release();
    run.exits_with(2);
    cluster.assert_restored();

    let interrupt = |gpus| {
        let (mut run, drained) = start_until_drained(&cluster.user(), "");
        offer_gpus(&cluster, gpus);
        run.signal("INT");
        run.wait_for_message("stopping after the running tasks");
        drained.release();
        run.exits_with(99)
    };
    interrupt("2");
    cluster.assert_restored();

    interrupt("0").assert_message("it has failed its test: the resource example.com/gpu");
    assert_eq!(cluster.cordoned(), ["w1"]);
}

#[test]
fn next_run_tests_the_node_of_a_killed_one() {
    let cluster = Cluster::start();
    let user = cluster.user();
    start_until_drained(&user, "").0.kill();
    assert_eq!(cluster.cordoned(), ["w1"]);

    user.tasks("w2", "- lock_cluster:").run().assert_message("its scheduling state was restored");

    cluster.assert_restored();
}

/// Returns a cluster with scripted hosts, and with a Service that has a pod on each worker.
fn with_network() -> (Cluster, Hosts) {
    let cluster = Cluster::start();
    let hosts = cluster.hosts();
    cluster.deploy(App::new("one").with_service().pinned_to("w1"));
    cluster.deploy(App::new("two").with_service().pinned_to("w2"));
    // One of them passes for the cluster's DNS.
    cluster.patch(Kind("v1", "Service"), "two", json!({"spec": {"ports": [{"port": 53}]}}));
    (cluster, hosts)
}

fn upgrade(user: &Test) -> Test {
    user.args("upgrade --yes -e worker_order=inventory --to").arg(number(new())).using_hooks()
}

#[test]
fn upgrade_stops_at_the_node_whose_pods_reach_nothing() {
    let (cluster, hosts) = with_network();
    hosts.cut_pods(|name, all| name == "w1" && all[name].kubelet == number(new()));
    let user = impatient(hosts.user(&cluster));

    let output = upgrade(&user).code(2).run();

    output.assert_message("the connection to the API's Service: no answer");
    output.assert_message(
        "the connection to a pod on another node: no answer (Service default/two on w2)",
    );
    output.assert_message("last error of kubelet: a scripted error");
    assert_eq!(cluster.cordoned(), ["w1"]);

    // The Service whose pod needs w1 does not hold the run.
    hosts.cut_pods(|_, _| false);
    user.file("repaired", "").args("resume --yes").run();
    assert!(hosts.is_upgraded());
    cluster.assert_restored();
}

#[test]
fn uncordoned_node_is_drained_again_unless_its_steps_are_done() {
    let cluster = Cluster::start();
    let user = cluster.user();
    let (mut run, drained) = start_until_drained(&user, "");
    run.kill();
    drained.release();
    cluster.patch(Kind::NODE, "w1", json!({"spec": {"unschedulable": null}}));
    let nodes = cluster.history(Kind::NODE);

    user.args("resume --yes --in-doubt skip").run();

    assert_eq!(nodes.cordons(), ["w1", "w2"]);
}

#[test]
fn rollback_continues_past_the_node_that_an_upgrade_has_broken() {
    let (cluster, hosts) = Cluster::with_hosts(&["cp1", "w1", "w2"]);
    hosts.cut_pods(|name, all| name == "w1" && all[name].kubelet == number(new()));
    let user = impatient(hosts.user(&cluster));
    upgrade(&user).code(2).run();
    assert_eq!(hosts.kubelets(), [new(), new(), old()]);
    hosts.cut_pods(|name, _| name == "w1");

    let output = user.args("rollback --yes").run();

    output.assert_message("node w1 has failed its test, and stays cordoned");
    hosts.assert_version(old());
    assert_eq!(cluster.cordoned(), ["w1"]);
    hosts.cut_pods(|_, _| false);
    user.file("repaired", "").args("maintenance --yes -e maintenance_packages=false").run();
    cluster.assert_restored();
}

#[test]
fn upgrade_drains_no_node_when_the_control_plane_breaks_the_network() {
    let (cluster, hosts) = with_network();
    hosts.cut_pods(|name, all| {
        name == "w2" && all["cp1"].components["kube-apiserver"] == number(new())
    });
    let nodes = cluster.history(Kind::NODE);

    let output = upgrade(&hosts.user(&cluster)).code(2).run();

    output.assert_message(
        "the network worked before the upgrade of the control plane, and does not now on w2",
    );
    assert_eq!(nodes.cordons(), [""; 0]);
}

#[test]
fn fault_from_before_is_not_demanded_but_reported_by_verify() {
    let (cluster, hosts) = with_network();
    let enforce = |level: Option<&str>| {
        let labels = json!({"pod-security.kubernetes.io/enforce": level});
        cluster.patch(Kind::NAMESPACE, "kube-system", json!({"metadata": {"labels": labels}}));
    };
    enforce(Some("restricted"));
    let user = hosts.user(&cluster);
    // The API server cannot reach fake kubelets.
    user.arg("verify").run().assert_message("w2: 6 of 7 checks passed");

    enforce(None);
    hosts.cut_pods(|name, _| name == "w1");
    let output = user.arg("verify").code(2).run();
    output.assert_message("the network of w1 works worse than that of other nodes");

    let output = upgrade(&user).run();
    output.assert_message(
        "the connection to the API's Service is not checked: it did not work before either",
    );
    cluster.assert_restored();
}

#[test]
fn pod_that_admission_refuses_is_not_checked() {
    let (cluster, hosts) = with_network();
    cluster.limit_pods("kube-system", 0);
    // The quota also refuses the pod of kubeadm's own check.
    let ignored = json!({"kubeadm_ignore_preflight_errors": ["CreateJob"]});

    let output = upgrade(&hosts.user(&cluster)).arg("-e").arg(ignored.to_string()).run();

    output.assert_message(
        "the start of a pod is not checked: pods \"kup-play-test\" is forbidden: exceeded quota",
    );
    cluster.assert_restored();
}

#[test]
fn control_plane_node_that_starts_no_pod_never_gets_kubeadm() {
    let (cluster, hosts) = Cluster::with_hosts(&["cp1", "cp2"]);
    let user = hosts.user(&cluster);
    let has_old_components = || {
        ["cp1", "cp2"].map(|name| hosts.host(name).components["kube-apiserver"] == number(old()))
    };
    // Test pods belong to no app, as do the static pods.
    let hold_test_pods = |node| cluster.hold_on(node, "", Hold::WithoutImageOf("pause:3.10"));
    hold_test_pods("cp2");

    let refused = user.upgrade().code(2).run();
    for text in
        ["cp2: a test pod does not start", "--ignore pod-start-fails:cp2", "Nothing was changed"]
    {
        refused.assert_message(text);
    }
    assert_eq!(hosts.callers("host_state"), [""; 0]);
    let without_precheck = user.upgrade().args("--tags upgrade-cp").code(2).run();
    without_precheck.assert_message("cp2: a test pod does not start");

    // The node breaks after it has passed, and before the run is resumed.
    cluster.release("");
    hosts.fail(Call::first("cp1", "kubeadm"));
    user.upgrade().code(2).run();
    hold_test_pods("cp1");
    user.args("resume --yes").code(2).run().assert_message("cp1: a test pod does not start");
    assert_eq!(has_old_components(), [true; 2]);

    cluster.release("");
    user.args("resume --yes").run();
    hosts.assert_version(new());
}

#[test]
fn missing_sandbox_image_is_refused_only_if_no_pod_can_get_it() {
    let (cluster, hosts) = Cluster::with_hosts(&["cp1"]);
    let check = hosts.user(&cluster).tasks("cp1", "- {pod_start: {hosts: [cp1]}, become: true}");
    let sandbox = "localhost/pause:3.6";

    // No image for a test is known.
    cluster.hold("", Hold::Failed);
    hosts.change("cp1", |host| host.system.lacks_pause = true);
    check.run();

    hosts.change("cp1", |host| {
        host.system.missing_sandbox = Some(sandbox.to_owned());
        host.system.has_no_registry = true;
    });
    let reason = format!("lacks the sandbox image {sandbox}, and cannot pull it: no route");
    check.code(2).run().assert_message(&reason);
    let ignoring = "- {pod_start: {hosts: [cp1], ignore: ['pod-start-fails:cp1']}, become: true}";
    hosts.user(&cluster).tasks("cp1", ignoring).run();

    // The runtime has other settings than its files, so pods start.
    cluster.release("");
    check.run();

    // Admission refuses the test pod, so only the pull decides.
    cluster.limit_pods("kube-system", 0);
    check.code(2).run().assert_message(&reason);
    hosts.change("cp1", |host| host.system.has_no_registry = false);
    check.run();
    assert_eq!(hosts.host("cp1").system.missing_sandbox, None);
}

#[test]
fn app_checks_run_between_the_batches_of_an_upgrade() {
    let cluster = Cluster::start();
    let hosts = cluster.hosts();
    let user = hosts.user(&cluster).with_hooks().file("works", "");
    let works = user.path("works").display().to_string();
    let breaks = format!(
        "- {{command: rm '{works}', delegate_to: localhost, become: false, when: inventory_hostname == 'w1'}}\n"
    );
    let checks = json!({"app_checks": [{"command": format!("test -e '{works}'")}]});
    let nodes = cluster.history(Kind::NODE);

    upgrade(&user.hook("after_node", &breaks)).arg("-e").arg(checks.to_string()).code(2).run();

    assert_eq!(nodes.cordons(), ["cp1", "w1"]);
}

/// A kubelet is silent for a while after a restart of its API server.
#[test]
fn measurement_waits_for_a_kubelet_that_reconnects() {
    let cluster = Cluster::start();
    let hosts = cluster.hosts();
    // Test pods belong to no app.
    cluster.hold_on("w1", "", Hold::Unseen);
    let is_there = || cluster.list(Kind::POD).iter().any(|pod| pod["spec"]["nodeName"] == "w1");

    let tasks = "
        - node_test: {state: measured}
          become: true
          register: measured
          failed_when: \"'pod' not in measured.worked.checks\"";
    let mut run = hosts.user(&cluster).tasks("w1", tasks).start();
    run.wait_until("the test pod", is_there);
    // This is longer than the time for a pod to start.
    std::thread::sleep(std::time::Duration::from_secs(32));

    cluster.release("");
    run.exits_with(0);
}

#[test]
fn failure_names_the_network_plugin_and_only_its_new_error() {
    let cluster = Cluster::start();
    let volumes = json!({"volumes": [{"name": "cni", "hostPath": {"path": "/etc/cni/net.d"}}]});
    for (name, spec) in [("agent", volumes), ("logs", json!({}))] {
        let template = App::new(name).anywhere().with_spec(spec).template();
        let spec = json!({"selector": {"matchLabels": {"app": name}}, "template": template});
        cluster.apply(&json!({"apiVersion": "apps/v1", "kind": "DaemonSet", "metadata": {"name": name}, "spec": spec}));
        cluster.wait_for_daemons(name, 2);
    }
    let crash = |set: &str, time: Json, message: &str| {
        cluster.hold(set, Hold::Unseen);
        let pod = cluster.pods(set).into_iter().find(|pod| pod.node == "w1").expect("a pod");
        let container = json!({"name": "main", "image": "app:1", "ready": false,
            "state": {"waiting": {"reason": "CrashLoopBackOff"}},
            "lastState": {"terminated": {"exitCode": 1, "finishedAt": time, "message": message}}});
        let status = json!({"conditions": [{"type": "Ready", "status": "False"}], "containerStatuses": [container]});
        cluster.patch_status(Kind::POD, &pod.name, status);
        pod.name
    };
    let user = impatient(cluster.user());

    let (run, drained) = start_until_drained(&user, "");
    crash("logs", json!("2999-01-01T00:00:00Z"), "level=fatal msg=unrelated");
    let agent = crash("agent", json!("2020-01-01T00:00:00Z"), "level=fatal msg=old");
    drained.release();
    let output = run.exits_with(2);
    output.assert_message(&format!(
        "the network plugin's pod default/{agent} is not ready (CrashLoopBackOff)"
    ));
    output.assert_no_message("level=fatal");

    crash("agent", json!("2999-01-01T00:00:00Z"), "level=fatal msg=wrong-mode\nbye");
    let output = user.args("resume --yes").code(2).run();
    output.assert_message(&format!(
        "{agent} crash-loops; its last error: level=fatal msg=wrong-mode"
    ));
    output.assert_no_message("unrelated");
}
