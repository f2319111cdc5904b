//! Decoding of text files: UTF-8, or UTF-16 with a byte-order mark.

use std::borrow::Cow;

use encoding_rs::{Encoding, UTF_8, UTF_16LE, WINDOWS_1252};

/// Error at the first position where a file is not text.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[error("line {line}, column {column}: {reason}")]
pub struct DecodeError {
    pub line: usize,
    /// Counted in characters, from 1.
    pub column: usize,
    pub reason: String,
}

impl DecodeError {
    /// Returns the error at the end of `text`, the part that could be decoded.
    fn after(text: &str, reason: String) -> Self {
        let line = text.rsplit('\n').next().unwrap_or_default();
        Self { line: text.matches('\n').count() + 1, column: line.chars().count() + 1, reason }
    }
}

/// Decodes the content of a file and removes its byte-order mark.
pub fn decode(mut bytes: Vec<u8>) -> Result<String, DecodeError> {
    let (encoding, mark) = Encoding::for_bom(&bytes).unwrap_or((UTF_8, 0));
    bytes.drain(..mark);
    if encoding != UTF_8 {
        let (text, wrong) = encoding.decode_without_bom_handling(&bytes);
        return match text.split_once(char::REPLACEMENT_CHARACTER).filter(|_| wrong) {
            Some((before, _)) => Err(DecodeError::after(
                before,
                format!("not a valid {} character", encoding.name()),
            )),
            None => Ok(text.into_owned()),
        };
    }
    String::from_utf8(bytes).map_err(|error| {
        let (before, rest) = error.as_bytes().split_at(error.utf8_error().valid_up_to());
        let byte = rest.first().copied().unwrap_or_default();
        let (likely, _) = WINDOWS_1252.decode_without_bom_handling(rest.get(..1).unwrap_or(rest));
        let reason = format!(
            "byte 0x{byte:02x} is not valid UTF-8 (in Latin-1 and Windows-1252 it is '{}')",
            likely.escape_debug()
        );
        DecodeError::after(&String::from_utf8_lossy(before), reason)
    })
}

/// Encodes text like the content of a file that [`decode`] has read, with its byte-order mark.
pub fn encode_like(original: &[u8], text: &str) -> Vec<u8> {
    let (encoding, mark) = Encoding::for_bom(original).unwrap_or((UTF_8, 0));
    let mut bytes = original[..mark].to_vec();
    if encoding == UTF_8 {
        bytes.extend(text.as_bytes());
    } else {
        let order = if encoding == UTF_16LE { u16::to_le_bytes } else { u16::to_be_bytes };
        bytes.extend(text.encode_utf16().flat_map(order));
    }
    bytes
}

/// Rejects text with a NUL character, which text files never contain.
pub fn check_no_nul(text: &str) -> Result<(), DecodeError> {
    match text.split_once('\0') {
        None => Ok(()),
        Some((before, _)) => Err(DecodeError::after(
            before,
            "a NUL character: this is binary data, or UTF-16 without a byte-order mark".to_owned(),
        )),
    }
}

/// Removes the byte-order mark and converts line endings to Unix ones. A lone carriage return ends
/// a line only if the text has no other line endings.
pub fn plain(text: &str) -> Cow<'_, str> {
    let text = text.strip_prefix('\u{feff}').unwrap_or(text);
    if !text.contains('\r') {
        return Cow::Borrowed(text);
    }
    let unix = text.replace("\r\n", "\n");
    Cow::Owned(if unix.contains('\n') { unix } else { unix.replace('\r', "\n") })
}

#[cfg(test)]
mod tests {
    use super::*;

    fn utf16(text: &str, bytes: fn(u16) -> [u8; 2]) -> Vec<u8> {
        text.encode_utf16().flat_map(bytes).collect()
    }

    #[test]
    fn byte_order_mark_is_removed_when_text_is_decoded() {
        let text = "é 😀\r\n";
        let marked = format!("\u{feff}{text}");
        for bytes in [
            text.as_bytes().to_vec(),
            marked.as_bytes().to_vec(),
            utf16(&marked, u16::to_le_bytes),
            utf16(&marked, u16::to_be_bytes),
        ] {
            assert_eq!(decode(bytes).as_deref(), Ok(text));
        }
    }

    #[test]
    fn invalid_byte_is_reported_with_its_windows_1252_character() {
        let error = decode(b"a: 1\nb: \xc3\xa9 M\xfcller\n".to_vec()).unwrap_err();
        assert_eq!((error.line, error.column), (2, 7));
        assert!(error.reason.contains("0xfc") && error.reason.contains("'ü'"), "{error}");
        let half = utf16("\u{feff}a\n", u16::to_le_bytes);
        let error = decode([half, vec![0x3d, 0xd8]].concat()).unwrap_err();
        assert_eq!((error.line, error.column), (2, 1));
    }

    #[test]
    fn nul_character_is_rejected() {
        assert!(check_no_nul("a\n").is_ok());
        assert_eq!(check_no_nul("a\nb\0").unwrap_err().line, 2);
    }

    #[test]
    fn carriage_return_ends_lines_when_text_has_no_line_feeds() {
        assert_eq!(plain("\u{feff}a\r\nb\r\n"), "a\nb\n");
        assert_eq!(plain("a\rb\r"), "a\nb\n");
        assert_eq!(plain("a\rb\n"), "a\rb\n");
        assert_eq!(plain("a\n"), "a\n");
    }
}
