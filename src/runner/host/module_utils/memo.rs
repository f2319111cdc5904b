//! Answers that the agent keeps between tasks, because they are slow to get.

use std::collections::BTreeMap;
use std::fs::Metadata;
use std::os::unix::fs::MetadataExt;
use std::sync::{Mutex, PoisonError};

/// Successful answers, each by a key with all that it depends on.
pub struct Memo<K, V>(Mutex<BTreeMap<K, V>>);

impl<K: Ord, V: Clone> Memo<K, V> {
    pub const fn empty() -> Self {
        Self(Mutex::new(BTreeMap::new()))
    }

    /// Returns the known answer, or else asks. Other threads do not wait meanwhile.
    pub fn get_or_try<E>(&self, key: K, ask: impl FnOnce() -> Result<V, E>) -> Result<V, E> {
        let known = || self.0.lock().unwrap_or_else(PoisonError::into_inner);
        if let Some(answer) = known().get(&key) {
            return Ok(answer.clone());
        }

        let answer = ask()?;
        known().insert(key, answer.clone());
        Ok(answer)
    }

    /// Does the same for a question that can stay unanswered. Without a key, it always asks.
    pub fn get_or_ask(&self, key: Option<K>, ask: impl FnOnce() -> Option<V>) -> Option<V> {
        match key {
            Some(key) => self.get_or_try(key, || ask().ok_or(())).ok(),
            None => ask(),
        }
    }
}

/// A key that changes when a file is written or replaced.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct FileIdentity {
    device: u64,
    inode: u64,
    size: u64,
    changed: (i64, i64),
}

impl From<Metadata> for FileIdentity {
    fn from(file: Metadata) -> Self {
        Self {
            device: file.dev(),
            inode: file.ino(),
            size: file.size(),
            changed: (file.ctime(), file.ctime_nsec()),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_answers_with_a_key_are_kept() {
        let memo = Memo::empty();

        assert_eq!(memo.get_or_ask(Some("a"), || None), None);
        assert_eq!(memo.get_or_ask(Some("a"), || Some(1)), Some(1));
        assert_eq!(memo.get_or_ask(Some("a"), || Some(2)), Some(1));
        assert_eq!(memo.get_or_ask(Some("b"), || Some(3)), Some(3));
        assert_eq!(memo.get_or_ask(None, || Some(4)), Some(4));
        assert_eq!(memo.get_or_ask(None, || Some(5)), Some(5));
    }
}
