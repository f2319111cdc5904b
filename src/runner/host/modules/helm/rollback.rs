//! `helm_rollback`: restores an earlier revision of a release.

use schemars::JsonSchema;
use serde::Deserialize;
use serde_json::Value as Json;

use super::client::{Client, INSTALLED};
use crate::module_utils::args::{Flag, HostPath, Number, Text};
use crate::module_utils::k8s::Library;
use crate::module_utils::{
    ClusterEffect, Context, Declaration, Failure, Group, Locking, Module, Outcome, Repeat,
};

/// Restores an earlier revision of a release, which becomes a new revision. `helm_info` lists the revisions.
#[derive(Debug, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub(in crate::modules) struct HelmRollback {
    /// Name of the release.
    #[serde(alias = "name")]
    release_name: Text,
    /// Namespace of the release.
    #[serde(alias = "namespace")]
    release_namespace: Text,
    /// Revision to restore. Default: 0, the last one before the current one that was deployed.
    #[serde(default)]
    revision: Number,
    /// Wait until everything is ready. Default: true.
    #[serde(default = "Flag::yes")]
    wait: Flag,
    /// Maximum time to wait, such as `5m0s`. Default: five minutes.
    timeout: Option<Text>,
    /// Do not run hooks. Default: false.
    #[serde(default)]
    disable_hook: Flag,
    /// Path of the program `helm` on the host. Default: it is searched in PATH.
    binary_path: Option<HostPath>,
}

impl Module for HelmRollback {
    const DECLARATION: Declaration =
        Declaration::new("helm_rollback", Repeat::Unsafe, Locking::None, ClusterEffect::Changes)
            .with_groups(&[Group::Helm])
            .connecting_with(Library::Helm);

    fn run(self, context: &Context) -> Result<Outcome, Failure> {
        let name = &self.release_name.0;
        let client = Client::new(self.binary_path.as_ref(), &self.release_namespace.0, context)?;
        let history = client.read(&["history", "--output=json", name])?;
        let revisions: Vec<_> = history.as_array().into_iter().flatten().collect();
        let current = revisions.last().map(|revision| number(revision)).unwrap_or_default();
        let wanted = match self.revision.0 {
            0 => last_deployed(&revisions).ok_or_else(|| {
                Failure::new(format!(
                    "cannot roll back release {name}: it has no earlier revision that was deployed"
                ))
            })?,
            number => number,
        };
        if !revisions.iter().any(|revision| number(revision) == wanted) {
            let known: Vec<_> = revisions.iter().map(|one| number(one).to_string()).collect();
            return Err(Failure::new(format!(
                "cannot find revision {wanted} of release {name}: it has {}",
                known.join(", ")
            )));
        }
        let outcome = Outcome::changed(true).with("previous_revision", current);
        if context.check {
            return Ok(outcome);
        }
        let mut words = vec!["rollback".to_owned(), name.clone(), wanted.to_string()];
        words.extend(self.wait.0.then(|| "--wait".to_owned()));
        words.extend(self.disable_hook.0.then(|| "--no-hooks".to_owned()));
        words.extend(self.timeout.iter().map(|time| format!("--timeout={}", time.0)));
        let done = client.run(&words)?;
        Ok(outcome
            .with("restored_revision", wanted)
            .with("command", done.command)
            .with("stdout", done.output.stdout)
            .with("stderr", done.output.stderr)
            .with("status", client.release(name, INSTALLED)?.unwrap_or_default()))
    }
}

fn number(revision: &Json) -> i64 {
    revision["revision"].as_i64().unwrap_or_default()
}

/// Returns the newest revision before the last one that was deployed: not one that failed or that was
/// interrupted.
fn last_deployed(revisions: &[&Json]) -> Option<i64> {
    let (_, earlier) = revisions.split_last()?;
    let was_deployed =
        |revision: &&&Json| matches!(revision["status"].as_str(), Some("deployed" | "superseded"));
    earlier.iter().rfind(was_deployed).map(|revision| number(revision))
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn rollback_skips_revisions_that_were_not_deployed() {
        let last = |states: &[&str]| {
            let revisions = (1..).zip(states);
            let revisions: Vec<_> = revisions
                .map(|(number, status)| json!({"revision": number, "status": status}))
                .collect();
            last_deployed(&revisions.iter().collect::<Vec<_>>())
        };
        assert_eq!(last(&["superseded", "failed", "deployed"]), Some(1));
        assert_eq!(last(&["superseded", "superseded", "deployed"]), Some(2));
        // After a failed upgrade, the previous revision remains deployed.
        assert_eq!(last(&["superseded", "deployed", "failed"]), Some(2));
        assert_eq!(last(&["superseded", "pending-upgrade", "uninstalled"]), Some(1));
        assert_eq!(last(&["failed", "deployed"]), None);
        assert_eq!(last(&["deployed"]), None);
    }
}
