//! Bytes that are not UTF-8 in strings, such as those of a keystore from `b64decode`.
//!
//! Python keeps each of them as a surrogate, which Rust's strings cannot contain. Here, the last 128 code points stand for
//! the bytes from 0x80 on.

use serde_json::Value as Json;

/// Difference between such a byte and its code point.
const OFFSET: u32 = 0x10_ff00;
/// First byte of these code points in UTF-8.
const LEAD: u8 = 0xf4;

/// Returns a string from which [`to_bytes`] restores the bytes.
pub fn to_string(bytes: &[u8]) -> String {
    let escape = |byte: u8| char::from_u32(OFFSET + u32::from(byte));
    let mut text = String::with_capacity(bytes.len());
    for chunk in bytes.utf8_chunks() {
        for character in chunk.valid().chars() {
            match byte_of(character) {
                Some(_) => text.extend(character.to_string().bytes().filter_map(escape)),
                None => text.push(character),
            }
        }
        text.extend(chunk.invalid().iter().copied().filter_map(escape));
    }
    text
}

/// Encodes a string as UTF-8, with the bytes that it carries.
pub fn to_bytes(text: String) -> Vec<u8> {
    if !is_binary(&text) {
        return text.into_bytes();
    }
    let mut bytes = Vec::with_capacity(text.len());
    for character in text.chars() {
        match byte_of(character) {
            Some(byte) => bytes.push(byte),
            None => bytes.extend(character.encode_utf8(&mut [0; 4]).bytes()),
        }
    }
    bytes
}

/// Returns whether a string carries bytes that are not UTF-8.
pub fn is_binary(text: &str) -> bool {
    text.as_bytes().contains(&LEAD) && text.chars().any(|character| byte_of(character).is_some())
}

/// Returns whether any string in a value carries bytes that are not UTF-8.
pub fn has_binary(value: &Json) -> bool {
    match value {
        Json::String(text) => is_binary(text),
        Json::Array(items) => items.iter().any(has_binary),
        Json::Object(entries) => {
            entries.iter().any(|(key, item)| is_binary(key) || has_binary(item))
        }
        _ => false,
    }
}

fn byte_of(character: char) -> Option<u8> {
    u8::try_from(u32::from(character).checked_sub(OFFSET)?).ok().filter(|byte| !byte.is_ascii())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn all_bytes_are_restored() {
        let all: Vec<u8> = (0..=255).collect();
        for bytes in [&all, "\u{10ff80}\u{10ffff}".as_bytes(), b"\xc3\xa4\xc3", b"\xf4\x8f\xbf"] {
            assert!(is_binary(&to_string(bytes)));
            assert_eq!(to_bytes(to_string(bytes)), bytes);
        }
    }

    #[test]
    fn text_stays_text() {
        let text = "Café \u{10ff7f}";
        assert_eq!(to_string(text.as_bytes()), text);
        assert!(!is_binary(text));
    }
}
