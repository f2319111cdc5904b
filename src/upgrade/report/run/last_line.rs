//! The last line of an unfinished run: the state of the cluster, and what the run has changed.

use std::collections::BTreeSet;

use indexmap::IndexSet;

use super::{Kind, RunProgress, RunReport, Task};
use crate::events::Status;
use crate::journal::State;
use crate::upgrade::lists::few;
use kup_host::module_utils::{ClusterEffect, Milestone, Part, Topic};

/// Number of tasks that the line names.
const TASKS: usize = 3;

/// The changes of a run that leave the versions as they are.
#[derive(Debug, Default)]
pub(super) struct Changes {
    /// Hosts with the package repository of another version.
    pub repositories: BTreeSet<String>,
    /// Hosts with other packages.
    packages: BTreeSet<String>,
    /// Whether manual edits were written to kubeadm's configuration or to patches.
    has_edits: bool,
    /// Whether kubeadm or a restart has begun, so that a component can have another version.
    pub may_have_components: bool,
}

impl Changes {
    /// Takes a milestone of a task on a host.
    pub(super) fn add(&mut self, host: &str, milestone: &Milestone, is_changed: bool) {
        match milestone {
            Milestone::Repository => self.repositories.extend([host.to_owned()]),
            Milestone::Package { from, to, .. } if from != to => {
                self.packages.extend([host.to_owned()]);
            }
            Milestone::Evidence { topic: Topic::Edits, .. } => self.has_edits |= is_changed,
            _ => {}
        }
    }
}

impl Task {
    fn has_changed_cluster(&self) -> bool {
        let module = crate::upgrade::MODULES.find(&self.module);
        self.status == Status::Changed
            && module.is_some_and(|module| module.declaration.cluster != ClusterEffect::None)
    }
}

impl RunReport {
    /// Describes the state in which an unfinished run has left the cluster.
    pub(crate) fn state(&self) -> Option<String> {
        let note = if self.is_rehearsal() { " (rehearsal)" } else { "" };
        self.cluster_state().map(|state| state + note)
    }

    /// Returns whether an upgrade or a rollback has ended before it changed a node.
    pub(super) fn has_only_prepared(&self) -> bool {
        let is_untouched = !self.facts.has_begun && self.nodes.is_empty();
        match self.kind {
            Kind::Upgrade => is_untouched,
            Kind::Rollback if is_untouched && !self.facts.changes.may_have_components => {
                // The check of the downloads needs the saved package sources for a moment.
                let lacks_downloads = self.failures().any(|task| task.part == Part::Packages);
                let mut changes = self.tasks.iter().filter(|task| task.has_changed_cluster());
                changes.all(|task| lacks_downloads && task.part == Part::Backup)
            }
            Kind::Rollback | Kind::Other => false,
        }
    }

    fn cluster_state(&self) -> Option<String> {
        if self.facts.outdated.is_some() {
            return Some("Not resumed: the cluster is not as this run has left it".to_owned());
        }
        if self.facts.leaves_node && self.invocation.is_of_operator {
            return Some("The run continues in a pod on another node".to_owned());
        }
        if let Some(host) = self.api_down.as_ref().filter(|_| self.result != State::Finished) {
            return Some(format!(
                "The API server on {host} is down: read 'journalctl -u kubelet' there, or roll back, which needs no API"
            ));
        }

        Some(match self.progress? {
            RunProgress::Complete => return None,
            _ if self.damage.is_some() => {
                "The state is not known: the journal is damaged".to_owned()
            }
            RunProgress::NothingChanged => match self.result {
                State::Failed => "Nothing was changed: start again when the problem is solved",
                _ => "Nothing was changed",
            }
            .to_owned(),
            RunProgress::Prepared => self.preparation(),
            RunProgress::Restored => "The previous version is restored".to_owned(),
            RunProgress::HalfDone if self.may_run_cron_jobs_twice() => {
                "Not complete: the traffic is back in the old cluster, but CronJobs can run in both"
                    .to_owned()
            }
            RunProgress::HalfDone if self.has_switched_back() => {
                "The traffic is back in the old cluster; the new one keeps its copies".to_owned()
            }
            RunProgress::HalfDone if self.has_taken_back() && !self.has_reconfigured_others() => {
                "Stopped: all nodes have the previous settings".to_owned()
            }
            RunProgress::HalfDone if self.has_taken_back() => {
                "Stopped: earlier nodes have the new settings, all others the previous ones"
                    .to_owned()
            }
            RunProgress::HalfDone if self.kind == Kind::Other => {
                format!("Not complete: {}", self.changed())
            }
            RunProgress::HalfDone => self.state_of_versions(),
        })
    }

    fn preparation(&self) -> String {
        let verb = if self.kind == Kind::Rollback { "rolled back" } else { "upgraded" };
        let mut parts = vec!["backups", "downloads"];
        parts.extend(
            (!self.facts.changes.repositories.is_empty()).then_some("the new package repository"),
        );
        parts.extend(
            self.facts.changes.has_edits.then_some("your edits in kubeadm's configuration"),
        );
        format!("Nothing was {verb}: there are only {}", enumeration(&parts))
    }

    /// Describes an upgrade or a rollback by the versions at its last look, or without one, by its tasks.
    fn state_of_versions(&self) -> String {
        let result = self.outcome.as_ref();
        let (reached, wanted) =
            (result.and_then(|result| result.reached), result.and_then(|result| result.wanted));
        let to = self.to.as_deref().unwrap_or_default();
        let is_done = |node: &&super::Node| {
            node.to.as_deref() == Some(to)
                && !node.is_still_cordoned
                && !self.has_departed(&node.name)
                && result.is_none_or(|result| !result.left.contains(&node.name))
        };
        let (done, planned) = (self.nodes.iter().filter(is_done).count(), self.facts.planned.len());
        let finished =
            format!("Not complete: all planned nodes run {to}, but a later step did not finish");

        match reached {
            Some(all) if all.oldest == all.newest && Some(all.newest) == wanted => finished,
            Some(all) if all.oldest == all.newest => {
                format!("Not complete: all nodes run {}; {}", all.newest, self.changed())
            }
            None if !self.facts.changes.may_have_components => {
                format!("Not complete: no component has changed its version; {}", self.changed())
            }
            _ if self.is_upgrade() && planned > 0 && done >= planned => finished,
            Some(all) if self.is_upgrade() && done == 0 && Some(all.control_plane) == wanted => {
                format!("Mixed versions: the control plane runs {to}, but not all kubelets do")
            }
            _ if self.is_upgrade() && planned > 0 => {
                format!("Mixed versions: {done} of {planned} nodes run {to}")
            }
            Some(all) => format!(
                "Mixed versions: the cluster runs versions from {} to {}",
                all.oldest, all.newest
            ),
            None => format!(
                "Not complete: the versions of the components are not known; {}",
                self.changed()
            ),
        }
    }

    /// Lists the changes in a sentence. A run without the usual ones names its last tasks that have changed something.
    fn changed(&self) -> String {
        let Changes { repositories, packages, has_edits, .. } = &self.facts.changes;
        let on_hosts = |what: &str, hosts: &BTreeSet<String>| {
            (!hosts.is_empty()).then(|| format!("{what} on {}", few(hosts)))
        };
        let cordoned = self.nodes.iter().filter(|node| !node.cordoned.is_empty());
        let cordoned: Vec<_> = cordoned.map(|node| &node.name).collect();

        let parts = [
            on_hosts("switched the package repository", repositories),
            has_edits.then(|| "written your edits to kubeadm's configuration".to_owned()),
            on_hosts("installed packages", packages),
            (!cordoned.is_empty()).then(|| format!("taken {} out of service", few(&cordoned))),
        ];
        let parts: Vec<_> = parts.into_iter().flatten().collect();
        if !parts.is_empty() {
            return format!("the run has {}", enumeration(&parts));
        }

        let changed = self.tasks.iter().rev().filter(|task| task.status == Status::Changed);
        let names: IndexSet<_> = changed.map(|task| format!("'{}'", task.name)).collect();
        let names: Vec<_> = names.into_iter().take(TASKS).rev().collect();
        match names.is_empty() {
            true => "the task that did not finish can have made changes".to_owned(),
            false => format!("the run's last changes were {}", enumeration(&names)),
        }
    }
}

/// Joins the parts of a sentence with commas and "and".
fn enumeration<S: AsRef<str>>(parts: &[S]) -> String {
    let parts: Vec<_> = parts.iter().map(AsRef::as_ref).collect();
    match parts.split_last() {
        Some((last, others)) if !others.is_empty() => format!("{} and {last}", others.join(", ")),
        _ => parts.concat(),
    }
}
