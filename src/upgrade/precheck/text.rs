//! The report of a precheck for the terminal. It ends with the errors, so that they cannot scroll away.

use indexmap::IndexMap;

use super::finding::{Finding, Severity, few, merge};
use super::report::{Report, counts};
use crate::terminal::lines_and_commands;
use crate::upgrade::lists::counted;

/// Number of different findings with one id that are printed, unless they are errors.
const SHOWN: usize = 10;
/// Number of workloads whose outages are printed. The plan has more.
const OUTAGES: usize = 10;

impl Report {
    /// Formats the report. `gaps` are the lines about what was not checked.
    pub(crate) fn text(&self, columns: usize, gaps: &str) -> String {
        let from = self.version.as_deref().unwrap_or("an unknown version");
        let hosts = if self.partial {
            "from the API alone".to_owned()
        } else {
            counted(self.hosts.len(), "host")
        };
        let emulated = self
            .emulated
            .as_ref()
            .map(|version| format!(" (emulating {version})"))
            .unwrap_or_default();
        let mut text = format!("From {from}{emulated} to v{}, {hosts}\n", self.target);

        let mut others: Vec<_> = self.findings.iter().filter(|finding| !finding.stops()).collect();
        others.sort_by_key(|finding| !finding.ignored && finding.severity == Severity::Warning);
        text += &blocks(others, columns);
        for lines in [self.forecast.first_outages(OUTAGES).join("\n"), gaps.trim_end().to_owned()] {
            if !lines.is_empty() {
                text += &format!("\n{lines}\n");
            }
        }
        text += &self.stopping(columns);

        let mut ids: Vec<_> = self
            .findings
            .iter()
            .filter(|finding| finding.stops())
            .map(|finding| finding.id.name())
            .collect();
        ids.dedup();
        // A finding on several hosts is printed once, so it counts once.
        let counts = counts(merge(&self.findings).into_iter().map(|group| group[0]));
        match ids.is_empty() {
            true => format!("{text}\n{counts}\n"),
            false => format!("{text}\n{counts}; blocked by {}\n", ids.join(", ")),
        }
    }

    /// Formats only the findings that prevent the upgrade.
    pub(crate) fn stopping(&self, columns: usize) -> String {
        blocks(self.findings.iter().filter(|finding| finding.stops()), columns)
    }
}

/// Formats findings. Those that are identical on several hosts are merged.
fn blocks<'a>(findings: impl IntoIterator<Item = &'a Finding>, columns: usize) -> String {
    let mut kinds: IndexMap<_, Vec<_>> = IndexMap::new();
    for group in merge(findings) {
        let Finding { id, severity, ignored, .. } = *group[0];
        kinds.entry((id, severity, ignored)).or_default().push(group);
    }

    let mut text = String::new();
    for ((id, severity, is_ignored), groups) in kinds {
        let shown = if severity == Severity::Error && !is_ignored { usize::MAX } else { SHOWN };
        text.extend(groups.iter().take(shown).map(|group| block(group, columns)));

        let more = groups.len().saturating_sub(shown);
        if more > 0 {
            text += &format!("{:9}{more} more of {id}: --format json lists all\n", "");
        }
    }
    text
}

/// Formats findings that differ only in their objects.
fn block(group: &[&Finding], columns: usize) -> String {
    let finding = group[0];
    let word = if finding.ignored { "ignored" } else { finding.severity.word() };
    let indent = " ".repeat(9);
    let options = textwrap::Options::new(columns.clamp(40, 120))
        .initial_indent(&indent)
        .subsequent_indent(&indent)
        // Keep names and paths whole, so that they can be copied.
        .break_words(false)
        .word_splitter(textwrap::WordSplitter::NoHyphenation);

    let objects = few(group.iter().map(|finding| &finding.object));
    let mut text = format!("\n{:8} {}: {objects}\n", word.to_uppercase(), finding.id);
    text += &textwrap::fill(&finding.evidence, &options);
    text.push('\n');
    for (index, (line, is_command)) in lines_and_commands(&finding.fix).enumerate() {
        let whole = if index == 0 { format!("Fix: {line}") } else { line.to_owned() };
        text +=
            &if is_command { format!("{indent}{whole}") } else { textwrap::fill(&whole, &options) };
        text.push('\n');
    }
    text
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::upgrade::precheck::Id;

    fn text(findings: Vec<Finding>) -> String {
        let hosts = vec!["w1".to_owned(), "w2".to_owned()];
        Report::new(Some("v1.20.2".to_owned()), "1.21.2".to_owned(), hosts, findings, &[])
            .text(80, "Not checked: x.\n")
    }

    #[test]
    fn errors_come_last_and_are_counted() {
        let text = text(vec![
            Finding::warning(Id::NodeCordoned, "w2", "it is cordoned").fix("uncordon it"),
            Finding::error(Id::NodeNotReady, "w1", "it is not Ready"),
        ]);

        let expected = "\
From v1.20.2 to v1.21.2, 2 hosts

WARNING  node-cordoned: w2
         it is cordoned
         Fix: uncordon it

Not checked: x.

ERROR    node-not-ready: w1
         it is not Ready

1 error, 1 warning, 0 infos; blocked by node-not-ready
";
        assert_eq!(text, expected);
    }

    #[test]
    fn identical_findings_are_merged() {
        let finding = |host: &str| Finding::error(Id::PackageVersionMissing, host, "not offered");

        let text = text(vec![
            finding("w1"),
            finding("w2"),
            Finding { evidence: String::new(), ..finding("w3") },
        ]);

        assert!(
            text.contains("package-version-missing: w1, w2\n") && text.contains("2 errors,"),
            "{text}"
        );
    }

    #[test]
    fn all_errors_are_printed_but_only_the_first_warnings() {
        let text = |is_error: bool| {
            let findings = (10..24).map(|node| {
                Finding::warning(Id::DiskSpace, format!("w{node}"), format!("{node} MB"))
            });
            text(findings.map(|finding| finding.error_if(is_error)).collect())
        };

        assert_eq!(text(true).matches("ERROR").count(), 14);
        assert_eq!(text(false).matches("WARNING").count(), SHOWN);
        assert!(text(false).contains("4 more of disk-space: --format json lists all"));
    }
}
