//! Creates and verifies signatures.

use std::fs;

use super::program::{self, Key, PASSPHRASE, temporary};
use crate::module_utils::certificate::{KeyInfo, Signature};
use crate::module_utils::{Context, Failure, files};

/// An algorithm of signatures.
#[derive(Clone, Copy)]
pub(super) struct Algorithm {
    pub(super) key_type: &'static str,
    /// Empty if the type of the key fixes it.
    digest: &'static str,
    pub(super) oid: &'static str,
}

const ALGORITHMS: [(&str, &str, &str); 17] = [
    ("RSA", "md5", "1.2.840.113549.1.1.4"),
    ("RSA", "sha1", "1.2.840.113549.1.1.5"),
    ("RSA", "sha224", "1.2.840.113549.1.1.14"),
    ("RSA", "sha256", "1.2.840.113549.1.1.11"),
    ("RSA", "sha384", "1.2.840.113549.1.1.12"),
    ("RSA", "sha512", "1.2.840.113549.1.1.13"),
    ("ECC", "sha1", "1.2.840.10045.4.1"),
    ("ECC", "sha224", "1.2.840.10045.4.3.1"),
    ("ECC", "sha256", "1.2.840.10045.4.3.2"),
    ("ECC", "sha384", "1.2.840.10045.4.3.3"),
    ("ECC", "sha512", "1.2.840.10045.4.3.4"),
    ("DSA", "sha1", "1.2.840.10040.4.3"),
    ("DSA", "sha256", "2.16.840.1.101.3.4.3.2"),
    ("DSA", "sha384", "2.16.840.1.101.3.4.3.3"),
    ("DSA", "sha512", "2.16.840.1.101.3.4.3.4"),
    ("Ed25519", "", "1.3.101.112"),
    ("Ed448", "", "1.3.101.113"),
];

impl Algorithm {
    fn all() -> impl Iterator<Item = Self> {
        ALGORITHMS.into_iter().map(|(key_type, digest, oid)| Self { key_type, digest, oid })
    }

    /// Returns the algorithm with which a key signs.
    pub(super) fn of(key: &KeyInfo, digest: &str) -> Result<Self, Failure> {
        let mut own = Self::all().filter(|known| known.key_type == key.name).peekable();
        if own.peek().is_none() {
            return Err(Failure::new(format!("cannot sign with a key of the type {}", key.name)));
        }
        own.find(|known| known.digest.is_empty() || known.digest == digest)
            .ok_or_else(|| Failure::new(format!("Unsupported digest \"{digest}\"")))
    }

    pub(super) fn sign(
        self,
        data: &[u8],
        key: &Key,
        context: &Context,
    ) -> Result<Vec<u8>, Failure> {
        let data = temporary(context, "data", data)?;
        let (file, digest) = (temporary(context, "signature", &[])?, format!("-{}", self.digest));
        let (input, output) = (["-passin", PASSPHRASE], ["-out", &file]);
        let words = match self.digest {
            "" => [
                &["pkeyutl", "-sign", "-rawin", "-inkey", "/dev/stdin"][..],
                &input,
                &output,
                &["-in", &data],
            ]
            .concat(),
            _ => {
                [&["dgst", &digest, "-sign", "/dev/stdin"][..], &input, &output, &[&data]].concat()
            }
        };
        key.openssl(&words, context)?;
        fs::read(&file).map_err(|error| files::cannot("read", file.as_ref(), &error))
    }
}

/// Returns whether the owner of a key has made a signature.
pub(super) fn is_valid(
    signature: &Signature,
    key: &KeyInfo,
    context: &Context,
) -> Result<bool, Failure> {
    let is_used =
        |known: &Algorithm| known.oid == signature.algorithm && known.key_type == key.name;
    let Some(algorithm) = Algorithm::all().find(is_used) else { return Ok(false) };
    let data = temporary(context, "data", &signature.data)?;
    let file = temporary(context, "signature", &signature.value)?;
    let (key, digest) =
        (temporary(context, "public", key.pem().as_bytes())?, format!("-{}", algorithm.digest));
    let words: &[&str] = match algorithm.digest {
        "" => &[
            "pkeyutl", "-verify", "-rawin", "-pubin", "-inkey", &key, "-sigfile", &file, "-in",
            &data,
        ],
        _ => &["dgst", &digest, "-verify", &key, "-signature", &file, &data],
    };
    Ok(program::run(context, words, None, "")?.success())
}
