//! Fingerprints and expiry dates of public OpenPGP keys (RFC 4880). Hosts need not have gpg. Signatures are not verified
//! here: the package manager does that, and ignores whatever the key itself has not signed.

use base64::Engine;
use base64::engine::general_purpose::STANDARD;
use sha1::{Digest, Sha1};

use super::files::hex;

const BEGIN: &str = "-----BEGIN PGP PUBLIC KEY BLOCK-----";
const END: &str = "-----END PGP PUBLIC KEY BLOCK-----";
/// Tags of packets.
const SIGNATURE: u8 = 2;
const PUBLIC_KEY: u8 = 6;
const SUBKEY: u8 = 14;
/// Types of subpackets in a signature.
const CREATED: u8 = 2;
const LIFETIME: u8 = 9;
const ISSUER: u8 = 16;
const ISSUER_FINGERPRINT: u8 = 33;

/// A primary key with its names, subkeys and signatures.
#[derive(Clone, Debug, Default, PartialEq)]
pub struct Key {
    /// In capital letters; empty for other versions than 4.
    pub fingerprint: String,
    /// Seconds since the Unix epoch.
    pub expires: Option<i64>,
    parts: Vec<Part>,
    created: i64,
    /// Time of the latest signature by the key itself.
    signed: i64,
}

/// The key itself, a name or a subkey, with its signatures.
#[derive(Clone, Debug, PartialEq)]
struct Part {
    subject: Packet,
    signatures: Vec<Packet>,
}

#[derive(Clone, Debug)]
struct Packet {
    tag: u8,
    /// It has several notations.
    header: Vec<u8>,
    body: Vec<u8>,
}

impl PartialEq for Packet {
    fn eq(&self, other: &Self) -> bool {
        (self.tag, &self.body) == (other.tag, &other.body)
    }
}

/// Returns the keys in a file, with or without ASCII armor; `None` if it has something else.
pub fn read(file: &[u8]) -> Option<Vec<Key>> {
    let binary =
        if is_armored(file) { dearmor(&String::from_utf8_lossy(file))? } else { file.to_vec() };
    let (mut keys, mut rest) = (Vec::<Key>::new(), binary.as_slice());
    while !rest.is_empty() {
        let (tag, body, after) = packet(rest)?;
        if tag == PUBLIC_KEY {
            keys.push(Key::new(body)?);
        }
        let key = keys.last_mut()?;
        let header = rest[..rest.len() - after.len() - body.len()].to_vec();
        let packet = Packet { tag, header, body: body.to_vec() };
        if tag == SIGNATURE {
            key.add_signature(body);
            key.parts.last_mut()?.signatures.push(packet);
        } else {
            key.parts.push(Part { subject: packet, signatures: Vec::new() });
        }
        rest = after;
    }
    Some(keys).filter(|keys| !keys.is_empty())
}

/// Returns a file with these keys.
pub fn write(keys: &[Key], has_armor: bool) -> Vec<u8> {
    let parts = keys.iter().flat_map(|key| &key.parts);
    let packets = parts.flat_map(|part| std::iter::once(&part.subject).chain(&part.signatures));
    let binary: Vec<u8> =
        packets.flat_map(|packet| [&*packet.header, &*packet.body].concat()).collect();
    if !has_armor {
        return binary;
    }
    let lines: String = binary.chunks(48).map(|chunk| STANDARD.encode(chunk) + "\n").collect();
    format!(
        "{BEGIN}\n\n{lines}={}\n{END}\n",
        STANDARD.encode(&checksum(&binary).to_be_bytes()[1..])
    )
    .into_bytes()
}

pub fn is_armored(file: &[u8]) -> bool {
    file.windows(BEGIN.len()).any(|window| window == BEGIN.as_bytes())
}

fn dearmor(text: &str) -> Option<Vec<u8>> {
    let block = |block: &str| {
        let lines = block.split(END).next()?.lines().map(str::trim);
        // Without headers and the checksum.
        let data: String =
            lines.filter(|line| !line.contains(':') && !line.starts_with('=')).collect();
        STANDARD.decode(data).ok()
    };
    Some(text.split(BEGIN).skip(1).map(block).collect::<Option<Vec<_>>>()?.concat())
}

/// CRC-24
fn checksum(bytes: &[u8]) -> u32 {
    let shift = |crc: u32, _| if crc & 0x80_0000 == 0 { crc << 1 } else { (crc << 1) ^ 0x186_4cfb };
    bytes.iter().fold(0xb7_04ce, |crc, byte| (0..8).fold(crc ^ (u32::from(*byte) << 16), shift))
}

/// Splits off a number of this size.
fn number(bytes: &[u8], size: usize) -> Option<(usize, &[u8])> {
    let (number, rest) = bytes.split_at_checked(size)?;
    Some((number.iter().fold(0, |number, byte| number << 8 | usize::from(*byte)), rest))
}

/// Splits off data that begin with their length.
fn sized(bytes: &[u8]) -> Option<(&[u8], &[u8])> {
    let (length, rest) = match number(bytes, 1)? {
        (first @ ..192, rest) => (first, rest),
        (255, rest) => number(rest, 4)?,
        (first, rest) => {
            number(rest, 1).map(|(second, rest)| (((first - 192) << 8) + second + 192, rest))?
        }
    };
    rest.split_at_checked(length)
}

/// Returns the tag and the body of the first packet, and the rest.
fn packet(bytes: &[u8]) -> Option<(u8, &[u8], &[u8])> {
    let (header, rest) = bytes.split_first()?;
    let (tag, (body, rest)) = match header >> 6 {
        3 => (header & 0x3f, sized(rest)?),
        2 => {
            let (length, rest) = number(rest, 1 << (header & 3))?;
            (header >> 2 & 0xf, rest.split_at_checked(length)?)
        }
        _ => return None,
    };
    Some((tag, body, rest))
}

/// The type and the data of a subpacket.
type Subpacket<'a> = (u8, &'a [u8]);

/// Splits off a list of subpackets.
fn subpackets(bytes: &[u8]) -> Option<(Vec<Subpacket<'_>>, &[u8])> {
    let (length, rest) = number(bytes, 2)?;
    let ((mut list, rest), mut found) = (rest.split_at_checked(length)?, Vec::new());
    while let Some(([kind, data @ ..], after)) = sized(list) {
        found.push((kind & 0x7f, data));
        list = after;
    }
    Some((found, rest))
}

impl Key {
    fn new(body: &[u8]) -> Option<Self> {
        let length = u16::try_from(body.len()).ok()?.to_be_bytes();
        let digest = Sha1::digest([&[0x99], length.as_slice(), body].concat());
        let fingerprint =
            if body.first() == Some(&4) { hex(&digest).to_uppercase() } else { String::new() };
        Some(Self { fingerprint, created: number(body.get(1..)?, 4)?.0 as i64, ..Self::default() })
    }

    /// Returns this copy with the signatures and subkeys of an earlier one. Sequoia judges a key as of the time of a repository's
    /// signature, and needs the self-signature from then.
    pub fn with_signatures_of(&self, earlier: &Self) -> Self {
        let mut merged = self.clone();
        for old in &earlier.parts {
            match merged.parts.iter_mut().find(|part| part.subject == old.subject) {
                Some(part) => {
                    let missing =
                        old.signatures.iter().filter(|old| !part.signatures.contains(old));
                    part.signatures.extend(missing.cloned().collect::<Vec<_>>());
                }
                None if old.subject.tag == SUBKEY => merged.parts.push(old.clone()),
                None => {}
            }
        }
        merged
    }

    /// The latest signature of the key about itself sets its lifetime.
    fn add_signature(&mut self, body: &[u8]) -> Option<()> {
        let [4, 0x10..=0x13 | 0x1f, _, _, rest @ ..] = body else { return None };
        let (signed, rest) = subpackets(rest)?;
        let is_own = signed.iter().chain(&subpackets(rest)?.0).any(|(kind, data)| {
            let id = data.last_chunk::<8>().map(|id| hex(id).to_uppercase());
            matches!(*kind, ISSUER | ISSUER_FINGERPRINT)
                && id.is_some_and(|id| self.fingerprint.ends_with(&id))
        });
        let seconds = |wanted: u8| {
            Some(number(signed.iter().find(|(kind, _)| *kind == wanted)?.1, 4)?.0 as i64)
        };
        self.signed = seconds(CREATED).filter(|time| is_own && *time >= self.signed)?;
        self.expires = seconds(LIFETIME).filter(|time| *time > 0).map(|time| self.created + time);
        Some(())
    }
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;

    /// One key of gpg 2.2, created on 2024-01-01 for a year, and then extended.
    const EXPIRED: &[u8] = include_bytes!("../../../../tests/data/keys/expired.gpg");
    const EXTENDED: &[u8] = include_bytes!("../../../../tests/data/keys/extended.asc");

    #[test]
    fn extended_key_has_the_same_fingerprint_and_a_later_date() {
        let [old, new] = [EXPIRED, EXTENDED].map(|file| read(file).expect("a key").remove(0));
        assert_eq!(
            (old.fingerprint.as_str(), new.fingerprint.as_str()),
            (
                "28142583FBC4D499D95CE56DA0C263DDEB14F309",
                "28142583FBC4D499D95CE56DA0C263DDEB14F309"
            )
        );
        assert_eq!((old.expires, new.expires), (Some(1735603200), Some(3309811200)));
    }

    #[test]
    fn merged_key_has_both_signatures_and_the_later_date() {
        let [old, new] = [EXPIRED, EXTENDED].map(|file| read(file).expect("a key").remove(0));

        let merged = read(&write(&[new.with_signatures_of(&old)], false)).expect("a key").remove(0);

        assert_eq!((merged.parts[1].signatures.len(), merged.expires), (2, new.expires));
    }

    #[test]
    fn keys_are_written_as_gpg_writes_them() {
        for file in [EXPIRED, EXTENDED] {
            assert_eq!(write(&read(file).expect("a key"), is_armored(file)), file);
        }
        assert_eq!(read(b"<html>Not found</html>"), None);
    }

    proptest! {
        #[test]
        fn damaged_file_does_not_panic(index in 0..EXPIRED.len(), byte: u8, length in 0..=EXPIRED.len()) {
            let mut file = EXPIRED.to_vec();
            file[index] = byte;
            if let Some(keys) = read(&file[..length]) {
                prop_assert_eq!(write(&keys, false), &file[..length]);
            }
        }
    }
}
