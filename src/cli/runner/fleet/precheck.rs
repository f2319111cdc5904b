//! `kup-play precheck --clusters`.

use std::path::Path;

use anyhow::Result;
use serde_json::{Value as Json, json};

use super::table::table;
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
        print!("{}", results(&clusters, &reports));
    }
    if failed { Err(CommandError::FINDINGS) } else { Ok(()) }
}

fn results(clusters: &[Cluster], reports: &[Result<Report>]) -> String {
    let rows = clusters.iter().zip(reports).map(|(cluster, report)| {
        let cells = report.as_ref().map_or_else(|error| vec![error.to_string()], cells);
        [vec![cluster.name.clone()], cells].concat()
    });
    table(&["cluster", "from", "to", "hosts", "errors", "warnings", "first error"], rows)
}

fn cells(report: &Report) -> Vec<String> {
    let first = report.findings.iter().find(|finding| finding.stops());
    vec![
        report.version.clone().unwrap_or_else(|| "unknown".to_owned()),
        format!("v{}", report.target),
        report.hosts.len().to_string(),
        report.errors.to_string(),
        report.warnings.to_string(),
        first.map(|finding| format!("{}: {}", finding.id, finding.object)).unwrap_or_default(),
    ]
}
