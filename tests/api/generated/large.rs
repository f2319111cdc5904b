//! Generated clusters with 12 to 50 workers in pools, through an upgrade and its rollback with the default batches.

use std::collections::BTreeMap;
use std::time::{Duration, Instant};

use rand::prelude::*;
use serde::Deserialize;
use serde_json::json;

use super::seeds;
use crate::cluster::{App, Cluster, Kind};
use crate::support::versions::new;

/// Each pool with the names of its apps.
const POOLS: [(&str, [&str; 3]); 3] = [
    ("general", ["api", "queue", "web"]),
    ("memory", ["cache", "index", "search"]),
    ("gpu", ["render", "train", "vision"]),
];
const LABEL: &str = "example.com/pool";

#[derive(Debug)]
struct Pool {
    name: &'static str,
    apps: &'static [&'static str],
    workers: usize,
    /// Replicas of each app for each worker.
    density: usize,
    has_requests: bool,
}

#[derive(Deserialize)]
struct Plan {
    steps: Vec<Step>,
}

#[derive(Deserialize)]
struct Step {
    loads: Vec<Load>,
}

#[derive(Deserialize)]
struct Load {
    pods: usize,
}

impl Pool {
    fn nodes(&self) -> impl Iterator<Item = String> {
        (1..=self.workers).map(|number| format!("{}-{number}", self.name))
    }

    fn start(&self, cluster: &Cluster) {
        for node in self.nodes() {
            cluster.patch(Kind::NODE, &node, json!({"metadata": {"labels": {LABEL: self.name}}}));
        }
        let requests = self.has_requests.then(|| json!({"cpu": "200m", "memory": "400Mi"}));
        let container =
            json!({"name": "main", "image": "app:1", "resources": {"requests": requests}});
        let spec = json!({"nodeSelector": {LABEL: self.name}, "containers": [container]});
        for name in self.apps {
            cluster.deploy(
                App::new(name)
                    .anywhere()
                    .replicas(self.workers * self.density)
                    .with_spec(spec.clone()),
            );
        }
    }

    /// Returns the node that has had more than twice the average. Smaller pools lose too large a share in one batch.
    fn overloaded(&self, most: &BTreeMap<String, usize>) -> Option<String> {
        let limit = 2 * self.apps.len() * self.density;
        let node = self.nodes().find(|node| self.workers >= 8 && most.get(node) > Some(&limit))?;
        Some(format!("{node} has had {} pods, and the limit is {limit}", most[&node]))
    }
}

/// Returns the pools of a seed, and whether `worker_pools` names them.
fn generate(seed: u64) -> (Vec<Pool>, bool) {
    let mut dice = StdRng::seed_from_u64(seed);
    let mut left = dice.random_range(12..=50);
    let count = dice.random_range(1..=POOLS.len());

    let pools = POOLS[..count].iter().enumerate().map(|(index, (name, apps))| {
        let later = count - 1 - index;
        let workers =
            if later == 0 { left } else { dice.random_range(left / 2..=left - 2 * later) };
        left -= workers;
        let apps = &apps[..dice.random_range(2..=3)];
        Pool { name, apps, workers, density: dice.random_range(1..=2), has_requests: dice.random() }
    });
    (pools.collect(), seed.is_multiple_of(2))
}

/// Returns the properties that a cluster violates.
fn check(pools: &[Pool], names_pools: bool) -> Vec<String> {
    let cluster = Cluster::with_workers(&pools.iter().flat_map(Pool::nodes).collect::<Vec<_>>());
    let hosts = cluster.hosts();
    pools.iter().for_each(|pool| pool.start(&cluster));
    let patterns: Vec<_> =
        pools.iter().filter(|_| names_pools).map(|pool| format!("{}-*", pool.name)).collect();
    let user = hosts
        .user(&cluster)
        .file("group_vars/all.yml", json!({ "worker_pools": patterns }).to_string());

    let plan = user.args("plan --no-hosts --format json --to").arg(new()).run().json();
    let steps = Plan::deserialize(plan).expect("a plan").steps;
    let planned =
        steps.iter().flat_map(|step| &step.loads).map(|load| load.pods).max().unwrap_or(0);

    let mut violations = Vec::new();
    for (name, command) in [("upgrade", user.upgrade()), ("rollback", user.args("rollback --yes"))]
    {
        let loads = cluster.observe_loads();
        let mut run = command.start();
        // A pool can have many batches, and a test's usual limit is for a few nodes.
        let end = Instant::now() + Duration::from_mins(20);
        while run.status().is_none() && Instant::now() < end {
            std::thread::sleep(Duration::from_millis(200));
        }
        run.exits_with(0);

        let most = loads.borrow().clone();
        violations.extend(
            pools
                .iter()
                .filter_map(|pool| pool.overloaded(&most))
                .map(|text| format!("{name}: {text}")),
        );
        let fullest = most.into_values().max().unwrap_or(0);
        println!("{name}: the fullest node has had {fullest} pods");
        if name == "upgrade" && planned.abs_diff(fullest) > (fullest / 4).max(3) {
            violations.push(format!(
                "the plan has {planned} pods for the fullest node, which has had {fullest}"
            ));
        }
    }
    cluster.assert_restored();
    violations
}

#[test]
#[ignore = "a seed takes minutes: docs/testing.md"]
fn pools_are_not_overloaded_and_the_plan_comes_true() {
    let mut failed = Vec::new();
    for seed in seeds(&[1]) {
        let (pools, names_pools) = generate(seed);
        println!("\nseed {seed}: {pools:?}; in worker_pools: {names_pools}");
        match &check(&pools, names_pools)[..] {
            [] => println!("seed {seed} passes"),
            violations => {
                println!("seed {seed} violates: {}", violations.join("; "));
                failed.push(seed);
            }
        }
    }
    assert!(failed.is_empty(), "these seeds fail: {failed:?}");
}
