//! `kup-play precheck --clusters`.

use std::path::Path;

use anyhow::Result;
use serde_json::{Value as Json, json};

use super::{Cluster, answer, clusters, in_parallel};
use crate::cli::error::{CommandError, CommandResult};
use crate::upgrade::precheck::Report;

/// Checks all clusters of a directory and prints one table, or one JSON document.
pub(crate) fn precheck(directory: &Path, as_json: bool) -> CommandResult {
    let clusters = clusters(directory)?;
    let reports = in_parallel(&clusters, |cluster| -> Result<Report> {
        answer(&cluster.command(&[("--format", "json")])?.output()?)
    });
    let failed =
        reports.iter().any(|report| !report.as_ref().is_ok_and(|report| report.errors == 0));
    if as_json {
        let entry = |(cluster, report): (&Cluster, &Result<Report>)| match report {
            Ok(report) => json!({"cluster": cluster.name, "report": report}),
            Err(error) => json!({"cluster": cluster.name, "error": error.to_string()}),
        };
        println!("{:#}", clusters.iter().zip(&reports).map(entry).collect::<Json>());
    } else {
        print!("{}", table(&clusters, &reports));
    }
    if failed { Err(CommandError::FINDINGS) } else { Ok(()) }
}

fn table(clusters: &[Cluster], reports: &[Result<Report>]) -> String {
    let width =
        clusters.iter().map(|cluster| cluster.name.chars().count()).max().unwrap_or(0).max(7);
    let mut text = format!(
        "{:width$}  {:10} {:10} {:>5} {:>6} {:>8}  first error\n",
        "cluster", "from", "to", "hosts", "errors", "warnings"
    );
    for (cluster, report) in clusters.iter().zip(reports) {
        let line = match report {
            Ok(report) => {
                let first = report.findings.iter().find(|finding| finding.stops());
                let first = first.map(|finding| format!("{}: {}", finding.id, finding.object));
                format!(
                    "{:width$}  {:10} v{:9} {:>5} {:>6} {:>8}  {}",
                    cluster.name,
                    report.version.as_deref().unwrap_or("unknown"),
                    report.target,
                    report.hosts.len(),
                    report.errors,
                    report.warnings,
                    first.unwrap_or_default()
                )
            }
            Err(error) => format!("{:width$}  {error}", cluster.name),
        };
        text += line.trim_end();
        text.push('\n');
    }
    text
}
