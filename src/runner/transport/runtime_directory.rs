//! The private directory of a process, for control sockets and other files that end with it.

use std::fs::{self, File, TryLockError};
use std::io;
use std::os::unix::fs::{MetadataExt, PermissionsExt};
use std::path::{Path, PathBuf};

use kup_host::system;
use tempfile::TempDir;

const RUNTIME_PREFIX: &str = "kup-play-";
/// Maximum length of the runtime directory's path: the path of a Unix socket is limited to 108
/// bytes, and ssh appends a suffix while it creates one.
const MAX_RUNTIME: usize = 50;

/// A directory that is deleted with this value, or by a later process if this one is killed.
#[derive(Debug)]
pub struct RuntimeDirectory {
    directory: TempDir,
    /// Shows that the directory is in use, also to a process in another PID namespace.
    _lock: File,
}

impl RuntimeDirectory {
    pub(super) fn create() -> io::Result<Self> {
        let given = std::env::var_os("XDG_RUNTIME_DIR").map(PathBuf::from);
        let given = given.filter(|path| path.is_dir() && path.as_os_str().len() < MAX_RUNTIME);
        Self::create_in(&given.unwrap_or_else(|| PathBuf::from("/tmp")), std::process::id())
    }

    fn create_in(base: &Path, pid: u32) -> io::Result<Self> {
        remove_abandoned(base);
        let directory = tempfile::Builder::new()
            .prefix(&format!("{RUNTIME_PREFIX}{pid}-"))
            .rand_bytes(6)
            .permissions(fs::Permissions::from_mode(0o700))
            .tempdir_in(base)?;

        let lock = File::open(directory.path())?;
        // On a file system without locks, the PID has to do.
        let _ = lock.try_lock();
        Ok(Self { directory, _lock: lock })
    }

    pub fn path(&self) -> &Path {
        self.directory.path()
    }
}

/// Removes the directories of processes that were killed.
fn remove_abandoned(base: &Path) {
    let user = rustix::process::geteuid().as_raw();
    for entry in fs::read_dir(base).into_iter().flatten().flatten() {
        let Some(pid) = entry.file_name().to_str().and_then(pid_in) else { continue };
        let is_own =
            entry.metadata().is_ok_and(|metadata| metadata.is_dir() && metadata.uid() == user);
        if is_own && !system::is_running(pid) && !is_locked(&entry.path()) {
            let _ = fs::remove_dir_all(entry.path());
        }
    }
}

fn pid_in(name: &str) -> Option<u32> {
    name.strip_prefix(RUNTIME_PREFIX)?.split_once('-')?.0.parse().ok()
}

fn is_locked(directory: &Path) -> bool {
    File::open(directory).is_ok_and(|file| matches!(file.try_lock(), Err(TryLockError::WouldBlock)))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn directory_of_a_process_in_another_namespace_stays() {
        let base = tempfile::tempdir().expect("a directory");
        let invisible = 99_999_999;
        let live = RuntimeDirectory::create_in(base.path(), invisible).expect("a directory");
        let abandoned = base.path().join(format!("{RUNTIME_PREFIX}{invisible}-killed"));
        fs::create_dir(&abandoned).expect("a directory");

        remove_abandoned(base.path());

        assert!(live.path().exists() && !abandoned.exists());
    }
}
