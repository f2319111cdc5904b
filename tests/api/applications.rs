//! Applications that need something: a database, a directory, an address. `generated` combines these cases.

use serde_json::json;

use crate::cluster::{Breakpoint, Cluster, Hold, Kind, number};
use crate::drains::{DRAIN, start_pod};
use crate::generated::blueprint::Controller::{DaemonSet, Deployment, StatefulSet};
use crate::generated::blueprint::{Blueprint, Trait, Workload};
use crate::precheck::{findings, precheck};
use crate::support::run::Output;
use crate::support::versions::new;

fn database() -> Workload {
    Workload::new("db", StatefulSet, &[Trait::LocalVolume])
}

fn wiki() -> Workload {
    Workload::new("wiki", Deployment, &[Trait::NeedsToStart("db")])
}

/// Maintains w1, and calls a function while it is drained. Its test then has this many seconds.
fn maintain_w1(cluster: &Cluster, seconds: u32, code: i32, while_drained: impl Fn()) -> Output {
    let user = cluster
        .user()
        .hook("before_uncordon", &format!("- set_fact: {{ready_timeout: {seconds}}}\n"));
    let drained = Breakpoint::new(&user);

    let mut run = user.maintenance(&drained.task()).using_hooks().args("-l w1").start();
    drained.wait(&mut run);
    while_drained();
    drained.release();
    run.exits_with(code)
}

#[test]
fn database_goes_last_and_its_shipper_is_judged_after_the_uncordon() {
    let shipper = Workload::new("shipper", DaemonSet, &[Trait::NeedsToWork("db")]);
    let blog =
        Workload::new("blog", StatefulSet, &[Trait::NetworkVolume, Trait::NeedsToStart("db")]);
    let cluster = Blueprint::new(&[database(), wiki(), blog, shipper]).start();
    let pods = cluster.history(Kind::POD);

    maintain_w1(&cluster, 200, 0, || {
        cluster.wait_for_daemons("shipper", 0);
        assert!(
            cluster.pod("blog").is_available(),
            "it has not started before its database stopped"
        );
    });

    assert_eq!(pods.fewest_available(["wiki"]), [1]);
    cluster.assert_restored();

    let output = maintain_w1(&cluster, 1, 2, || {
        cluster.hold_on("w1", "shipper", Hold::Unready);
        cluster.wait_for_daemons("shipper", 0);
        cluster.wait_for(Kind::POD, "db-0", |pod| !pod.is_null());
    });
    output.assert_message("node w1 has failed its test, and is in service");
}

#[test]
fn daemon_set_that_works_elsewhere_keeps_the_node_cordoned() {
    let cluster = Blueprint::new(&[database(), Workload::new("agent", DaemonSet, &[])]).start();

    let output = maintain_w1(&cluster, 1, 2, || {
        cluster.hold_on("w1", "agent", Hold::Unready);
        cluster.wait_for_daemons("agent", 1);
    });

    output.assert_message("node w1 has failed its test, and stays cordoned");
}

#[test]
fn database_waits_for_replacements_on_other_nodes_of_its_batch() {
    let database = Workload { ranking: vec!["w2"], ..database() };
    let wiki = Workload::new("wiki", Deployment, &[Trait::NeedsToStart("db"), Trait::Tolerant]);
    let cluster = Blueprint::new(&[database, wiki]).start();
    let pods = cluster.history(Kind::POD);
    cluster.hold_on("cp1", "wiki", Hold::Unready);
    let tasks = "
        - kubectl_drain: {state: cordoned}
        - kubectl_drain: {state: drained}";

    let mut run = cluster.play("w1,w2", tasks).arg("-v").start();
    run.wait_for_message("default/db-0 is evicted after the pods that can be replaced");
    cluster.release("wiki");

    run.exits_with(0);
    assert_eq!(pods.fewest_available(["db", "wiki"]), [0, 1]);
}

#[test]
fn crash_counts_unless_the_drain_keeps_another_service_down() {
    let cluster = Blueprint::new(&[database(), wiki()]).start();
    cluster.hold("wiki", Hold::NeedsToStart("nothing"));
    let uid = cluster.pod("db").uid;

    cluster.play("w1", DRAIN).code(2).run().assert_message("would not come back");
    assert_eq!(cluster.pod("db").uid, uid, "the database was evicted for nothing");

    cluster.wait_for_pods("wiki", 1);
    let database_first = DRAIN.replace("drained", "drained, order: [{labels: {app: db}}]");
    cluster
        .play("w1", &database_first)
        .arg("-v")
        .run()
        .assert_message("while Service default/db is down");
}

#[test]
fn pod_under_a_budget_goes_before_its_database_makes_it_unready() {
    let cluster = Blueprint::new(&[
        Workload::new("db", StatefulSet, &[Trait::NetworkVolume]),
        Workload::new("shop", Deployment, &[Trait::MaxUnavailable(1), Trait::NeedsToWork("db")]),
    ])
    .start();
    cluster.cordon("w2");

    cluster.play("w1", &DRAIN.replace("drained", "drained, timeout: 120")).run();

    cluster.wait_for_pods("shop", 1);
}

/// Storage systems hold their own pod until the users of their volumes have left.
#[test]
fn database_overtakes_a_budget_that_waits_for_it() {
    let storage = Workload::new("storage", StatefulSet, &[Trait::MinAvailable(1)]);
    let cluster = Blueprint::new(&[database(), storage]).start();

    let mut run = cluster.play("w1", DRAIN).start();
    run.wait_until("the eviction", || cluster.pods("db").iter().all(|pod| pod.node.is_empty()));
    cluster.allow_evictions("storage");

    run.exits_with(0);
}

#[test]
fn pods_stay_with_their_data_after_the_advised_commands() {
    let cluster = Blueprint::new(&[
        Workload::new("mysql", Deployment, &[Trait::HostPathClaim]),
        Workload::new("notes", Deployment, &[Trait::HostPath]),
        Workload::new("scratch", Deployment, &[Trait::HostPath]),
        Workload { replicas: 2, ..Workload::new("cache", Deployment, &[Trait::HostPath]) },
        Workload::new("pinned", Deployment, &[Trait::HostPath, Trait::Pinned]),
        Workload::new("ingress", Deployment, &[Trait::HarmlessMounts, Trait::HostPort]),
    ])
    .start();
    let maintenance = cluster.user().maintenance("- ping:").args(
        "-l w1 --ignore pod-leaves-data:default/scratch --ignore host-port-moves:default/ingress",
    );

    // Without the hosts, the directories may be shared.
    let report = precheck(&cluster).args("--format json").code(2).run().json();
    assert_eq!(findings(&report, "host-port-moves"), [("error", "default/ingress")]);
    let names = ["default/cache", "default/mysql", "default/notes", "default/scratch"];
    assert_eq!(findings(&report, "pod-leaves-data"), names.map(|name| ("warning", name)));
    assert_eq!(findings(&report, "pod-local-volume"), []);

    let refused = maintenance.code(2).run();
    refused.assert_message("cannot drain the nodes: 2 errors");
    refused.assert_message("it writes to /srv/mysql on w1");
    for command in refused.stdout.lines().filter_map(|line| line.trim().strip_prefix("kubectl ")) {
        let words = shlex::split(command).expect("a command");
        words.iter().fold(cluster.kubectl(), |kubectl, word| kubectl.arg(word)).run();
    }
    cluster.kubectl().args("rollout status deployment/notes").run();

    let output = maintenance.run();
    assert_eq!(["mysql", "notes", "scratch"].map(|app| cluster.pod(app).node), ["w1", "w1", "w2"]);
    output.assert_message("Accepted loss for default/ingress: its host port 80 will move from w1");
    output.assert_message("w1 no longer serves port 80 of default/ingress, which has moved to w2");
}

#[test]
fn webhook_and_finished_pod_do_not_stop_a_healthy_cluster() {
    let traits =
        [Trait::MinAvailable(1), Trait::FinishedPod, Trait::Webhook { covers_itself: false }];
    let cluster = Blueprint::new(&[
        Workload::new("istiod", Deployment, &traits),
        Workload::new("blog", StatefulSet, &[]),
    ])
    .start();
    cluster.wait_for(Kind::BUDGET, "istiod", |budget| budget["status"]["expectedPods"] == 2);
    let pods = cluster.history(Kind::POD);
    let maintenance = cluster.user().maintenance("- ping:");

    maintenance.args("-l w1").run().assert_no_message("webhook-blocks-pods");
    assert_eq!(pods.fewest_available(["istiod"]), [1]);

    // Now w2 is the only node for workloads.
    cluster.cordon("w1");
    cluster.delete(Kind::BUDGET, "istiod");
    maintenance.args("-l w2").run().assert_message("warning webhook-blocks-pods");
}

#[test]
fn each_procedure_finds_each_obstacle_before_its_first_drain() {
    let cluster = Blueprint::new(&[
        Workload::new("mysql", Deployment, &[Trait::HostPathClaim, Trait::Large]),
        Workload::new("large", Deployment, &[Trait::Large, Trait::MinAvailable(1)]),
    ])
    .start();
    let hosts = cluster.hosts();
    start_pod(&cluster, "bare", json!([]));
    hosts.change("w1", |host| host.reconfigured = Some("kubelet"));
    hosts.change("w2", |host| host.reconfigured = Some("kubelet"));
    let user = hosts.user(&cluster).file("group_vars/all.yml", "precheck_settle: 0");
    user.args("reconfigure --export settings.yml").run();
    let nodes = cluster.history(Kind::NODE);

    let repair = "
        - {drain_plan: {nodes: [w1, w2], repair: true}, become: true, register: plan}
        - debug: {var: plan.lines}";
    let procedures = [
        (user.args("upgrade --yes --to").arg(number(new())).code(2), "ERROR"),
        (user.args("reconfigure --yes settings.yml").code(2), "ERROR"),
        (user.maintenance("- ping:").code(2), "ERROR"),
        (user.tasks("all", repair), "warning"),
    ];
    for (command, severity) in procedures {
        let output = command.run();
        for finding in ["bare-pod", "budget-blocks-drain", "pod-leaves-data"] {
            output.assert_message(&format!("{severity} {finding}"));
        }
    }
    assert_eq!(nodes.cordons(), [""; 0]);
}

#[test]
fn renewal_does_without_a_drain_that_could_lose_something() {
    // The precheck only warns about such a directory.
    let cluster = Blueprint::new(&[Workload::new("notes", Deployment, &[Trait::Scratch])]).start();
    let hosts = cluster.hosts();
    // The renewal would wait for the clients of an API server that has just started.
    let name = "kube-system/kube-apiserver-cp1";
    let mut server = cluster.wait_for(Kind::POD, name, |pod| pod["status"]["phase"] == "Running");
    server["status"]["containerStatuses"][0]["state"]["running"]["startedAt"] =
        json!("2020-01-01T00:00:00Z");
    cluster.patch_status(Kind::POD, name, server["status"].take());

    let renewal = hosts.user(&cluster).args("renew-certificates -l w1");

    let unconfirmed = renewal.code(2).run();
    unconfirmed.assert_message("w1 is not drained before its kubelet restarts");
    let output = renewal.arg("--yes").run();

    output.assert_message("warning pod-empty-dir default/notes");
    output.assert_message("The kubelet restarts without a drain");
    assert_eq!(cluster.pod("notes").node, "w1");
}
