//! `k8s_exec`: commands in containers.

use schemars::JsonSchema;
use serde::Deserialize;

use crate::module_utils::args::Text;
use crate::module_utils::k8s::Library;
use crate::module_utils::k8s::kubectl;
use crate::module_utils::{
    ClusterEffect, Context, Declaration, Failure, Group, Locking, Module, Outcome, Repeat,
    commands, shell_words,
};

/// Start of the line that kubectl prints if the command fails.
const EXIT: &str = "command terminated with exit code ";

/// Runs a command in a container. Needs `kubectl` on the host. Runs nothing with `--check`.
#[derive(Debug, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub(super) struct K8sExec {
    /// Namespace of the pod.
    namespace: Text,
    /// Name of the pod.
    pod: Text,
    /// Container. Default: the first one.
    container: Option<Text>,
    /// Command with its arguments. No shell interprets it.
    command: Text,
}

impl Module for K8sExec {
    const DECLARATION: Declaration =
        Declaration::new("k8s_exec", Repeat::Unsafe, Locking::None, ClusterEffect::Changes)
            .with_groups(&[Group::K8s])
            .connecting_with(Library::Python);

    fn run(self, context: &Context) -> Result<Outcome, Failure> {
        let command = shell_words::split(&self.command.0).map_err(Failure::new)?;
        if command.is_empty() || self.pod.0.is_empty() || self.namespace.0.is_empty() {
            return Err(Failure::new("namespace, pod and command must not be empty"));
        }
        if context.check {
            return Ok(Outcome::changed(true)
                .with("skipped", true)
                .with("msg", "Command would have run if not in check mode"));
        }
        let mut words = vec!["exec".to_owned()];
        words.extend(kubectl::options(context, &self.namespace.0)?);
        words.extend(self.container.iter().map(|name| format!("--container={}", name.0)));
        words.extend([self.pod.0.clone(), "--".to_owned()]);
        words.extend(command);
        let output = commands::run(context, "kubectl", words)?;
        let (stderr, has_run) = match output.stderr.rfind(EXIT) {
            Some(start) => (output.stderr.get(..start).unwrap_or_default(), true),
            None => (&*output.stderr, output.success()),
        };
        if !has_run {
            let (pod, reason) = (&self.pod.0, stderr.trim());
            let msg = format!("Failed to execute on pod {pod} due to : {reason}");
            return Err(Failure::new(msg).with_output(&output));
        }
        let rc = output.rc;
        if rc != 0 {
            return Err(Failure { changed: true, ..Failure::new("non-zero return code") }
                .with("rc", rc)
                .with("return_code", rc)
                .with("stdout", output.stdout)
                .with("stderr", stderr));
        }
        Ok(Outcome::changed(true)
            .with("rc", rc)
            .with("return_code", rc)
            .with("stdout", output.stdout)
            .with("stderr", stderr))
    }
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;
    use crate::module_utils::Reply;
    use crate::module_utils::testing::FakeHost;

    fn run(script: &str, check: bool) -> (Reply, Vec<String>) {
        let mut host = FakeHost::new().program("kubectl", script);
        host.context.check = check;
        let arguments = json!({
            "namespace": "shop", "pod": "web-0", "container": "web", "command": "sh -c 'echo a; exit 3'",
            "kubeconfig": "/k.conf",
        });
        ((crate::modules::spec::<K8sExec>().run)(arguments, &host.context), host.log())
    }

    #[test]
    fn command_runs_in_container_unless_checked() {
        let (reply, log) = run("echo a", false);
        assert_eq!(reply.expect("run").result["stdout"], "a\n");
        let expected = "kubectl exec --namespace=shop --kubeconfig=/k.conf --container=web web-0 -- sh -c echo a; exit 3";
        assert_eq!(log, [expected]);
        let (reply, log) = run("echo a", true);
        assert!(reply.expect("run").changed && log.is_empty());
    }

    #[test]
    fn failure_tells_whether_the_command_has_run() {
        let (reply, _) =
            run("echo no >&2; echo 'command terminated with exit code 3' >&2; exit 3", false);
        let failure = reply.expect_err("must fail");
        assert_eq!((&failure.result["rc"], &failure.result["stderr"]), (&json!(3), &json!("no\n")));
        let (reply, _) = run("echo 'pods \"web-0\" not found' >&2; exit 1", false);
        assert!(reply.expect_err("must fail").msg.ends_with("due to : pods \"web-0\" not found"));
    }
}
