//! Common part of `apply` and `node`: checks the versions and runs the upgrade.

use std::collections::BTreeMap;

use serde_json::json;

use super::results::{Checks, DryRun, Held, Manifests, Printed};
use super::state::{self, ControlPlane};
use super::{Finished, Kubeadm, Safeguard, dry_run, failure, progress, repetition};
use crate::kubectl::Kubectl;
use crate::layout::Root;
use crate::static_pod::{outage, revival};
use crate::{changes, kubelet, search_path};
use kup_host::module_utils::preflight;
use kup_host::module_utils::process::{Output, Process};
use kup_host::module_utils::{Context, Diff, Failure, Milestone, Outcome, hinted, programs};
use kup_host::version::Version;

impl Kubeadm {
    /// Runs an upgrade. Its changes are determined from the files that it writes.
    pub(crate) fn upgrade(
        &self,
        context: &Context,
        mut words: Vec<String>,
        what: &str,
        program: Version,
        target: Version,
    ) -> Result<Outcome, Failure> {
        if program < target {
            let msg = format!("cannot upgrade to v{target}: kubeadm is v{program}");
            if context.check {
                // When a whole playbook runs in check mode, the package is not installed yet.
                let msg = format!("{msg}; it would be upgraded first");
                let (outcome, before) = (Outcome::changed(true).with("msg", msg), state::files());
                return Ok(with_diffs(
                    outcome,
                    &before,
                    &state::with_images(&before, target),
                    context,
                ));
            }
            return Err(Failure::new(format!("{msg}{}", explain_old_program(context, target))));
        }
        let before = state::files();
        if context.check {
            words.push("--dry-run".to_owned());
            let output =
                self.run_upgrade(context, &words, what, |words| self.process(context, words))?;
            let after = dry_run::files(&output.stdout);
            let outcome = Outcome::changed(true)
                .with_output(&DryRun { would_write: after.keys().collect() })
                .with_output(&Checks::from(&output));
            return Ok(with_diffs(outcome, &before, &after, context));
        }
        self.prepare_etcd(context, target)?;
        // If interrupted, it could leave manifests out of place.
        let process = |words: &[String]| self.process(context, words).uninterrupted();
        let mut safeguard = Safeguard::new(context, self, target)?;
        let mut skipped = safeguard.skipped_phases();
        skipped.extend(self.deferred_phase(target));
        if state::is_control_plane() && !skipped.is_empty() {
            words.push(format!("--skip-phases={}", skipped.join(",")));
        }
        let mut outage = None;
        let upgraded = changes::files::record(target, || {
            kubelet::runtime::store_for(program)?;
            let kubectl = Kubectl::new(context, &self.kubeconfig);
            let output = revival::after_failure(&context.progress, &kubectl, || {
                safeguard.run(|| {
                    let ((output, measured), causes) =
                        progress::follow(Root::HOST, &context.progress, &kubectl, || {
                            outage::follow(self.shorten_outages.0, || {
                                self.run_upgrade(context, &words, what, process)
                            })
                        });
                    outage = measured;
                    output.map_err(|error| failure::with_cause(error, &causes))
                })
            })?;
            Ok((output, safeguard.finish()?))
        });
        let (output, Finished { changed: has_changed_addons, holds_coredns, holds_proxy }) =
            upgraded.map_err(|failure: Failure| failure.with_milestones(outage.clone()))?;
        let after = state::files();
        let begun = (before != after).then_some(Milestone::Begun);
        let mut outcome = Outcome::changed(before != after || has_changed_addons)
            .with_output(&Held { holds_coredns, holds_proxy })
            .with_milestones(begun.into_iter().chain(outage));
        if let Some(warning) = safeguard.warning {
            outcome = outcome.with("warnings", vec![warning]);
        }
        if state::is_control_plane() {
            let now = ControlPlane::read()?;
            if !now.all_run(target) {
                return Err(Failure::new(format!(
                    "kubeadm {what} succeeded, but the manifests have other versions: {}",
                    json!(now.versions())
                ))
                .with("stdout", output.stdout));
            }
            outcome = outcome.with_output(&Manifests { versions: now.versions() });
        }
        let outcome = outcome
            .with_output(&Checks::from(&output))
            .with_output(&Printed { stdout: &output.stdout });
        Ok(with_diffs(outcome, &before, &after, context))
    }

    /// Runs kubeadm. From 1.35 on, it refuses hosts with cgroup v1 even if the kubelet is configured to
    /// accept them, until its check is ignored too.
    fn run_upgrade(
        &self,
        context: &Context,
        words: &[String],
        what: &str,
        process: impl Fn(&[String]) -> Process,
    ) -> Result<Output, Failure> {
        let kubeadm = || {
            let output = self.run_checked(context, &process(words))?;
            let is_refused = preflight::only_cgroup_v1(&preflight::findings(&output.stderr));
            if output.success() || !is_refused || kubelet::Settings::running().fail_cgroup_v1() {
                return Ok(output);
            }
            let ignored = format!("--ignore-preflight-errors={}", preflight::SYSTEM);
            process(&[words, &[ignored]].concat()).run()
        };

        let kubectl = Kubectl::new(context, &self.kubeconfig);
        self.judge(repetition::run(&kubectl, &context.progress, kubeadm)?, what)
    }
}

/// Returns the end of the message about a kubeadm that is older than the target: its path, and the remedy.
fn explain_old_program(context: &Context, target: Version) -> String {
    let mut all = search_path::copies(context, "kubeadm").into_iter();
    let Some(first) = all.next() else { return String::new() };
    let first = first.display();

    match all.find(|other| programs::version(context, "kubeadm", other) >= Some(target)) {
        Some(new) => {
            format!(" ({first})\nhint: remove {first}, which hides the new {}", new.display())
        }
        None => format!(" ({first})\nhint: install the kubeadm package of v{target} first"),
    }
}

fn with_diffs(
    mut outcome: Outcome,
    before: &BTreeMap<String, String>,
    after: &BTreeMap<String, String>,
    context: &Context,
) -> Outcome {
    if !context.diff {
        return outcome;
    }
    for (path, new) in after {
        let old = before.get(path).cloned().unwrap_or_default();
        if old != *new {
            outcome = outcome.with_diff(Diff::of(path.clone(), old, new.clone()));
        }
    }
    outcome
}

/// Rejects downgrades of the minor version, which would damage etcd's data even if kubeadm allowed
/// them, and upgrades by more than one minor version, which violate the version skew policy. A
/// downgrade to an older patch version can be forced.
pub(super) fn check_version_step(
    now: &ControlPlane,
    target: Version,
    force: bool,
) -> Result<(), Failure> {
    for (component, version) in now.parsed() {
        let next = Version { minor: version.minor + 1, patch: 0, ..version };
        if (target.major, target.minor) < (version.major, version.minor) {
            return Err(hinted!(
                "cannot upgrade {component} from v{version} to v{target}: kubeadm does not \
                 support downgrades";
                hint: "run rollback.yml to restore the saved state"
            ));
        }
        if target < version && !force {
            return Err(hinted!(
                "cannot upgrade {component} from v{version} to v{target}, which is older";
                hint: "set force to install an older patch version"
            ));
        }
        if (target.major, target.minor) > (next.major, next.minor) {
            return Err(Failure::new(format!(
                "cannot upgrade {component} from v{version} to v{target}: upgrade to v{}.{} first",
                next.major, next.minor
            )));
        }
    }
    Ok(())
}

/// Rejects a target older than the kubelet, since a kubelet must not be newer than the control
/// plane.
pub(super) fn check_kubelet_version(
    kubelet: Option<Version>,
    target: Version,
) -> Result<(), Failure> {
    match kubelet {
        Some(kubelet) if (kubelet.major, kubelet.minor) > (target.major, target.minor) => {
            Err(Failure::new(format!(
                "cannot upgrade to v{target}: the kubelet is v{kubelet}, and kubeadm does not \
                 support downgrades"
            )))
        }
        _ => Ok(()),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn refused(now: &str, target: &str, force: bool) -> String {
        let now = ControlPlane::from_tags([("kube-apiserver", now)]);
        let target = Version::parse(target).expect("version");
        check_version_step(&now, target, force).err().map(String::from).unwrap_or_default()
    }

    #[test]
    fn upgrade_by_one_minor_or_patch_is_accepted() {
        assert_eq!(refused("v1.20.2", "1.21.2", false), "");
        assert_eq!(refused("v1.20.2", "1.20.15", false), "");
        assert_eq!(refused("v1.21.2", "1.21.2", false), "");
    }

    #[test]
    fn upgrade_by_two_minors_names_the_next_one() {
        let msg = refused("v1.20.2", "1.22.1", true);
        assert!(msg.contains("to v1.22.1: upgrade to v1.21 first"), "{msg}");
    }

    #[test]
    fn downgrade_of_a_patch_requires_force() {
        assert!(refused("v1.21.2", "1.20.2", true).contains("does not support downgrades"));
        assert!(refused("v1.21.2", "1.21.1", false).contains("force"));
        assert_eq!(refused("v1.21.2", "1.21.1", true), "");
    }
}
