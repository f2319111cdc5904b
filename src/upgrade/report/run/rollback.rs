//! Rollback of a run: the version that it would restore, as far as the run has proved that, or has restored.

use std::collections::{BTreeMap, BTreeSet, HashMap};

use serde_json::{Map, Value as Json};

use kup_host::module_utils::Milestone;
use kup_host::version::Version;

/// Packages that have the version of the cluster.
const PACKAGES: [&str; 2] = ["kubeadm", "kubelet"];
/// Variable that rollback.yml sets when it is complete.
const RESTORED: &str = "restored_version";

/// Saved states and versions in the results of a run.
#[derive(Default)]
pub(super) struct Rollback {
    /// Saved states of the hosts, by version.
    saved: BTreeMap<Version, Saved>,
    /// Version of the latest saved state of each host.
    by_host: HashMap<String, Version>,
    /// Versions whose package repositories the upgrade has replaced.
    left: BTreeSet<Version>,
    /// The newest version in the cluster.
    reached: Option<Version>,
    /// Packages that a rollback could not install, from the last precheck; `None` before it.
    missing: Option<Vec<String>>,
    /// Version that this run has restored.
    pub restored: Option<String>,
}

#[derive(Clone, Default)]
struct Saved {
    at: String,
    missing: Option<Vec<String>>,
}

impl Rollback {
    /// Takes what a milestone says about saved states and versions.
    pub(super) fn milestone(&mut self, host: &str, milestone: &Milestone) {
        match milestone {
            Milestone::Target { current, .. } => {
                self.reach(current.as_deref().and_then(Version::parse));
            }
            Milestone::Plan(plan) => self.missing = Some(plan.not_restorable.clone()),
            Milestone::Saved { version, at, is_repository_switched } => {
                let Some(version) = Version::parse(version) else { return };
                self.reach(Some(version));
                self.by_host.insert(host.to_owned(), version);
                let missing = self.missing.clone();
                let saved = self.saved.entry(version).or_default();
                saved.at = at.clone().max(std::mem::take(&mut saved.at));
                saved.missing = missing;
                if *is_repository_switched {
                    self.left.insert(version);
                }
            }
            Milestone::Repository => self.left.extend(self.by_host.get(host)),
            Milestone::Package { name, to, .. } if PACKAGES.contains(&&**name) => {
                self.reach(to.as_deref().and_then(Version::parse));
            }
            _ => {}
        }
    }

    /// Takes the variables that a task has set.
    pub(super) fn variables(&mut self, variables: &Map<String, Json>) {
        let restored = variables.get(RESTORED).and_then(Json::as_str).map(str::to_owned);
        self.restored = restored.or(self.restored.take());
    }

    fn reach(&mut self, version: Option<Version>) {
        self.reached = self.reached.max(version);
    }

    /// Returns the oldest version of a host before the run.
    pub(super) fn oldest(&self) -> Option<String> {
        self.saved.keys().next().map(ToString::to_string)
    }

    /// Returns the version that a rollback would restore by default, as `rollback_plan` chooses it, and the
    /// packages that it could not install. `None` if the run has not proved that a rollback is possible.
    pub(super) fn next(&self) -> Option<(String, Vec<String>)> {
        let latest = |states: &mut dyn Iterator<Item = (&Version, &Saved)>| {
            let latest = states.max_by(|(_, a), (_, b)| a.at.cmp(&b.at));
            latest.map(|(version, saved)| (*version, saved.clone()))
        };
        let is_older =
            |version: &Version| Some(*version) < self.reached || self.left.contains(version);
        let older = latest(&mut self.saved.iter().filter(|(version, _)| is_older(version)));
        let (version, saved) = older.or_else(|| latest(&mut self.saved.iter()))?;
        Some((version.to_string(), saved.missing?))
    }
}
