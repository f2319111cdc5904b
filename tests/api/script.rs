//! A benchmark of `bench/pools`: 20 scripted workers with kup-play, and with the loop of kubeadm's guide.

use std::time::Instant;

use serde_json::json;

use crate::cluster::{App, Cluster, Hold};

const WORKERS: usize = 20;
const APPS: [&str; 3] = ["api", "queue", "web"];
/// Time in which each evicted pod terminates.
const GRACE_SECONDS: u32 = 10;

/// Returns the seconds until a function has upgraded a new cluster, and all pods are ready again.
fn measure(upgrade: fn(&Cluster, &[String])) -> f64 {
    let workers: Vec<_> = (1..=WORKERS).map(|number| format!("w{number}")).collect();
    let cluster = Cluster::with_workers(&workers);
    for name in APPS {
        let spec = json!({"terminationGracePeriodSeconds": GRACE_SECONDS});
        cluster.deploy(App::new(name).anywhere().replicas(WORKERS).with_spec(spec).with_service());
        cluster.hold(name, Hold::GracePeriod);
    }

    let began = Instant::now();
    upgrade(&cluster, &workers);
    for name in APPS {
        cluster.wait_for_endpoints(name, WORKERS);
    }
    began.elapsed().as_secs_f64()
}

fn with_kup_play(cluster: &Cluster, _: &[String]) {
    let hosts = cluster.hosts();
    let mut user = hosts.user(cluster);
    if let Some(program) = std::env::var_os("BENCH_BINARY") {
        user = user.env("TEST_BINARY", program);
    }

    let run = user.upgrade().command().output();
    assert!(hosts.is_upgraded(), "{run:?}");
}

/// kubeadm and the packages take no time on scripted hosts, so only the drains are left of the guide.
fn with_script(cluster: &Cluster, workers: &[String]) {
    let kubectl = cluster.kubectl();
    for node in ["cp1"].into_iter().chain(workers.iter().map(String::as_str)) {
        kubectl.args("drain --ignore-daemonsets").arg(node).run();
        kubectl.arg("uncordon").arg(node).run();
    }
}

#[test]
#[ignore = "a benchmark: bench/pools"]
fn benchmark() {
    let first = (measure(with_kup_play), measure(with_script));
    let (script, kup_play) = (measure(with_script), measure(with_kup_play));

    for (kup_play, script) in [first, (kup_play, script)] {
        let ratio = kup_play / script;
        println!("{WORKERS} workers: {kup_play:.0} s, the script {script:.0} s, ratio {ratio:.2}");
    }
}
