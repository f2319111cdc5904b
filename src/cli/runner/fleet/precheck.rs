//! The precheck of all clusters: for `kup-play precheck --clusters`, and before the prompt of an upgrade.

use std::path::Path;

use serde_json::{Value as Json, json};

use super::plan::{Member, Plan};
use super::table::table;
use super::{Cluster, Request, clusters, in_parallel, marked};
use crate::cli::error::{CommandError, CommandResult, Reason};
use crate::cli::options::common;
use crate::terminal::escaped;
use crate::upgrade::precheck::Report;

/// Checks all clusters of a directory and prints one table, or one JSON document.
pub(crate) fn precheck(directory: &Path, as_json: bool) -> CommandResult {
    let clusters = clusters(directory)?;
    let reports = in_parallel(&clusters, |cluster| cluster.ask::<Report>(&[], &[]).map_err(marked));
    let failed =
        reports.iter().any(|report| !report.as_ref().is_ok_and(|report| report.errors == 0));
    if as_json {
        let entry = |(cluster, report): (&Cluster, &Result<Report, Reason>)| match report {
            Ok(report) => json!({"cluster": cluster.name, "report": report}),
            Err(Reason { error, hint }) => {
                json!({"cluster": cluster.name, "error": error, "hint": hint})
            }
        };
        println!("{:#}", clusters.iter().zip(&reports).map(entry).collect::<Json>());
    } else {
        print!("{}", results(&clusters, &reports));
    }
    if failed { Err(CommandError::FINDINGS) } else { Ok(()) }
}

/// Checks the clusters that have something to install, and returns their errors and losses.
pub(super) fn preview(plan: &Plan, request: &Request) -> String {
    let members = plan.members().map(|(_, member)| member);
    let members: Vec<_> =
        members.filter(|member| !member.is_ahead() && !member.is_current(request)).collect();
    let reports = in_parallel(&members, |member| check(member, request));

    let mut text: String = members
        .iter()
        .zip(&reports)
        .map(|(member, report)| section(&member.cluster.name, report))
        .collect();
    if reports.iter().any(|report| !report.as_ref().is_ok_and(|report| report.errors == 0)) {
        text += "\nEach cluster is checked again at its turn. One that still has an error stops itself and the later waves.\n";
    }
    escaped(&text).into_owned()
}

fn check(member: &Member, request: &Request) -> Result<Report, Reason> {
    let version =
        member.version.filter(|_| request.target.is_some()).map(|version| version.to_string());
    let options = Vec::from_iter(version.as_deref().map(|version| ("--to", version)));
    member.cluster.ask(&options, &["--fleet-precheck"]).map_err(marked)
}

fn section(cluster: &str, report: &Result<Report, Reason>) -> String {
    match report {
        Ok(report) => {
            let losses: String =
                report.loss_lines().iter().map(|line| format!("{line}\n")).collect();
            format!(
                "\n{cluster}: {}\n{losses}{}",
                report.counts(),
                report.stopping(common::columns())
            )
        }
        Err(reason) => format!("\n{cluster}: {}\n", reason.error),
    }
}

fn results(clusters: &[Cluster], reports: &[Result<Report, Reason>]) -> String {
    let rows = clusters.iter().zip(reports).map(|(cluster, report)| {
        let cells = report.as_ref().map_or_else(|reason| vec![reason.error.clone()], cells);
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
