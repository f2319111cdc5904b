//! Finds uses of etcd's v2 API. etcd 3.6 panics when it applies a v2 request, also one that it replays from its log, and it does not
//! start with v2 keys. `etcdutl check v2store` reads the log only from 3.5.32 on.

use std::collections::BTreeMap;
use std::fs::{self, File};
use std::io::{self, BufReader, ErrorKind, Read};
use std::path::{Path, PathBuf};

use serde::{Deserialize, Serialize};

use super::LocalMember;
use super::protobuf::{Field, fields};
use crate::binaries::Service;
use crate::flags;
use crate::layout::ETCD;
use kup_host::module_utils::files::cannot;
use kup_host::module_utils::{Context, Failure};

/// Spellings of true that etcd accepts.
const TRUE: [&str; 6] = ["1", "t", "T", "true", "True", "TRUE"];
/// Directory of the v2 store in which etcd itself keeps the members and the version.
const OWN: &str = "0";

/// Numbers of fields in etcd's messages `Record`, `Entry` and `Request`, and in its two messages `Snapshot`.
const RECORD_TYPE: u64 = 1;
const RECORD_DATA: u64 = 3;
const ENTRY_TYPE: u64 = 1;
const ENTRY_INDEX: u64 = 3;
const ENTRY_DATA: u64 = 4;
const METHOD: u64 = 2;
const PATH: u64 = 3;
const FILE_DATA: u64 = 2;
const SNAPSHOT_DATA: u64 = 1;
/// Types of a record with an entry, and of an entry with a request.
const ENTRY: u64 = 2;
const NORMAL: u64 = 0;

/// A use of the v2 API that rules out etcd 3.6.
#[derive(Clone, Copy, Debug, PartialEq, Serialize, Deserialize, thiserror::Error)]
#[serde(rename_all = "snake_case")]
pub enum V2Use {
    /// Even a check of its health then writes a v2 request to the logs of all members.
    #[error("has the v2 API enabled")]
    Api,
    #[error("has keys in the v2 store")]
    Keys,
    #[error("has v2 requests in its log")]
    Requests,
}

impl V2Use {
    /// Examines a member that is a service of this host.
    pub(crate) fn find(context: &Context, member: &LocalMember) -> Result<Option<Self>, Failure> {
        if has_api(Service { name: ETCD, context }) {
            return Ok(Some(Self::Api));
        }

        read_data(member, find_in_data)
    }

    /// Returns the steps that remove it.
    pub fn hint(self) -> String {
        let first = match self {
            Self::Api => "move any v2 keys to v3, and delete them; then ",
            Self::Keys => "enable the v2 API, move the keys to v3, and delete them; then ",
            Self::Requests => "",
        };
        format!(
            "{first}set ETCD_ENABLE_V2=false and ETCD_SNAPSHOT_COUNT=1 for all members, and restart them one at a time; \
             then restore the count, and restart them again"
        )
    }
}

/// Returns whether the member's next start replays a v2 entry, even one that etcd 3.5 has written for itself.
pub(super) fn has_entries(member: &LocalMember) -> Result<bool, Failure> {
    read_data(member, replays_entry)
}

/// Calls a function with the directories of the member's snapshots and of its log.
fn read_data<T>(
    member: &LocalMember,
    read: fn(&Path, &Path) -> io::Result<T>,
) -> Result<T, Failure> {
    let data = member.data_dir.join("member");
    let log = member.wal_dir.clone().unwrap_or_else(|| data.join("wal"));
    read(&data.join("snap"), &log).map_err(|error| cannot("read", &data, &error))
}

/// Returns whether the running process has the API, or the next one would.
fn has_api(service: Service) -> bool {
    let is_enabled = |lines: Vec<String>| {
        let mut values =
            lines.iter().filter_map(|line| line.trim().strip_prefix("ETCD_ENABLE_V2="));
        values.next_back().is_some_and(|value| TRUE.contains(&value.trim_matches(['"', '\''])))
    };
    let mut configured = service.variables();
    for (_, text) in service.environment_files() {
        configured.extend(text.lines().map(str::to_owned));
    }

    let arguments = service.arguments();
    let flag = flags::occurrences(&arguments).into_iter().rfind(|flag| flag.name == "enable-v2");
    flag.is_some_and(|flag| TRUE.contains(&flag.value))
        || is_enabled(service.environment())
        || is_enabled(configured)
}

/// Reads what etcd reads at its start: its last snapshot of the v2 store, and the log after that.
fn find_in_data(snapshots: &Path, log: &Path) -> io::Result<Option<V2Use>> {
    let mut applied = 0;
    if let Some((index, path)) = numbered_files(snapshots, "snap")?.pop() {
        if has_keys(&fs::read(path)?).ok_or_else(|| invalid("its last snapshot is damaged"))? {
            return Ok(Some(V2Use::Keys));
        }
        applied = index;
    }

    Ok(has_entry(log, applied, &[Author::Client])?.then_some(V2Use::Requests))
}

fn replays_entry(snapshots: &Path, log: &Path) -> io::Result<bool> {
    let applied = numbered_files(snapshots, "snap")?.pop().map_or(0, |(index, _)| index);
    has_entry(log, applied, &[Author::Client, Author::Etcd])
}

/// The origin of a v2 entry.
#[derive(PartialEq)]
enum Author {
    Client,
    Etcd,
}

/// Returns whether the log has a v2 entry of these authors after an index.
fn has_entry(log: &Path, applied: u64, authors: &[Author]) -> io::Result<bool> {
    let files = numbered_files(log, "wal")?;
    if files.is_empty() {
        return Err(invalid("it has no log"));
    }
    let first = files.iter().rposition(|(index, _)| *index <= applied).unwrap_or(0);
    for (_, path) in &files[first..] {
        let is_wanted =
            |record: &[u8]| author(record, applied).is_some_and(|own| authors.contains(&own));
        if has_record(BufReader::new(File::open(path)?), is_wanted)? {
            return Ok(true);
        }
    }
    Ok(false)
}

fn invalid(reason: &str) -> io::Error {
    io::Error::new(ErrorKind::InvalidData, reason)
}

/// Lists the files named `NUMBER-INDEX.EXTENSION` in their order, each with that index of the log.
fn numbered_files(directory: &Path, extension: &str) -> io::Result<Vec<(u64, PathBuf)>> {
    let mut files = Vec::new();
    for entry in fs::read_dir(directory)? {
        let entry = entry?;
        let name = entry.file_name().to_string_lossy().into_owned();
        if let Some((_, rest)) = name.split_once('-')
            && let Some((index, own)) = rest.split_once('.')
            && own == extension
            && let Ok(index) = u64::from_str_radix(index, 16)
        {
            files.push((index, entry.path()));
        }
    }
    files.sort_by(|a, b| a.1.cmp(&b.1));
    Ok(files)
}

/// Returns whether a snapshot has keys of clients, or `None` if it cannot be decoded.
fn has_keys(file: &[u8]) -> Option<bool> {
    #[derive(Deserialize)]
    #[serde(rename_all = "PascalCase")]
    struct Store {
        root: Node,
    }
    #[derive(Deserialize)]
    #[serde(rename_all = "PascalCase")]
    struct Node {
        children: Option<BTreeMap<String, Self>>,
    }

    let snapshot = bytes(&fields(file)?, FILE_DATA)?;
    let store: Store = serde_json::from_slice(bytes(&fields(snapshot)?, SNAPSHOT_DATA)?).ok()?;
    let mut directories = store.root.children?.into_iter().filter(|(name, _)| name != OWN);
    Some(directories.any(|(_, node)| node.children.is_some_and(|keys| !keys.is_empty())))
}

/// Returns whether a file of the log has such a record.
fn has_record(mut file: impl Read, is_wanted: impl Fn(&[u8]) -> bool) -> io::Result<bool> {
    let mut record = Vec::new();
    loop {
        // Seven bytes have the length of the record, and the eighth has the length of its padding.
        let mut frame = [0; 8];
        match file.read_exact(&mut frame) {
            Err(error) if error.kind() == ErrorKind::UnexpectedEof => return Ok(false),
            read => read?,
        }
        let length = u64::from_le_bytes(frame) & (u64::MAX >> 8);
        // The unused rest of the file is filled with zeros.
        if length == 0 {
            return Ok(false);
        }

        record.clear();
        file.by_ref().take(length).read_to_end(&mut record)?;
        if is_wanted(&record) {
            return Ok(true);
        }
        io::copy(&mut file.by_ref().take(u64::from(frame[7] & 7)), &mut io::sink())?;
    }
}

/// Returns `None` for a record without a v2 request, such as one that etcd is writing at this moment.
fn author(record: &[u8], applied: u64) -> Option<Author> {
    let record = fields(record).filter(|record| number(record, RECORD_TYPE) == ENTRY)?;
    let entry = fields(bytes(&record, RECORD_DATA)?)?;
    if number(&entry, ENTRY_TYPE) != NORMAL || number(&entry, ENTRY_INDEX) <= applied {
        return None;
    }

    // A v3 request does not have the field of the method.
    let request = fields(bytes(&entry, ENTRY_DATA)?)?;
    let (method, path) = (bytes(&request, METHOD)?, bytes(&request, PATH)?);
    let is_own = method == b"PUT" && path.starts_with(format!("/{OWN}/").as_bytes());
    Some(if is_own { Author::Etcd } else { Author::Client })
}

fn bytes<'a>(fields: &[(u64, Field<'a>)], wanted: u64) -> Option<&'a [u8]> {
    fields.iter().find_map(|(number, field)| match field {
        Field::Bytes(bytes) if *number == wanted => Some(*bytes),
        _ => None,
    })
}

/// Returns the value of a field, which is 0 if the message leaves it out.
fn number(fields: &[(u64, Field<'_>)], wanted: u64) -> u64 {
    let found = fields.iter().find_map(|(number, field)| match field {
        Field::Number(value) if *number == wanted => Some(*value),
        _ => None,
    });
    found.unwrap_or(0)
}

#[cfg(test)]
mod tests {
    use super::*;

    /// The files are from etcd 3.5.16. Both logs have a v3 key with the value `QGET`. The health check has the index 6.
    #[test]
    fn data_are_clean_once_a_snapshot_without_keys_follows_the_last_request() {
        let recorded = Path::new(env!("CARGO_MANIFEST_DIR")).join("../../../tests/data/etcd/v2");
        for (log, snapshot, expected) in [
            ("without-requests.wal", None, None),
            ("health-check.wal", None, Some(V2Use::Requests)),
            ("health-check.wal", Some(("without-keys.snap", 5)), Some(V2Use::Requests)),
            ("health-check.wal", Some(("without-keys.snap", 6)), None),
            ("health-check.wal", Some(("keys.snap", 14)), Some(V2Use::Keys)),
        ] {
            let data = tempfile::tempdir().expect("a directory");
            let data = data.path();
            assert!(find_in_data(data, data).is_err(), "a missing log is not a clean one");
            fs::copy(recorded.join(log), data.join("0-0.wal")).expect("copied");
            if let Some((name, index)) = snapshot {
                fs::copy(recorded.join(name), data.join(format!("2-{index:x}.snap")))
                    .expect("copied");
            }

            assert_eq!(find_in_data(data, data).expect("read"), expected, "{log} {snapshot:?}");
            // Each log begins with the entries of etcd's own start.
            let is_covered = snapshot.is_some_and(|(_, index)| index >= 6);
            assert_eq!(replays_entry(data, data).expect("read"), !is_covered, "{log} {snapshot:?}");
        }
    }
}
