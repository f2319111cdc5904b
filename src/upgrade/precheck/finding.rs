//! Findings of the checks.

pub(crate) use crate::upgrade::lists::few;
use indexmap::IndexMap;
use kup_host::lists::first_names;
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

pub(crate) use super::finding_id::Id;
use crate::upgrade::options::quoted;

/// Number of objects that a line of the output names.
pub(super) const NAMED: usize = 8;

/// Severity of a finding.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[serde(rename_all = "lowercase")]
pub(crate) enum Severity {
    /// The upgrade would fail or cause damage, so it does not start.
    Error,
    Warning,
    Info,
}

impl Severity {
    pub(crate) fn word(self) -> &'static str {
        match self {
            Self::Error => "error",
            Self::Warning => "warning",
            Self::Info => "info",
        }
    }
}

/// A problem found by a check.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize, JsonSchema)]
pub(crate) struct Finding {
    #[schemars(with = "String")]
    pub id: Id,
    #[schemars(with = "String")]
    pub severity: Severity,
    /// Host or object that is affected.
    pub object: String,
    /// Facts that show the problem.
    pub evidence: String,
    /// Instructions to fix the problem.
    pub fix: String,
    /// All pods or other objects that it is about, if the evidence may name only the first few.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub affected: Vec<String>,
    /// True if the run would destroy something for good, such as the only copy of some data.
    #[serde(default, rename = "loss", skip_serializing_if = "std::ops::Not::not")]
    pub is_loss: bool,
    /// True if the user ignores it.
    #[serde(default)]
    pub ignored: bool,
    /// True if the problem may resolve itself, for example because a node or pods are starting.
    #[serde(skip)]
    pub may_heal: bool,
}

impl Finding {
    pub(crate) fn error(id: Id, object: impl Into<String>, evidence: impl Into<String>) -> Self {
        Self::new(Severity::Error, id, object.into(), evidence.into())
    }

    /// Creates the error about a step that is known to destroy something for good.
    pub(crate) fn loss(id: Id, object: impl Into<String>, evidence: impl Into<String>) -> Self {
        Self { is_loss: true, ..Self::error(id, object, evidence) }
    }

    pub(crate) fn warning(id: Id, object: impl Into<String>, evidence: impl Into<String>) -> Self {
        Self::new(Severity::Warning, id, object.into(), evidence.into())
    }

    pub(crate) fn info(id: Id, object: impl Into<String>, evidence: impl Into<String>) -> Self {
        Self::new(Severity::Info, id, object.into(), evidence.into())
    }

    fn new(severity: Severity, id: Id, object: String, evidence: String) -> Self {
        let (fix, affected) = (String::new(), Vec::new());
        Self {
            id,
            severity,
            object,
            evidence,
            fix,
            affected,
            is_loss: false,
            ignored: false,
            may_heal: false,
        }
    }

    pub(crate) fn fix(self, fix: impl Into<String>) -> Self {
        Self { fix: fix.into(), ..self }
    }

    /// Sets the fix, followed by the option that accepts the finding instead.
    pub(crate) fn fix_or_accept(self, fix: &str) -> Self {
        let fix = format!("{fix}; or accept that with {}", self.option());
        self.fix(fix)
    }

    /// Returns the option that ignores only this finding.
    pub(crate) fn option(&self) -> String {
        format!("--ignore {}", quoted(&format!("{}:{}", self.id, self.object)))
    }

    pub(crate) fn affecting(self, objects: impl IntoIterator<Item = String>) -> Self {
        Self { affected: objects.into_iter().collect(), ..self }
    }

    /// Makes the finding an error if `bad` is set, otherwise a warning.
    pub(crate) fn error_if(self, bad: bool) -> Self {
        let severity = if bad { Severity::Error } else { Severity::Warning };
        Self { severity, ..self }
    }

    pub(crate) fn may_heal_if(self, starting: bool) -> Self {
        Self { may_heal: starting, ..self }
    }

    /// Formats the finding on one line.
    pub(crate) fn line(&self) -> String {
        self.line_about(&self.object)
    }

    fn line_about(&self, objects: &str) -> String {
        let word = if self.ignored { "ignored" } else { self.severity.word() };
        format!("{word} {} {objects}: {}", self.id, self.evidence)
    }

    /// Returns true if the finding prevents the upgrade.
    pub(crate) fn stops(&self) -> bool {
        self.severity == Severity::Error && !self.ignored
    }
}

/// Groups the findings that differ only in their objects.
pub(super) fn merge<'a>(findings: impl IntoIterator<Item = &'a Finding>) -> Vec<Vec<&'a Finding>> {
    let mut groups: IndexMap<_, Vec<_>> = IndexMap::new();
    for finding in findings {
        let Finding { id, severity, ignored, evidence, fix, .. } = finding;
        groups.entry((id, severity, ignored, evidence, fix)).or_default().push(finding);
    }
    groups.into_values().collect()
}

/// Formats findings for people. Those that would differ only in their objects share a line, which names `shown` of these.
pub(super) fn merged_lines(findings: &[Finding], shown: usize) -> Vec<String> {
    let mut objects: IndexMap<_, (&Finding, Vec<_>)> = IndexMap::new();
    for finding in findings {
        let entry = objects.entry(finding.line_about("")).or_insert((finding, Vec::new()));
        entry.1.push(&finding.object);
    }
    objects.into_values().map(|(first, all)| first.line_about(&first_names(all, shown))).collect()
}

/// The result of a module that has findings of its own.
#[derive(Serialize, JsonSchema)]
pub(crate) struct Found {
    /// The findings, as `precheck` returns them.
    findings: Vec<Finding>,
    /// The findings as lines. Those that differ only in their objects share one.
    pub lines: Vec<String>,
}

impl Found {
    pub(crate) fn new(findings: Vec<Finding>) -> Self {
        Self { lines: merged_lines(&findings, NAMED), findings }
    }
}

/// Names a finding's `affected` objects if they are few, and otherwise an example.
pub(super) fn first_few(objects: &[String]) -> String {
    first_names(objects, if objects.len() > 3 { 1 } else { 3 })
}

/// Returns the fix for a setting in the cluster's configuration. `options` are those of the run.
pub(super) fn reconfigure(change: &str, options: &str) -> String {
    format!(
        "export the settings, {change} in the file, and apply it:\n\
         kup-play reconfigure --export settings.yml{options}\n\
         kup-play reconfigure settings.yml{options}"
    )
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn same_finding_on_many_hosts_is_one_line() {
        let swap = |host| Finding::warning(Id::SwapActive, host, "swap is on").fix(host);
        let ignored = Finding { ignored: true, ..swap("w4") };

        let lines = merged_lines(&[swap("w1"), ignored, swap("w2"), swap("w3")], 2);

        let expected = [
            "warning swap-active w1, w2 and 1 more: swap is on",
            "ignored swap-active w4: swap is on",
        ];
        assert_eq!(lines, expected);
    }

    #[test]
    fn long_list_of_names_is_shortened() {
        assert_eq!(few(["a", "b"]), "a, b");
        assert!(few((0..10).map(|n| n.to_string())).ends_with("7 and 2 more"));
    }
}
