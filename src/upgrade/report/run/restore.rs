//! The part of a report about a restore of etcd: the writes that are lost, and the place of the previous data.

use std::collections::BTreeMap;

use serde::{Deserialize, Serialize};
use serde_json::{Map, Value as Json};

#[derive(Debug, Default, Serialize)]
pub(super) struct Restore {
    /// Time of the snapshot, if it is known.
    pub taken: Option<String>,
    /// Sentence about the objects that were written since.
    pub losses: Option<String>,
    /// Restored members by host.
    members: BTreeMap<String, Member>,
}

/// The result of a member's restore.
#[derive(Debug, Serialize, Deserialize)]
struct Member {
    /// Revision of the snapshot.
    revision: i64,
    /// Directory with the previous data.
    kept: Option<String>,
}

impl Restore {
    pub(super) fn add_member(&mut self, host: &str, result: &Map<String, Json>) {
        if let Ok(member) = Member::deserialize(result) {
            // After a second restore in one run, only the first directory has the lost writes.
            self.members.entry(host.to_owned()).or_insert(member);
        }
    }

    pub(super) fn is_empty(&self) -> bool {
        self.members.is_empty()
    }

    /// Describes the restore, each line with its label.
    pub(super) fn lines(&self) -> Vec<(&'static str, String)> {
        let Some(Member { revision, .. }) = self.members.values().next() else { return Vec::new() };
        let lost = match &self.taken {
            Some(time) => {
                format!("all writes to etcd since the snapshot of {time} (revision {revision})")
            }
            None => format!("any writes to etcd after revision {revision}"),
        };

        let mut lines = vec![("lost", lost)];
        lines.extend(self.losses.clone().map(|losses| ("", losses)));
        for (host, Member { kept, .. }) in &self.members {
            lines.push(("old data", format!("{} on {host}", kept.as_deref().unwrap_or("none"))));
        }
        lines
    }
}
