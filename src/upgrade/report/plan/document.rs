//! The plan as a document for those who approve the upgrade. Its two templates show the same content.

use indexmap::IndexMap;
use jiff::Timestamp;
use minijinja::value::Serde;
use minijinja::{Error, Value};
use serde::Serialize;

use super::table::{capitalized, role};
use super::{PlanReport, markdown};
use crate::report::duration;
use crate::terminal::lines_and_commands;
use crate::upgrade::lists::counted;
use crate::upgrade::precheck::{Finding, Report};
use crate::upgrade::report::page;
use crate::upgrade::rollback::outlook::Outlook;

/// The values of the templates.
#[derive(Serialize)]
struct Document<'a> {
    title: String,
    created: String,
    release: &'static str,
    is_blocked: bool,
    verdict: String,
    losses: Vec<String>,
    /// The summary, as labels and sentences.
    facts: Vec<(&'static str, String)>,
    outages: Vec<String>,
    findings: Vec<Group<'a>>,
    not_checked: Vec<&'a str>,
    /// Sentences before the table of the steps, and after it.
    opening: Vec<String>,
    remarks: Vec<String>,
    rows: Vec<Row<'a>>,
    rollback: Outlook,
}

/// Findings that differ only in their object.
#[derive(Serialize)]
struct Group<'a> {
    /// The severity, or `ignored`.
    word: &'static str,
    id: String,
    objects: Vec<&'a str>,
    evidence: &'a str,
    /// Each line, and whether it is a command.
    fix: Vec<(&'a str, bool)>,
}

/// A node in the table of the steps.
#[derive(Serialize)]
struct Row<'a> {
    step: usize,
    node: &'a str,
    role: &'static str,
    kubelet: &'a str,
    /// Minutes of the step, in the row of its first node.
    minutes: Option<usize>,
    moving: Vec<String>,
    waiting: Vec<String>,
}

impl PlanReport<'_> {
    pub(crate) fn html(&self, now: Timestamp) -> Result<String, Error> {
        page::render(include_str!("plan.html"), self.document(now))
    }

    pub(crate) fn markdown(&self, now: Timestamp) -> Result<String, Error> {
        markdown::render(include_str!("plan.md.j2"), self.document(now))
    }

    fn document(&self, now: Timestamp) -> Value {
        let report = self.report;
        let rollback = Outlook::new(report);
        let cluster: String =
            report.cluster.iter().map(|name| format!(" of cluster {name}")).collect();
        let heading = report.plan().into_iter().take(1).map(|line| capitalized(&line));

        let document = Document {
            title: format!("Plan for the upgrade{cluster} to {}", report.target),
            created: now.strftime("%FT%TZ").to_string(),
            release: env!("CARGO_PKG_VERSION"),
            is_blocked: report.errors > 0,
            verdict: verdict(report),
            losses: report.loss_lines(),
            facts: self.facts(&rollback),
            outages: outages(report),
            findings: groups(&report.findings),
            not_checked: not_checked(report),
            opening: heading.chain(report.first_step()).collect(),
            remarks: report.remarks(),
            rows: rows(report),
            rollback,
        };
        Value::from(Serde(&document))
    }

    fn facts(&self, rollback: &Outlook) -> Vec<(&'static str, String)> {
        let report = self.report;
        let mut versions =
            format!("From {} to {}", report.origin().trim_start_matches('v'), report.target);
        if let Some(emulated) = &report.emulates {
            versions += &format!("; the control plane then emulates {emulated}");
        } else if !report.route.is_empty() {
            versions += &format!(", in {} minor versions", report.route.len());
        }

        let mut time = match report.steps.is_empty() {
            true => "Not estimated".to_owned(),
            false => {
                format!("About {}, without reboots and hooks", counted(report.minutes(), "minute"))
            }
        };
        if let Some(last) = self.last {
            time += &format!("; the last upgrade took {}", duration(last.seconds));
        }

        let outages = match report.forecast.outages.len() {
            _ if report.version.is_none() => "Not known".to_owned(),
            0 => "None predicted".to_owned(),
            count => format!("{count} predicted"),
        };
        let losses = match report.losses().count() {
            _ if report.version.is_none() => "Not known".to_owned(),
            0 => "None predicted".to_owned(),
            count => format!("{count} predicted"),
        };
        vec![
            ("Losses", losses),
            ("Versions", versions),
            ("Duration", time),
            ("Outages", outages),
            ("Findings", report.counts()),
            ("Rollback", rollback.summary.to_owned()),
        ]
    }
}

fn verdict(report: &Report) -> String {
    match report.errors {
        0 if report.partial => {
            "The API shows nothing that blocks the upgrade. The hosts were not checked.".to_owned()
        }
        0 => "The precheck has found nothing that blocks the upgrade.".to_owned(),
        errors => format!("The upgrade is blocked by {}.", counted(errors, "error")),
    }
}

/// Returns all sentences about the effects on workloads, which the terminal shortens.
fn outages(report: &Report) -> Vec<String> {
    let forecast = &report.forecast;
    let none = match report.version {
        Some(_) => "The precheck predicts no outage.",
        None => "The outages are not known, because the API has not answered.",
    };
    let none = forecast.outages.is_empty().then(|| none.to_owned());
    let outages = forecast.outages.iter().cloned().chain(none);
    outages.chain(forecast.jobs()).chain(forecast.replacements()).collect()
}

fn not_checked(report: &Report) -> Vec<&str> {
    match &report.not_checked[..] {
        [] if report.partial => vec!["The hosts were not checked, because only the API was asked."],
        [] => vec!["The precheck reports no check that it had to leave out."],
        sentences => sentences.iter().map(String::as_str).collect(),
    }
}

fn groups(findings: &[Finding]) -> Vec<Group<'_>> {
    let mut groups = IndexMap::new();
    for finding in findings {
        let word = if finding.ignored { "ignored" } else { finding.severity.word() };
        let id = finding.id.to_string();
        let key = (word, id.clone(), &finding.evidence, &finding.fix);
        let group = groups.entry(key).or_insert_with(|| Group {
            word,
            id,
            objects: Vec::new(),
            evidence: &finding.evidence,
            fix: lines_and_commands(&finding.fix).collect(),
        });
        group.objects.push(&finding.object);
    }
    groups.into_values().collect()
}

fn rows(report: &Report) -> Vec<Row<'_>> {
    let rows = report.steps.iter().zip(1..).flat_map(|(step, number)| {
        step.nodes.iter().enumerate().map(move |(index, node)| Row {
            step: number,
            node: &node.name,
            role: role(step.is_control_plane),
            kubelet: node.version.trim_start_matches('v'),
            minutes: (index == 0).then_some(step.minutes),
            moving: node.moving_pods(),
            waiting: node.waiting_pods(),
        })
    });
    rows.collect()
}
