//! `openssl_privatekey`: private keys.

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use serde_json::{Value as Json, json};

use super::program::{self, Key, PASSPHRASE};
use super::target::{self, Change, Properties, State, Target};
use crate::module_utils::args::{Flag, HostPath, Number, Text};
use crate::module_utils::certificate::{self, KeyInfo};
use crate::module_utils::files::Attributes;
use crate::module_utils::mode::Mode;
use crate::module_utils::{
    ClusterEffect, Context, Declaration, Failure, Locking, Module, Outcome, Repeat,
};

/// Creates a private key. Needs `openssl` on the host, but neither Python nor cryptography. `format: raw` is not
/// supported. Fingerprints and large numbers are as in the filter `x509_certificate_info`.
#[derive(Debug, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub(in crate::modules) struct OpensslPrivatekey {
    /// Path of the key.
    path: HostPath,
    /// State: `present` or `absent`. Default: `present`.
    #[serde(default)]
    state: State,
    /// Type of the key: `RSA`, `DSA`, `ECC`, `Ed25519`, `Ed448`, `X25519` or `X448`. Default: `RSA`.
    #[serde(default, rename = "type")]
    key_type: KeyType,
    /// Size of an RSA or DSA key in bits. Default: `4096`.
    #[serde(default = "size")]
    size: Number,
    /// Curve of an ECC key, such as `secp256r1`.
    curve: Option<Text>,
    /// Passphrase that encrypts the key.
    passphrase: Option<Text>,
    /// Cipher that encrypts the key, such as `aes256`. Default: `auto`.
    #[serde(default)]
    cipher: Option<Text>,
    /// Replaces a key that does not match the arguments: `never`, `fail`, `partial_idempotence`,
    /// `full_idempotence` or `always`. Default: `full_idempotence`.
    #[serde(default)]
    regenerate: Regenerate,
    /// Creates a new key even if there is one.
    #[serde(default)]
    force: Flag,
    /// Creates a backup of the old key.
    #[serde(default)]
    backup: Flag,
    /// Returns the key as `privatekey`.
    #[serde(default)]
    return_content: Flag,
    /// Name or ID of the user that owns the file.
    owner: Option<Text>,
    /// Name or ID of the group that owns the file.
    group: Option<Text>,
    /// Permissions of the file. Default: `0600`.
    mode: Option<Mode>,
    /// Format of the file: `pkcs1`, `pkcs8`, `auto` for the first of them that the type has, or `auto_ignore` to also
    /// accept the other in an existing file. Default: `auto_ignore`.
    #[serde(default)]
    format: Format,
    /// Treatment of a key in another format: `regenerate` or `convert`. Default: `regenerate`.
    #[serde(default)]
    format_mismatch: Mismatch,
    // Accepted for compatibility: there is only openssl.
    #[serde(default, rename = "select_crypto_backend")]
    _select_crypto_backend: Json,
}

#[derive(Clone, Copy, Debug, Default, PartialEq, Deserialize, Serialize, JsonSchema)]
enum KeyType {
    #[default]
    #[serde(rename = "RSA")]
    Rsa,
    #[serde(rename = "DSA")]
    Dsa,
    #[serde(rename = "ECC")]
    Ecc,
    Ed25519,
    Ed448,
    X25519,
    X448,
}

#[derive(Clone, Copy, Debug, Default, PartialEq, Deserialize, JsonSchema)]
#[serde(rename_all = "snake_case")]
enum Regenerate {
    Never,
    Fail,
    PartialIdempotence,
    #[default]
    FullIdempotence,
    Always,
}

#[derive(Clone, Copy, Debug, Default, PartialEq, Deserialize, JsonSchema)]
#[serde(rename_all = "snake_case")]
enum Format {
    Pkcs1,
    Pkcs8,
    Auto,
    #[default]
    AutoIgnore,
}

#[derive(Clone, Copy, Debug, Default, PartialEq, Deserialize, JsonSchema)]
#[serde(rename_all = "snake_case")]
enum Mismatch {
    #[default]
    Regenerate,
    Convert,
}

fn size() -> Number {
    Number(4096)
}

impl KeyType {
    fn name(self) -> &'static str {
        match self {
            Self::Rsa => "RSA",
            Self::Dsa => "DSA",
            Self::Ecc => "ECC",
            Self::Ed25519 => "Ed25519",
            Self::Ed448 => "Ed448",
            Self::X25519 => "X25519",
            Self::X448 => "X448",
        }
    }
}

impl Module for OpensslPrivatekey {
    const DECLARATION: Declaration = Declaration::new(
        "openssl_privatekey",
        Repeat::Converges,
        Locking::None,
        ClusterEffect::None,
    );
    const SECRETS: &'static [&'static str] = &["passphrase"];

    fn run(self, context: &Context) -> Result<Outcome, Failure> {
        let attributes = Attributes {
            owner: self.owner.clone(),
            group: self.group.clone(),
            mode: Some(self.mode.clone().unwrap_or_else(|| Mode::from_bits(0o600))),
        };
        let target = Target { path: &self.path, backup: self.backup, attributes };
        self.check_arguments()?;
        let old_text = target.read()?.filter(|_| self.state == State::Present);
        let read = |text: &str| Ok(Key::parse(text, self.passphrase.as_ref(), context)?.ok());
        let old: Option<Option<Key>> = old_text.as_deref().map(read).transpose()?;
        let before = old.as_ref().map(|key| properties(key.as_ref()));
        let (outcome, text, key) = if self.state == State::Absent {
            (target.remove(context)?, None, None)
        } else {
            let change = self.change(old.as_ref().map(Option::as_ref), context)?;
            let key = match &change {
                Change::Text(text) => Some(read(text)?),
                Change::None | Change::Planned => old,
            };
            let text = change.text(old_text.as_deref()).map(str::to_owned);
            (target.write(&change, context)?, text, key)
        };
        let after = key.as_ref().map(|key| properties(key.as_ref()));
        let mut outcome = outcome
            .with_diff(target::diff("can_parse_key", before, after))
            .with("type", self.key_type.name())
            .with("size", self.size.0)
            .with("fingerprint", key.flatten().map(|key| key.public.fingerprints()));
        if self.key_type == KeyType::Ecc {
            outcome = outcome.with("curve", self.curve());
        }
        Ok(if self.return_content.0 { outcome.with("privatekey", text) } else { outcome })
    }
}

/// Returns the public properties of a key.
fn properties(key: Option<&Key>) -> Properties {
    let key = &key?.public;
    let all = json!({
        "key_is_consistent": null, "public_key": key.pem(), "public_key_fingerprints": key.fingerprints(),
        "type": key.name, "public_data": key.numbers,
    });
    all.as_object().cloned()
}

impl OpensslPrivatekey {
    fn curve(&self) -> Option<&str> {
        self.curve.as_ref().map(|curve| curve.0.as_str())
    }

    fn check_arguments(&self) -> Result<(), Failure> {
        let msg = match self.curve() {
            None if self.key_type == KeyType::Ecc => {
                "type is ECC but all of the following are missing: curve".to_owned()
            }
            Some(curve) if !certificate::curves().any(|known| known == curve) => {
                let known: Vec<&str> = certificate::curves().collect();
                format!("value of curve must be one of: {}, got: {curve}", known.join(", "))
            }
            _ if self.format == Format::Pkcs1 && !self.has_pkcs1() => {
                format!("cannot write a key of the type {} as pkcs1", self.key_type.name())
            }
            _ => return Ok(()),
        };
        Err(Failure::new(msg))
    }

    fn has_pkcs1(&self) -> bool {
        matches!(self.key_type, KeyType::Rsa | KeyType::Dsa | KeyType::Ecc)
    }

    fn is_pkcs1(&self) -> bool {
        self.format != Format::Pkcs8 && self.has_pkcs1()
    }

    /// Returns the change of a file, which can be missing, or have no key that can be read.
    #[expect(clippy::option_option)]
    fn change(&self, old: Option<Option<&Key>>, context: &Context) -> Result<Change, Failure> {
        let create = || Change::new(true, context, || self.create(context));
        let refuse = |reason: &str, modes: &str, more: &str| {
            Err(Failure::new(format!(
                "{reason} Will not proceed. To force regeneration, call the module with `generate` set to \
                 {modes}`full_idempotence` or `always`, or with `force=true`.{more}"
            )))
        };
        let key = match (old, self.regenerate) {
            _ if self.force.0 => return create(),
            (None, _) | (_, Regenerate::Always) | (Some(None), Regenerate::FullIdempotence) => {
                return create();
            }
            (Some(None), _) => {
                let reason = "Unable to read the key. The key is protected with a another passphrase / no \
                              passphrase or broken.";
                return refuse(reason, "", "");
            }
            (Some(Some(key)), _) => key,
        };
        let is_pkcs8 = ["BEGIN PRIVATE KEY", "BEGIN ENCRYPTED PRIVATE KEY"]
            .iter()
            .any(|label| key.pem.contains(label));
        let has_format = self.format == Format::AutoIgnore || is_pkcs8 != self.is_pkcs1();
        let converts = !has_format && self.format_mismatch == Mismatch::Convert;
        let partial = "`partial_idempotence`, ";
        match (self.regenerate, self.matches(&key.public), has_format || converts) {
            (Regenerate::Never, ..) | (_, true, true) => {
                Change::new(converts, context, || self.formatted(&key.pem, context))
            }
            (Regenerate::Fail, false, _) => refuse("Key has wrong type and/or size.", partial, ""),
            (Regenerate::Fail, ..) => {
                let more = " To convert the key, set `format_mismatch` to `convert`.";
                refuse("Key has wrong format.", partial, more)
            }
            _ => create(),
        }
    }

    fn matches(&self, key: &KeyInfo) -> bool {
        key.name == self.key_type.name()
            && match self.key_type {
                KeyType::Rsa | KeyType::Dsa => key.numbers["size"] == self.size.0,
                KeyType::Ecc => key.numbers["curve"].as_str() == self.curve(),
                _ => true,
            }
    }

    /// Returns a new key in PEM.
    fn create(&self, context: &Context) -> Result<String, Failure> {
        let size = self.size.0.to_string();
        let curve = match self.curve().unwrap_or_default() {
            // openssl has older names for two curves.
            "secp256r1" => "prime256v1",
            "secp192r1" => "prime192v1",
            curve => curve,
        };
        let bits = format!("rsa_keygen_bits:{size}");
        let words: &[&str] = match self.key_type {
            KeyType::Rsa => &["genpkey", "-algorithm", "RSA", "-pkeyopt", &bits],
            KeyType::Dsa => &["dsaparam", "-genkey", "-noout", &size],
            KeyType::Ecc => &["ecparam", "-genkey", "-noout", "-name", curve],
            other => &["genpkey", "-algorithm", other.name()],
        };
        self.formatted(&program::must(context, words, None, "")?, context)
    }

    /// Returns a key in the format, and with the passphrase, of the arguments.
    fn formatted(&self, pem: &str, context: &Context) -> Result<String, Failure> {
        let passphrase = self.passphrase.as_ref().map(|text| text.0.as_str());
        let cipher = match self.cipher.as_ref().map_or("auto", |cipher| &cipher.0) {
            "auto" => "-aes256".to_owned(),
            cipher => format!("-{cipher}"),
        };
        let mut words = vec!["pkey", "-passin", PASSPHRASE];
        words.extend(self.is_pkcs1().then_some("-traditional"));
        if passphrase.is_some_and(|text| !text.is_empty()) {
            words.extend([&*cipher, "-passout", PASSPHRASE]);
        }
        program::must(context, &words, passphrase, pem)
    }
}

#[cfg(test)]
mod tests {
    use std::fs;

    use super::*;
    use crate::module_utils::testing::FakeHost;

    #[test]
    fn key_is_kept_when_openssl_is_killed_while_reading_it() {
        let host =
            FakeHost::new().program("openssl", "case $* in *-pubout*) kill -9 $$;; esac; echo new");
        let path = host.path("key");
        fs::write(&path, "old").expect("write file");
        let module: OpensslPrivatekey =
            serde_json::from_value(json!({"path": path})).expect("arguments");
        assert!(
            module
                .run(&host.context)
                .expect_err("must fail")
                .msg
                .starts_with("openssl has ended with -9")
        );
        assert_eq!(fs::read_to_string(path).expect("read"), "old");
    }
}
