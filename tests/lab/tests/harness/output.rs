//! Reads and checks what kup-play prints.

use std::collections::HashMap;
use std::fmt::Display;

use serde::Deserialize;
use serde_json::Value as Json;

use crate::support::run::Output;
use crate::support::test::Test;

/// Checks that a text has all parts, wherever its lines are wrapped.
#[track_caller]
pub(crate) fn assert_has(text: &impl Display, parts: &[&str]) {
    let text = text.to_string();
    let unwrapped = text.split_whitespace().collect::<Vec<_>>().join(" ");
    for part in parts {
        assert!(text.contains(part) || unwrapped.contains(part), "'{part}' is missing in:\n{text}");
    }
}

/// Returns the counts of each host in the recap.
pub(crate) fn recap(output: &Output) -> HashMap<String, HashMap<String, u64>> {
    let lines = output.stdout.lines().skip_while(|line| !line.starts_with("PLAY RECAP")).skip(1);
    lines
        .filter_map(|line| line.split_once(" : "))
        .map(|(host, counts)| {
            let counts = counts
                .split_whitespace()
                .filter_map(|field| field.split_once('='))
                .filter_map(|(name, count)| Some((name.to_owned(), count.parse().ok()?)))
                .collect();
            (host.trim().to_owned(), counts)
        })
        .collect()
}

/// Checks that the recap has each of these hosts, without a change.
#[track_caller]
pub(crate) fn assert_unchanged(output: &Output, hosts: &[String]) {
    let recap = recap(output);
    for host in hosts {
        let changed = recap.get(host).map(|counts| counts["changed"]);
        assert_eq!(changed, Some(0), "changes of {host}:\n{output}");
    }
}

/// Returns the report about a user's last run.
pub(crate) fn report(user: &Test) -> Json {
    serde_json::from_str(&user.args("report --format json").run().stdout).expect("a report")
}

/// The findings of a precheck or a trial.
#[derive(Debug, Deserialize)]
pub(crate) struct Findings {
    pub findings: Vec<Finding>,
}

#[derive(Debug, Deserialize)]
pub(crate) struct Finding {
    pub id: String,
    pub severity: String,
    pub object: String,
    pub evidence: String,
    #[serde(default)]
    pub fix: String,
}

impl Findings {
    /// Runs a command, checks its exit code, and reads its findings.
    #[track_caller]
    pub(crate) fn from_run(test: &Test) -> Self {
        let output = test.args("--format json").run();
        serde_json::from_str(&output.stdout).unwrap_or_else(|error| panic!("{error}: {output}"))
    }

    /// Returns severity and object of each finding with this id.
    pub(crate) fn with_id(&self, id: &str) -> Vec<(&str, &str)> {
        let findings = self.findings.iter().filter(|finding| finding.id == id);
        findings.map(|finding| (finding.severity.as_str(), finding.object.as_str())).collect()
    }

    /// Returns the evidence and the fix of a finding, which has to exist.
    #[track_caller]
    pub(crate) fn text(&self, id: &str, object: &str) -> String {
        let found = self.findings.iter().find(|found| found.id == id && found.object == object);
        let found = found.unwrap_or_else(|| panic!("no {id} of {object} in {self:#?}"));
        format!("{}\n{}", found.evidence, found.fix)
    }
}

impl Output {
    /// Returns the next step with this effect in the summary of a run, as a user would paste it.
    #[track_caller]
    pub(crate) fn suggested(&self, user: &Test, effect: &str) -> Test {
        let text = self.to_string();
        let line = text.lines().find(|line| line.ends_with(&format!("# {effect}")));
        let command = line.and_then(|line| shlex::split(line.split_once("kup-play ")?.1));
        let words = command.unwrap_or_else(|| panic!("no next step that {effect}:\n{self}"));
        words.into_iter().fold(user.clone(), |test, word| test.arg(word))
    }
}
