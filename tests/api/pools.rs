//! The benchmark of `bench/pools`: 200 scripted workers in three pools, whose drains take 2 to 30 seconds.

use std::collections::BTreeMap;
use std::fmt::Write;

use serde::Deserialize;
use serde_json::json;

use crate::cluster::{Cluster, Hold, Kind, number};
use crate::support::versions::{new, old};

const POOLS: [(&str, usize); 3] = [("general", 120), ("storage", 60), ("gpu", 20)];

#[derive(Deserialize)]
struct Report {
    phases: Vec<Phase>,
    nodes: Vec<Node>,
}

#[derive(Deserialize)]
struct Phase {
    name: String,
    hosts: Vec<String>,
    from: f64,
    to: f64,
}

#[derive(Deserialize)]
struct Node {
    name: String,
    out_of_service: f64,
}

#[test]
#[ignore = "a benchmark: bench/pools"]
fn benchmark() {
    let names = |(pool, size): (&'static str, usize)| {
        (1..=size).map(move |number| format!("{pool}-{number}"))
    };
    let workers: Vec<_> = POOLS.into_iter().flat_map(names).collect();
    // 17 and 29 have no common divisor, so neighbours differ, and each time occurs equally often.
    let drains: BTreeMap<_, _> = workers
        .iter()
        .zip(0..)
        .map(|(name, index)| (name.clone(), f64::from(2 + index * 17 % 29)))
        .collect();

    let cluster = Cluster::with_workers(&workers);
    let hosts = cluster.hosts();
    cluster.hold("slow", Hold::GracePeriod);
    start_pods(&cluster, &drains);

    let user = hosts.user(&cluster);
    let mut inventory = user.read("inventory");
    for pool in POOLS {
        writeln!(inventory, "[{}]\n{}", pool.0, names(pool).collect::<Vec<_>>().join("\n"))
            .expect("a string");
    }
    let settings = json!({"worker_pools": POOLS.map(|(name, _)| name), "drain_force": true});
    let mut user = user.file("inventory", inventory);
    if let Some(program) = std::env::var_os("BENCH_BINARY") {
        user = user.env("TEST_BINARY", program);
    }
    let run = user
        .args("upgrade --yes --to")
        .arg(number(new()))
        .arg("-e")
        .arg(settings.to_string())
        .command()
        .output();
    assert!(run.as_ref().is_ok_and(|output| output.status.success()), "{run:?}");

    assert!(
        hosts.is_upgraded()
            && cluster.list(Kind::POD).iter().all(|pod| pod["metadata"]["labels"]["app"] != "slow")
    );
    let report =
        Report::deserialize(user.args("report --format json").run().json()).expect("a report");
    print(&report, &drains);

    start_pods(&cluster, &drains);
    let run = user.args("rollback --yes -e").arg(settings.to_string()).command().output();
    assert!(run.as_ref().is_ok_and(|output| output.status.success()), "{run:?}");
    hosts.assert_version(old());
    let back =
        Report::deserialize(user.args("report --format json").run().json()).expect("a report");
    let total = seconds(&back, "Roll back the workers' packages");
    println!(
        "their rollback: {total:.0} s, {:.2} times their upgrade",
        total / seconds(&report, "Upgrade the workers")
    );
}

fn start_pods(cluster: &Cluster, drains: &BTreeMap<String, f64>) {
    for (node, seconds) in drains {
        cluster.apply(&json!({
            "apiVersion": "v1", "kind": "Pod", "metadata": {"name": node, "labels": {"app": "slow"}},
            "spec": {"nodeName": node, "terminationGracePeriodSeconds": *seconds as u64, "containers": [{"name": "main", "image": "app:1"}]},
        }));
    }
    cluster.wait_for_pods("slow", drains.len());
}

/// Returns the seconds from the first batch of a play to the end of its last.
fn seconds(report: &Report, play: &str) -> f64 {
    let batches: Vec<_> = report.phases.iter().filter(|phase| phase.name == play).collect();
    batches[batches.len() - 1].to - batches[0].from
}

fn print(report: &Report, drains: &BTreeMap<String, f64>) {
    let batches: Vec<_> =
        report.phases.iter().filter(|phase| phase.name == "Upgrade the workers").collect();
    let total = seconds(report, "Upgrade the workers");
    let nodes: BTreeMap<_, _> =
        report.nodes.iter().map(|node| (node.name.clone(), node.out_of_service)).collect();
    // All nodes of a batch return together, so only the scripted times tell which is the slowest.
    let slowest = |times: &BTreeMap<String, f64>| -> f64 {
        batches
            .iter()
            .map(|batch| batch.hosts.iter().map(|host| times[host]).fold(0.0, f64::max))
            .sum()
    };

    let (of_drains, of_nodes) = (slowest(drains), slowest(&nodes));
    let overhead = (total - of_drains) / batches.len() as f64;
    let refilled: f64 = POOLS
        .iter()
        .map(|(pool, _)| refilled(&batches, pool, |host| drains[host] + overhead))
        .sum();
    println!("{} workers in {} batches: {total:.0} s", drains.len(), batches.len());
    println!(
        "sum of each batch's slowest node, from cordon to uncordon: {of_nodes:.0} s, ratio {:.2}",
        total / of_nodes
    );
    println!(
        "sum of each batch's slowest scripted drain: {of_drains:.0} s, ratio {:.2}",
        total / of_drains
    );
    println!(
        "refilling free places at once, computed: {refilled:.0} s, {:.0} % less",
        100.0 * (1.0 - refilled / total)
    );
}

/// Returns the time that a pool would take if, after its first node, each free place were taken at once.
fn refilled(batches: &[&Phase], pool: &str, seconds: impl Fn(&String) -> f64) -> f64 {
    let own: Vec<_> = batches.iter().filter(|batch| batch.hosts[0].starts_with(pool)).collect();
    let width = own.iter().map(|batch| batch.hosts.len()).max().unwrap_or(1);

    let mut places = vec![seconds(&own[0].hosts[0]); width];
    for host in own.iter().skip(1).flat_map(|batch| &batch.hosts) {
        places.sort_by(f64::total_cmp);
        places[0] += seconds(host);
    }
    places.into_iter().fold(0.0, f64::max)
}
