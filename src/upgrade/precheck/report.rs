//! Report with all findings of a precheck, sorted and counted.

use std::collections::{BTreeMap, BTreeSet};

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use super::downloads::{self, Downloads};
use super::drains::outages::{self, Forecast};
use super::drains::steps::{self, Step};
use super::etcd_patch::EtcdPatch;
use super::etcd_path::{self, EtcdPath};
use super::finding::{Finding, Id, Severity};
use super::ignore::Ignore;
use super::input::World;
use super::route::{self, Leg};
use super::{changes, host_work, packages};
use crate::kubernetes::drain::replacement::Obstacle;
use crate::upgrade::lists::counted;
use kup_node::emulation;

/// Width of findings in the message of a failed task, which reports indent.
pub(crate) const FINDINGS_WIDTH: usize = 68;

/// Result of the precheck.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize, JsonSchema)]
pub(crate) struct Report {
    /// Name by which people know the cluster. The commands add it to the result of the module.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(skip)]
    pub cluster: Option<String>,
    /// Current version of the cluster, if the API responded.
    pub version: Option<String>,
    /// Version that was checked.
    pub target: String,
    /// Hosts that were checked.
    pub hosts: Vec<String>,
    /// True if only the API was asked.
    #[serde(default)]
    pub partial: bool,
    /// Sentences about what was not checked.
    #[serde(default)]
    pub not_checked: Vec<String>,
    /// Findings, errors first, each with its `id`, `severity`, `object`, `evidence` and `fix`, and whether it is `ignored`.
    pub findings: Vec<Finding>,
    /// Number of findings that stop the upgrade.
    pub errors: usize,
    pub warnings: usize,
    pub infos: usize,
    /// Number of findings that the user ignores.
    pub ignored: usize,
    /// Nodes in the order of the upgrade.
    #[serde(default)]
    #[schemars(with = "Vec<serde_json::Map<String, serde_json::Value>>")]
    pub steps: Vec<Step>,
    /// The minor versions if there are several, each with its `version`, whether it `drains` the nodes, its `minutes`, and the `stops` before it.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    #[schemars(with = "Vec<serde_json::Map<String, serde_json::Value>>")]
    pub route: Vec<Leg>,
    /// For each minor version, its `version`, and the `packages` and `images` that the hosts need.
    #[serde(default)]
    #[schemars(with = "Vec<serde_json::Map<String, serde_json::Value>>")]
    pub downloads: Vec<Downloads>,
    /// The changes of etcd's minor version as `steps`, if the `state` is `known`, and not `external` or `unknown`.
    #[serde(default)]
    #[schemars(with = "serde_json::Map<String, serde_json::Value>")]
    pub etcd: EtcdPath,
    /// Sentence about the patch version that etcd gets before its next minor version.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub etcd_patch: Option<String>,
    /// True if the steps are those of a later version: for this one, no node is drained.
    #[serde(default)]
    pub is_later: bool,
    /// Minor version that the control plane emulates now, and afterwards.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub emulated: Option<String>,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub emulates: Option<String>,
    /// Hosts on which the upgrade first renews the key of the package repository.
    #[serde(default)]
    pub renewed_keys: Vec<String>,
    /// Effects of the drains on Services.
    #[serde(default)]
    pub forecast: Forecast,
    /// Old and new version of containerd, for each node that gets one.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    pub containerd: BTreeMap<String, String>,
    /// Sentences about the settings that change more than the version of Kubernetes, each with its file.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub changes: Vec<String>,
    /// Sentences about the updates of the hosts.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub updates: Vec<String>,
    /// Sentences about the objects that `wait_for_objects`, `drain_wait_for` and `drain_order` select.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub conditions: Vec<String>,
    /// Hosts that lack the version, and that `--limit` leaves for a later run.
    #[serde(default, skip_serializing_if = "BTreeSet::is_empty")]
    pub left: BTreeSet<String>,
}

impl Report {
    /// Creates the report for the checked state.
    pub(crate) fn from_world(world: &World, findings: Vec<Finding>, ignore: &[Ignore]) -> Self {
        let version = world.cluster.as_ref().ok().map(|cluster| cluster.version.clone());
        let hosts = world
            .hosts
            .iter()
            .filter(|(_, host)| !matches!(host, super::Host::NotAsked))
            .map(|(name, _)| name.clone())
            .collect();
        let report = Self::new(version, world.target.to_string(), hosts, findings, ignore);
        let steps = steps::from_world(world);
        let containerd = changes::containerd(world, &steps);
        let route = route::from_world(world, &steps, ignore);
        let needs_package =
            !containerd.is_empty() && host_work::needs_containerd_package(&world.plan.host_work);
        // A soak leaves containerd to its second step.
        let archives =
            host_work::archive_lines(&world.plan.host_work).filter(|_| !containerd.is_empty());
        let updates = archives.chain(host_work::lines(&world.plan.host_work)).collect();
        Self {
            downloads: downloads::from_world(world, &route, needs_package),
            etcd: etcd_path::from_world(world),
            etcd_patch: EtcdPatch::planned(world).map(|patch| patch.line(world)),
            changes: changes::lines(&world.plan.changes, &containerd),
            containerd,
            route,
            steps,
            is_later: !world.plan.kubelets,
            emulated: world
                .cluster
                .iter()
                .flat_map(|cluster| cluster.emulated.values())
                .min()
                .copied()
                .map(emulation::text),
            emulates: world.plan.step.emulated(world.target).map(emulation::text),
            forecast: outages::forecast(world),
            renewed_keys: packages::renewing_hosts(world),
            updates,
            left: world.upgrade().map(|plan| plan.left).unwrap_or_default(),
            ..report
        }
    }

    pub(crate) fn new(
        version: Option<String>,
        target: String,
        hosts: Vec<String>,
        mut findings: Vec<Finding>,
        ignore: &[Ignore],
    ) -> Self {
        for finding in &mut findings {
            let is_ignored =
                |object: &String| ignore.iter().any(|entry| entry.covers(finding.id, object));
            finding.ignored = is_ignored(&finding.object)
                || !finding.affected.is_empty() && finding.affected.iter().all(is_ignored);
        }
        let mut report = Self {
            cluster: None,
            errors: 0,
            warnings: 0,
            infos: 0,
            ignored: 0,
            version,
            target,
            hosts,
            findings: Vec::new(),
            steps: Vec::new(),
            route: Vec::new(),
            downloads: Vec::new(),
            etcd: EtcdPath::Unknown,
            etcd_patch: None,
            is_later: false,
            partial: false,
            not_checked: Vec::new(),
            emulated: None,
            emulates: None,
            renewed_keys: Vec::new(),
            forecast: Forecast::default(),
            containerd: BTreeMap::new(),
            changes: Vec::new(),
            updates: Vec::new(),
            conditions: Vec::new(),
            left: BTreeSet::new(),
        };
        report.add(findings);
        report
    }

    pub(crate) fn add(&mut self, findings: Vec<Finding>) {
        let all = &mut self.findings;
        all.extend(findings);
        all.sort_by_cached_key(|finding| {
            (finding.ignored, finding.severity, finding.id, finding.object.clone())
        });
        all.dedup();
        self.count();
    }

    fn count(&mut self) {
        let all = &self.findings;

        let count = |severity| {
            all.iter().filter(|finding| !finding.ignored && finding.severity == severity).count()
        };
        [self.errors, self.warnings, self.infos] =
            [Severity::Error, Severity::Warning, Severity::Info].map(count);
        self.ignored = all.iter().filter(|finding| finding.ignored).count();
    }

    /// Makes it the report about a minor version, for which its first release has stood.
    pub(crate) fn forget_patch(&mut self) {
        let Some(minor) = self.target.strip_suffix(".0").map(str::to_owned) else { return };
        self.findings.retain(|finding| finding.id != Id::TargetDefect);
        self.count();
        for text in
            self.findings.iter_mut().flat_map(|finding| [&mut finding.evidence, &mut finding.fix])
        {
            *text = text.replace(&self.target, &minor);
        }
        if let Some(leg) = self.route.last_mut() {
            leg.version.clone_from(&minor);
        }
        if let Some(downloads) = self.downloads.last_mut() {
            downloads.forget_patch(&minor);
        }
        self.target = minor;
    }

    /// Returns true if waiting may be enough: nothing that stops the upgrade will last.
    pub(crate) fn may_heal(&self) -> bool {
        self.errors > 0 && self.findings.iter().all(|finding| finding.may_heal || !finding.stops())
    }

    /// Returns the workloads whose pods will not come back, or whose outage the user accepts.
    pub(super) fn lost(&self, world: &World) -> BTreeSet<String> {
        let is_certain = |workload: &String| {
            world
                .cluster
                .iter()
                .any(|cluster| cluster.obstacles.get(workload) == Some(&Obstacle::CannotReturn))
        };
        let found = self.findings.iter().filter(|finding| finding.id == Id::PodCannotReturn);
        let lost = found.filter(|finding| finding.ignored || is_certain(&finding.object));
        lost.map(|finding| finding.object.clone()).collect()
    }

    /// Returns the findings about edits, patches and add-ons that do not stop the upgrade.
    pub(crate) fn edits(&self) -> impl Iterator<Item = &Finding> {
        let is_edit = |id: Id| (Id::ConfigurationPending..=Id::PatchesFound).contains(&id);
        self.findings.iter().filter(move |finding| is_edit(finding.id) && !finding.stops())
    }

    pub(crate) fn counts(&self) -> String {
        counts(&self.findings)
    }
}

/// Formats the numbers of findings: `2 errors, 1 warning, 0 infos, 1 ignored`.
pub(super) fn counts<'a>(findings: impl IntoIterator<Item = &'a Finding>) -> String {
    let (ignored, others): (Vec<&Finding>, Vec<_>) =
        findings.into_iter().partition(|finding| finding.ignored);
    let mut parts =
        Vec::from([Severity::Error, Severity::Warning, Severity::Info].map(|severity| {
            let count = others.iter().filter(|finding| finding.severity == severity).count();
            counted(count, severity.word())
        }));
    if !ignored.is_empty() {
        parts.push(format!("{} ignored", ignored.len()));
    }
    parts.join(", ")
}

#[cfg(test)]
mod tests {
    use super::*;

    fn report(ignore: &[Ignore]) -> Report {
        let findings = vec![
            Finding::warning(Id::NodeCordoned, "w2", "it is cordoned").fix("uncordon it"),
            Finding::error(Id::NodeNotReady, "w1", "it is not Ready"),
        ];
        let hosts = vec!["w1".to_owned(), "w2".to_owned()];
        Report::new(Some("v1.20.2".to_owned()), "1.21.2".to_owned(), hosts, findings, ignore)
    }

    #[test]
    fn report_may_heal_only_when_no_error_lasts() {
        let node = || Finding::error(Id::NodeNotReady, "w1", "it is not Ready").may_heal_if(true);
        let warning = || Finding::warning(Id::NodeCordoned, "w2", "it is cordoned");
        let pod = || Finding::error(Id::BarePod, "default/once", "it has no controller");
        let may_heal = |findings: Vec<Finding>, ignore: &[Ignore]| {
            Report::new(None, "1.21.2".to_owned(), Vec::new(), findings, ignore).may_heal()
        };
        assert!(may_heal(vec![node(), warning()], &[]));
        assert!(!may_heal(vec![node(), pod()], &[]));
        assert!(may_heal(vec![node(), pod()], &[Id::BarePod.into()]));
        assert!(!may_heal(vec![warning()], &[]));
    }

    #[test]
    fn ignored_finding_is_still_printed() {
        let report = report(&[Id::NodeNotReady.into()]);
        assert_eq!((report.errors, report.ignored), (0, 1));
        assert!(report.text(80, "").contains("IGNORED  node-not-ready: w1"));
        assert!(report.counts().ends_with("1 ignored"));
    }
}
