//! Facts about systemd, if it is the init system.

use std::path::Path;
use std::time::Duration;

use serde_json::{Map, Value as Json, json};

use crate::module_utils::process::Process;

/// Time limit of systemctl.
const LIMIT: Duration = Duration::from_secs(5);

/// Adds `systemd`, with its version and compiled features.
pub(super) fn gather(facts: &mut Map<String, Json>) {
    if !Path::new("/run/systemd/system").exists() {
        return;
    }
    let Ok(output) = Process::new("systemctl").arg("--version").timeout(LIMIT).run() else {
        return;
    };
    let mut lines = output.stdout.lines();
    let version = lines.next().and_then(|line| line.split_whitespace().nth(1)?.parse::<u32>().ok());
    if let Some(version) = version {
        let features = lines.next().unwrap_or_default();
        facts.insert("systemd".to_owned(), json!({"version": version, "features": features}));
    }
}
