//! Decompresses gzip's format in the agent, which is several times faster than the program.

use std::fs::File;
use std::io::{self, BufReader, Read};
use std::path::Path;
use std::sync::mpsc::{self, Receiver, Sender};

use flate2::read::MultiGzDecoder;

use crate::module_utils::process::Input;

/// Bytes that are decompressed at a time.
const BUFFER: usize = 256 * 1024;
/// Most bytes after the end of a tar archive that are read to reach the checksum.
const PADDING: u64 = 4 * 1024 * 1024;

/// Tells whether a file was decompressed to its end, and has the right checksum.
pub(super) struct Verdict(Receiver<bool>);

impl Verdict {
    /// Waits until the input is dropped.
    pub(super) fn is_intact(&self) -> bool {
        self.0.recv().unwrap_or(false)
    }
}

/// Returns the content of a file; None if it cannot be read or has another format.
pub(super) fn open(path: &Path) -> Option<(Input, Verdict)> {
    let decoder = MultiGzDecoder::new(File::open(path).ok()?);
    decoder.header()?;
    let (verdict, receiver) = mpsc::channel();
    let content = Content { decoder, has_failed: false, verdict };
    Some((Box::new(BufReader::with_capacity(BUFFER, content)), Verdict(receiver)))
}

struct Content {
    decoder: MultiGzDecoder<File>,
    has_failed: bool,
    verdict: Sender<bool>,
}

impl Read for Content {
    fn read(&mut self, buffer: &mut [u8]) -> io::Result<usize> {
        self.decoder.read(buffer).inspect_err(|_| self.has_failed = true)
    }
}

impl Drop for Content {
    fn drop(&mut self) {
        let rest = io::copy(&mut self.take(PADDING), &mut io::sink());
        let _ = self.verdict.send(!self.has_failed && rest.is_ok_and(|length| length < PADDING));
    }
}
