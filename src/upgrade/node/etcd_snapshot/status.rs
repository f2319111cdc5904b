//! Status of a snapshot, or of the database of a stopped member, as `etcdutl snapshot status` prints
//! it. Not every etcd image has that program.

use std::path::Path;

use crate::etcd::bolt::Database;
use kup_host::module_utils::Failure;
use kup_host::module_utils::files::cannot;

/// Bucket with the keys of the store. Each key begins with its revision as a big-endian integer.
const KEYS: &[u8] = b"key";

#[derive(Debug, PartialEq)]
pub(super) struct Status {
    /// CRC-32C of all buckets, keys and values.
    pub hash: u32,
    pub revision: i64,
    pub total_keys: u64,
}

impl Status {
    pub(super) fn read(path: &Path) -> Result<Self, Failure> {
        let failed = |error: std::io::Error| cannot("read", path, &error);
        let database = Database::open(path).map_err(failed)?;
        let mut status = Self { hash: 0, revision: 0, total_keys: 0 };
        for bucket in database.buckets().map_err(failed)? {
            status.hash = crc32c::crc32c_append(status.hash, &bucket.name);
            let mut last = Vec::new();
            let mut count = |key: &[u8], value: &[u8]| {
                status.hash = crc32c::crc32c_append(status.hash, key);
                status.hash = crc32c::crc32c_append(status.hash, value);
                status.total_keys += 1;
                last.clear();
                last.extend_from_slice(key);
            };
            database.each(&bucket, &mut count).map_err(failed)?;
            if let (KEYS, Some(revision)) = (bucket.name.as_slice(), last.first_chunk()) {
                status.revision = i64::from_be_bytes(*revision);
            }
        }
        Ok(status)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::testing::etcd_snapshot;

    #[test]
    fn status_equals_that_of_etcdctl() {
        // Printed by etcdctl 3.4.23: hash, revision and number of keys.
        let expected = Status { hash: 2_743_628_058, revision: 92, total_keys: 96 };
        assert_eq!(Status::read(etcd_snapshot().path()), Ok(expected));
    }

    #[test]
    fn damaged_database_is_an_error() {
        let snapshot = etcd_snapshot();
        let whole = std::fs::read(snapshot.path()).expect("read");
        let status = |bytes: &[u8]| {
            std::fs::write(snapshot.path(), bytes).expect("write file");
            Status::read(snapshot.path())
        };
        assert!(status(b"text").is_err_and(|failure| failure.msg.contains("database of etcd")));
        assert!(status(whole.get(..20_000).unwrap_or_default()).is_err());
        let mut zeros = whole.clone();
        zeros.iter_mut().skip(8192).for_each(|byte| *byte = 0xff);
        assert!(status(&zeros).is_err());
    }
}
