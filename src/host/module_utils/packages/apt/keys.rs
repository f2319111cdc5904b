//! The keys that sign the repositories of Kubernetes. Their owner extends them, but hosts keep the copy that they have
//! downloaded once, and apt refuses the repository when that has expired.

use std::fs;
use std::path::{Path, PathBuf};
use std::time::Duration;

use jiff::Timestamp;
use serde::{Deserialize, Serialize};

use super::sources;
use crate::module_utils::openpgp::{self, Key};
use crate::module_utils::packages::Source;
use crate::module_utils::process::{Output, Process};
use crate::module_utils::{Context, Failure};

/// Seconds before its expiry from which a key is reported and renewed.
const MONTH: i64 = 31 * 24 * 3600;
/// Downloads with the proxies and credentials of apt.
const HELPER: &str = "/usr/lib/apt/apt-helper";
const TIMEOUT: Duration = Duration::from_secs(30);

/// The keyring that a source names in `signed-by`.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
pub struct Keyring {
    pub path: PathBuf,
    /// Address of the repository.
    pub address: String,
}

/// A key that has expired, or does so within a month.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
pub struct Expiry {
    pub keyring: Keyring,
    pub fingerprint: String,
    /// Seconds since the Unix epoch.
    pub expires: i64,
    /// Content of the keyring with the repository's later copy of this key, if it has one.
    pub renewed: Option<Vec<u8>>,
}

/// Returns the keyrings of the repositories from which this host installs Kubernetes.
pub(crate) fn keyrings(context: &Context) -> Result<Vec<Keyring>, Failure> {
    let (root, addresses) = (Path::new("/"), sources::addresses(context));
    let files = Source::read_all(root, &sources::files(root, &addresses))?;
    let mut all: Vec<_> = files.iter().flat_map(named_keyrings).collect();
    all.retain(|keyring| addresses.contains(&*crate::credentials::without_user(&keyring.address)));
    all.dedup_by(|a, b| a.path == b.path);
    Ok(all)
}

/// Returns the keyrings that the entries of a file name, in lines or in stanzas.
pub(super) fn named_keyrings(source: &Source) -> Vec<Keyring> {
    let lines = source.text.lines().map(|line| line.split('#').next().unwrap_or_default().trim());
    let text = lines.collect::<Vec<_>>().join("\n");
    let has_stanzas = source.path.extension().is_some_and(|end| end == "sources");
    let entries = text.split(if has_stanzas { "\n\n" } else { "\n" });
    let keyring = |entry: &str| {
        let words = entry.split(|c: char| c.is_whitespace() || "[],".contains(c));
        let mut words = words.filter(|word| !word.is_empty());
        let address = words.clone().find(|word| word.contains(":/") && !word.contains('='))?;
        let option = words.find(|word| word.to_lowercase().starts_with("signed-by"))?;
        let path = option
            .get("signed-by=".len()..)
            .filter(|path| !path.is_empty())
            .or_else(|| words.next())?;
        let address = address.trim_end_matches('/').to_owned();
        path.starts_with('/').then(|| Keyring { path: path.into(), address })
    };
    entries.filter_map(keyring).collect()
}

impl Keyring {
    /// Returns the key that needs attention. Changes nothing.
    pub fn expiry(&self, context: &Context) -> Option<Expiry> {
        let file = fs::read(&self.path).ok()?;
        let mut keys = openpgp::read(&file)?;
        let limit = Timestamp::now().as_second() + MONTH;
        let is_expiring = |key: &Key| key.expires.is_some_and(|time| time < limit);
        let last =
            keys.iter().filter(|key| is_expiring(key)).max_by_key(|key| key.expires)?.clone();
        let offered =
            self.download(context).and_then(|file| openpgp::read(&file)).unwrap_or_default();
        let has_other = !keys.iter().all(is_expiring);
        let old = renew(&mut keys, &offered, Timestamp::now().as_second());
        if old.is_none() && has_other {
            return None;
        }
        let renewed = old.as_ref().map(|_| openpgp::write(&keys, &file));
        let key = old.unwrap_or(last);
        Some(Expiry {
            keyring: self.clone(),
            fingerprint: key.fingerprint,
            expires: key.expires?,
            renewed,
        })
    }

    fn url(&self) -> String {
        format!("{}/Release.key", self.address)
    }

    fn download(&self, context: &Context) -> Option<Vec<u8>> {
        let url = self.url();
        if let Some(path) = url.strip_prefix("file:") {
            return fs::read(path).ok();
        }
        fs::create_dir_all(&context.scratch).ok()?;
        let directory = tempfile::tempdir_in(&context.scratch).ok()?;
        let (file, settings) =
            (directory.path().join("Release.key"), directory.path().join("apt.conf"));
        // A password in the address must not become an argument.
        let public = crate::credentials::without_user(&url);
        let mut text = "APT::Sandbox::User \"root\";\n".to_owned();
        if let Some(login) = login(&url) {
            let path = directory.path().join("auth.conf");
            fs::write(&path, login).ok()?;
            text += &format!("Dir::Etc::netrc \"{}\";\n", path.display());
        }
        fs::write(&settings, text).ok()?;
        let process = Process::new(HELPER)
            .arg("-c")
            .arg(settings)
            .args(["download-file", &public])
            .arg(&file);
        process.in_context(context).timeout(TIMEOUT).run().ok().filter(Output::success)?;
        fs::read(file).ok()
    }

    /// Returns the command that replaces the keyring with what the repository offers.
    pub fn command(&self) -> String {
        let (url, path) = (self.url(), self.path.display());
        let url = crate::credentials::hide(&url);
        match self.path.extension().is_some_and(|end| end == "asc") {
            true => format!("curl -fsSL {url} -o {path}"),
            false => format!("curl -fsSL {url} | gpg --dearmor --yes -o {path}"),
        }
    }
}

/// Returns the entry of auth.conf for an address with a user and a password.
fn login(url: &str) -> Option<String> {
    let (scheme, rest) = url.split_once("://")?;
    let (account, host) = rest.split('/').next()?.rsplit_once('@')?;
    let (user, password) = account.split_once(':')?;
    Some(format!("machine {scheme}://{host} login {user} password {password}\n"))
}

/// Replaces keys by offered ones with the same fingerprint that are valid for longer. Returns one that was replaced.
fn renew(keys: &mut [Key], offered: &[Key], now: i64) -> Option<Key> {
    let end = |key: &Key| key.expires.unwrap_or(i64::MAX);
    let mut replaced = None;
    for key in keys.iter_mut().filter(|key| !key.fingerprint.is_empty()) {
        let is_later =
            |new: &&Key| new.fingerprint == key.fingerprint && end(new) > end(key).max(now);
        if let Some(new) = offered.iter().find(is_later) {
            replaced = Some(std::mem::replace(key, new.clone()));
        }
    }
    replaced
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn keyring_is_found_in_lines_and_stanzas() {
        let found = |path: &str, text: &str| {
            named_keyrings(&Source { path: path.into(), text: text.to_owned() })
        };
        let expected = [Keyring {
            path: "/k.gpg".into(),
            address: "https://example.com/v1.33/deb".to_owned(),
        }];
        let lines = "# deb [signed-by=/old.gpg] https://example.com/old /\r\n\
            deb [ arch=amd64 signed-by=/k.gpg ] https://example.com/v1.33/deb/ /\r\ndeb https://example.com/other /\n";
        assert_eq!(found("a.list", lines), expected);
        let stanzas = "Types: deb\nURIs: https://example.com/other\n\n\
            Types: deb\nSigned-By: /k.gpg\nURIs: https://example.com/v1.33/deb/\nSuites: /\n";
        assert_eq!(found("a.sources", stanzas), expected);
    }

    #[test]
    fn only_a_later_copy_of_the_same_key_is_taken() {
        let read = |file: &[u8]| openpgp::read(file).expect("a key");
        let old = read(include_bytes!("../../../../../tests/data/keys/expired.gpg"));
        let new = read(include_bytes!("../../../../../tests/data/keys/extended.asc"));
        let mut other = new.clone();
        other[0].fingerprint = "0".repeat(40);
        let mut keys = old.clone();
        assert_eq!((renew(&mut keys, &other, 0), renew(&mut keys, &old, 0)), (None, None));
        assert_eq!(renew(&mut keys, &[other, new.clone()].concat(), 0).as_ref(), old.first());
        assert_eq!(keys, new);
    }
}
