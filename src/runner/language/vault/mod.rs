//! Ansible Vault: encrypted content and the passwords for it.

mod envelope;
mod passwords;
mod stream;

use std::collections::HashMap;
use std::sync::{Mutex, OnceLock, PoisonError};

use crate::encoding;
use crate::secret::Secret;

pub use envelope::{Envelope, is_vault};
pub use passwords::{Asked, Sources};
pub use stream::Sealer;

/// Vault ID of passwords that are given without one.
pub const DEFAULT_ID: &str = "default";

/// The vault passwords of a run, in the order in which they are tried.
#[derive(Default)]
pub struct Vault {
    passwords: Vec<(String, Secret)>,
    /// Vault ID of content without one in its header. If set, only the passwords of the content's
    /// own ID are tried (DEFAULT_VAULT_ID_MATCH).
    matched_default: Option<String>,
    /// Set for commands that run no tasks. They skip variable files that cannot be decrypted.
    only_looks: bool,
    /// Values that have already been decrypted. Deriving a key is slow by design, and inline values
    /// are read often.
    known: Mutex<HashMap<String, Secret>>,
}

/// Reason why content cannot be decrypted, in Ansible's wording.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum Error {
    #[error("Attempting to decrypt but no vault secrets found")]
    NoSecrets,
    #[error("Decryption failed (no vault secrets were found that could decrypt)")]
    NoneFits,
    #[error("input is not vault encrypted data")]
    NotVault,
    #[error("{0}")]
    Format(String),
}

impl Error {
    /// Returns the message for a file. Errors that depend on the file's content include its path.
    pub fn with_path(&self, path: &std::path::Path) -> String {
        match self {
            Self::NoneFits | Self::Format(_) => format!("{self} on {}", path.display()),
            _ => self.to_string(),
        }
    }
}

impl Vault {
    pub fn new(passwords: Vec<(String, Secret)>) -> Self {
        Self { passwords, ..Self::default() }
    }

    /// Restricts decryption to the passwords of the content's own vault ID. Content without an ID
    /// has `default_id`.
    pub fn matching(self, default_id: &str) -> Self {
        Self { matched_default: Some(default_id.to_owned()), ..self }
    }

    /// Marks the passwords as those of a command that runs no tasks.
    pub fn only_looking(self) -> Self {
        Self { only_looks: true, ..self }
    }

    /// Returns whether a variable file is skipped: it is encrypted, no password fits, and no tasks
    /// run that could need it.
    pub fn skips(&self, path: &std::path::Path) -> bool {
        self.only_looks
            && is_encrypted_file(path).is_ok_and(|encrypted| encrypted)
            && std::fs::read_to_string(path).is_ok_and(|text| {
                matches!(self.decrypt(&text), Err(Error::NoSecrets | Error::NoneFits))
            })
    }

    /// Returns the vault IDs of the passwords, in order.
    pub fn ids(&self) -> impl Iterator<Item = &str> {
        self.passwords.iter().map(|(id, _)| id.as_str())
    }

    /// Returns the first password with this vault ID, or the first of all if `id` is `None`.
    pub fn password(&self, id: Option<&str>) -> Option<(&str, &Secret)> {
        let mut passwords = self.passwords.iter();
        let found = passwords.find(|(known, _)| id.is_none_or(|id| id == known))?;
        Some((&found.0, &found.1))
    }

    /// Decrypts vault content.
    pub fn decrypt(&self, text: &str) -> Result<Vec<u8>, Error> {
        self.decrypt_with(text).map(|(bytes, _, _)| bytes)
    }

    /// Decrypts vault content and also returns the vault ID and the password that matched. Tries
    /// the passwords with the content's ID first, then all others unless IDs have to match.
    pub fn decrypt_with(&self, text: &str) -> Result<(Vec<u8>, &str, &Secret), Error> {
        let envelope = Envelope::parse(text)?;
        for (id, password) in self.candidates(envelope.id.as_ref())? {
            if let Some(bytes) = envelope.open(password)? {
                return Ok((bytes, id, password));
            }
        }
        Err(Error::NoneFits)
    }

    /// Returns the passwords to try, those with the content's vault ID first.
    fn candidates(&self, id: Option<&String>) -> Result<Vec<&(String, Secret)>, Error> {
        if self.passwords.is_empty() {
            return Err(Error::NoSecrets);
        }
        let wanted = id.or(self.matched_default.as_ref());
        let is_named = |(id, _): &&(String, Secret)| wanted == Some(id);
        let (mut found, others): (Vec<_>, Vec<_>) = self.passwords.iter().partition(is_named);
        if self.matched_default.is_none() {
            found.extend(others);
        }
        Ok(found)
    }

    /// Decrypts an inline value.
    pub fn reveal(&self, text: &str) -> Result<Secret, Error> {
        let known = || self.known.lock().unwrap_or_else(PoisonError::into_inner);
        if let Some(secret) = known().get(text) {
            return Ok(secret.clone());
        }
        let bytes = self.decrypt(text)?;
        let secret = String::from_utf8(bytes)
            .map(Secret::new)
            .map_err(|_| Error::Format("the decrypted value is not valid UTF-8".to_owned()))?;
        known().insert(text.to_owned(), secret.clone());
        Ok(secret)
    }
}

static CURRENT: OnceLock<Vault> = OnceLock::new();

/// Sets the passwords of the run. There is one set per process, installed before the first file is
/// read, because files are read in many places that have no access to the options.
pub fn install(vault: Vault) {
    // A second call would be a bug in the caller. The first set stays.
    let _ = CURRENT.set(vault);
}

/// Returns the passwords of the run, or an empty set before [`install`].
pub fn current() -> &'static Vault {
    static NONE: OnceLock<Vault> = OnceLock::new();
    CURRENT.get().unwrap_or_else(|| NONE.get_or_init(Vault::default))
}

/// Decrypts the content of a file if it is encrypted.
pub fn opened(content: Vec<u8>) -> Result<Vec<u8>, Error> {
    if !is_vault(&content) {
        return Ok(content);
    }
    let text = encoding::decode(content).map_err(|_| Error::NotVault)?;
    let bytes = current().decrypt(&text)?;
    if let Ok(text) = std::str::from_utf8(&bytes) {
        crate::secret::remember_values(text);
    }
    Ok(bytes)
}

/// Reads a file and decrypts it if it is encrypted.
pub fn read(path: &std::path::Path) -> std::io::Result<Vec<u8>> {
    opened(std::fs::read(path)?).map_err(|error| std::io::Error::other(error.with_path(path)))
}

/// Returns whether a file is encrypted. Only reads its start, because it can be of any size.
pub fn is_encrypted_file(path: &std::path::Path) -> std::io::Result<bool> {
    use std::io::Read;
    let mut start = Vec::new();
    std::fs::File::open(path)?.take(64).read_to_end(&mut start)?;
    Ok(is_vault(&start))
}

#[cfg(test)]
mod tests {
    use super::*;

    fn vault(passwords: &[(&str, &str)]) -> Vault {
        let owned = |(id, text): &(&str, &str)| ((*id).to_owned(), Secret::new(*text));
        Vault::new(passwords.iter().map(owned).collect())
    }

    fn sealed(password: &str, id: Option<&str>) -> String {
        Envelope::seal("fish\n".as_bytes(), &Secret::new(password), id, None).to_string()
    }

    #[test]
    fn encrypted_content_can_be_decrypted() {
        let text = sealed("one", None);
        assert!(text.starts_with("$ANSIBLE_VAULT;1.1;AES256\n"));
        assert_eq!(vault(&[("default", "one")]).decrypt(&text), Ok(b"fish\n".to_vec()));
    }

    #[test]
    fn matching_password_is_used_whatever_its_id() {
        let text = sealed("two", Some("prod"));
        assert!(text.starts_with("$ANSIBLE_VAULT;1.2;AES256;prod\n"));
        let both = vault(&[("dev", "one"), ("other", "two")]);
        let (bytes, id, _) = both.decrypt_with(&text).unwrap();
        assert_eq!((bytes.as_slice(), id), (b"fish\n".as_slice(), "other"));
    }

    #[test]
    fn passwords_of_other_ids_are_not_tried_when_ids_must_match() {
        let text = sealed("two", Some("prod"));
        let matching = |id| vault(&[(id, "two")]).matching(DEFAULT_ID);
        assert_eq!(matching("other").decrypt(&text), Err(Error::NoneFits));
        assert!(matching("prod").decrypt(&text).is_ok());
        assert!(matching("default").decrypt(&sealed("two", None)).is_ok());
    }

    #[test]
    fn decryption_fails_without_the_right_password() {
        let text = sealed("one", None);
        assert_eq!(vault(&[]).decrypt(&text), Err(Error::NoSecrets));
        assert_eq!(vault(&[("default", "two")]).decrypt(&text), Err(Error::NoneFits));
    }

    #[test]
    fn files_encrypted_by_ansible_vault_are_decrypted() {
        // Encrypted by ansible-vault (ansible-core 2.18) with the password 'fish'.
        let old = include_str!("../../../../tests/data/vault/plain.vault");
        let labelled = include_str!("../../../../tests/data/vault/labelled.vault");
        let vault = vault(&[("default", "fish")]);
        assert_eq!(vault.decrypt(old), Ok(b"key: value\n".to_vec()));
        assert_eq!(vault.decrypt(labelled), Ok(b"key: value\n".to_vec()));
    }
}
