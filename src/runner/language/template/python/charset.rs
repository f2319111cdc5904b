//! Text encodings by their names in Python.

use std::fmt;

use encoding_rs::Encoding;

use crate::binary;
use crate::template::TemplateError;

/// A text encoding.
#[derive(Clone, Copy, Debug, PartialEq)]
pub enum Charset {
    Utf16 { big_endian: bool, mark: bool },
    Other(&'static Encoding),
}

impl Charset {
    /// Returns the encoding with this name, in any case: `utf-16-le`, `latin_1`, `iso8859-15`,
    /// `cp1252`, `koi8-r` and so on.
    pub fn named(name: &str) -> Result<Self, TemplateError> {
        let plain: String =
            name.to_lowercase().chars().filter(|c| !matches!(c, '-' | '_' | ' ')).collect();
        let utf16 = |big_endian, mark| Ok(Self::Utf16 { big_endian, mark });
        match plain.as_str() {
            "utf16" | "u16" => return utf16(false, true),
            "utf16le" | "unicodelittleunmarked" => return utf16(false, false),
            "utf16be" | "unicodebigunmarked" => return utf16(true, false),
            "utf8sig" | "u8" | "utf" => return Ok(Self::Other(encoding_rs::UTF_8)),
            _ => {}
        }
        let dashed = name.replace('_', "-");
        [name, &dashed, &plain]
            .into_iter()
            .find_map(|label| Encoding::for_label(label.as_bytes()))
            .map(Self::Other)
            .ok_or_else(|| TemplateError::new(format!("unknown encoding: {name}")))
    }

    /// Decodes the bytes. Returns `None` if they are not valid; in UTF-8, the string carries such bytes.
    pub fn decode(self, bytes: &[u8]) -> Option<String> {
        match self {
            Self::Other(encoding) if encoding == encoding_rs::UTF_8 => {
                Some(binary::to_string(bytes))
            }
            Self::Other(encoding) => encoding
                .decode_without_bom_handling_and_without_replacement(bytes)
                .map(String::from),
            Self::Utf16 { big_endian, mark } => {
                let (encoding, rest) = match bytes {
                    [0xfe, 0xff, rest @ ..] if mark => (encoding_rs::UTF_16BE, rest),
                    [0xff, 0xfe, rest @ ..] if mark => (encoding_rs::UTF_16LE, rest),
                    _ if big_endian => (encoding_rs::UTF_16BE, bytes),
                    _ => (encoding_rs::UTF_16LE, bytes),
                };
                encoding.decode_without_bom_handling_and_without_replacement(rest).map(String::from)
            }
        }
    }

    /// Encodes the text. Returns `None` if the encoding lacks a character.
    pub fn encode(self, text: &str) -> Option<Vec<u8>> {
        match self {
            Self::Other(encoding) if encoding == encoding_rs::UTF_8 => {
                Some(binary::to_bytes(text.to_owned()))
            }
            _ if binary::is_binary(text) => None,
            Self::Other(encoding) => {
                let (bytes, _, replaced) = encoding.encode(text);
                (!replaced).then(|| bytes.into_owned())
            }
            Self::Utf16 { big_endian, mark } => {
                let units = mark.then_some(0xfeff).into_iter().chain(text.encode_utf16());
                let bytes =
                    |unit: u16| if big_endian { unit.to_be_bytes() } else { unit.to_le_bytes() };
                Some(units.flat_map(bytes).collect())
            }
        }
    }
}

impl fmt::Display for Charset {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Utf16 { .. } => f.write_str("UTF-16"),
            Self::Other(encoding) => f.write_str(encoding.name()),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn encoded_text_can_be_decoded() {
        for name in ["utf-8", "utf-16", "utf-16-le", "UTF_16_BE", "latin-1", "iso8859-15", "cp1252"]
        {
            let charset = Charset::named(name).expect(name);
            let bytes = charset.encode("é ü").expect("encoded");
            assert_eq!(charset.decode(&bytes).as_deref(), Some("é ü"), "{name}");
        }
        assert_eq!(
            Charset::named("utf-16").expect("known").encode("a"),
            Some(vec![255, 254, 97, 0])
        );
    }

    #[test]
    fn text_outside_of_the_encoding_is_rejected() {
        let latin = Charset::named("latin_1").expect("known");
        assert_eq!(latin.encode("日"), None);
        assert_eq!(Charset::named("utf-16").expect("known").decode(&[0xff]), None);
        assert!(Charset::named("klingon").is_err());
    }
}
