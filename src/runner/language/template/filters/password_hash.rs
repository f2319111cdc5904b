//! The filter `password_hash`: password hashes in the format of `/etc/shadow`.

use base64::Engine;
use md5::Md5;
use rand::RngExt;
use sha_crypt::{Params, sha256_crypt, sha512_crypt};
use sha2::digest::Digest;

use crate::template::python::call::{Call, Plugin};
use crate::template::{TemplateError, Value, plugins, python};

pub(crate) const FILTERS: &[Plugin] = &[Plugin::new(
    "password_hash",
    &["password", "hashtype", "salt", "salt_size", "rounds", "ident"],
    password_hash,
)];

/// Digits of crypt's Base64 alphabet, which are also the valid characters of salts.
const DIGITS: &[u8; 64] = b"./0123456789ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz";

/// A hash algorithm.
#[derive(Clone, Copy, Debug, PartialEq)]
pub(crate) enum Scheme {
    Md5,
    Bcrypt,
    Sha256,
    Sha512,
}

/// Parameters of a hash.
#[derive(Clone, Debug, Default)]
pub(crate) struct HashOptions {
    /// If `None`, a random one is generated.
    pub salt: Option<String>,
    pub salt_size: Option<usize>,
    pub rounds: Option<u32>,
    /// Version of the bcrypt format.
    pub ident: Option<String>,
}

impl Scheme {
    pub(crate) fn from_name(name: &str) -> Result<Self, TemplateError> {
        Ok(match name {
            "md5" | "md5_crypt" => Self::Md5,
            "bcrypt" | "blowfish" => Self::Bcrypt,
            "sha256" | "sha256_crypt" => Self::Sha256,
            "sha512" | "sha512_crypt" => Self::Sha512,
            other => {
                return Err(TemplateError::new(format!(
                    "{other} is not in the list of supported algorithms: md5, blowfish, sha256, sha512"
                )));
            }
        })
    }

    /// Returns the maximum length of a salt, which is also the length of generated ones.
    pub(crate) fn salt_size(self) -> usize {
        match self {
            Self::Md5 => 8,
            Self::Bcrypt => 22,
            Self::Sha256 | Self::Sha512 => 16,
        }
    }

    /// Returns the hash in the format of crypt(3).
    pub(crate) fn hash(
        self,
        password: &str,
        options: &HashOptions,
    ) -> Result<String, TemplateError> {
        let salt = match &options.salt {
            Some(salt) if !salt.is_empty() => self.checked_salt(salt)?,
            _ => random_salt(options.salt_size.unwrap_or(self.salt_size()).min(self.salt_size())),
        };
        match self {
            Self::Md5 => Ok(md5_crypt(password.as_bytes(), &salt)),
            Self::Bcrypt => bcrypted(password, &salt, options),
            Self::Sha256 => sha(password, &salt, "5", options.rounds.unwrap_or(535_000)),
            Self::Sha512 => sha(password, &salt, "6", options.rounds.unwrap_or(656_000)),
        }
    }

    fn checked_salt(self, salt: &str) -> Result<String, TemplateError> {
        if salt.bytes().any(|byte| !DIGITS.contains(&byte)) {
            return Err(failed("invalid characters in salt"));
        }
        if self == Self::Bcrypt && salt.len() < self.salt_size() {
            return Err(failed("salt too small (bcrypt requires exactly 22 chars)"));
        }
        if salt.len() > self.salt_size() {
            return Err(failed(format!("salt too large (at most {} chars)", self.salt_size())));
        }
        Ok(salt.to_owned())
    }
}

fn failed(reason: impl std::fmt::Display) -> TemplateError {
    TemplateError::new(format!("Could not hash the secret. {reason}"))
}

fn password_hash(call: &mut Call) -> Result<Value, TemplateError> {
    let scheme = match Scheme::from_name(&call.text_or("hashtype", "sha512")) {
        Ok(scheme) => scheme,
        // With passlib, ansible-core 2.18 has many more.
        Err(unknown) => return plugins::filter_of_ansible(call)?.ok_or(unknown),
    };
    let positive = |name: &str| -> Result<Option<u32>, TemplateError> {
        let number = call.some(name).map(|value| call.as_integer(name, value)).transpose()?;
        let number = number.filter(|number| *number != 0).map(u32::try_from).transpose();
        number.map_err(|_| call.error(format!("'{name}' must be a positive integer")))
    };
    let options = HashOptions {
        salt: call.some("salt").map(python::text),
        salt_size: positive("salt_size")?.and_then(|size| usize::try_from(size).ok()),
        rounds: positive("rounds")?,
        ident: call.some("ident").map(python::text),
    };
    let password = call.value()?;
    let password = password.as_str().ok_or_else(|| {
        TemplateError::new(format!(
            "secret must be unicode or bytes, not {}",
            python::type_name(password)
        ))
    })?;
    scheme.hash(password, &options).map(Value::from)
}

/// Returns a random salt of this length.
pub(crate) fn random_salt(length: usize) -> String {
    let mut rng = rand::rng();
    let digit = |_| DIGITS.get(rng.random_range(0..DIGITS.len())).copied().map(char::from);
    (0..length).filter_map(digit).collect()
}

fn sha(password: &str, salt: &str, id: &str, rounds: u32) -> Result<String, TemplateError> {
    let parameters = Params::new(rounds)
        .map_err(|_| failed(format!("rounds={rounds} is not between 1000 and 999999999")))?;
    let digits = match id {
        "5" => sha256_digits(&sha256_crypt(password.as_bytes(), salt.as_bytes(), parameters)),
        _ => sha512_digits(&sha512_crypt(password.as_bytes(), salt.as_bytes(), parameters)),
    };
    // The format omits the default number of rounds.
    let rounds = if rounds == 5000 { String::new() } else { format!("rounds={rounds}$") };
    Ok(format!("${id}${rounds}{salt}${digits}"))
}

/// Appends the bytes at these indexes as `count` digits, lowest bits first.
fn put(out: &mut String, digest: &[u8], places: &[usize], count: usize) {
    let byte = |place: &usize| u32::from(digest.get(*place).copied().unwrap_or_default());
    let mut bits = places.iter().fold(0, |bits, place| bits << 8 | byte(place));
    for _ in 0..count {
        let digit = usize::try_from(bits & 0x3f).unwrap_or_default();
        out.extend(DIGITS.get(digit).copied().map(char::from));
        bits >>= 6;
    }
}

fn sha256_digits(digest: &[u8]) -> String {
    let mut out = String::new();
    let (mut a, mut b, mut c) = (0, 10, 20);
    for _ in 0..10 {
        put(&mut out, digest, &[a, b, c], 4);
        (a, b, c) = (c + 1, a + 1, b + 1);
    }
    put(&mut out, digest, &[31, 30], 3);
    out
}

fn sha512_digits(digest: &[u8]) -> String {
    let mut out = String::new();
    let (mut a, mut b, mut c) = (0, 21, 42);
    for _ in 0..21 {
        put(&mut out, digest, &[a, b, c], 4);
        (a, b, c) = (b + 1, c + 1, a + 1);
    }
    put(&mut out, digest, &[63], 2);
    out
}

/// MD5-crypt from 1995, which network devices still use.
fn md5_crypt(password: &[u8], salt: &str) -> String {
    let second = Md5::new().chain_update(password).chain_update(salt).chain_update(password);
    let second = second.finalize();
    let mut first =
        Md5::new().chain_update(password).chain_update(b"$1$").chain_update(salt.as_bytes());
    for (index, _) in password.iter().enumerate() {
        first.update(second.get(index % 16..=index % 16).unwrap_or_default());
    }
    let mut length = password.len();
    while length > 0 {
        match length & 1 {
            1 => first.update([0]),
            _ => first.update(password.get(..1).unwrap_or_default()),
        }
        length >>= 1;
    }
    let mut digest = first.finalize();
    for round in 0..1000 {
        let mut next = Md5::new();
        let odd = round & 1 == 1;
        next.update(if odd { password } else { digest.as_slice() });
        if round % 3 != 0 {
            next.update(salt);
        }
        if round % 7 != 0 {
            next.update(password);
        }
        next.update(if odd { digest.as_slice() } else { password });
        digest = next.finalize();
    }
    let mut out = format!("$1${salt}$");
    for places in [[0, 6, 12], [1, 7, 13], [2, 8, 14], [3, 9, 15], [4, 10, 5]] {
        put(&mut out, &digest, &places, 4);
    }
    put(&mut out, &digest, &[11], 2);
    out
}

fn bcrypted(password: &str, salt: &str, options: &HashOptions) -> Result<String, TemplateError> {
    let version = match options.ident.as_deref().map(|ident| ident.trim_matches('$')) {
        None | Some("" | "2b") => bcrypt::Version::TwoB,
        Some("2a") => bcrypt::Version::TwoA,
        Some("2y") => bcrypt::Version::TwoY,
        Some(other) => return Err(failed(format!("'{other}' is not a bcrypt ident"))),
    };
    // The last digit only contains four bits. The remaining ones are ignored.
    let engine = base64::engine::GeneralPurpose::new(
        &base64::alphabet::BCRYPT,
        base64::engine::general_purpose::NO_PAD.with_decode_allow_trailing_bits(true),
    );
    let bytes = engine.decode(salt).map_err(failed)?;
    let bytes: [u8; 16] = bytes.try_into().map_err(|_| failed("invalid salt"))?;
    bcrypt::hash_with_salt(password, options.rounds.unwrap_or(12), bytes)
        .map(|parts| parts.format_for_version(version))
        .map_err(failed)
}

#[cfg(test)]
mod tests {
    use super::*;

    fn hashed(scheme: Scheme, password: &str, salt: &str, rounds: Option<u32>) -> String {
        let options = HashOptions { salt: Some(salt.to_owned()), rounds, ..HashOptions::default() };
        scheme.hash(password, &options).expect("a hash")
    }

    #[test]
    fn invalid_salt_is_rejected() {
        for (scheme, salt) in
            [(Scheme::Sha512, "a$b"), (Scheme::Md5, "far too long"), (Scheme::Bcrypt, "short")]
        {
            let options = HashOptions { salt: Some(salt.to_owned()), ..HashOptions::default() };
            assert!(scheme.hash("x", &options).is_err(), "{salt}");
        }
    }

    #[test]
    fn hashes_differ_when_no_salt_is_given() {
        let options = HashOptions { rounds: Some(1000), ..HashOptions::default() };
        let hash = || Scheme::Sha512.hash("x", &options).expect("a hash");
        assert_ne!(hash(), hash());
    }

    #[test]
    fn hashes_match_those_of_passlib() {
        for (scheme, password, salt, rounds, expected) in [
            (Scheme::Md5, "secret", "abcdefgh", None, "$1$abcdefgh$cHJi5PXp/ki/ktXzqlk6I1"),
            (
                Scheme::Md5,
                "a much longer password than sixteen",
                "ab",
                None,
                "$1$ab$BXdgTeubcXY.G0KJweZuF/",
            ),
            (
                Scheme::Sha256,
                "secret",
                "abc",
                Some(5000),
                "$5$abc$qsg6EHbUzHQzF1POlD7zUwBINSELQxypPaeDcZe6vH0",
            ),
            (
                Scheme::Sha512,
                "secret",
                "mysalt",
                Some(1000),
                "$6$rounds=1000$mysalt$GWqo/Lq3SURYGcNVPiffI5Ic1x2WLu.e2sf9owxedsXuZK/w2K89mrRPOcDayUvRWxd/x1F1WhRLB4W89a23d.",
            ),
            (
                Scheme::Bcrypt,
                "secret",
                "abcdefghijklmnopqrstuu",
                Some(4),
                "$2b$04$abcdefghijklmnopqrstuu2r9OfJnfCsdneAXAGHnS4UpFFP8WIrW",
            ),
        ] {
            assert_eq!(hashed(scheme, password, salt, rounds), expected);
        }
    }
}
