//! The result of a run, from its journal and the last look at its cluster.

use std::collections::BTreeMap;

use super::{Kind, RunReport};
use crate::journal::State;
use crate::kubernetes::run_result::{End, RunResult, Verdict, Work};
use crate::kubernetes::versions::NodeVersions;
use kup_host::version::Version;

/// Length of a cause.
const LENGTH: usize = 500;

/// The cluster at the end of a run.
pub(crate) struct Look {
    /// By host.
    pub nodes: NodeVersions,
    pub health: Verdict,
    /// Nodes that have joined during the run, with the versions of their kubelets.
    pub joined: BTreeMap<String, Option<Version>>,
    /// Nodes that are in service, although their hook `after_node` has not completed.
    pub without_hook: Vec<String>,
}

impl RunReport {
    /// Returns the result of a run that has ended. A run that was killed, and one of an earlier release, has taken no last look.
    pub(crate) fn derive_result(&self, look: Option<Look>) -> RunResult {
        let work = self.work();
        let wanted = self.to.as_deref().and_then(Version::parse);
        let mut left = match look.as_ref().zip(wanted) {
            // A soak leaves all kubelets as they are.
            Some((look, wanted)) if work.is_upgrade() && self.emulates.is_none() => {
                look.nodes.older_than(wanted)
            }
            _ => self.left.clone(),
        };
        left.extend_from_slice(self.unlisted_nodes());

        RunResult {
            work,
            end: self.end(work, &left),
            wanted,
            reached: look.as_ref().and_then(|look| look.nodes.range()),
            left,
            joined: look.as_ref().map(|look| look.joined.clone()).unwrap_or_default(),
            without_hook: look.as_ref().map(|look| look.without_hook.clone()).unwrap_or_default(),
            health: look.map_or(Verdict::NotVerified, |look| look.health),
        }
    }

    fn end(&self, work: Work, left: &[String]) -> End {
        let cause = || shortened(&self.first_failure().unwrap_or_default());
        match self.result {
            State::Finished if work.is_upgrade() && self.has_found_its_version() => {
                End::NothingToDo
            }
            State::Finished if !left.is_empty() => End::Part,
            State::Finished if self.emulation().is_some() => End::Soaking,
            State::Finished => End::Complete,
            _ if self.facts.is_declined => End::Declined,
            State::Interrupted if self.facts.is_stopped && !self.facts.leaves_node => End::Stopped,
            State::Failed if self.rolled_back.is_some() && self.is_restored => {
                End::RolledBack(cause())
            }
            State::Failed => End::Failed(cause()),
            State::Interrupted | State::Dead | State::Running | State::Unknown => End::Interrupted,
        }
    }

    /// Returns whether the selected nodes had the version before the run.
    fn has_found_its_version(&self) -> bool {
        self.kind == Kind::Upgrade
            && !self.is_rehearsal()
            && self.to.is_some()
            && self.from == self.to
            && !self.has_touched_nodes()
    }

    pub(crate) fn has_touched_nodes(&self) -> bool {
        self.facts.has_begun || !self.nodes.is_empty()
    }

    /// Returns the first failure for people who cannot read the journal. A command line can have a secret.
    pub(crate) fn public_failure(&self) -> String {
        match self.failures().next().filter(|task| task.is_command) {
            Some(task) => format!("{} on {}", task.name, task.host),
            None => shortened(&self.first_failure().unwrap_or_default()),
        }
    }
}

fn shortened(text: &str) -> String {
    text.chars().take(LENGTH).collect()
}
