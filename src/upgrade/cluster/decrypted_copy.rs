//! Decrypted copies of backups, which exist only as long as their run.

use std::fs::{self, File, TryLockError};
use std::io;
use std::path::{Path, PathBuf};

use tempfile::TempDir;

use crate::journal;
use kup_host::private_directory::{self, Own};

/// Name of the directory with all copies.
const NAME: &str = "decrypted";

/// A private directory that is deleted when this is dropped.
pub(crate) struct DecryptedCopy {
    directory: TempDir,
    /// Locked as long as the program runs, also if it is killed.
    _lock: File,
}

impl DecryptedCopy {
    /// Creates an empty directory.
    pub(crate) fn new() -> io::Result<Self> {
        Self::new_in(&root()?)
    }

    fn new_in(root: &Path) -> io::Result<Self> {
        private_directory::create(root, Own::Series(&format!("/{NAME}/")))?;
        // No other run deletes the directory before it is locked.
        let all = File::open(root)?;
        all.lock()?;
        let directory = TempDir::new_in(root)?;
        let lock = File::open(directory.path())?;
        lock.lock()?;
        Ok(Self { directory, _lock: lock })
    }

    pub(crate) fn path(&self) -> &Path {
        self.directory.path()
    }

    pub(crate) fn delete(self) -> io::Result<()> {
        self.directory.close()
    }
}

/// Deletes the copies of runs that were killed.
pub(crate) fn delete_abandoned() -> io::Result<()> {
    delete_abandoned_in(&root()?)
}

fn delete_abandoned_in(root: &Path) -> io::Result<()> {
    let all = match File::open(root) {
        Ok(all) => all,
        Err(error) if error.kind() == io::ErrorKind::NotFound => return Ok(()),
        Err(error) => return Err(error),
    };
    all.lock()?;
    for entry in fs::read_dir(root)? {
        let path = entry?.path();
        match File::open(&path)?.try_lock() {
            Ok(()) => fs::remove_dir_all(path)?,
            Err(TryLockError::WouldBlock) => {}
            Err(TryLockError::Error(error)) => return Err(error),
        }
    }
    Ok(())
}

fn root() -> io::Result<PathBuf> {
    Ok(journal::state_directory()?.join(NAME))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_copies_of_ended_runs_are_deleted() {
        let state = tempfile::tempdir().expect("a directory");
        let root = state.path().join("decrypted");
        delete_abandoned_in(&root).expect("nothing to do");
        let copy = DecryptedCopy::new_in(&root).expect("created");
        fs::write(copy.path().join("admin.conf"), "secret").expect("written");
        fs::create_dir(root.join("killed")).expect("created");
        delete_abandoned_in(&root).expect("deleted");
        assert!(copy.path().join("admin.conf").exists() && !root.join("killed").exists());
        copy.delete().expect("deleted");
        assert_eq!(fs::read_dir(&root).expect("a directory").count(), 0);
    }
}
