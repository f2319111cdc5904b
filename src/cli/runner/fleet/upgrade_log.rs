//! The output of one cluster's upgrade: its log, and its report.

use std::collections::BTreeMap;
use std::fs;
use std::path::Path;

use serde::Deserialize;

use crate::kubernetes::run_result::{End, RunResult};
use crate::report::duration;
use crate::upgrade::report::{NextStep, failure_in_log};
use kup_host::version::Version;

/// Indent of the rest of a line that the log has wrapped.
const WRAPPED: &str = "          ";

/// The part of a run's report that the table of a fleet shows.
#[derive(Default, Deserialize)]
#[serde(default)]
pub(super) struct Report {
    pub outcome: Option<RunResult>,
    to: Option<Version>,
    next: Vec<NextStep>,
    undo: Option<NextStep>,
    pub seconds: f64,
    /// Seconds by host.
    api_outages: BTreeMap<String, f64>,
    services: Services,
}

#[derive(Default, Deserialize)]
struct Services {
    outages: Vec<Outage>,
}

#[derive(Deserialize)]
struct Outage {
    service: String,
    seconds: f64,
}

impl Report {
    /// Returns the version that the cluster has after a run that has succeeded, or else the one that it was to get.
    pub(super) fn version(&self) -> Option<Version> {
        let done = self.outcome.as_ref().filter(|result| result.end.is_success());
        done.and_then(|result| Some(result.reached?.control_plane)).or(self.to)
    }

    /// Returns the reason of a failure, with the next commands.
    pub(super) fn failure(&self, log: &Path) -> String {
        let reason = match self.outcome.as_ref().map(|result| &result.end) {
            Some(End::Failed(cause)) => cause.clone(),
            Some(End::RolledBack(cause)) => format!("it was rolled back: {cause}"),
            Some(end) => format!("the run {}", end.words()),
            None => failure_in_log(&fs::read_to_string(log).unwrap_or_default())
                .unwrap_or_else(|| "the log is empty".to_owned()),
        };

        let next = self.next.iter().map(|step| format!("  next {step}"));
        let undo = self.undo.iter().map(|step| format!("  to undo {step}"));
        let log = format!("  log: {}", log.display());
        [reason].into_iter().chain(next).chain(undo).chain([log]).collect::<Vec<_>>().join("\n")
    }

    /// Describes the longest outages of a Service and of an API server.
    pub(super) fn outages(&self) -> String {
        let service = self.services.outages.iter().max_by(|a, b| a.seconds.total_cmp(&b.seconds));
        let service =
            service.map(|outage| format!("{} {}", outage.service, duration(outage.seconds)));
        let api = self
            .api_outages
            .values()
            .copied()
            .reduce(f64::max)
            .map(|seconds| format!("API server {}", duration(seconds)));
        service.into_iter().chain(api).collect::<Vec<_>>().join(", ")
    }
}

/// Returns the last entry with a time: what the upgrade does, or did last.
pub(super) fn position(log: &Path) -> String {
    let text = fs::read_to_string(log).unwrap_or_default();
    let lines: Vec<_> = text.lines().collect();
    let has_time = |line: &&str| {
        let time = line.split_whitespace().next().unwrap_or_default();
        time.contains(':')
            && time.chars().all(|c| c == ':' || c.is_ascii_digit())
            && !line.starts_with(WRAPPED)
    };
    let Some(last) = lines.iter().rposition(has_time) else { return "starting".to_owned() };

    let rest = lines[last + 1..].iter().take(3).take_while(|line| line.starts_with(WRAPPED));
    lines[last..=last]
        .iter()
        .chain(rest)
        .flat_map(|line| line.split_whitespace())
        .collect::<Vec<_>>()
        .join(" ")
}
