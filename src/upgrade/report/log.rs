//! The cause of a failure in a run's output, for a run without a result: one that has not begun, or one of an earlier release.

/// Name of the lines with failures in a summary.
pub(super) const FAILED: &str = "failed";
/// Beginning of the other lines of a failure.
const CONTINUED: &str = "            ";
/// Length of a failure from a log.
const LENGTH: usize = 500;

/// Returns the failure at the end of a run's log: the first failed task in the summary, or the error of a run that did
/// not begin, or else the last line.
pub(crate) fn failure_in_log(log: &str) -> Option<String> {
    let lines = || log.lines().filter(|line| !line.trim().is_empty());
    let mut summary = lines().skip_while(|line| !line.trim().starts_with(&format!("{FAILED}  ")));
    let text = match summary.next() {
        // The next line of the cause often tells more, such as the first finding of a precheck.
        Some(failed) => {
            let more =
                summary.next().filter(|line| line.starts_with(CONTINUED)).unwrap_or_default();
            format!("{} {}", failed.trim().trim_start_matches(FAILED).trim(), more.trim())
        }
        None => {
            let error = lines().find(|line| line.trim().starts_with("ERROR!"));
            error.or_else(|| lines().next_back())?.to_owned()
        }
    };
    let text = text.split_whitespace().collect::<Vec<_>>().join(" ");
    Some(text.chars().take(LENGTH).collect())
}
