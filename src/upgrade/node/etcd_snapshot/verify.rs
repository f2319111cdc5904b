//! Verifies snapshots, which end with the SHA-256 of their database (32 bytes).

use std::fs::File;
use std::io::Read;
use std::path::Path;

use sha2::{Digest, Sha256};

use kup_host::module_utils::Failure;
use kup_host::module_utils::files::{cannot, digest_of, hex};

const SUM: u64 = 32;
/// Page size of the database in bytes.
const PAGE: u64 = 512;

/// Verifies the checksum; returns the SHA-256 of the whole file.
pub fn verify(path: &Path) -> Result<String, Failure> {
    let error = |error| cannot("read", path, &error);
    let mut file = File::open(path).map_err(error)?;
    let size = file.metadata().map_err(error)?.len();
    if size % PAGE != SUM {
        return Err(Failure::new(format!(
            "incomplete snapshot {}: its size of {size} bytes is not a multiple of {PAGE} plus a \
             checksum of {SUM}",
            path.display()
        )));
    }
    let mut digest = Sha256::new();
    let mut database = (&mut file).take(size - SUM);
    let mut buffer = vec![0; 128 * 1024];
    loop {
        let read = database.read(&mut buffer).map_err(error)?;
        if read == 0 {
            break;
        }
        digest.update(buffer.get(..read).unwrap_or_default());
    }
    let mut sum = Vec::new();
    file.read_to_end(&mut sum).map_err(error)?;
    if hex(&digest.finalize()) != hex(&sum) {
        return Err(Failure::new(format!(
            "damaged snapshot {}: its contents do not match its checksum",
            path.display()
        )));
    }
    digest_of::<Sha256>(path).map_err(error)
}

#[cfg(test)]
mod tests {
    use super::*;

    fn snapshot(change: impl Fn(&mut Vec<u8>)) -> Result<String, Failure> {
        let mut bytes = vec![7u8; 1024];
        let sum = Sha256::digest(&bytes);
        bytes.extend_from_slice(&sum);
        change(&mut bytes);
        let file = tempfile::NamedTempFile::new().expect("file");
        std::fs::write(file.path(), bytes).expect("write file");
        verify(file.path())
    }

    #[test]
    fn complete_snapshot_is_accepted() {
        assert_eq!(snapshot(|_| ()).expect("complete").len(), 64);
    }

    #[test]
    fn damaged_snapshot_is_rejected() {
        assert!(
            snapshot(|bytes| bytes.truncate(900))
                .expect_err("must be damaged")
                .msg
                .contains("incomplete")
        );
        assert!(
            snapshot(|bytes| bytes[3] = 8).expect_err("must be rejected").msg.contains("damaged")
        );
    }
}
