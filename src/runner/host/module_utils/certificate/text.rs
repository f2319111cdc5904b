//! Numbers, digests and PEM, as community.crypto writes them.

use std::fmt::{Display, Write as _};

use base64::Engine as _;
use base64::prelude::BASE64_STANDARD;
use md5::Md5;
use serde_json::{Value as Json, json};
use sha1::Sha1;
use sha2::{Digest, Sha224, Sha256, Sha384, Sha512};
use x509_parser::num_bigint::BigUint;
use x509_parser::pem::parse_x509_pem;

/// Returns a number. JSON has none with more than 64 bits, so larger ones are strings of digits.
pub(super) fn number(number: &BigUint) -> Json {
    u64::try_from(number).map_or_else(|_| json!(number.to_string()), Json::from)
}

pub(super) fn fingerprints(bytes: &[u8]) -> Json {
    json!({
        "md5": colons(&Md5::digest(bytes)), "sha1": colons(&Sha1::digest(bytes)),
        "sha224": colons(&Sha224::digest(bytes)), "sha256": colons(&Sha256::digest(bytes)),
        "sha384": colons(&Sha384::digest(bytes)), "sha512": colons(&Sha512::digest(bytes)),
    })
}

/// Writes bytes in hexadecimal, separated by colons.
pub(super) fn colons(bytes: &[u8]) -> String {
    let mut text = String::with_capacity(bytes.len() * 3);
    for (index, byte) in bytes.iter().enumerate() {
        let colon = if index > 0 { ":" } else { "" };
        let _ = write!(text, "{colon}{byte:02x}");
    }
    text
}

/// Writes bytes as a block of PEM.
pub fn pem_text(label: &str, bytes: &[u8]) -> String {
    let text = BASE64_STANDARD.encode(bytes);
    let lines = text.as_bytes().chunks(64).map(String::from_utf8_lossy);
    let lines: String = lines.map(|line| line.into_owned() + "\n").collect();
    format!("-----BEGIN {label}-----\n{lines}-----END {label}-----\n")
}

/// Returns the bytes of the first block in a PEM text whose label has this ending.
pub(super) fn pem_block(text: &str, label: &str) -> Result<Vec<u8>, String> {
    // The file can also have a key, or text around the block.
    let end = format!("{label}-----");
    let mut starts = text.match_indices("-----BEGIN ").filter_map(|(at, _)| text.get(at..));
    let block =
        starts.find(|rest| rest.lines().next().is_some_and(|line| line.trim_end().ends_with(&end)));
    let block = block.ok_or_else(|| unreadable(format!("it has no line -----BEGIN {end}")))?;
    Ok(parse_x509_pem(block.as_bytes()).map_err(unreadable)?.1.contents)
}

pub(super) fn unreadable(reason: impl Display) -> String {
    format!("Unable to load PEM file: {reason}")
}
