//! Records of changes on a host: one file for each version to which it was upgraded.

use std::fs;

use super::{Change, State};
use crate::edits::record;
use crate::layout::Root;
use kup_host::module_utils::Failure;
use kup_host::version::Version;

/// The records of files, or those of objects.
#[derive(Clone, Copy)]
pub(crate) struct Store(&'static str);

/// Returns whether a file is one of the records.
pub(crate) fn is_record(name: &str) -> bool {
    [Store::FILES, Store::OBJECTS].iter().any(|store| store.version(name).is_some())
}

impl Store {
    pub(crate) const FILES: Self = Self("files-");
    pub(crate) const OBJECTS: Self = Self("objects-");

    fn name(self, target: Version) -> String {
        format!("{}{target}.json", self.0)
    }

    fn version(self, name: &str) -> Option<Version> {
        Version::parse(name.strip_prefix(self.0)?.strip_suffix(".json")?)
    }

    /// Returns the names of the records of later versions than this one, the oldest first.
    fn later(self, version: Version) -> Vec<String> {
        let entries = fs::read_dir(record::DIRECTORY).into_iter().flatten().flatten();
        let targets = entries.filter_map(|entry| self.version(entry.file_name().to_str()?));
        let mut targets: Vec<_> = targets.filter(|target| *target > version).collect();
        targets.sort();
        targets.into_iter().map(|target| self.name(target)).collect()
    }

    /// Records the state before a run. After an interrupted one, the state before that remains.
    pub(super) fn begin(self, target: Version, change: Change) -> Result<(), Failure> {
        let name = self.name(target);
        match record::read::<Change>(Root::HOST, &name)? {
            Some(earlier) => record::write(Root::HOST, &name, &earlier.then(change)),
            None => record::write(Root::HOST, &name, &change),
        }
    }

    /// Records the state after a run that has begun.
    pub(super) fn end(self, target: Version, after: State) -> Result<(), Failure> {
        let name = self.name(target);
        let Some(begun) = record::read::<Change>(Root::HOST, &name)?.filter(|it| !it.is_complete)
        else {
            return Ok(());
        };
        record::write(Root::HOST, &name, &Change { after, is_complete: true, ..begun })
    }

    /// Returns the changes of all upgrades since a version, if they were recorded.
    pub(crate) fn since(self, version: Version) -> Result<Option<Change>, Failure> {
        let records =
            self.later(version).into_iter().map(|name| record::read::<Change>(Root::HOST, &name));
        let mut records: Vec<_> =
            records.filter_map(Result::transpose).collect::<Result<_, _>>()?;
        records.sort_by(|a, b| a.at.cmp(&b.at));
        Ok(records.into_iter().reduce(Change::then))
    }

    /// Records that these entries have been rolled back to a version.
    pub(crate) fn settle(self, version: Version, restored: &State) -> Result<(), Failure> {
        for name in self.later(version) {
            let Some(mut change) = record::read::<Change>(Root::HOST, &name)? else { continue };
            change.before.extend(restored.clone());
            change.after.extend(restored.clone());
            record::write(Root::HOST, &name, &change)?;
        }
        Ok(())
    }

    /// Deletes the records of later versions than this one.
    pub(crate) fn forget(self, version: Version) -> Result<(), Failure> {
        self.later(version).iter().try_for_each(|name| record::remove(Root::HOST, name))
    }
}
