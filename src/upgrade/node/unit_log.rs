//! Errors of the kubelet and of the container runtime in the system's journal. Both log many errors that mean nothing, so only
//! those are taken that explain a failure.

use std::collections::BTreeMap;
use std::sync::LazyLock;
use std::time::{Duration, SystemTime};

use jiff::Timestamp;
use regex::Regex;

use crate::layout::KUBELET;
use kup_host::module_utils::process::Process;
use kup_host::module_utils::processes;

const UNITS: [&str; 4] = [KUBELET, "containerd", "crio", "cri-docker"];
const TIMEOUT: Duration = Duration::from_secs(10);
/// Age of the oldest errors of a node.
const RECENT: Duration = Duration::from_mins(6);
/// Time after which a kubelet has got past its settings.
const STARTED: Duration = Duration::from_secs(5);
/// Time after which a kubelet that has exited before counts as recovered.
const STABLE: Duration = Duration::from_secs(60);
/// Time between the restart of a kubelet and the start of the wait for it, in which it may have exited already.
const RESTART: Duration = Duration::from_secs(10);
/// Number of characters of an error.
const LENGTH: usize = 600;
/// Words in the errors of a running kubelet or runtime that keep a node or its pods from working.
const OBSTACLES: [&str; 7] = [
    "register node",
    "Unauthorized",
    "x509",
    "network not ready",
    "PodSandbox for",
    "CreatePodSandbox",
    "StartContainer",
];

/// Returns the error with which the kubelet has exited, or else the last obstacle of each unit since the kubelet has started.
/// Leaves out errors from before `since`.
pub(crate) fn node_errors(since: Option<Timestamp>) -> Vec<String> {
    let recently = oldest(since);
    let Some(started) = start_of_kubelet(STARTED) else {
        let reason = exit_reasons(&read(KUBELET, recently - RESTART)).pop();
        return Vec::from_iter(reason.map(|error| format!("{KUBELET}: {error}")));
    };

    let errors = UNITS.into_iter().filter_map(|unit| {
        Some(format!("{unit}: {}", obstacle(&read(unit, started.max(recently)))?))
    });
    errors.collect()
}

/// Returns the reason for which the kubelet has exited the last two times since `since`, unless it has kept running afterwards.
pub(crate) fn repeated_exit(since: Timestamp) -> Option<String> {
    if start_of_kubelet(STABLE).is_some() {
        return None;
    }
    repeated(&read(KUBELET, oldest(Some(since)) - RESTART))
}

fn repeated(log: &str) -> Option<String> {
    match exit_reasons(log).as_slice() {
        [.., previous, last] if is_same_message(previous, last) => Some(last.clone()),
        _ => None,
    }
}

/// Returns the reason why the kubelet has not started the container of a component since a time.
pub(crate) fn start_error(component: &str, since: SystemTime) -> Option<String> {
    let log = read(KUBELET, since);
    if processes::outside_of_containers(KUBELET).next().is_none() {
        let reason = exit_reasons(&log).pop().map(|error| format!(": {error}")).unwrap_or_default();
        return Some(format!("the kubelet does not run{reason}"));
    }
    pod_error(&log, component)
}

/// Returns the kubelet's recent errors about the mirror pods of these components, by component.
pub(crate) fn mirror_errors<'a>(components: &[&'a str]) -> BTreeMap<&'a str, String> {
    if components.is_empty() {
        return BTreeMap::new();
    }
    let log = read(KUBELET, SystemTime::now() - RECENT);
    components.iter().filter_map(|name| Some((*name, mirror_error(&log, name)?))).collect()
}

/// Returns the kubelet's last error about the mirror pod of a component after a time.
pub(crate) fn mirror_error_since(component: &str, since: SystemTime) -> Option<String> {
    mirror_error(&read(KUBELET, since), component)
}

/// Returns whether two messages differ only in words with digits, such as times, process IDs, ports and IDs of containers.
pub fn is_same_message(one: &str, other: &str) -> bool {
    fn words(text: &str) -> impl Iterator<Item = &str> {
        let words = text.split(|c: char| !c.is_alphanumeric());
        words.filter(|word| !word.is_empty() && !word.contains(|c: char| c.is_ascii_digit()))
    }
    words(one).eq(words(other))
}

/// Returns the time of the oldest errors that are quoted.
fn oldest(since: Option<Timestamp>) -> SystemTime {
    let age =
        since.map(|since| since.duration_until(Timestamp::now()).try_into().unwrap_or_default());
    SystemTime::now() - RECENT.min(age.unwrap_or(RECENT))
}

/// Returns the start of the kubelet, if it has been running for some time.
fn start_of_kubelet(least: Duration) -> Option<SystemTime> {
    let started = processes::outside_of_containers(KUBELET).find_map(processes::started);
    started.filter(|time| time.elapsed().is_ok_and(|age| age >= least))
}

fn read(unit: &str, since: SystemTime) -> String {
    read_as(unit, since, "cat")
}

/// Returns the log of a unit in an output format of journalctl.
pub(crate) fn read_as(unit: &str, since: SystemTime, format: &str) -> String {
    let time = since.duration_since(SystemTime::UNIX_EPOCH).unwrap_or_default();
    let since = format!("--since=@{}.{:06}", time.as_secs(), time.subsec_micros());
    let journal = Process::new("journalctl").args([
        "-u",
        unit,
        &since,
        "-n",
        "5000",
        "--no-pager",
        "-q",
        "-o",
        format,
    ]);
    journal.timeout(TIMEOUT).run().map(|output| output.stdout).unwrap_or_default()
}

/// Returns the reason of each exit since the unit was last stopped on request: the last error of that process, or else its status.
fn exit_reasons(log: &str) -> Vec<String> {
    let mut reasons = Vec::new();
    let mut error = None;
    for line in log.lines() {
        if line.starts_with("Stopping ") {
            reasons.clear();
        } else if line.starts_with("Stopped ") {
            error = None;
        }
        if let Some((_, status)) = line.split_once(": Main process exited, ") {
            // The errors of a process that was killed do not explain its end.
            let own = error.take().filter(|_| status.starts_with("code=exited"));
            reasons.push(own.map_or_else(|| format!("its process exited with {status}"), shorten));
        }
        error = error_text(line).or(error);
    }
    reasons
}

fn obstacle(log: &str) -> Option<String> {
    last_error(log, |error| {
        OBSTACLES.iter().any(|word| error.contains(word)) || is_of_mirror(error)
    })
}

fn pod_error(log: &str, component: &str) -> Option<String> {
    let pod = format!("{component}-");
    let mut errors = log.lines().rev().filter_map(error_text);
    let error = errors.find(|error| {
        let is_of_pod = error.contains(&pod) && error.contains("kube-system");
        is_of_pod && error.contains("Error syncing pod") && !error.contains("BackOff")
    })?;
    Some(shorten(&brief_error(&error_field(error))))
}

fn mirror_error(log: &str, component: &str) -> Option<String> {
    let pod = format!("kube-system/{component}-");
    Some(error_field(&last_error(log, |error| is_of_mirror(error) && error.contains(&pod))?))
}

/// Leaves out the errors of a kubelet that cannot reach the API, or that has restarted and finds its pod there.
fn is_of_mirror(error: &str) -> bool {
    const PASSING: [&str; 6] =
        ["already exists", "dial tcp", "connection", "EOF", "imeout", "deadline exceeded"];
    error.contains("mirror pod") && !PASSING.iter().any(|words| error.contains(words))
}

fn error_field(error: &str) -> String {
    let field = error.split_once(" err=\"").and_then(|(_, rest)| rest.split("\" pod=").next());
    field.unwrap_or(error).to_owned()
}

fn last_error(log: &str, is_related: impl Fn(&str) -> bool) -> Option<String> {
    let error = log.lines().rev().filter_map(error_text).find(|error| is_related(error))?;
    Some(shorten(error))
}

/// Returns an error of the kubelet or the runtime without its quotes, and without the calls through which it has come.
pub fn brief_error(error: &str) -> String {
    static WRAPPERS: LazyLock<Regex> = LazyLock::new(|| {
        Regex::new(r"^.*desc = |(?:failed|Failed) to [^:]*(?:sandbox [0-9a-f]{12,}|containerd task|shim task)[^:]*: |: unknown$").expect("a pattern")
    });
    let plain = error.replace(['\\', '"'], "");
    let plain = WRAPPERS.replace_all(&plain, "");

    // Each call adds the same clause for an image or a file.
    let clauses: Vec<_> = plain.split(": ").collect();
    match clauses.as_slice() {
        [first, _, .., before_last, last] if clauses.len() > 4 => {
            format!("{first}: {before_last}: {last}")
        }
        _ => plain.into_owned(),
    }
}

pub(crate) fn shorten(error: &str) -> String {
    error.replace('\\', "").chars().take(LENGTH).collect()
}

/// Returns the message of a line of klog, logrus, cobra, Go or systemd, if it is an error.
fn error_text(line: &str) -> Option<&str> {
    let is_klog = line.starts_with(['E', 'F'])
        && line.get(1..5).is_some_and(|date| date.bytes().all(|byte| byte.is_ascii_digit()));
    if is_klog {
        return line.split_once("] ").map(|(_, message)| message);
    }

    let of_logrus = line.split_once("level=error ").or_else(|| line.split_once("level=fatal "));
    let whole = (line.contains(": Failed at step") || line.starts_with("panic: ")).then_some(line);
    of_logrus.map(|(_, message)| message).or(line.strip_prefix("Error: ")).or(whole)
}

#[cfg(test)]
mod tests {
    use super::*;

    const UNRELATED: &str = "E1230 10:00:09.000001  7 watch.go:1] cannot watch kube-system/etcd-cp1: connection refused\n";

    #[test]
    fn kubelet_that_exits_is_explained_by_its_own_error() {
        let log = "E1230 10:00:00.000001  7 run.go:72] unknown flag: --no-such-flag\n\
                   kubelet.service: Main process exited, code=exited, status=1/FAILURE\n\
                   kubelet.service: Failed with result 'exit-code'.\n";

        assert_eq!(
            exit_reasons(&[UNRELATED, log, UNRELATED].concat()),
            ["unknown flag: --no-such-flag"]
        );
        assert_eq!(exit_reasons(UNRELATED), [""; 0]);
    }

    const EXIT: &str = "kubelet.service: Main process exited, code=exited, status=1/FAILURE\n";
    const STOP: &str = "Stopping kubelet.service...\nStopped kubelet.service.\n";

    #[test]
    fn exit_is_not_explained_by_an_earlier_kubelet() {
        let killed = "kubelet.service: Main process exited, code=killed, status=9/KILL\n";

        assert_eq!(exit_reasons(&["Error: old\n", EXIT, STOP].concat()), [""; 0]);
        assert_eq!(
            exit_reasons(&[UNRELATED, STOP, EXIT, UNRELATED, killed].concat()),
            [
                "its process exited with code=exited, status=1/FAILURE",
                "its process exited with code=killed, status=9/KILL"
            ]
        );
    }

    #[test]
    fn unrelated_errors_explain_nothing() {
        let of_runtime = r#"time="now" level=error msg="RunPodSandbox for web: no \"bridge\"""#;

        assert_eq!(
            obstacle(&format!("{of_runtime}\n{UNRELATED}")).as_deref(),
            Some(r#"msg="RunPodSandbox for web: no "bridge"""#)
        );
        assert_eq!((obstacle(UNRELATED), pod_error(UNRELATED, "etcd")), (None, None));
    }

    #[test]
    fn mirror_pod_is_explained_by_a_refusal_only() {
        let line = |error: &str| {
            format!(
                "E1230 k.go:1] \"Failed creating a mirror pod\" err=\"{error}\" pod=\"kube-system/etcd-cp1\"\n"
            )
        };
        let passing = [line("dial tcp: connection refused"), line("it already exists")].concat();
        let log = line("the policy denies it") + &passing;

        assert_eq!(mirror_error(&log, "etcd").as_deref(), Some("the policy denies it"));
        assert_eq!(
            (mirror_error(&log, "kube-scheduler"), mirror_error(&passing, "etcd")),
            (None, None)
        );
    }

    #[test]
    fn pod_is_explained_by_its_start_and_not_by_the_pause_after_it() {
        let log = "E1230 10:00:00.000001  7 pod.go:1] Error syncing pod kube-system/etcd-cp1: not found\n\
                   E1230 10:00:01.000001  7 pod.go:1] Error syncing pod kube-system/etcd-cp1: CrashLoopBackOff\n";

        assert!(pod_error(log, "etcd").expect("an error").ends_with("not found"));
        assert_eq!(pod_error(log, "kube-scheduler"), None);

        let log = r#"E1230 p.go:1] "Error syncing pod" err="no file" pod="kube-system/etcd-cp1""#;
        assert_eq!(pod_error(log, "etcd").as_deref(), Some("no file"));
    }

    #[test]
    fn nested_error_keeps_its_subject_and_its_cause() {
        let log = r#"E1230 p.go:1] "Error syncing pod" err="failed to \"CreatePodSandbox\" for \"etcd-cp1_kube-system(1)\" with CreatePodSandboxError: \"rpc error: code = Unknown desc = failed to get sandbox image \\\"localhost/pause:3.6\\\": failed to pull image: failed to resolve reference: failed to do request: dial tcp 127.0.0.1:80: connect: connection refused\"" pod="kube-system/etcd-cp1""#;

        let expected =
            "failed to get sandbox image localhost/pause:3.6: connect: connection refused";
        assert_eq!(pod_error(log, "etcd").as_deref(), Some(expected));
    }

    #[test]
    fn time_and_process_do_not_make_a_message_new() {
        let first = "E0103 10:00:00.1       7 run.go:72] cannot open a.yaml";

        assert!(is_same_message(first, "E0103 10:00:30.9    1234 run.go:72] cannot open a.yaml"));
        assert!(!is_same_message(first, "E0103 10:00:00.1       7 run.go:72] cannot open b.yaml"));
    }

    #[test]
    fn only_the_same_exit_twice_is_a_crash_loop() {
        let exit = |error: &str| format!("E1230 10:00:00.1 7 kubelet.go:1] {error}\n{EXIT}");
        let (policy, socket) = (exit("another policy"), exit("no socket"));

        assert_eq!(repeated(&policy.repeat(2)).as_deref(), Some("another policy"));
        assert_eq!(repeated(&policy), None);
        assert_eq!(repeated(&format!("{socket}{policy}")), None);
        assert_eq!(repeated(&format!("{policy}{policy}{STOP}")), None);
    }
}
