//! Directories in which the host's programs are found.

use std::collections::BTreeMap;
use std::path::{Path, PathBuf};

use rustix::fs::{Access, access};

/// Searched after PATH, because `sudo` resets it: Kubespray and Flatcar install Kubernetes' programs there.
const OTHERS: [&str; 2] = ["/usr/local/bin", "/opt/bin"];

/// Returns the directories in PATH. The environment takes precedence over that of the agent.
pub(super) fn directories(environment: &BTreeMap<String, String>) -> Vec<PathBuf> {
    let own = environment.get("PATH").cloned();
    let path = own.or_else(|| std::env::var("PATH").ok()).unwrap_or_default();
    std::env::split_paths(&path).collect()
}

/// Finds a program in directories.
pub(super) fn find_in(directories: &[PathBuf], name: &str) -> Option<PathBuf> {
    directories.iter().map(|directory| directory.join(name)).find(|path| is_program(path))
}

/// Returns the directories that PATH may lack.
pub(super) fn others() -> [PathBuf; 2] {
    OTHERS.map(PathBuf::from)
}

/// Finds a program in the directories that PATH may lack.
pub(super) fn find_elsewhere(name: &str) -> Option<PathBuf> {
    find_in(&others(), name)
}

pub(super) fn is_program(path: &Path) -> bool {
    path.is_file() && access(path, Access::EXEC_OK).is_ok()
}
