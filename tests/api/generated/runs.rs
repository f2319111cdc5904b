//! Takes each node of a cluster out of service: with kubectl, and with kup-play.

use std::cell::Cell;
use std::thread::sleep;
use std::time::{Duration, Instant};

use serde_json::json;

use super::blueprint::{Blueprint, Damage, Trait};
use super::objects::{MONITORED, one_off_pod};
use super::setup::PULL;
use crate::cluster::{Breakpoint, Cluster, Hold, Kind, Pod, wait};
use crate::support::run::Output;
use crate::support::test::Test;

/// Time for which a drained node is worked on.
const WORK: Duration = Duration::from_millis(500);
/// Time after which the loop counts as stuck, without slow pulls. A slow machine can only make the test demand less.
const STUCK: Duration = Duration::from_secs(20);
/// Time for which the pod of a CI system keeps running after the cordon of its node.
const CI_JOB: Duration = Duration::from_secs(3);

/// Drains and uncordons each node, and waits for the workloads. Returns whether that has worked.
pub(super) fn by_hand(blueprint: &Blueprint, cluster: &Cluster) -> bool {
    let limit = if blueprint.has(Trait::SlowPull) { STUCK + 2 * PULL } else { STUCK };
    let kubectl = cluster.kubectl();
    let drain = kubectl.args(&format!(
        "drain --ignore-daemonsets --delete-emptydir-data --timeout {}s",
        limit.as_secs()
    ));

    // A person would wait for the pod of a CI system, so the loop does without it.
    blueprint.nodes.iter().all(|node| {
        if !drain.arg(node.name).start().end().is_success() {
            return false;
        }
        sleep(WORK);
        kubectl.arg("uncordon").arg(node.name).run();

        let began = Instant::now();
        wait::until("the workloads", || blueprint.is_healthy(cluster) || began.elapsed() > limit);
        began.elapsed() <= limit
    })
}

/// A maintenance that has ended.
pub(super) struct Maintenance {
    pub(super) user: Test,
    pub(super) output: Output,
    /// Nodes in the order of their cordons.
    pub(super) cordons: Vec<String>,
    /// The node that it has broken.
    pub(super) broken: Option<String>,
    /// The pods of CI systems and of Jobs without retries that it has evicted.
    pub(super) killed: Vec<&'static str>,
}

/// Runs a maintenance of all nodes. `accepted` are the findings that it ignores.
pub(super) fn maintain(
    blueprint: &Blueprint,
    cluster: &Cluster,
    accepted: &[String],
    damage: Option<(Damage, usize)>,
) -> Maintenance {
    let user = cluster.user();
    let drained = Breakpoint::new(&user);
    let history = cluster.history(Kind::NODE);
    let ci = Work::new(cluster, "ci", blueprint.nodes.last().expect("a node").name);
    let without_retry = blueprint.apps.iter().filter(|app| app.has(Trait::NoRetry));
    let jobs: Vec<_> =
        without_retry.map(|app| Work::new(cluster, app.name, app.homes[0])).collect();

    let command = command(blueprint, &user, &drained);
    let options = accepted.iter().flat_map(|finding| ["--ignore", finding]);
    let mut run = options.fold(command, |command, word| command.arg(word)).start();
    let mut broken = None;
    for index in 0.. {
        wait::until("the next node", || {
            jobs.iter().chain([&ci]).for_each(Work::advance);
            drained.is_reached() || run.status().is_some()
        });
        if !drained.is_reached() {
            break;
        }

        if index == 0 && blueprint.has_ci_pod && damage.is_none() {
            ci.start();
        }
        if let Some((damage, _)) = damage.filter(|(_, after)| *after == index) {
            broken = Some(break_node(cluster, damage));
            user.file("broken", "");
        }
        sleep(WORK);
        drained.release();
    }
    Maintenance {
        user,
        output: run.end(),
        cordons: history.cordons(),
        broken,
        killed: jobs
            .iter()
            .chain([&ci])
            .filter(|work| work.is_killed.get())
            .map(|work| work.app)
            .collect(),
    }
}

/// Returns the command. Its only settings are shorter times.
fn command(blueprint: &Blueprint, user: &Test, drained: &Breakpoint) -> Test {
    let workers: String =
        blueprint.nodes[1..].iter().map(|node| format!("{}\n", node.name)).collect();
    let tasks = format!(
        "{}- set_fact: {{ready_timeout: 3}}\n  when: \"'{}' is exists\"\n",
        drained.task(),
        user.path("broken").display()
    );
    let mut settings = json!({"node_tasks": "node.yml", "precheck_settle": 5, "ready_timeout": 60, "guard_timeout": 60, "drain_timeout": 90});
    if blueprint.has(Trait::SlowPull) {
        settings["drain_replacement_timeout"] = json!(PULL.as_secs() * 2 / 3);
    }

    user.file("inventory", user.read("inventory").replace("w1\nw2\n", &workers))
        .file("node.yml", tasks)
        .file("group_vars/all.yml", settings.to_string())
        .args("maintenance --yes")
}

/// Breaks the node that is drained, and returns its name.
fn break_node(cluster: &Cluster, damage: Damage) -> String {
    let node = cluster.cordoned().remove(0);
    let daemon = || cluster.pods("shipper").into_iter().find(|pod| pod.node == node);
    match damage {
        Damage::Daemons if daemon().is_some() => cluster.hold_on(&node, "shipper", Hold::Unready),
        Damage::Label if daemon().is_some() => {
            cluster.patch(Kind::NODE, &node, json!({"metadata": {"labels": {MONITORED: null}}}));
        }
        _ => cluster.kill(&node, "shipper"),
    }
    wait::until("the damage", || daemon().is_none_or(|pod| !pod.is_ready));
    node
}

/// The pod of a CI system or of a Job, which finishes soon after the cordon of its node.
struct Work<'a> {
    cluster: &'a Cluster,
    app: &'static str,
    node: &'static str,
    is_running: Cell<bool>,
    cordoned_at: Cell<Option<Instant>>,
    is_killed: Cell<bool>,
}

impl<'a> Work<'a> {
    fn new(cluster: &'a Cluster, app: &'static str, node: &'static str) -> Self {
        Self {
            cluster,
            app,
            node,
            is_running: Cell::new(cluster.pods(app).iter().any(Pod::is_available)),
            cordoned_at: Cell::default(),
            is_killed: Cell::default(),
        }
    }

    /// Creates a pod without a controller, unless a webhook is down.
    fn start(&self) {
        self.is_running
            .set(self.cluster.try_apply(&one_off_pod(self.app, self.app, self.node)).is_ok());
    }

    fn advance(&self) {
        if !self.is_running.get() {
            return;
        }
        self.is_killed.set(self.cluster.pods(self.app).is_empty());
        match self.cordoned_at.get() {
            None => {
                self.cordoned_at.set(self.cluster.is_cordoned_by_run(self.node).then(Instant::now));
            }
            Some(time) if time.elapsed() > CI_JOB => {
                self.cluster.hold(self.app, Hold::Finished);
                self.is_running.set(false);
            }
            Some(_) => {}
        }
    }
}
