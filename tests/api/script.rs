//! A benchmark of `bench/pools`: 20 and 200 scripted workers with kup-play, and with the loop of kubeadm's guide.

use std::thread::sleep;
use std::time::{Duration, Instant};

use kup_host::agent::protocol::Request;
use serde_json::json;

use crate::cluster::{App, Cluster, Hold, Hosts, Kind, Restart};
use crate::proxies;
use crate::support::versions::new;

const APPS: [&str; 3] = ["api", "queue", "web"];
/// Time in which each evicted pod terminates.
const GRACE_SECONDS: u32 = 10;

// The times that each contender takes on the lab: docs/benchmarks.md.
const APPLY: Duration = Duration::from_secs(37);
const APPLY_BY_HAND: Duration = Duration::from_secs(165);
const NODE: Duration = Duration::from_secs(1);
const DOWNLOAD: Duration = Duration::from_secs(2);
const INSTALLATION: Duration = Duration::from_secs(1);
const PROXY: Duration = Duration::from_millis(2400);
// Steps that only kup-play has.
const TRIAL: Duration = Duration::from_secs(8);
const NEW_KUBELET: Duration = Duration::from_secs(10);

/// Returns the seconds until a function has upgraded a new cluster, and all pods are ready again.
fn measure(workers: usize, upgrade: fn(&Cluster, &Hosts, &[&str])) -> f64 {
    let names: Vec<_> = (1..=workers).map(|number| format!("w{number}")).collect();
    let nodes: Vec<_> = ["cp1"].into_iter().chain(names.iter().map(String::as_str)).collect();
    let (cluster, hosts) = proxies::start(&nodes);
    cluster.deploy_kube_proxy(workers);
    cluster.hold("kube-proxy", Hold::PullingFor(PROXY));
    for name in APPS {
        let spec = json!({"terminationGracePeriodSeconds": GRACE_SECONDS});
        cluster.deploy(App::new(name).anywhere().replicas(workers).with_spec(spec).with_service());
        cluster.hold(name, Hold::GracePeriod);
    }

    let began = Instant::now();
    upgrade(&cluster, &hosts, &nodes);
    for name in APPS {
        cluster.wait_for_endpoints(name, workers);
    }
    cluster.wait_for(Kind::DAEMON_SET, "kube-system/kube-proxy", |set| {
        set["status"]["updatedNumberScheduled"] == workers
            && set["status"]["numberReady"] == workers
    });
    began.elapsed().as_secs_f64()
}

fn with_kup_play(cluster: &Cluster, hosts: &Hosts, _: &[&str]) {
    hosts.manage_kube_proxy();
    hosts.restart_api_in_steps(Restart { age: 0, lag: ("w1", 0) });
    hosts.set_pace(pace);
    let mut user = hosts.user(cluster);
    if let Some(program) = std::env::var_os("BENCH_BINARY") {
        user = user.env("TEST_BINARY", program);
    }

    // The inventory of the tests shortens the last look.
    let run = user.upgrade().args("-e verify_settle=30").command().output();
    assert!(run.as_ref().is_ok_and(|output| output.status.success()), "{run:?}");
    assert!(hosts.is_upgraded());
}

fn pace(request: &Request) -> Duration {
    let argument = |name: &str| request.arguments.get(name).cloned().unwrap_or_default();
    let operation = [argument("state"), argument("command")];
    match (request.module.as_str(), operation.iter().find_map(|word| word.as_str())) {
        ("kubeadm", Some("apply")) => APPLY,
        ("kubeadm", Some("node")) => NODE,
        // The script has two downloads for these packages.
        ("kube_packages", Some("downloaded")) => 2 * DOWNLOAD,
        ("kube_packages", None | Some("installed")) => INSTALLATION,
        ("trial_host", _) => TRIAL,
        ("kubelet_status", _) if argument("settle") == true => NEW_KUBELET,
        _ => Duration::ZERO,
    }
}

/// The DaemonSet replaces kube-proxy while the script goes on.
fn with_script(cluster: &Cluster, _: &Hosts, nodes: &[&str]) {
    let kubectl = cluster.kubectl();
    for node in nodes {
        sleep(DOWNLOAD + INSTALLATION + if *node == "cp1" { APPLY_BY_HAND } else { NODE });
        if *node == "cp1" {
            let image = format!("kube-proxy=kube-proxy:{}", new());
            kubectl.args("-n kube-system set image daemonset/kube-proxy").arg(image).run();
        }

        kubectl.args("drain --ignore-daemonsets").arg(node).run();
        sleep(DOWNLOAD + INSTALLATION);
        kubectl.arg("uncordon").arg(node).run();
    }
}

fn compare(workers: usize) {
    let kup_play = measure(workers, with_kup_play);
    println!("{workers} workers: {kup_play:.0} s");
    let script = measure(workers, with_script);
    println!("{workers} workers: the script {script:.0} s, ratio {:.2}", kup_play / script);
}

#[test]
#[ignore = "a benchmark: bench/pools"]
fn benchmark_of_20() {
    compare(20);
}

#[test]
#[ignore = "a benchmark: bench/pools"]
fn benchmark_of_200() {
    compare(200);
}
