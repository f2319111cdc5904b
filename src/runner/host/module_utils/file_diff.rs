//! The difference between two versions of a file, without those that are large or binary.

use std::fs::File;
use std::io::Read;
use std::path::Path;

use super::Diff;

/// Ansible's default for the size of the largest file that is shown.
pub const LIMIT: u64 = 104_448;

/// Returns as much of a file as [`between`] needs; a missing file is empty.
pub fn beginning(path: &Path, limit: u64) -> Vec<u8> {
    let mut bytes = Vec::new();
    let read = File::open(path)
        .and_then(|file| file.take(limit.saturating_add(1)).read_to_end(&mut bytes));
    // A file that cannot be read counts as binary.
    if read.is_err() && path.exists() { vec![0] } else { bytes }
}

/// Returns the difference, without headers. A side with more than `limit` bytes is not shown.
pub fn between(before: &[u8], after: &[u8], limit: u64) -> Diff {
    let mut diff = Diff::default();
    let skipped = &mut diff.skipped;
    for (bytes, text, larger, binary) in [
        (before, &mut diff.before, &mut skipped.dst_larger, &mut skipped.dst_binary),
        (after, &mut diff.after, &mut skipped.src_larger, &mut skipped.src_binary),
    ] {
        match str::from_utf8(bytes) {
            _ if bytes.len() as u64 > limit => *larger = Some(limit),
            Ok(shown) if !shown.contains('\0') => *text = shown.into(),
            _ => *binary = Some(1),
        }
    }
    diff
}
