//! Command output bounded in size, so that no host can fill the memory of the agent or the
//! controller.

use serde_json::{Value as Json, json};

use crate::python_text;

/// Bytes kept from the start and from the end of an output stream.
const KEPT: usize = 4 * 1024 * 1024;
/// Lines listed from the start and from the end of an output. Each takes memory of its own, many
/// times the size of a short line's text.
const LISTED: usize = 50_000;

/// The start and the end of a stream, with a note about the omitted part.
#[derive(Default)]
pub struct Bounded {
    head: Vec<u8>,
    tail: Vec<u8>,
    dropped: usize,
}

impl Bounded {
    pub fn push(&mut self, bytes: &[u8]) {
        let room = KEPT.saturating_sub(self.head.len()).min(bytes.len());
        let (first, rest) = bytes.split_at(room);
        self.head.extend_from_slice(first);
        self.tail.extend_from_slice(rest);
        // Cuts in large steps, so that each byte is moved once or twice instead of on every read.
        if self.tail.len() > 2 * KEPT {
            let surplus = self.tail.len() - KEPT;
            self.tail.drain(..surplus);
            self.dropped += surplus;
        }
    }

    pub fn into_text(mut self) -> String {
        let surplus = self.tail.len().saturating_sub(KEPT);
        self.tail.drain(..surplus);
        self.dropped += surplus;
        if self.dropped > 0 {
            let note = format!(
                "\n[... {} bytes omitted: only the first and last {} MiB of an output are kept \
                 ...]\n",
                self.dropped,
                KEPT / 1024 / 1024
            );
            self.head.extend_from_slice(note.as_bytes());
        }
        self.head.append(&mut self.tail);
        match String::from_utf8(self.head) {
            Ok(text) => text,
            Err(error) => String::from_utf8_lossy(error.as_bytes()).into_owned(),
        }
    }
}

/// Splits an output into lines, for `stdout_lines` and the like. If there are too many, returns the
/// first and the last ones with a note about the omitted lines.
pub fn lines(text: &str) -> Json {
    let count = python_text::lines(text).count();
    let Some(left_out) = count.checked_sub(2 * LISTED).filter(|count| *count > 0) else {
        return python_text::lines(text).collect();
    };
    let note = format!(
        "[... {left_out} lines omitted: only the first and last {LISTED} of an output are listed \
         ...]"
    );
    let head = python_text::lines(text).take(LISTED).map(Json::from);
    let tail = python_text::lines(text).skip(LISTED + left_out).map(Json::from);
    head.chain([json!(note)]).chain(tail).collect()
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::module_utils::process::Process;

    #[test]
    fn output_keeps_start_and_end_when_large() {
        let output =
            Process::shell("echo first; head -c 100000000 /dev/zero | tr '\\0' x; echo; echo last")
                .run()
                .unwrap();
        assert!(output.stdout.len() < 2 * KEPT + 200);
        assert!(output.stdout.starts_with("first\n") && output.stdout.ends_with("\nlast\n"));
        assert!(output.stdout.contains("bytes omitted"));
    }

    #[test]
    fn lines_are_complete_when_few() {
        assert_eq!(lines("a\n\nb\n"), json!(["a", "", "b"]));
        assert_eq!(lines(""), json!([]));
    }

    #[test]
    fn lines_keep_first_and_last_when_too_many() {
        let text: String = (0..2 * LISTED + 5).map(|n| format!("{n}\n")).collect();
        let listed = lines(&text);
        let listed = listed.as_array().unwrap();
        assert_eq!(listed.len(), 2 * LISTED + 1);
        assert_eq!(listed[LISTED - 1], "49999");
        assert!(listed[LISTED].as_str().unwrap().starts_with("[... 5 lines omitted"));
        assert_eq!(listed[LISTED + 1], "50005");
        assert_eq!(listed.last().unwrap(), "100004");
    }
}
