//! The plan in the words that people read. `plan`, its documents and `upgrade` all take their lines from here.

use super::drains::steps;
use super::finding::{Finding, Id, few};
use super::report::Report;
use super::route;
use kup_host::module_utils::{self, PlannedStep};
use kup_host::version::Version;

impl Report {
    /// Returns the part of the report that reports about a run need.
    pub(crate) fn milestone(&self) -> module_utils::Plan {
        let steps = self.steps.iter().map(|step| PlannedStep {
            nodes: step.nodes.iter().map(|node| node.name.clone()).collect(),
            minutes: step.minutes as u64,
            is_control_plane: step.is_control_plane,
            pods: step.nodes.iter().map(|node| (node.name.clone(), node.moving_pods())).collect(),
            waiting: step
                .nodes
                .iter()
                .map(|node| (node.name.clone(), node.waiting_pods()))
                .collect(),
        });
        let ignored = self.findings.iter().filter(|finding| finding.ignored);
        let ignored = ignored.map(|finding| format!("{} ({})", finding.id, finding.object));
        let missing = self.findings.iter().filter(|finding| {
            matches!(finding.id, Id::RollbackPackageMissing | Id::RollbackStateMissing)
        });
        let missing = missing.map(|finding| format!("{}: {}", finding.object, finding.evidence));
        let (later, steps) = steps.partition(|_| self.is_later);
        module_utils::Plan {
            steps,
            later,
            ignored: ignored.collect(),
            not_restorable: missing.collect(),
            lines: self.plan(),
            first: self.opening(),
            notes: self.notes(),
        }
    }

    /// Returns the lines above the table of the nodes, if there are any.
    fn opening(&self) -> Option<String> {
        let lines: Vec<_> = self.loss_lines().into_iter().chain(self.first_step()).collect();
        (!lines.is_empty()).then(|| lines.join("\n"))
    }

    /// Returns the step before those of the nodes, if there is one.
    pub(crate) fn first_step(&self) -> Option<String> {
        let hosts = Some(few(&self.renewed_keys)).filter(|hosts| !hosts.is_empty())?;
        Some(format!("First, the key of the package repository is renewed on {hosts}."))
    }

    /// Returns the version at which the upgrade begins.
    pub(crate) fn origin(&self) -> &str {
        let from = self.version.as_deref().unwrap_or("an unknown version");
        // An interrupted upgrade has left nodes that are older than the control plane.
        let nodes = self.steps.iter().flat_map(|step| &step.nodes);
        let oldest = nodes.min_by_key(|node| Version::parse(&node.version));
        match oldest {
            Some(node) if from.trim_start_matches('v') == self.target => &node.version,
            _ => from,
        }
    }

    /// Returns the expected time of the whole upgrade.
    pub(crate) fn minutes(&self) -> usize {
        match self.route.is_empty() {
            true => steps::minutes(&self.steps, !self.is_later && self.emulates.is_none()),
            false => self.route.iter().map(|leg| leg.minutes).sum(),
        }
    }

    /// Formats the steps of the upgrade, one line each.
    pub(crate) fn plan(&self) -> Vec<String> {
        let from = self.origin();
        let later = match &self.emulates {
            Some(emulated) => Some((format!(", which emulates {emulated}"), "--finish")),
            None => self.is_later.then(|| (String::new(), "the last version")),
        };
        let mut lines = steps::lines(from, &self.target, &self.steps, later);
        if let Some(heading) = route::heading(from, &self.route) {
            lines[0] = heading;
        }
        lines.splice(1..1, self.loss_lines());
        [lines, self.notes()].concat()
    }

    /// Returns the sentences after the steps: about Services, and those of [`Self::remarks`].
    fn notes(&self) -> Vec<String> {
        [self.forecast.lines(), self.remarks()].concat()
    }

    /// Returns the sentences about versions, hosts, conditions, ports, add-ons, later parts, and a rollback that will not be possible.
    pub(crate) fn remarks(&self) -> Vec<String> {
        let addons = self
            .findings
            .iter()
            .filter(|finding| finding.id == Id::AddonUnsupported && !finding.ignored);
        let addons = addons.map(|finding| format!("{}: {}.", finding.object, finding.fix));
        let left =
            (!self.left.is_empty()).then(|| format!("Left for a later run: {}.", few(&self.left)));
        let given = self.changes.iter().chain(&self.updates).chain(&self.conditions).cloned();
        let given = route::lines(&self.route)
            .into_iter()
            .chain(self.etcd_patch.clone())
            .chain(steps::slow_budget(&self.steps))
            .chain(given);
        given.chain(self.host_ports()).chain(addons).chain(left).chain(self.no_rollback()).collect()
    }

    /// Returns the sentences about host ports that move.
    pub(crate) fn host_ports(&self) -> Vec<String> {
        let moving = self.findings.iter().filter(|finding| finding.id == Id::HostPortMoves);
        moving
            .map(|Finding { object, evidence, fix, .. }| format!("{object}: {evidence}; {fix}"))
            .collect()
    }

    /// Returns the sentence about a rollback that will not be possible.
    pub(crate) fn no_rollback(&self) -> Option<String> {
        let findings =
            self.findings.iter().filter(|finding| finding.id == Id::RollbackStateMissing);
        let hosts = few(findings.map(|finding| &finding.object));
        (!hosts.is_empty()).then(|| {
            format!("A rollback will not be possible: the upgrade of {hosts} was begun without a backup.")
        })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn plan_after_an_interrupted_upgrade_begins_with_the_oldest_node() {
        let version = Some("v1.21.2".to_owned());
        let mut report = Report::new(version, "1.21.2".to_owned(), Vec::new(), Vec::new(), &[]);
        report.steps = serde_json::from_value(
            serde_json::json!([{"is_control_plane": false, "minutes": 1, "loads": [],
            "nodes": [{"name": "w1", "version": "v1.20.2", "pods": []}]}]),
        )
        .expect("steps");
        assert!(report.plan()[0].contains("from v1.20.2 to v1.21.2"), "{:?}", report.plan());
    }
}
