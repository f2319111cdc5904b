use std::sync::{Arc, Mutex};
use std::time::Instant;

use serde_json::{Value as Json, json};

use super::policy::{BudgetAction, Policy};
use super::*;
use crate::testing::{Answer, api, list, refusal};

/// Termination time of a pod.
const GRACE: Duration = Duration::from_secs(1);

/// Requests sent to the cluster, and the time at which each pod was evicted or deleted.
#[derive(Default)]
struct Requests {
    paths: Vec<String>,
    gone: BTreeMap<String, Instant>,
    concurrent_deletions: usize,
    /// True if budgets can no longer be listed.
    budgets_unavailable: bool,
    /// Disruptions that each budget allows.
    allowed: u32,
}

/// Drains a node that is alone in its batch.
async fn drain(
    api: &Api,
    node: &str,
    options: &Options,
    progress: &(dyn Fn(&BTreeMap<String, PodStatus>) + Sync),
) -> Result<DrainResult, DrainError> {
    super::drain(api, node, options, options.handover.turns.precedence.enter(), progress).await
}

/// Returns the node n1 with these pods, which share one budget. `eviction` answers by the name
/// of the pod and the number of the request for it.
fn cluster(
    pods: Vec<Json>,
    eviction: impl Fn(&str, usize) -> Answer + Send + Sync + 'static,
) -> (Api, Arc<Mutex<Requests>>) {
    let seen = Arc::new(Mutex::new(Requests::default()));
    let seen_here = seen.clone();
    let api = api(move |what, _| {
        let mut seen = seen_here.lock().expect("not poisoned");
        seen.paths.push(what.to_owned());
        let ends = |seen: &Requests, name: &str| {
            seen.gone.get(name).is_some_and(|since| since.elapsed() > GRACE)
        };
        let there = |seen: &Requests| -> Vec<Json> {
            let is_there = |pod: &&Json| {
                !ends(seen, &Pod::read(pod).expect("a pod").name())
                    || pod.pointer("/metadata/finalizers").is_some()
            };
            pods.iter().filter(is_there).cloned().collect()
        };
        let (path, query) = what.split_once('?').unwrap_or((what, ""));
        let short = path.trim_end_matches("/eviction").rsplit('/').next().unwrap_or_default();
        let name = format!("a/{short}");
        match path {
            // Watches are not supported, so the objects are listed every second.
            _ if query.contains("watch=1") => refusal(410, "no watch"),
            "GET /api/v1" => {
                let eviction = json!({"name": "pods/eviction", "version": "v1"});
                Some((200, json!({"resources": [eviction]})))
            }
            "GET /apis/policy/v1" => Some((200, json!({}))),
            "GET /apis/policy/v1/poddisruptionbudgets" if seen.budgets_unavailable => None,
            "GET /apis/policy/v1/poddisruptionbudgets" => list(&["app", "two"].map(|label| {
                json!({
                    "metadata": {"namespace": "a", "name": label, "uid": label, "resourceVersion": "1"},
                    "status": {"disruptionsAllowed": seen.allowed},
                    "spec": {"selector": {"matchLabels": {label: "web"}}},
                })
            })),
            "GET /api/v1/pods" => list(&there(&seen)),
            path if path.starts_with("GET ") => {
                Some((200, there(&seen).into_iter().find(|pod| Pod::read(pod).expect("a pod").name() == name)?))
            }
            path if path.starts_with("POST ") => {
                let times = seen.paths.iter().filter(|path| *path == what).count();
                let answer = eviction(short, times);
                if answer.as_ref().is_some_and(|(code, _)| *code == 201) {
                    seen.gone.insert(name, Instant::now());
                }
                answer
            }
            _ => {
                let ending = seen.gone.keys().filter(|gone| !ends(&seen, gone)).count();
                seen.concurrent_deletions = seen.concurrent_deletions.max(ending + 1);
                seen.gone.insert(name, Instant::now());
                Some((200, json!({})))
            }
        }
    });
    (api, seen)
}

fn pod(name: &str) -> Json {
    json!({
        "metadata": {
            "namespace": "a", "name": name, "uid": name, "labels": {"app": "web"},
            "ownerReferences": [{"kind": "ReplicaSet", "controller": true}],
        },
        "status": {"phase": "Running"},
    })
}

fn options(then: BudgetAction, after: u64, timeout: u64) -> Options {
    let default = Policy { then, after: Duration::from_secs(after) };
    Options {
        ignore_daemonsets: true,
        delete_emptydir_data: true,
        force: false,
        grace_period: None,
        timeout: Some(Duration::from_secs(timeout)),
        extends: false,
        is_rollback: false,
        operators: Operators::default().with_known(),
        handover: handover::Settings::default(),
        pod_selector: None,
        disable_eviction: false,
        policies: Policies { default, ..Policies::default() },
        order: Order::default(),
        volume_timeout: Duration::ZERO,
    }
}

fn granted() -> Answer {
    Some((201, json!({})))
}

/// Returns a refusal by a budget, to be retried after a second.
fn refused() -> Answer {
    let message = "Cannot evict pod as it would violate the pod's disruption budget.";
    Some((429, json!({"message": message, "details": {"retryAfterSeconds": 1}})))
}

fn count_requests(seen: &Mutex<Requests>, part: &str) -> usize {
    let seen = seen.lock().expect("not poisoned");
    seen.paths.iter().filter(|path| path.contains(part)).count()
}

#[tokio::test]
async fn budget_clock_does_not_run_while_api_is_unreachable() {
    // Unreachable for longer than the policy waits for the budget.
    let answer = |_: &str, times| if times == 1 { None } else { refused() };
    let (api, seen) = cluster(vec![pod("p1")], answer);
    let drained = drain(&api, "n1", &options(BudgetAction::Skip, 3, 60), &|_| {}).await;
    assert!(matches!(drained, Err(DrainError::Skipped(_))), "{drained:?}");
    // One request that fails, then retries for three seconds.
    assert!(count_requests(&seen, "eviction") > 3, "skipped at the first refusal");
}

#[tokio::test]
async fn pods_are_not_forced_while_budget_allows_evictions() {
    // The next pod can be evicted once the previous one has been replaced.
    let answer = |pod: &str, times| match (pod, times) {
        ("p1", _) | ("p2", 3..) | ("p3", 5..) => granted(),
        _ => refused(),
    };
    let (api, _) = cluster(["p1", "p2", "p3"].map(pod).into(), answer);
    let drained = drain(&api, "n1", &options(BudgetAction::Force, 3, 60), &|_| {}).await;
    let drained = drained.expect("drained");
    assert_eq!((drained.evicted.len(), drained.forced.len()), (3, 0), "{drained:?}");
}

#[tokio::test]
async fn drain_continues_beyond_its_limit_while_pods_leave() {
    let answer = |pod: &str, times| match (pod, times) {
        ("p1", _) | ("p2", 4..) | ("p3", 7..) | ("p4", 10..) => granted(),
        _ => refused(),
    };
    let options = |extends| Options { extends, ..options(BudgetAction::Wait, 0, 8) };
    let run = async |extends| {
        let (api, _) = cluster(["p1", "p2", "p3", "p4"].map(pod).into(), answer);
        drain(&api, "n1", &options(extends), &|_| {}).await.is_ok()
    };
    assert_eq!(tokio::join!(Box::pin(run(true)), Box::pin(run(false))), (true, false));
}

#[tokio::test]
async fn pod_of_an_operator_is_not_forced() {
    let mut primary = pod("p1");
    primary["metadata"]["labels"]["application"] = json!("spilo");
    let (api, seen) = cluster(vec![primary], |_, _| refused());
    let drained = drain(&api, "n1", &options(BudgetAction::Force, 0, 2), &|_| {}).await;
    assert!(matches!(drained, Err(DrainError::Timeout(..))), "{drained:?}");
    assert_eq!(count_requests(&seen, "DELETE"), 0);
}

#[tokio::test]
async fn pods_of_one_budget_are_forced_one_at_a_time() {
    let (api, seen) = cluster(["p1", "p2", "p3"].map(pod).into(), |_, _| refused());
    let drained = drain(&api, "n1", &options(BudgetAction::Force, 0, 60), &|_| {}).await;
    assert_eq!(drained.expect("drained").forced.len(), 3);
    assert_eq!(seen.lock().expect("not poisoned").concurrent_deletions, 1);
}

#[tokio::test]
async fn drain_times_out_when_budgets_cannot_be_read() {
    let (api, seen) = cluster(vec![pod("p1")], |_, _| refused());
    let options = options(BudgetAction::Wait, 0, 3);
    let away = |_: &BTreeMap<String, PodStatus>| {
        seen.lock().expect("not poisoned").budgets_unavailable = true;
    };
    let began = Instant::now();
    let drained = drain(&api, "n1", &options, &away).await;
    assert!(began.elapsed() < Duration::from_secs(12), "{:?}", began.elapsed());
    let Err(DrainError::Timeout(drained, _)) = drained else { panic!("{drained:?}") };
    let why = drained.left.get("a/p1").expect("it is left").to_string();
    assert!(why.starts_with("PodDisruptionBudget a/app allows 0"), "{why}");
}

#[tokio::test]
async fn drain_reports_reason_for_each_remaining_pod() {
    let mut two_budgets = pod("two");
    two_budgets["metadata"]["labels"]["two"] = json!("web");
    let mut held = pod("held");
    held["metadata"]["deletionTimestamp"] = json!("2020-01-01T00:00:00Z");
    held["metadata"]["finalizers"] = json!(["example.com/keep"]);
    let mut silent = held.clone();
    silent["metadata"]["finalizers"] = json!([]);
    silent["metadata"]["name"] = json!("silent");
    silent["metadata"]["uid"] = json!("silent");
    let pods = vec![two_budgets, held, silent, pod("webhook"), pod("conflict"), pod("away")];
    let answer = |pod: &str, _| match pod {
        "two" => refusal(500, "This pod has more than one PodDisruptionBudget"),
        "webhook" => refusal(500, "failed calling webhook \"a.b\": no endpoints"),
        "conflict" => refusal(409, "the object has been modified"),
        "away" => None,
        _ => granted(),
    };
    let (api, _) = cluster(pods, answer);
    let drained = drain(&api, "n1", &options(BudgetAction::Wait, 0, 3), &|_| {}).await;
    let Err(DrainError::Timeout(drained, _)) = drained else { panic!("{drained:?}") };
    let expected = [
        ("away", "cannot be evicted: cannot reach the Kubernetes API"),
        ("conflict", "cannot be evicted: the object has been modified (409)"),
        (
            "held",
            "should have terminated by 2020-01-01T00:00:00Z: it has finalizers: example.com/keep",
        ),
        ("silent", "should have terminated by 2020-01-01T00:00:00Z: the kubelet"),
        ("two", "is covered by both PodDisruptionBudget app and two, whose selectors must"),
        ("webhook", "cannot be evicted: failed calling webhook \"a.b\": no endpoints (500)"),
    ];
    assert_eq!(drained.left.len(), expected.len(), "{:?}", drained.left);
    for (pod, begins) in expected {
        let why = drained.left[&format!("a/{pod}")].to_string();
        assert!(why.starts_with(begins), "{pod}: {why}");
    }
}

#[tokio::test]
async fn eviction_is_retried_when_its_budget_allows_it() {
    // The server asks for a pause that is longer than the drain may take.
    let status = json!({"message": "disruption budget", "details": {"retryAfterSeconds": 600}});
    let answer =
        move |_: &str, times| if times == 1 { Some((429, status.clone())) } else { granted() };
    let (api, seen) = cluster(vec![pod("p1")], answer);
    let open = |left: &BTreeMap<String, PodStatus>| {
        if left.values().any(|status| matches!(status, PodStatus::Blocked(_))) {
            seen.lock().expect("not poisoned").allowed = 1;
        }
    };
    let drained = drain(&api, "n1", &options(BudgetAction::Wait, 0, 60), &open).await;
    assert_eq!(drained.expect("drained").evicted, ["a/p1"]);
    assert_eq!(count_requests(&seen, "eviction"), 2);
}

#[tokio::test(start_paused = true)]
async fn drain_continues_when_api_server_is_busy_for_a_minute() {
    const BUSY: Duration = Duration::from_mins(1);
    // From the first eviction on, all requests are rejected, with 429 and 500 in turn.
    let state = Mutex::new((None, 0, vec![pod("p1")]));
    let api = api(move |what, _| {
        let (busy_since, rejections, pods) = &mut *state.lock().expect("not poisoned");
        let is_eviction = what.starts_with("POST ");
        if is_eviction {
            busy_since.get_or_insert_with(tokio::time::Instant::now);
        }
        if busy_since.is_some_and(|since| since.elapsed() < BUSY) {
            *rejections += 1;
            return refusal(if *rejections % 2 == 0 { 500 } else { 429 }, "busy");
        }

        match what.split('?').next()? {
            _ if what.contains("watch=1") => refusal(410, "no watch"),
            _ if is_eviction => {
                pods.clear();
                granted()
            }
            "GET /api/v1/pods" => list(pods),
            _ => list(&[]),
        }
    });

    let began = tokio::time::Instant::now();
    let drained = drain(&api, "n1", &options(BudgetAction::Wait, 0, 300), &|_| {}).await;

    assert_eq!(drained.expect("the drain has given up").evicted, ["a/p1"]);
    assert!(began.elapsed() >= BUSY, "the drain did not need the API server");
}
