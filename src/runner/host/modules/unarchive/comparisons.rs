//! Results of `tar --diff` in the agent's memory, which are valid until one of the compared files changes.
//!
//! Roles often extract the same archive several times in a run, and each comparison decompresses all of it.

use std::collections::BTreeMap;
use std::fs;
use std::os::unix::fs::MetadataExt;
use std::path::{Path, PathBuf};
use std::sync::{Mutex, MutexGuard, PoisonError};
use std::time::{Duration, SystemTime, UNIX_EPOCH};

use crate::module_utils::process::Output;

/// Maximum number of comparisons that are kept.
const MAX_COMPARISONS: usize = 16;
/// Maximum number of files in a comparison that is kept.
const MAX_FILES: usize = 10_000;
/// Resolution of the coarsest timestamps. A file that is younger could change again and keep its times.
pub(super) const RESOLUTION: Duration = Duration::from_secs(2);

/// Everything but files that the result of a comparison depends on.
#[derive(PartialEq)]
pub(super) struct Key {
    pub command: Vec<String>,
    pub environment: BTreeMap<String, String>,
}

/// Identity and last change of a file. Unlike the modification time, the time of a change cannot be set.
#[derive(PartialEq)]
struct Stamp {
    device: u64,
    inode: u64,
    size: u64,
    changed: Duration,
}

impl Stamp {
    fn new(path: &Path) -> Option<Self> {
        let file = fs::symlink_metadata(path).ok()?;
        let changed =
            Duration::new(file.ctime().try_into().ok()?, file.ctime_nsec().try_into().ok()?);
        Some(Self { device: file.dev(), inode: file.ino(), size: file.len(), changed })
    }
}

struct Comparison {
    key: Key,
    files: Vec<(PathBuf, Stamp)>,
    output: Output,
}

/// The most recent comparisons.
pub(super) struct Comparisons(Mutex<Vec<Comparison>>);

impl Comparisons {
    pub(super) const fn new() -> Self {
        Self(Mutex::new(Vec::new()))
    }

    /// Returns the output of an earlier comparison if none of its files has changed.
    pub(super) fn get(&self, key: &Key) -> Option<Output> {
        let all = self.all();
        let known = all.iter().find(|known| known.key == *key)?;
        let is_same = |(path, stamp): &(PathBuf, Stamp)| Stamp::new(path).as_ref() == Some(stamp);
        known.files.iter().all(is_same).then(|| known.output.clone())
    }

    /// Keeps the output of a comparison, unless one of its files is missing or may have changed since it `began`.
    pub(super) fn insert(&self, key: Key, paths: Vec<PathBuf>, began: SystemTime, output: &Output) {
        if paths.len() > MAX_FILES {
            return;
        }
        let began = began.duration_since(UNIX_EPOCH).unwrap_or_default();
        let stamped = |path: PathBuf| {
            let stamp = Stamp::new(&path).filter(|stamp| stamp.changed + RESOLUTION < began)?;
            Some((path, stamp))
        };
        let Some(files) = paths.into_iter().map(stamped).collect() else { return };
        let mut all = self.all();
        all.retain(|known| known.key != key);
        if all.len() >= MAX_COMPARISONS {
            all.remove(0);
        }
        all.push(Comparison { key, files, output: output.clone() });
    }

    fn all(&self) -> MutexGuard<'_, Vec<Comparison>> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn key(word: &str) -> Key {
        Key { command: vec![word.to_owned()], environment: BTreeMap::new() }
    }

    #[test]
    fn only_comparisons_of_old_files_are_kept() {
        let file = tempfile::NamedTempFile::new().expect("create temporary file");
        let (path, now) = (file.path().to_owned(), SystemTime::now());
        let (comparisons, output) = (Comparisons::new(), Output::default());
        let later = now + 2 * RESOLUTION;
        comparisons.insert(key("young"), vec![path.clone()], now, &output);
        comparisons.insert(key("missing"), vec![path.join("missing")], later, &output);
        comparisons.insert(key("old"), vec![path], later, &output);
        assert_eq!(comparisons.get(&key("young")), None);
        assert_eq!(comparisons.get(&key("missing")), None);
        assert_eq!(comparisons.get(&key("old")), Some(output));
        drop(file);
        assert_eq!(comparisons.get(&key("old")), None);
    }
}
