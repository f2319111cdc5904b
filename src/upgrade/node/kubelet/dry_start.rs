//! A start of the kubelet that ends when it has read and validated its settings.

use std::path::Path;
use std::time::Duration;

use crate::layout::KUBELET_PKI;
use crate::{exit_reason, flags};
use kup_host::module_utils::Failure;
use kup_host::module_utils::process::Process;

/// A path that cannot exist. The kubelet takes its lock right after the validation, before it connects to anything.
const NOWHERE: &str = "/dev/null/kup-play";
const TIMEOUT: Duration = Duration::from_secs(30);

/// Returns the message of a kubelet that refuses its arguments or its files. It writes nothing, except below `scratch`.
pub(crate) fn refusal(
    kubelet: Process,
    arguments: &[String],
    scratch: &Path,
) -> Result<Option<String>, Failure> {
    // Without a runtime, even a version that took its lock later could not touch a pod.
    let mut own = vec![
        format!("--lock-file={NOWHERE}"),
        format!("--container-runtime-endpoint=unix://{NOWHERE}"),
    ];
    // It creates its serving certificate before the lock.
    let directory = Path::new(flags::last_value(arguments, "cert-dir").unwrap_or(KUBELET_PKI));
    if !["kubelet.crt", "kubelet.key"].iter().any(|name| directory.join(name).exists()) {
        own.push(format!("--cert-dir={}", scratch.join("kubelet").display()));
    }
    let arguments =
        flags::without(arguments, |name| name.starts_with("log-") || name == "logtostderr");

    let output = kubelet.args(arguments).args(own).timeout(TIMEOUT).run()?;
    if output.timed_out {
        return Err(Failure::new("the kubelet has not read its settings in time"));
    }
    let messages = format!("{}\n{}", output.stdout, output.stderr);
    Ok((!messages.contains(NOWHERE)).then(|| exit_reason::find(&messages)))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn kubelet_accepts_its_settings_if_it_gets_to_its_lock() {
        let run = |script: &str| {
            refusal(Process::shell(script).arg("kubelet"), &[], Path::new("/scratch"))
                .expect("a run")
        };

        assert_eq!(run("echo Error: unable to acquire file lock on $1 >&2; exit 1"), None);
        let unknown = run("echo Error: unknown flag: --max-pod >&2; exit 1");
        assert_eq!(unknown.as_deref(), Some("unknown flag: --max-pod"));
    }
}
