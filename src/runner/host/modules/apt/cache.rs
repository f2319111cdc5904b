//! The package lists of apt: their age and their update.

use std::fs;
use std::thread;
use std::time::{Duration, SystemTime, UNIX_EPOCH};

use crate::module_utils::tasks::stop_requested;
use crate::module_utils::{Context, Failure, dpkg};

/// Files that apt touches when it has updated the package lists.
const STAMPS: [&str; 2] = ["/var/lib/apt/periodic/update-success-stamp", "/var/lib/apt/lists"];

/// Returns the time of the last update, in seconds since the Unix epoch.
pub(crate) fn time() -> Option<u64> {
    let modified =
        STAMPS.iter().find_map(|path| fs::metadata(path).and_then(|m| m.modified()).ok());
    modified?.duration_since(UNIX_EPOCH).ok().map(|since| since.as_secs())
}

/// Returns whether the last update was at most `seconds` ago; never for 0.
pub(crate) fn is_fresh(seconds: i64) -> bool {
    let now = SystemTime::now().duration_since(UNIX_EPOCH).map_or(0, |since| since.as_secs());
    let age = now.saturating_sub(time().unwrap_or(0));
    u64::try_from(seconds).is_ok_and(|seconds| seconds > 0 && age <= seconds)
}

/// Updates the package lists, and retries if a repository does not respond.
pub(crate) fn update(context: &Context, lock_timeout: u64, retries: i64) -> Result<(), Failure> {
    let mut pause = Duration::from_secs(1);
    for tried in 0.. {
        let update = || dpkg::apt_get(context).arg("update");
        let output = dpkg::retry_while_locked(lock_timeout, update)?;
        // apt only warns about an index that could not be downloaded.
        let missing = output.stderr.contains("Some index files failed to download");
        if output.success() && !missing {
            return Ok(());
        }
        if tried >= retries || stop_requested() {
            return Err(dpkg::explain("Failed to update apt cache", &output));
        }
        thread::sleep(pause);
        pause = (pause * 2).min(Duration::from_secs(12));
    }
    Ok(())
}
