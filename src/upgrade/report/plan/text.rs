//! The plan for the terminal: the table that `upgrade` prints too, and then the details.

use super::PlanReport;
use super::table::{Extent, table};
use crate::report::duration;
use crate::upgrade::report::layout::wrap;

impl PlanReport<'_> {
    pub(crate) fn text(&self, columns: usize) -> String {
        let report = self.report;
        let mut text = table(&report.milestone(), Extent::Full, columns);

        let edits = report.edits().map(|edit| format!("{}: {}", edit.object, edit.evidence));
        let fullest = report.steps.iter().zip(1..).max_by_key(|(step, _)| step.highest_percent());
        let load =
            fullest.and_then(|(step, number)| Some(format!("Step {number}: {}", step.fullest()?)));
        text += &section("Nodes", self.node_lines(), columns);
        text += &section("The fullest node that gets pods", load.into_iter(), columns);
        text += &section("Edits and patches", edits, columns);

        if let Some(last) = self.last {
            text += &format!("\nThe last upgrade took {}.\n", duration(last.seconds));
        }
        if report.errors > 0 {
            text += &format!("\nBefore that, fix these problems:\n{}\n", report.stopping(columns));
        }
        text
    }

    /// Describes the versions of each node, and its time in the last upgrade.
    fn node_lines(&self) -> impl Iterator<Item = String> {
        let report = self.report;
        report.steps.iter().flat_map(|step| &step.nodes).map(move |node| {
            let version = node.version.trim_start_matches('v');
            let mut line = format!("{}: kubelet {version} to {}", node.name, report.target);
            if let Some(versions) = report.containerd.get(&node.name) {
                line += &format!(", containerd {versions}");
            }
            if let Some(seconds) = self.last_time(&node.name) {
                line += &format!(", out of service for {} last time", duration(seconds));
            }
            line
        })
    }
}

/// Formats lines below a heading. Without lines, there is no heading either.
fn section(heading: &str, lines: impl Iterator<Item = String>, columns: usize) -> String {
    let lines: String = lines.map(|line| wrap(&line, "  ", columns) + "\n").collect();
    if lines.is_empty() { lines } else { format!("\n{heading}:\n{lines}") }
}
