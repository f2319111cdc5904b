//! Module `missing_hosts`: reports the hosts that a backup lacks.

use std::fs;
use std::io;
use std::path::Path;

use kup_host::paths;
use kup_node::deletion::MISSING_HOSTS;
use schemars::JsonSchema;
use serde::Deserialize;

use crate::actions::{
    Action, ClusterEffect, Context, Declaration, Error, Failure, Locking, Milestone, Outcome,
    Repeat,
};
use crate::upgrade::precheck::few;

/// Fails if `backup_check` has found that a backup lacks hosts. Those that `--limit` leaves out are only a warning.
#[derive(Debug, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub(crate) struct MissingHosts {
    /// Directory of the backup on this machine.
    path: String,
}

impl Action for MissingHosts {
    const DECLARATION: Declaration =
        Declaration::new("missing_hosts", Repeat::Reads, Locking::None, ClusterEffect::None).step();
    const ONCE: bool = true;

    async fn run(self, context: &Context) -> Result<Outcome, Error> {
        let missing = read(&paths::expand_home(&self.path));
        if missing.is_empty() {
            return Ok(Outcome::default());
        }

        let text = format!("the backup {} lacks the files of {}", self.path, few(&missing));
        let hosts = context.session.hosts.within_limit(missing);
        if hosts.is_empty() {
            return Ok(Outcome::default()
                .with("warnings", vec![format!("{text}, which --limit leaves out")]));
        }
        let msg = format!(
            "{text}; it can restore etcd and the other hosts\nhint: repair the missing hosts, and make another backup"
        );
        Err(Failure { milestones: [Milestone::Missed { hosts }].into(), ..Failure::new(msg) }
            .into())
    }
}

/// Returns the hosts of the inventory that a backup lacks.
pub(super) fn read(backup: &Path) -> Vec<String> {
    let text = fs::read_to_string(backup.join(MISSING_HOSTS)).unwrap_or_default();
    text.lines().map(str::to_owned).collect()
}

pub(super) fn write(backup: &Path, hosts: &[String]) -> io::Result<()> {
    match hosts.is_empty() {
        true => Ok(()),
        false => fs::write(backup.join(MISSING_HOSTS), hosts.join("\n") + "\n"),
    }
}
