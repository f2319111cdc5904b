//! History of a run, read from its journal.

use std::collections::{BTreeMap, BTreeSet};
use std::fs::File;
use std::io::{self, BufRead, BufReader, Read, Take};
use std::path::{Path, PathBuf};

use serde::Deserialize;
use serde_json::Value as Json;

use super::damage::{Damage, MAX_RECORD};
use super::record::{Access, FORMAT, Record, ResumeVariables, Start};
use kup_host::format::Newer;
/// Overview of a journal. The records are read when they are needed, one after the other, because those of a large
/// cluster take hundreds of megabytes.
#[derive(Debug, Default)]
pub struct History {
    /// The journal, and its size when the overview was read.
    journal: Option<(PathBuf, u64)>,
    /// The journal ends with a line that is too long to be the beginning of a record.
    has_long_end: bool,
    pub start: Option<Start>,
    /// Extra variables of all resumes, in their order.
    pub resumed_with: ResumeVariables,
    /// Nodes that the run has cordoned and not restored, by cluster and name, with the time.
    pub cordons: BTreeMap<(String, String), String>,
    /// Clusters that the run has locked.
    pub locked: BTreeSet<Access>,
    /// UIDs of these clusters, as far as their API has responded.
    pub clusters: BTreeMap<Access, String>,
    /// Exit code of the last session; None if the run was resumed since.
    pub code: Option<u8>,
}

/// Kind and format version of a record.
#[derive(Default, Deserialize)]
struct Head {
    #[serde(default)]
    record: Json,
    #[serde(default)]
    version: Json,
}

impl Head {
    /// Returns whether the record is about a single task or play: most are, and the overview does not need them.
    fn is_detail(&self) -> bool {
        matches!(
            self.record.as_str(),
            Some("play" | "begun" | "ended" | "task" | "block" | "services" | "note")
        )
    }
}

/// Complete lines of a journal. An incomplete last line is left out, so its contents are not relied upon.
struct Lines {
    reader: BufReader<Take<File>>,
    line: Vec<u8>,
    /// Size of the lines that were read.
    size: u64,
    /// The last line was longer than a record can be. It is returned as an empty one.
    is_too_long: bool,
}

impl Lines {
    fn open(path: &Path, size: u64) -> io::Result<Self> {
        let reader = BufReader::with_capacity(1 << 16, File::open(path)?.take(size));
        Ok(Self { reader, line: Vec::new(), size: 0, is_too_long: false })
    }

    fn next(&mut self) -> io::Result<Option<&[u8]>> {
        let mut length = 0;
        self.is_too_long = false;
        loop {
            self.line.clear();
            let read =
                self.reader.by_ref().take(MAX_RECORD).read_until(b'\n', &mut self.line)? as u64;
            length += read;
            if self.line.pop() == Some(b'\n') {
                self.size += length;
                return Ok(Some(if self.is_too_long { &[] } else { &self.line }));
            }
            if read < MAX_RECORD {
                return Ok(None);
            }
            self.is_too_long = true;
        }
    }
}

/// Valid records of a journal.
pub struct Records {
    lines: Option<io::Result<Lines>>,
    /// Number of the lines that were read.
    count: u64,
    has_long_end: bool,
    damage: Damage,
}

impl Records {
    /// Returns the lines that were skipped so far, if there are any.
    pub fn into_damage(self) -> Option<Damage> {
        self.damage.found()
    }
}

impl Iterator for Records {
    type Item = io::Result<Record>;

    fn next(&mut self) -> Option<Self::Item> {
        let mut lines = match self.lines.take()? {
            Ok(lines) => lines,
            Err(error) => return Some(Err(error)),
        };
        loop {
            self.count += 1;
            let line = match lines.next() {
                Ok(Some(line)) => line,
                Ok(None) => break,
                Err(error) => return Some(Err(error)),
            };
            if let Ok(record) = serde_json::from_slice(line) {
                self.lines = Some(Ok(lines));
                return Some(Ok(record));
            }
            if !line.trim_ascii().is_empty() || lines.is_too_long {
                self.damage.add(self.count, lines.is_too_long);
            }
        }
        if self.has_long_end {
            self.damage.add(self.count, true);
        }
        None
    }
}

impl History {
    /// Reads the overview of a journal. Invalid records are skipped; [`Self::damage`] lists them.
    ///
    /// # Errors
    /// The journal cannot be read, or was written by a newer kup-play.
    pub fn read(path: &Path) -> io::Result<Result<Self, Newer>> {
        let mut history = Self::default();
        let mut lines = Lines::open(path, u64::MAX)?;
        while let Some(line) = lines.next()? {
            let head: Head = serde_json::from_slice(line).unwrap_or_default();
            if let Err(newer) = FORMAT.check(path.display(), Some(&head.version)) {
                return Ok(Err(newer));
            }
            if !head.is_detail()
                && let Ok(record) = serde_json::from_slice(line)
            {
                history.take(record);
            }
        }
        history.journal = Some((path.to_owned(), lines.size));
        history.has_long_end = lines.is_too_long;
        Ok(Ok(history))
    }

    /// Reads all records, and returns the lines that are not valid ones, if there are any.
    pub fn damage(&self) -> io::Result<Option<Damage>> {
        let mut records = self.records();
        records.try_for_each(|record| record.map(drop))?;
        Ok(records.into_damage())
    }

    /// Returns the size of the journal, without an incomplete last line.
    pub(super) fn size(&self) -> u64 {
        self.journal.as_ref().map_or(0, |(_, size)| *size)
    }

    /// Reads the valid records up to the time at which the overview was read.
    pub fn records(&self) -> Records {
        let journal = self.journal.as_ref();
        Records {
            lines: journal.map(|(path, size)| Lines::open(path, *size)),
            count: 0,
            has_long_end: self.has_long_end,
            damage: Damage::new(journal.map(|(path, _)| path.clone()).unwrap_or_default()),
        }
    }

    fn take(&mut self, record: Record) {
        match record {
            Record::Run(start) => self.start = Some(start),
            Record::Resumed { variables, files, .. } => {
                self.code = None;
                if let Some((start, files)) = self.start.as_mut().zip(files) {
                    start.files = files;
                }
                self.resumed_with.extra_vars.extend(variables.extra_vars);
                self.resumed_with.withheld.extend(variables.withheld);
            }
            Record::Cordoned { at, node, cluster, .. } => {
                self.cordons.insert((cluster, node), at);
            }
            Record::Uncordoned { node, cluster, .. } => {
                self.cordons.remove(&(cluster, node));
            }
            Record::Locked { access, cluster, .. } => {
                self.locked.insert(access.clone());
                if !cluster.is_empty() {
                    self.clusters.insert(access, cluster);
                }
            }
            Record::End { code, .. } => self.code = Some(code),
            _ => {}
        }
    }

    pub fn begun_at(&self) -> Option<jiff::Timestamp> {
        self.start.as_ref()?.at.parse().ok()
    }
}

#[cfg(test)]
mod tests {
    use std::io::{Seek, SeekFrom, Write};

    use serde_json::json;

    use super::super::testing::written;
    use super::*;

    fn read(records: &[Json], torn: &str) -> Result<History, Newer> {
        let journal = written(records, torn);
        History::read(journal.path()).expect("a journal")
    }

    #[test]
    fn incomplete_last_line_is_ignored() {
        let end = json!({"record": "end", "at": "", "code": 0}).to_string();
        let journal = written(&[json!({"record": "note", "at": "", "text": "a"})], &end);
        let history = History::read(journal.path()).expect("a journal").expect("a history");
        assert_eq!((history.records().count(), history.code), (1, None));
    }

    #[test]
    fn later_records_are_not_read() {
        let note = json!({"record": "note", "at": "", "text": "a"});
        let journal = written(&[note.clone(), json!({"record": "other"}), note.clone()], "");
        let history = History::read(journal.path()).expect("a journal").expect("a history");
        let mut file = journal.reopen().expect("a file");
        file.seek(SeekFrom::End(0)).expect("its end");
        writeln!(file, "{note}").expect("written");
        assert_eq!(history.records().flatten().count(), 2);
        drop(journal);
        assert!(history.records().next().expect("a result").is_err(), "it was deleted");
    }

    #[test]
    fn journal_is_rejected_when_format_is_newer() {
        let resumed = |version| json!({"record": "resumed", "at": "", "operator": "somebody", "version": version});
        assert!(read(&[resumed(1)], "").is_ok());
        let newer = read(&[resumed(1), resumed(3)], "").expect_err("a later format");
        let text = ": format 3 is newer than this kup-play, which reads up to 1";
        assert!(newer.to_string().lines().next().is_some_and(|line| line.ends_with(text)));
        // In a newer format, even the first record may be different.
        assert!(read(&[json!({"version": 2, "host": "a"})], "").is_err());
    }

    #[test]
    fn locks_are_known_after_repeated_resumptions() {
        let locked = |named: Json| {
            let mut record = json!({"record": "locked", "at": ""});
            record
                .as_object_mut()
                .expect("a record")
                .extend(named.as_object().cloned().expect("names"));
            record
        };
        let resumed = json!({"record": "resumed", "at": "", "operator": "somebody"});
        let own = locked(json!({}));
        let other = locked(json!({"kubeconfig": "b", "context": "c"}));
        let records = [own.clone(), other, resumed.clone(), own, resumed];
        let history = read(&records, "").expect("a history");
        let other = Access::new(Some("b".to_owned()), Some("c".to_owned()));
        assert_eq!(history.locked.into_iter().collect::<Vec<_>>(), [Access::default(), other]);
    }
}
