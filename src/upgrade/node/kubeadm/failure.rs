//! Explains why kubeadm failed: names the preflight check or the static pod.

use serde_json::json;

use super::progress::Causes;
use crate::partial;
use kup_host::module_utils::Failure;
use kup_host::module_utils::preflight;
use kup_host::module_utils::process::Output;

/// Number of lines of kubeadm's output in a message.
const LINES: usize = 15;

partial::structs! {
    /// The keys of a failure of `explain` that tell which static pod is concerned.
    struct Explained {
        pod: Option<String>,
        stderr: String,
    }
}

/// Builds the failure of a kubeadm command. Its exit codes: 1 for any error, 2 for preflight
/// checks, 3 for invalid arguments.
pub(super) fn explain(what: &str, output: &Output, timeout: i64) -> Failure {
    let findings = preflight::findings(&output.stderr);
    let errors: Vec<_> = findings
        .iter()
        .filter(|finding| finding.is_error())
        .map(|error| format!("{}: {}", error.id, error.message))
        .collect();
    let mut msg = format!("kubeadm {what} failed");
    if output.timed_out {
        msg += &format!(" after {timeout} seconds");
    }
    let pod = find_pod(output);
    if let Some(pod) = &pod {
        msg += &format!(": the static pod {pod} did not come up");
    } else if errors.is_empty() {
        msg += &format!(": {}", error(output));
    } else {
        msg += &format!(
            " its preflight checks: {}\n\
             hint: fix the errors, or list the checks to ignore in the setting kubeadm_ignore_preflight_errors",
            errors.join("; ")
        );
    }
    let mut failure = Failure::new(msg)
        .with("rc", output.rc)
        .with("preflight", json!(findings))
        .with("stdout", output.stdout.clone())
        .with("stderr", output.stderr.clone());
    // The manifest may have been written before the error. kubeadm reports "Moved", newer versions
    // "Moving".
    failure.changed = output.stdout.contains(" new manifest to \"");
    if let Some(pod) = pod {
        failure = failure.with("pod", pod).with("log", json!([]));
    }
    failure
}

/// Adds the broken link of the static pod that has not come up, or else of the last one that kubeadm has waited for.
pub(super) fn with_cause(mut failure: Failure, causes: &Causes) -> Failure {
    let Explained { pod, stderr } = partial::from_json(&failure.result.clone().into());
    let Some(pod) = pod.as_deref() else {
        for (pod, cause) in causes {
            failure.msg += &format!("\nwhile kubeadm waited for the new {pod}: {}", cause.line);
        }
        return failure;
    };
    let Some(cause) = causes.get(pod) else {
        let lines = preflight::error_lines(&stderr);
        failure.msg += &lines.first().map(|line| format!(": {line}")).unwrap_or_default();
        return failure;
    };

    failure.msg += &format!(": {}\nhint: fix that, and resume the run", cause.line);
    if cause.log.len() > 1 {
        failure.msg += "; -v shows the last lines of its log";
    }
    failure.with("log", cause.log.clone())
}

/// Returns kubeadm's error, or else the step at which its output ends.
fn error(output: &Output) -> String {
    let lines = preflight::error_lines(&output.stderr);
    match output.stdout.lines().rfind(|line| !line.trim().is_empty()) {
        Some(last) if lines.is_empty() => {
            format!("it has printed no error; its last line is: {last}")
        }
        _ => lines[..lines.len().min(LINES)].join("\n"),
    }
}

/// Returns the static pod for which kubeadm timed out, from its messages.
fn find_pod(output: &Output) -> Option<String> {
    const SIGNS: [&str; 4] = [
        "timed out waiting",
        "did not change after",
        "couldn't upgrade control plane",
        "fatal error when trying to upgrade the etcd cluster",
    ];
    // The upgrade failed before kubeadm waited for the pod.
    if output.stderr.contains("failed to renew certificate") {
        return None;
    }
    if !output.timed_out && !SIGNS.iter().any(|text| output.stderr.contains(text)) {
        return None;
    }
    let last = output.stdout.lines().rev().find(|line| line.starts_with("[upgrade/staticpods]"))?;
    // The last pod was upgraded successfully, or did not need to be.
    if last.contains("upgraded successfully") || last.contains("are equal") {
        return None;
    }
    let component = |line: &str| {
        let rest = line.split_once("Preparing for \"")?.1;
        rest.split_once('"').map(|(name, _)| name.to_owned())
    };
    output.stdout.lines().rev().find_map(component)
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::static_pod::logs::Cause;

    fn output(stdout: &str, stderr: &str) -> Output {
        Output { rc: 1, stdout: stdout.to_owned(), stderr: stderr.to_owned(), timed_out: false }
    }

    #[test]
    fn timeout_names_the_last_prepared_pod() {
        let stdout = "[upgrade/staticpods] Preparing for \"etcd\" upgrade\n\
                      [upgrade/staticpods] Component \"etcd\" upgraded successfully!\n\
                      [upgrade/staticpods] Preparing for \"kube-apiserver\" upgrade\n\
                      [upgrade/staticpods] Moved new manifest to \"/etc/kubernetes/x.yaml\"\n\
                      [upgrade/staticpods] Waiting for the kubelet to restart the component\n";
        let stderr = "[upgrade/apply] FATAL: couldn't upgrade control plane. kubeadm has tried to \
                      recover everything into the earlier state. Errors faced: [timed out waiting \
                      for the condition]";
        let failure = explain("upgrade apply", &output(stdout, stderr), 9);
        assert!(failure.msg.contains("the static pod kube-apiserver did not come up"));
        assert_eq!((&failure.result["pod"], failure.changed), (&json!("kube-apiserver"), true));
    }

    #[test]
    fn certificate_error_names_no_pod() {
        let stdout = "[upgrade/staticpods] Preparing for \"kube-apiserver\" upgrade\n\
                      [upgrade/staticpods] Renewing apiserver certificate\n";
        let stderr = "[upgrade/apply] FATAL: couldn't upgrade control plane. kubeadm has tried to \
                      recover everything into the earlier state. Errors faced: [failed to renew \
                      certificates for component \"kube-apiserver\": failed to renew certificate \
                      apiserver-kubelet-client: unable to sign certificate: must specify at least \
                      one ExtKeyUsage]";
        let failure = explain("upgrade apply", &output(stdout, stderr), 9);
        assert!(failure.msg.contains("failed to renew certificate apiserver-kubelet-client"));
        assert!(!failure.result.contains_key("pod"));
    }

    #[test]
    fn pod_is_found_in_the_output_of_1_36() {
        let whole = include_str!("../../../../tests/data/kubeadm/1.36.5-apply.txt");
        let scheduler =
            whole.find("[apiclient] Found 1 Pods for label selector component=kube-sch");
        let stdout = &whole[..scheduler.expect("scheduler")];
        // Quoted from kubernetes/kubeadm#2927.
        let stderr = "error: error execution phase control-plane: couldn't upgrade control plane. \
                      kubeadm has tried to recover everything into the earlier state. Errors faced: \
                      static Pod hash for component kube-scheduler on Node master did not change \
                      after 5m0s: timed out waiting for the condition";
        let failure = explain("upgrade apply", &output(stdout, stderr), 9);
        assert_eq!((&failure.result["pod"], failure.changed), (&json!("kube-scheduler"), true));
        assert!(!explain("upgrade apply", &output("", stderr), 9).changed);
    }

    #[test]
    fn preflight_error_is_reported_with_its_name() {
        let stderr =
            include_str!("../../../../tests/data/kubeadm/1.21.2-apply-preflight.stderr.txt");
        let failure = explain("upgrade apply", &output("", stderr), 9);
        assert!(failure.msg.contains("CoreDNSMigration: CoreDNS will not be upgraded"));
        assert_eq!(failure.result["preflight"][0]["id"], "CoreDNSUnsupportedPlugins");
        assert!(!failure.result.contains_key("pod"));
    }

    #[test]
    fn message_begins_with_the_error_and_not_with_a_warning() {
        let noise = "W0103 10:00:00.1 7 version.go:1] cannot fetch a version\n\
                     \t[WARNING SystemVerification]: cgroups v1 support is in maintenance mode:\nplease migrate\n\
                     {\"level\":\"warn\",\"msg\":\"retrying\"}\n";
        for error in ["error execution phase a: no", "error: no", "[upgrade/apply] FATAL: no"] {
            let failure = explain("upgrade node", &output("", &format!("{noise}{error}\n")), 9);
            assert_eq!(failure.msg, format!("kubeadm upgrade node failed: {error}"));
        }

        let silent = output("[upgrade] first\n[upgrade] last\n", "\t[WARNING Swap]: on\n");
        assert!(explain("upgrade node", &silent, 9).msg.ends_with("last line is: [upgrade] last"));
    }

    #[test]
    fn failure_has_the_broken_link_or_else_kubeadms_error() {
        let stdout = "[upgrade/staticpods] Preparing for \"etcd\" upgrade";
        let failure = |stderr| explain("upgrade apply", &output(stdout, stderr), 9);
        let causes = Causes::from([("etcd", Cause::new("no mirror pod".to_owned()))]);

        let timeout = "error: timed out waiting";
        let known = with_cause(failure(timeout), &causes).msg;
        assert!(known.ends_with("come up: no mirror pod\nhint: fix that, and resume the run"));
        assert!(with_cause(failure(timeout), &Causes::new()).msg.ends_with(timeout));
        let other = with_cause(failure("error: no client"), &causes).msg;
        assert!(other.ends_with("no client\nwhile kubeadm waited for the new etcd: no mirror pod"));
    }

    #[test]
    fn other_error_has_kubeadms_message() {
        let stderr = include_str!("../../../../tests/data/kubeadm/1.20.2-apply-newer.stderr.txt");
        let failure = explain("upgrade apply", &output("", stderr), 9);
        assert!(failure.msg.contains("higher than the kubeadm minor release (21 > 20)"));
        assert!(!failure.msg.contains("stack trace"));
    }
}
