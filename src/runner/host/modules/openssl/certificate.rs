//! `x509_certificate`: certificates that are self-signed, or signed by an authority on the host.

use jiff::Timestamp;
use schemars::JsonSchema;
use serde::Deserialize;
use serde_json::Value as Json;

use super::issuer::{Issuer, KeyIdentifier};
use super::program::{self, Key};
use super::target::{self, Change, State, Target};
use super::{exclusive, validity};
use crate::module_utils::args::{Flag, HostPath, Number, Text};
use crate::module_utils::certificate::{Document, TIME};
use crate::module_utils::files::Attributes;
use crate::module_utils::mode::Mode;
use crate::module_utils::{
    ClusterEffect, Context, Declaration, Failure, Locking, Module, Outcome, Repeat,
};

/// Creates a certificate for a request. Needs `openssl` on the host, but neither Python nor cryptography. Signatures
/// of Ed25519 and Ed448 need OpenSSL 3. Only the providers `selfsigned` and `ownca` are supported. With `--check`, a
/// certificate that would be created has no `serial_number`.
#[derive(Debug, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub(in crate::modules) struct X509Certificate {
    /// Path of the certificate.
    path: HostPath,
    /// State: `present` or `absent`. Default: `present`.
    #[serde(default)]
    state: State,
    /// Signer: `selfsigned`, or `ownca` for a CA whose key is on the host.
    provider: Option<Provider>,
    /// Path of the request. Without one, a self-signed certificate has no subject.
    csr_path: Option<HostPath>,
    /// The request itself, instead of its path.
    csr_content: Option<Text>,
    /// Path of the private key. Required for `selfsigned`.
    privatekey_path: Option<HostPath>,
    /// The private key itself, instead of its path.
    privatekey_content: Option<Text>,
    /// Passphrase of the private key.
    privatekey_passphrase: Option<Text>,
    /// Digest of the signature of `selfsigned`. Default: `sha256`.
    #[serde(default = "sha256")]
    selfsigned_digest: Text,
    /// Start of the validity of `selfsigned`: a time such as `20300101000000Z`, or one from now such as `-1d12h`.
    /// Default: `+0s`.
    #[serde(default = "now", alias = "selfsigned_notBefore")]
    selfsigned_not_before: Text,
    /// End of the validity of `selfsigned`. Default: `+3650d`.
    #[serde(default = "ten_years", alias = "selfsigned_notAfter")]
    selfsigned_not_after: Text,
    /// Identifier of the key with `selfsigned`: `create_if_not_provided` by the request, `always_create` or
    /// `never_create`. Default: `create_if_not_provided`.
    #[serde(default)]
    selfsigned_create_subject_key_identifier: KeyIdentifier,
    /// Version of a certificate of `selfsigned`. Only `3` is supported.
    selfsigned_version: Option<Number>,
    /// Path of the CA's certificate.
    ownca_path: Option<HostPath>,
    /// The CA's certificate itself, instead of its path.
    ownca_content: Option<Text>,
    /// Path of the CA's private key.
    ownca_privatekey_path: Option<HostPath>,
    /// The CA's private key itself, instead of its path.
    ownca_privatekey_content: Option<Text>,
    /// Passphrase of the CA's private key.
    ownca_privatekey_passphrase: Option<Text>,
    /// Digest of the signature of `ownca`. Default: `sha256`.
    #[serde(default = "sha256")]
    ownca_digest: Text,
    /// Start of the validity of `ownca`. Default: `+0s`.
    #[serde(default = "now")]
    ownca_not_before: Text,
    /// End of the validity of `ownca`. Default: `+3650d`.
    #[serde(default = "ten_years")]
    ownca_not_after: Text,
    /// Identifier of the key with `ownca`. Default: `create_if_not_provided`.
    #[serde(default)]
    ownca_create_subject_key_identifier: KeyIdentifier,
    /// Adds the identifier of the CA's key. Default: `true`.
    #[serde(default = "Flag::yes")]
    ownca_create_authority_key_identifier: Flag,
    /// Version of a certificate of `ownca`. Only `3` is supported.
    ownca_version: Option<Number>,
    /// Keeps a certificate with another validity, also an expired one. Default: `true`.
    #[serde(default = "Flag::yes")]
    ignore_timestamps: Flag,
    /// Creates a new certificate even if there is one.
    #[serde(default)]
    force: Flag,
    /// Creates a backup of the old certificate.
    #[serde(default)]
    backup: Flag,
    /// Returns the certificate as `certificate`.
    #[serde(default)]
    return_content: Flag,
    /// Name or ID of the user that owns the file.
    owner: Option<Text>,
    /// Name or ID of the group that owns the file.
    group: Option<Text>,
    /// Permissions of the file.
    mode: Option<Mode>,
    // Accepted for compatibility: there is only openssl.
    #[serde(default, rename = "select_crypto_backend")]
    _select_crypto_backend: Json,
}

#[derive(Clone, Copy, Debug, PartialEq, Deserialize, JsonSchema)]
#[serde(rename_all = "lowercase")]
enum Provider {
    Selfsigned,
    Ownca,
}

fn sha256() -> Text {
    Text("sha256".to_owned())
}

fn ten_years() -> Text {
    Text("+3650d".to_owned())
}

fn now() -> Text {
    Text("+0s".to_owned())
}

impl Module for X509Certificate {
    const DECLARATION: Declaration =
        Declaration::new("x509_certificate", Repeat::Converges, Locking::None, ClusterEffect::None)
            .with_aliases(&["openssl_certificate"]);
    const SECRETS: &'static [&'static str] = &[
        "privatekey_content",
        "privatekey_passphrase",
        "ownca_privatekey_content",
        "ownca_privatekey_passphrase",
    ];

    fn run(self, context: &Context) -> Result<Outcome, Failure> {
        let attributes = Attributes {
            owner: self.owner.clone(),
            group: self.group.clone(),
            mode: self.mode.clone(),
        };
        let target = Target { path: &self.path, backup: self.backup, attributes };
        self.check_arguments()?;
        let (outcome, text) = match (self.state, self.provider) {
            (State::Absent, _) => (target.remove(context)?, None),
            (State::Present, Some(provider)) => self.issue(provider, &target, context)?,
            (State::Present, None) => {
                return Err(Failure::new(
                    "state is present but all of the following are missing: provider",
                ));
            }
        };
        let outcome = outcome
            .with("privatekey", shown(self.privatekey_path.as_ref()))
            .with("csr", shown(self.csr_path.as_ref()));
        Ok(if self.return_content.0 { outcome.with("certificate", text) } else { outcome })
    }
}

fn shown(path: Option<&HostPath>) -> Option<String> {
    path.map(|path| path.display().to_string())
}

impl X509Certificate {
    fn check_arguments(&self) -> Result<(), Failure> {
        for (name, path, content) in [
            ("csr", &self.csr_path, &self.csr_content),
            ("privatekey", &self.privatekey_path, &self.privatekey_content),
            ("ownca", &self.ownca_path, &self.ownca_content),
            ("ownca_privatekey", &self.ownca_privatekey_path, &self.ownca_privatekey_content),
        ] {
            exclusive(&format!("{name}_path|{name}_content"), path.is_some(), content.is_some())?;
        }
        match [self.selfsigned_version, self.ownca_version]
            .iter()
            .flatten()
            .find(|found| found.0 != 3)
        {
            Some(Number(version)) => Err(Failure::new(format!(
                "cannot create a certificate of version {version}: expected 3"
            ))),
            None => Ok(()),
        }
    }

    /// Creates the certificate unless it exists; returns its text too.
    fn issue(
        &self,
        provider: Provider,
        target: &Target,
        context: &Context,
    ) -> Result<(Outcome, Option<String>), Failure> {
        let old_text = target.read()?;
        let (path, content) = (self.csr_path.as_ref(), self.csr_content.as_ref());
        let request = program::text_of("certificate signing request", path, content)?;
        let request =
            request.map(|text| Document::request(&text)).transpose().map_err(Failure::new)?;
        let issuer = match provider {
            Provider::Selfsigned => self.selfsigned(context)?,
            Provider::Ownca if request.is_some() => self.ownca(context)?,
            Provider::Ownca => {
                return Err(Failure::new("csr_path or csr_content is required for ownca provider"));
            }
        };
        let draft = issuer.draft(request.as_ref())?;
        let old = old_text.as_deref().map(|text| Document::certificate(text).ok());
        let times = issuer.validity.map(|time| Json::from(time.strftime(TIME).to_string()));
        let has_times =
            |old: &Document| [old.get("not_before"), old.get("not_after")] == times.each_ref();
        let is_current = match &old {
            Some(Some(old)) if !self.force.0 && (self.ignore_timestamps.0 || has_times(old)) => {
                draft.equals(old, context)?
            }
            _ => false,
        };
        let change = Change::new(!is_current, context, || draft.sign(context))?;
        let text = change.text(old_text.as_deref());
        let new = text.map(|text| Document::certificate(text).ok());
        let mut outcome = target.write(&change, context)?;
        let [not_before, not_after, serial_number] = match (&change, &new) {
            (Change::None | Change::Text(_), Some(Some(new))) => {
                ["not_before", "not_after", "serial_number"].map(|name| new.get(name).clone())
            }
            _ => [times[0].clone(), times[1].clone(), Json::Null],
        };
        if provider == Provider::Ownca {
            outcome = outcome
                .with("ca_cert", shown(self.ownca_path.as_ref()))
                .with("ca_privatekey", shown(self.ownca_privatekey_path.as_ref()));
        }
        let [before, after] = [old, new].map(|file| Some(file?.map(|found| found.properties)));
        let outcome = outcome
            .with_diff(target::diff("can_parse_certificate", before, after))
            .with("notBefore", not_before)
            .with("notAfter", not_after)
            .with("serial_number", serial_number);
        Ok((outcome, text.map(str::to_owned)))
    }

    fn selfsigned(&self, context: &Context) -> Result<Issuer<'_>, Failure> {
        let (path, content) = (self.privatekey_path.as_ref(), self.privatekey_content.as_ref());
        let key =
            required("privatekey", "selfsigned", program::text_of("private key", path, content)?)?;
        let now = Timestamp::now();
        Ok(Issuer {
            key: Key::parse(&key, self.privatekey_passphrase.as_ref(), context)??,
            authority: None,
            digest: &self.selfsigned_digest.0,
            validity: [
                validity::time("selfsigned_not_before", &self.selfsigned_not_before.0, now)?,
                validity::time("selfsigned_not_after", &self.selfsigned_not_after.0, now)?,
            ],
            subject_key: self.selfsigned_create_subject_key_identifier,
            names_authority_key: false,
        })
    }

    fn ownca(&self, context: &Context) -> Result<Issuer<'_>, Failure> {
        let (path, content) = (self.ownca_path.as_ref(), self.ownca_content.as_ref());
        let authority =
            required("ownca", "ownca", program::text_of("CA certificate", path, content)?)?;
        let (path, content) =
            (self.ownca_privatekey_path.as_ref(), self.ownca_privatekey_content.as_ref());
        let key = required(
            "ownca_privatekey",
            "ownca",
            program::text_of("CA private key", path, content)?,
        )?;
        let now = Timestamp::now();
        Ok(Issuer {
            key: Key::parse(&key, self.ownca_privatekey_passphrase.as_ref(), context)??,
            authority: Some(Document::certificate(&authority).map_err(Failure::new)?),
            digest: &self.ownca_digest.0,
            validity: [
                validity::time("ownca_not_before", &self.ownca_not_before.0, now)?,
                validity::time("ownca_not_after", &self.ownca_not_after.0, now)?,
            ],
            subject_key: self.ownca_create_subject_key_identifier,
            names_authority_key: self.ownca_create_authority_key_identifier.0,
        })
    }
}

fn required(name: &str, provider: &str, text: Option<String>) -> Result<String, Failure> {
    text.ok_or_else(|| {
        Failure::new(format!(
            "One of {name}_path and {name}_content must be specified for the {provider} provider."
        ))
    })
}
