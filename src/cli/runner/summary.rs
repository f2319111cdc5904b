//! The summary at the end of a run.

use anyhow::{Context, Result};

use crate::journal::{State, Store};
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
        Ok(match run.state {
            _ if !is_command && !report.is_about_cluster() => String::new(),
            // This process has recorded its end, so the journal also lacks the steps before that.
            State::Dead => format!(
                "cannot summarize the run: its journal {} could not be written to the end\n\
                 hint: free some space there; 'kup-play status' shows the cluster, and 'kup-play resume {id}' continues\n",
                store.path(id).display()
            ),
            _ => report.closing_lines(),
        })
    };
    // The run itself does not depend on its summary.
    if let Ok(text) = summary()
        && !text.is_empty()
    {
        eprint!("{text}");
    }
}
