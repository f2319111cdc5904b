//! The summary at the end of a run.

use anyhow::{Context, Result};

use crate::journal::Store;
use crate::upgrade::report::RunReport;

/// Prints the summary of a run that has just ended, if it was about a cluster or the user has given a command for one.
/// Programs may read standard output, so it goes to standard error. A run that was not confirmed leaves no journal.
pub(crate) fn print(id: &str, is_command: bool) {
    let summary = || -> Result<String> {
        let store = Store::find()?;
        let run = store.run(id.to_owned())?;
        let history = run.history.as_ref().ok().context("a journal")?;
        let report = RunReport::new(&run, history);
        if report.facts.is_declined && !report.has_changes && report.resumed == 0 {
            store.delete(id)?;
            // The output has already said so.
            return Ok(String::new());
        }
        Ok(if is_command || report.is_about_cluster() {
            report.closing_lines()
        } else {
            String::new()
        })
    };
    // The run itself does not depend on its summary.
    if let Ok(text) = summary()
        && !text.is_empty()
    {
        eprint!("{text}");
    }
}
