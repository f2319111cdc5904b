//! The agent's temporary directories.

use std::fs::{self, DirBuilder, OpenOptions};
use std::io;
use std::os::unix::fs::{DirBuilderExt, MetadataExt, OpenOptionsExt, PermissionsExt};
use std::path::{Path, PathBuf};
use std::sync::atomic::{AtomicU64, Ordering};
use std::sync::{Mutex, MutexGuard, PoisonError};
use std::time::Duration;

use tempfile::TempDir;

const PREFIX: &str = "scratch.";
/// Age at which a directory of another host or of an earlier boot counts as abandoned.
const FOREIGN_AGE: Duration = Duration::from_secs(7 * 24 * 3600);

/// A private directory (mode 0700), removed with its contents when dropped.
pub(super) struct Scratch(TempDir);

impl Scratch {
    /// Creates the directory in `base` if given, otherwise in the user's cache directory or the
    /// system's temporary directory.
    pub(super) fn create(base: Option<&Path>) -> io::Result<Self> {
        let base = base.map_or_else(default_base, Path::to_owned);
        let host = host_prefix();
        remove_abandoned(&base, &host);
        let prefix = format!("{host}{}.", std::process::id());
        let private = fs::Permissions::from_mode(0o700);
        tempfile::Builder::new().prefix(&prefix).permissions(private).tempdir_in(base).map(Self)
    }

    pub(super) fn path(&self) -> &Path {
        self.0.path()
    }
}

/// Directories in the scratch directory, one for each request that needs one. A directory that
/// holds only files is reused, because creating and removing one takes as long as many a module.
pub(super) struct Dirs {
    base: PathBuf,
    next: AtomicU64,
    spare: Mutex<Vec<PathBuf>>,
}

impl Dirs {
    pub(super) fn new(scratch: &Scratch) -> Self {
        let base = scratch.path().to_owned();
        Self { base, next: AtomicU64::default(), spare: Mutex::default() }
    }

    /// Returns an empty directory.
    pub(super) fn take(&self) -> io::Result<PathBuf> {
        let spare = self.spare().pop();
        if let Some(dir) = spare {
            return Ok(dir);
        }
        let dir = self.base.join(self.next.fetch_add(1, Ordering::Relaxed).to_string());
        DirBuilder::new().mode(0o700).create(&dir)?;
        Ok(dir)
    }

    /// Takes back the directory of a finished request and removes its contents.
    pub(super) fn release(&self, dir: PathBuf) {
        let is_emptied = fs::read_dir(&dir).is_ok_and(|mut entries| {
            entries.all(|entry| entry.is_ok_and(|entry| fs::remove_file(entry.path()).is_ok()))
        });
        if is_emptied {
            self.spare().push(dir);
        } else {
            let _ = fs::remove_dir_all(dir);
        }
    }

    fn spare(&self) -> MutexGuard<'_, Vec<PathBuf>> {
        self.spare.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

/// Creates a file that only its owner can access.
pub(super) fn private_file(path: &Path) -> io::Result<fs::File> {
    OpenOptions::new().write(true).create_new(true).mode(0o600).open(path)
}

/// Returns the cache directory, which avoids a `/tmp` that is mounted noexec or small.
fn default_base() -> PathBuf {
    let own = rustix::process::geteuid().as_raw();
    let cache = std::env::var_os("HOME").map(|home| Path::new(&home).join(".cache/kup-play"));
    if let Some(dir) = cache {
        let made = DirBuilder::new().recursive(true).mode(0o700).create(&dir);
        let ours = fs::symlink_metadata(&dir)
            .is_ok_and(|m| m.is_dir() && m.uid() == own && m.mode() & 0o077 == 0);
        if made.is_ok() && ours {
            return dir;
        }
    }
    std::env::temp_dir()
}

/// Returns the beginning of the names of directories whose process IDs are those of this host.
/// Hosts may share a home directory, and containers their kernel.
fn host_prefix() -> String {
    let boot = fs::read_to_string("/proc/sys/kernel/random/boot_id").unwrap_or_default();
    let namespace = fs::metadata("/proc/self/ns/pid").map_or(0, |metadata| metadata.ino());
    format!("{PREFIX}{}-{namespace}.", boot.trim())
}

/// Removes directories of killed agents: the process in their name no longer exists, or they are
/// old and their process cannot be looked up.
fn remove_abandoned(base: &Path, host: &str) {
    let own = rustix::process::geteuid().as_raw();
    for entry in fs::read_dir(base).into_iter().flatten().flatten() {
        let name = entry.file_name().to_string_lossy().into_owned();
        let metadata = name.starts_with(PREFIX).then(|| entry.metadata().ok()).flatten();
        let Some(metadata) = metadata.filter(|m| m.is_dir() && m.uid() == own) else { continue };
        let age = metadata.modified().ok().and_then(|time| time.elapsed().ok());
        let is_abandoned = match name.strip_prefix(host).and_then(|rest| rest.split_once('.')) {
            Some((pid, _)) => !pid.parse().is_ok_and(crate::system::is_running),
            None => age.is_some_and(|age| age > FOREIGN_AGE),
        };
        if is_abandoned {
            // Another agent may be removing it at the same time.
            let _ = fs::remove_dir_all(entry.path());
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn directory_of_another_host_stays_until_it_is_old() {
        let base = tempfile::tempdir().unwrap();
        let killed = format!("{}999999999.a", host_prefix());
        let names = [killed.as_str(), "scratch.other-1.999999999.a", "scratch.other-1.999999999.b"];
        let [killed, foreign, old] = names.map(|name| base.path().join(name));
        for directory in [&killed, &foreign, &old] {
            fs::create_dir(directory).unwrap();
        }
        fs::File::open(&old).unwrap().set_modified(std::time::UNIX_EPOCH).unwrap();
        let running = Scratch::create(Some(base.path())).unwrap();
        let _next = Scratch::create(Some(base.path())).unwrap();
        assert!(running.path().exists() && foreign.exists());
        assert!(!killed.exists() && !old.exists());
    }

    #[test]
    fn directory_is_reused_only_when_it_holds_no_subdirectory() {
        let base = tempfile::tempdir().unwrap();
        let scratch = Scratch::create(Some(base.path())).unwrap();
        let dirs = Dirs::new(&scratch);
        let (first, second) = (dirs.take().unwrap(), dirs.take().unwrap());
        assert_ne!(first, second);
        fs::write(first.join("file"), "left").unwrap();
        fs::create_dir(second.join("directory")).unwrap();
        dirs.release(first.clone());
        dirs.release(second.clone());
        assert!(!first.join("file").exists() && !second.exists());
        assert_eq!(dirs.take().unwrap(), first);
        assert_ne!(dirs.take().unwrap(), first);
    }
}
