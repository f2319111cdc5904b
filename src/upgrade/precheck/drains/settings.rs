//! The settings of drains, as far as their checks depend on them.

use crate::kubernetes::Pod;
use crate::kubernetes::drain::consent::Consent;
use crate::kubernetes::drain::order::PodGroup;
use crate::kubernetes::drain::policy::Policies;
use crate::kubernetes::operators::Operators;

#[derive(Clone, Debug, Default)]
pub(crate) struct DrainSettings {
    /// Evict pods without a controller.
    pub force: bool,
    /// Evict pods with data in emptyDir volumes.
    pub delete_emptydir_data: bool,
    /// Findings that allow an eviction which the drains otherwise avoid.
    pub consent: Consent,
    /// Policies for budgets that block a drain.
    pub policies: Policies,
    /// Operators of databases and storage.
    pub operators: Operators,
    /// Drains start the replacements of pods first.
    pub replaces: bool,
    /// Pods that the drains wait for instead of evicting them.
    pub wait_for: Vec<PodGroup>,
    /// Drains keep the last ready pod of a Service until there is another one.
    pub hands_over: bool,
    /// Patterns of objects whose health does not matter.
    pub health_ignore: Vec<String>,
}

impl DrainSettings {
    /// Returns whether the user lets the drains wait for a pod instead of evicting it.
    pub(super) fn waits_for(&self, pod: &Pod) -> bool {
        self.wait_for.iter().any(|group| group.contains(pod))
    }
}
