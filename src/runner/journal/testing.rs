//! Journals for tests.

use std::io::Write;

use serde_json::Value as Json;
use tempfile::NamedTempFile;

/// Writes a journal with these records and an incomplete last line.
pub fn written(records: &[Json], torn: &str) -> NamedTempFile {
    let mut file = NamedTempFile::new().expect("a file");
    for record in records {
        writeln!(file, "{record}").expect("written");
    }
    write!(file, "{torn}").expect("written");
    file
}
