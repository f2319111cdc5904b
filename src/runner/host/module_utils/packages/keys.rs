//! The keys that sign the repositories of Kubernetes. Their owner extends them, but hosts keep the copy that they have
//! downloaded once, and refuse the repository when that has expired.

use jiff::Timestamp;
use serde::{Deserialize, Serialize};

use super::sources::{minor_in, with_minor};
use crate::module_utils::openpgp::{self, Key};

/// Seconds before its expiry from which a key is reported and renewed.
const MONTH: i64 = 31 * 24 * 3600;
/// Number of later minor versions whose repositories are asked. Those of old versions are not signed again, and keep the old
/// copy.
const LATER_MINORS: u32 = 3;

/// A key that has expired, or does so within a month.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
pub struct Expiry {
    /// Path of apt's keyring, or the key's name in the database of rpm.
    pub keyring: String,
    pub fingerprint: String,
    /// Seconds since the Unix epoch.
    pub expires: i64,
    /// Content of the keyring with a repository's later copy of this key, if there is one.
    pub renewed: Option<Vec<u8>>,
    /// Whether the package manager certainly refuses an expired key. rpm does from 4.19 on, if it was built with Sequoia.
    pub is_enforced: bool,
}

/// Keys that a host has stored, with those that its repositories offer now.
pub struct Keyring {
    /// As in [`Expiry`].
    pub name: String,
    /// Its content, which is empty if it does not exist.
    pub file: Vec<u8>,
    pub offered: Vec<Key>,
    pub is_enforced: bool,
}

/// Returns an address, and the same for the next minor versions.
pub(super) fn with_later_minors(address: &str) -> Vec<String> {
    let minors = minor_in(address).into_iter().flat_map(|own| own + 1..=own + LATER_MINORS);
    let later = minors.filter_map(|minor| with_minor(address, minor));
    std::iter::once(address.to_owned()).chain(later).collect()
}

/// Returns whether a file has a key that has expired or does so within a month, and no extended copy of it.
pub(super) fn has_expiring(file: &[u8]) -> bool {
    let keys = openpgp::read(file).unwrap_or_default();
    keys.iter()
        .any(|key| keys.iter().filter(|copy| copy.fingerprint == key.fingerprint).all(is_expiring))
}

fn is_expiring(key: &Key) -> bool {
    key.expires.is_some_and(|time| time < Timestamp::now().as_second() + MONTH)
}

impl Keyring {
    /// Returns the key that needs attention.
    pub fn expiry(&self) -> Option<Expiry> {
        let mut keys = openpgp::read(&self.file)?;
        let last =
            keys.iter().filter(|key| is_expiring(key)).max_by_key(|key| key.expires)?.clone();
        let has_other = !keys.iter().all(is_expiring);

        let old = renew(&mut keys, &self.offered, Timestamp::now().as_second());
        if old.is_none() && has_other {
            return None;
        }
        let renewed = old.as_ref().map(|_| self.format(&keys));
        let key = old.unwrap_or(last);
        Some(Expiry {
            keyring: self.name.clone(),
            fingerprint: key.fingerprint,
            expires: key.expires?,
            renewed,
            is_enforced: self.is_enforced,
        })
    }

    /// Returns the content with all that the repositories offer, unless it has that already.
    pub fn with_all_offered(&self) -> Option<Vec<u8>> {
        let before = openpgp::read(&self.file).unwrap_or_default();
        let mut keys = before.clone();
        for new in &self.offered {
            if keys.iter().all(|known| known.fingerprint != new.fingerprint) {
                keys.push(new.clone());
            }
        }

        renew(&mut keys, &self.offered, Timestamp::now().as_second());
        (keys != before).then(|| self.format(&keys))
    }

    /// apt tells the format by the name of the file.
    fn format(&self, keys: &[Key]) -> Vec<u8> {
        openpgp::write(
            keys,
            openpgp::is_armored(&self.file) || self.name.rsplit('.').next() == Some("asc"),
        )
    }
}

/// Extends keys by offered copies that are valid for longer. Returns the previous state of one that was extended.
fn renew(keys: &mut [Key], offered: &[Key], now: i64) -> Option<Key> {
    let end = |key: &Key| key.expires.unwrap_or(i64::MAX);
    let mut replaced = None;
    for index in 0..keys.len() {
        let key = &keys[index];
        let copies = || keys.iter().filter(|other| other.fingerprint == key.fingerprint);
        let known_end = copies().map(end).fold(now, i64::max);
        let later =
            offered.iter().filter(|new| new.fingerprint == key.fingerprint && end(new) > known_end);

        if let Some(new) = later.max_by_key(|new| end(new)).filter(|_| !key.fingerprint.is_empty())
        {
            let extended = new.with_signatures_of(key);
            replaced = Some(std::mem::replace(&mut keys[index], extended));
        }
    }
    replaced
}

#[cfg(test)]
mod tests {
    use super::*;

    const EXPIRED: &[u8] = include_bytes!("../../../../../tests/data/keys/expired.gpg");
    const EXTENDED: &[u8] = include_bytes!("../../../../../tests/data/keys/extended.asc");

    fn keyring(file: &[u8], offered: Vec<Key>) -> Keyring {
        Keyring { name: "/k.gpg".to_owned(), file: file.to_vec(), offered, is_enforced: true }
    }

    fn read(file: &[u8]) -> Vec<Key> {
        openpgp::read(file).expect("a key")
    }

    #[test]
    fn only_a_later_copy_of_the_same_key_is_taken() {
        let mut other = read(EXTENDED);
        other[0].fingerprint = "0".repeat(40);
        let renewed = |offered| keyring(EXPIRED, offered).expiry().expect("an expiry").renewed;

        assert_eq!((renewed(other.clone()), renewed(read(EXPIRED))), (None, None));
        let file = renewed([other, read(EXPIRED), read(EXTENDED)].concat()).expect("a file");
        let ends: Vec<_> = read(&file).iter().map(|key| key.expires).collect();
        assert_eq!(ends, [read(EXTENDED)[0].expires]);
        assert_eq!(keyring(&file, read(EXTENDED)).expiry(), None);
    }

    #[test]
    fn key_with_an_extended_copy_needs_no_download() {
        let both = openpgp::write(&[read(EXTENDED), read(EXPIRED)].concat(), false);

        assert!(has_expiring(EXPIRED));
        assert!(!has_expiring(&both));
    }

    #[test]
    fn missing_keyring_gets_the_offered_key_once() {
        let file = keyring(&[], read(EXTENDED)).with_all_offered().expect("a file");

        assert_eq!(read(&file), read(EXTENDED));
        assert_eq!(keyring(&file, read(EXTENDED)).with_all_offered(), None);
    }

    #[test]
    fn repositories_of_later_versions_are_asked_too() {
        let addresses = with_later_minors("https://example.com/v1.33/deb");

        assert_eq!((addresses.len(), &*addresses[1]), (4, "https://example.com/v1.34/deb"));
        assert_eq!(with_later_minors("https://example.com/all"), ["https://example.com/all"]);
    }
}
