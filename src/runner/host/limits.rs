//! Limits shared by several components, and readers that keep them.

use std::fs::File;
use std::io::{self, Read};
use std::path::Path;
use std::process::{Child, Command, Output, Stdio};

/// Maximum size in bytes of data held in memory as one piece: the payload of a frame between the
/// controller and an agent, and therefore also a download returned by a module and the result of a
/// template.
pub const MAX_DATA: usize = 64 * 1024 * 1024;

/// Maximum number of values in a document or a list. Each takes many times the memory of its text.
pub const MAX_VALUES: usize = 4_000_000;

/// Number of bytes that are kept of a program's error output.
const KEPT_ERRORS: u64 = 1 << 20;

/// Returns whether YAML or JSON can have more than [`MAX_VALUES`], which commas and lines separate.
pub fn has_too_many_values(text: &[u8]) -> bool {
    text.len() > MAX_VALUES
        && text.iter().filter(|byte| matches!(byte, b',' | b'\n')).count() > MAX_VALUES
}

/// Reads a stream to its end; fails after [`MAX_DATA`] bytes.
pub fn read(stream: impl Read) -> io::Result<Vec<u8>> {
    let mut content = Vec::new();
    stream.take(MAX_DATA as u64 + 1).read_to_end(&mut content)?;
    if content.len() > MAX_DATA {
        return Err(too_large());
    }
    Ok(content)
}

/// Reads a file, a device or a pipe of at most [`MAX_DATA`] bytes.
pub fn read_file(path: &Path) -> io::Result<Vec<u8>> {
    read(File::open(path)?)
}

fn too_large() -> io::Error {
    let reason = format!("it exceeds the limit of {} MiB", MAX_DATA >> 20);
    io::Error::new(io::ErrorKind::FileTooLarge, reason)
}

/// Runs a program, and kills it if it prints more than [`MAX_DATA`] bytes. Its error output is returned only if the
/// caller has made it a pipe.
pub fn output(command: &mut Command) -> io::Result<Output> {
    wait_with_output(command.stdout(Stdio::piped()).spawn()?)
}

/// Waits for a program that has been started, like [`output`].
pub fn wait_with_output(mut child: Child) -> io::Result<Output> {
    let errors = child.stderr.take().map(|mut stream| {
        std::thread::spawn(move || {
            let mut kept = Vec::new();
            // The status tells whether the program has failed, also without its messages.
            let _ = stream.by_ref().take(KEPT_ERRORS).read_to_end(&mut kept);
            let _ = io::copy(&mut stream, &mut io::sink());
            kept
        })
    });
    let stdout = child.stdout.take().map(read).transpose();
    if stdout.is_err() {
        // It may have ended already, because its output is closed.
        let _ = child.kill();
    }
    let status = child.wait()?;
    let stdout = stdout.map_err(|error| {
        io::Error::new(error.kind(), format!("cannot read its output: {error}"))
    })?;
    let stderr = errors.and_then(|thread| thread.join().ok()).unwrap_or_default();
    Ok(Output { status, stdout: stdout.unwrap_or_default(), stderr })
}
