//! The certificate that an issuer creates for a request.

use jiff::civil::DateTime;
use schemars::JsonSchema;
use serde::Deserialize;
use serde_json::Value as Json;

use super::encode::{Content, Issuance, Signer};
use super::extensions::{self, AUTHORITY_KEY, SUBJECT_KEY};
use super::program::Key;
use super::signature;
use crate::module_utils::certificate::{Document, Extension, KeyInfo};
use crate::module_utils::{Context, Failure};

/// A name without attributes, in DER.
const NO_NAME: &[u8] = &[0x30, 0];
static NO_ATTRIBUTES: Json = Json::Array(Vec::new());

/// The rule for creating an identifier of the subject's key.
#[derive(Clone, Copy, Debug, Default, PartialEq, Deserialize, JsonSchema)]
#[serde(rename_all = "snake_case")]
pub(super) enum KeyIdentifier {
    #[default]
    CreateIfNotProvided,
    AlwaysCreate,
    NeverCreate,
}

pub(super) struct Issuer<'a> {
    pub(super) key: Key,
    /// Certificate of the key; None for one that signs itself.
    pub(super) authority: Option<Document>,
    pub(super) digest: &'a str,
    pub(super) validity: [DateTime; 2],
    pub(super) subject_key: KeyIdentifier,
    pub(super) names_authority_key: bool,
}

/// A certificate without its signature.
pub(super) struct Draft<'a> {
    issuer: &'a Issuer<'a>,
    signer: Signer<'a>,
    request: Option<&'a Document>,
    key: &'a KeyInfo,
    extensions: Vec<Extension>,
}

impl Issuer<'_> {
    pub(super) fn draft<'a>(&'a self, request: Option<&'a Document>) -> Result<Draft<'a>, Failure> {
        let own = &self.key.public;
        if self.authority.as_ref().is_some_and(|authority| authority.key.der != own.der) {
            return Err(Failure::new("The CA private key does not belong to the CA certificate"));
        }
        let [from, to] = self.validity;
        if to < from {
            return Err(Failure::new(
                "The not valid after date must be after the not valid before date.",
            ));
        }
        let key = request.filter(|_| self.authority.is_some()).map_or(own, |request| &request.key);
        let mut all = request.map(|request| request.extensions.clone()).unwrap_or_default();
        all.retain(|extension| match extension.oid.as_str() {
            SUBJECT_KEY => self.subject_key != KeyIdentifier::AlwaysCreate,
            AUTHORITY_KEY => !self.names_authority_key,
            _ => true,
        });
        if self.subject_key != KeyIdentifier::NeverCreate
            && !all.iter().any(|found| found.oid == SUBJECT_KEY)
        {
            all.push(extensions::subject_key(&key.identifier)?);
        }
        if let Some(authority) = self.authority.as_ref().filter(|_| self.names_authority_key) {
            let identifier = authority.key_identifier.as_ref().unwrap_or(&own.identifier);
            all.push(extensions::authority_key(Some(identifier), &[], None)?);
        }
        let signer = Signer::new(&self.key, self.digest)?;
        Ok(Draft { issuer: self, signer, request, key, extensions: all })
    }
}

impl Draft<'_> {
    /// Returns whether a certificate says the same, apart from its validity, and has the issuer's signature.
    pub(super) fn equals(&self, old: &Document, context: &Context) -> Result<bool, Failure> {
        let [old_extensions, new_extensions] = [&old.extensions, &self.extensions].map(|all| {
            let mut all: Vec<&Extension> = all.iter().collect();
            all.sort();
            all
        });
        let subject = self.request.map_or(&NO_ATTRIBUTES, |request| request.get("subject_ordered"));
        let issuer =
            self.issuer.authority.as_ref().map(|authority| authority.get("subject_ordered"));
        Ok(old.key.der == self.key.der
            && old.get("subject_ordered") == subject
            && issuer.is_none_or(|issuer| old.get("issuer_ordered") == issuer)
            && old_extensions == new_extensions
            && signature::is_valid(&old.signature, &self.issuer.key.public, context)?)
    }

    /// Returns the certificate in PEM.
    pub(super) fn sign(&self, context: &Context) -> Result<String, Failure> {
        let subject = self.request.map_or(NO_NAME, |request| &request.subject);
        let issuer = self.issuer.authority.as_ref().map_or(subject, |authority| &authority.subject);
        let content = Content { subject, key: self.key, extensions: &self.extensions };
        self.signer.certificate(
            &content,
            &Issuance { issuer, validity: self.issuer.validity },
            context,
        )
    }
}
