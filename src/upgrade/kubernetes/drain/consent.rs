//! The losses and outages that the user accepts in a drain.

use kup_host::module_utils::glob;

/// Id of the finding about a database whose only data are on an emptyDir.
pub const EMPTY_DIR: &str = "pod-empty-dir";
/// Id of the finding about a Job that an eviction ends for good.
pub const JOB_ENDED: &str = "job-ended";
/// Id of the finding about the last pod of a database whose peers find no node.
pub const LAST_POD: &str = "database-last-pod";

/// The findings that the user ignores, each as its id and the pattern of its objects.
#[derive(Clone, Debug, Default)]
pub struct Consent(Vec<(String, String)>);

impl Consent {
    /// Reads the findings that the user ignores, each as `ID` or `ID:PATTERN`.
    pub fn from_ignored(findings: &[String]) -> Self {
        let parts = findings.iter().map(|text| text.split_once(':').unwrap_or((text, "*")));
        Self(parts.map(|(id, pattern)| (id.trim().to_owned(), pattern.trim().to_owned())).collect())
    }

    /// Accepts a finding for all objects.
    pub fn accept(&mut self, finding: &str) {
        self.0.push((finding.to_owned(), "*".to_owned()));
    }

    /// Returns whether a finding is accepted for a workload, given as `NAMESPACE/NAME`.
    pub fn has(&self, finding: &str, workload: &str) -> bool {
        self.0.iter().any(|(id, pattern)| id == finding && glob::matches(pattern, workload))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn loss_is_accepted_only_by_its_own_finding() {
        let has =
            |ignored: &str| Consent::from_ignored(&[ignored.to_owned()]).has(EMPTY_DIR, "shop/db");

        assert!(has("pod-empty-dir") && has("pod-empty-dir: shop/*"));
        assert!(!has("pod-empty-dir:shop/web") && !has("pod-empty-dir:"));
        assert!(!has("bare-pod:shop/db") && !has("*"));
    }
}
