//! `kup-play status --clusters`.

use std::path::Path;

use serde_json::{Value as Json, json};

use super::table::{cell, table};
use super::{clusters, in_parallel, marked};
use crate::cli::error::{CommandError, CommandResult, Reason};
use crate::upgrade::Status;

/// Prints the status of all clusters of a directory in the order of their waves: one table, or one JSON document.
pub(crate) fn status(directory: &Path, as_json: bool) -> CommandResult {
    let clusters = clusters(directory)?;
    let mut all = in_parallel(&clusters, |cluster| {
        (cluster.name.clone(), cluster.ask::<Status>(&[], &["--in-fleet"]).map_err(marked))
    });
    all.sort_by_key(|(_, status)| {
        status.as_ref().ok().and_then(|status| status.wave).unwrap_or(i64::MAX)
    });

    if as_json {
        let entries = all.iter().map(|(name, status)| match status {
            Ok(status) => json!({"cluster": name, "status": status}),
            Err(Reason { error, hint }) => json!({"cluster": name, "error": error, "hint": hint}),
        });
        println!("{:#}", entries.collect::<Json>());
    } else {
        let rows = all.iter().map(|(name, status)| match status {
            Ok(status) => {
                [name.clone(), cell(status.wave)].into_iter().chain(status.cells()).collect()
            }
            Err(reason) => vec![name.clone(), reason.error.clone()],
        });
        print!("{}", table(&["cluster", "wave", "version", "nodes", "run"], rows));
    }

    let has_answered = all
        .iter()
        .all(|(_, status)| status.as_ref().is_ok_and(|status| status.api_error.is_none()));
    if has_answered { Ok(()) } else { Err(CommandError::FINDINGS) }
}
